/** `lockwarden replay` on the audit log of a real API server, with client-go's electors and one theft. */
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';

import { runReplayCommand, type ReplayOptions } from '../../../../src/extras/preflight/replay/replay.ts';
import type { RejectionRecord } from '../../../../src/webhook/log/record-schema.ts';
import { rejectionRecordSchema } from '../../../../src/webhook/log/record-schema.ts';
import { startControlPlane, type ControlPlane } from '../../../support/audited-plane.ts';
import { createTestNamespace, type TestNamespace } from '../../../support/identities.ts';
import { createCandidate, readHolder, type Candidate } from '../../support/candidate.ts';
import { ElectorGroup } from '../../support/pod-elector.ts';
import { testIo } from '../../../support/commands/io.ts';

let controlPlane: ControlPlane;
let namespace: TestNamespace;
let rogue: Candidate;
let electors: ElectorGroup;

beforeAll(async () => {
  controlPlane = await startControlPlane({ binaries: inject('binaries'), audit: true });
  namespace = await createTestNamespace(controlPlane.kubeconfig, 'replay');
  electors = new ElectorGroup(namespace);
  await namespace.serviceAccount('candidate');
  rogue = await createCandidate(namespace, 'candidate', 'rogue');
});

afterAll(async () => {
  await electors.killAll();
  rogue.close();
  await controlPlane.stop();
});

interface Report {
  readonly judged: number;
  readonly wouldBe: { readonly refused: number };
  readonly notJudged: Readonly<Record<string, number>>;
  readonly limits: readonly string[];
  readonly records: readonly (RejectionRecord & { readonly manager: string })[];
}

async function runReplay(options: Partial<ReplayOptions>): Promise<Report> {
  let text = '';
  const io = {
    ...testIo(),
    stdout: { write: (part: string) => (text += part) },
    stderr: { write: () => true },
    stdin: () => {
      throw new Error('nobody reads standard input');
    },
    env: {},
  };
  const defaults = {
    files: [controlPlane.auditLog ?? ''],
    policies: [],
    output: 'json',
    records: false,
  } as const;
  await runReplayCommand({ ...defaults, lockwardenNamespace: 'lockwarden-system', ...options }, io);
  return JSON.parse(text) as Report;
}

describe('the audit log of a real API server', () => {
  test('shows no rejection for an election, a crash and a legitimate takeover', async () => {
    const first = await electors.start('normal', 'normal-0');
    await first.until('started-leading');
    const second = await electors.start('normal', 'normal-1');
    await second.untilFollowing('normal-0');
    await first.kill();
    await second.until('started-leading');
    await expect
      .poll(async () => (await runReplay({ namespace: namespace.name })).judged, { timeout: 20_000 })
      .toBeGreaterThan(10);
    const { wouldBe, limits, notJudged } = await runReplay({ namespace: namespace.name });
    expect({ refused: wouldBe.refused, limits }).toEqual({ refused: 0, limits: [] });
    expect(notJudged).toMatchObject({ firstSeen: 0, gap: 0, late: 0, withoutObjects: 0 });
  });

  test('shows a theft by a patch and its requester, with or without response objects', async () => {
    const leader = await electors.start('stolen', 'stolen-0');
    await leader.until('started-leading');
    await rogue.locks.patch(
      'leases',
      'stolen',
      'merge',
      { spec: { holderIdentity: 'rogue' } },
      'kubectl-patch',
    );
    await expect.poll(() => readHolder(rogue.locks, 'stolen')).toBe('rogue');
    const only = { namespace: namespace.name };
    await expect.poll(async () => (await runReplay(only)).wouldBe.refused, { timeout: 20_000 }).toBe(1);
    const { records } = await runReplay(only);
    const [{ manager, ...record }] = records as [Report['records'][number] & { readonly agent: string }];
    const theft = { rule: 'U15', reason: 'PrematureTakeover', requester: rogue.user, pod: 'rogue', count: 1 };
    expect(record).toMatchObject({ ...theft, name: 'stolen', wouldBeHolder: 'rogue' });
    expect(manager).toBe('kubectl-patch');
    const { agent, ...plain } = record;
    expect(agent).not.toBe('');
    expect(rejectionRecordSchema.parse(plain)).toEqual(plain);

    const log = await readFile(controlPlane.auditLog ?? '', 'utf8');
    const events = log
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as Record<string, unknown>);
    const lower = events.map((event) => ({ ...event, level: 'Request', responseObject: undefined }));
    const file = join(dirname(controlPlane.auditLog ?? ''), 'at-request.log');
    await writeFile(file, lower.map((event) => `${JSON.stringify(event)}\n`).join(''));
    const sent = await runReplay({ ...only, files: [file] });
    expect(sent.records.filter(({ enforcement }) => enforcement === 'Deny')).toMatchObject([theft]);
  });
});
