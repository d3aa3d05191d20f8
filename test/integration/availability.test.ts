/**
 * No call fails while two replicas under `failurePolicy: Fail` and load are updated from the last release, rotate their CA, and go back.
 * All deadlines are long, so that only a lost connection or a wrong certificate fails a call, and a busy machine does not.
 * The trials test/kind/upgrade.test.ts and rotation.test.ts are the long forms, with the real deadlines and the stand-in.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, test } from 'vitest';

import { buildRelease, isInHistory, lastRelease, type BuiltRelease } from '../support/releases.ts';
import { ClosedInstallation, thisCheckout, type ClosedOptions } from './support/fail-closed.ts';
import { longestTimeoutSeconds, patientCopyOf } from './support/patient-program.ts';
import { electionFlags } from './support/replica-set.ts';

const longestMs = longestTimeoutSeconds * 1_000;
const options: ClosedOptions = {
  replicas: {
    args: [
      // A leader that ends releases its lock, so nobody waits for this lease.
      ...electionFlags(longestMs),
      // LIMIT: an API server that learns of the next CA later than this fails calls. It takes milliseconds on an idle machine.
      '--publish-dwell=5s',
      '--retire-after=1s',
      '--shutdown-grace-period=100s',
      '--generate-policies=false',
    ],
    probeTimeoutMs: longestMs,
  },
  // LIMIT: a replica on a busy machine may be seconds late to see that a lease has expired.
  load: { workers: 3, pauseMs: 50, takeOverAfterMs: 8_000 },
  liveLocks: 1,
};
const hasRelease = isInHistory(lastRelease);

let folder: string;
let current: BuiltRelease;
let first: BuiltRelease;
let installation: ClosedInstallation;

async function patient(version: BuiltRelease, name: string): Promise<BuiltRelease> {
  return { ...version, program: await patientCopyOf(version.program, join(folder, name)) };
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-availability-'));
  current = await patient(thisCheckout, 'current');
  first = hasRelease ? await patient(await buildRelease(lastRelease), 'previous') : current;
  installation = await ClosedInstallation.start(first, options);
  return () => installation.close();
});

afterAll(() => rm(folder, { recursive: true }));

// A shallow clone or a packed source does not have the release.
test.runIf(hasRelease)('a rolling update from the last release fails no call', async () => {
  await installation.apply(current);
  await installation.rollTo(current);
  await installation.expectHealthy();
});

test('a rotation of the CA fails no call', async () => {
  await installation.rotateCa();
  await installation.expectHealthy();
});

test.runIf(hasRelease)('going back to the last release fails no call', async () => {
  await installation.apply(first);
  await installation.rollTo(first);
  await installation.expectHealthy();
});

test('no call that was under way has failed', () => installation.finish());
