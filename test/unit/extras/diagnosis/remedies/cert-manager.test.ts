/** The logs of cert-manager's controller in an outage, before and after its remedy. test/fixtures/programs/README.md describes the run. */
import { createReadStream, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { emptyEvidence } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { diagnoseLockLosses } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import { readLogAsEvidence } from '../../../../../src/extras/diagnosis/command/log-evidence.ts';
import type { JsonObject } from '../../../../../src/general/json.ts';

const folder = new URL('../../../../fixtures/diagnosis/cert-manager/', import.meta.url);
const { pod, deployment } = JSON.parse(readFileSync(new URL('workload.json', folder), 'utf8')) as Record<
  'pod' | 'deployment',
  JsonObject
>;

async function diagnosed(files: readonly string[], leaseMs: number) {
  const evidence = emptyEvidence();
  for (const file of files)
    await readLogAsEvidence(evidence, createReadStream(new URL(file, folder)), {
      file,
      pod: null,
      nowMs: Date.parse('2026-12-29'),
    });
  return diagnoseLockLosses(evidence, 0, {
    ownNamespace: 'lockwarden-system',
    candidateOf: () => ({ pod, workload: { kind: 'deployment', name: 'cert-manager', object: deployment } }),
    leaseMsOf: () => leaseMs,
  });
}

it('gives the values of the chart that outlast the outage, and no patch', async () => {
  const [first] = (await diagnosed(['before.log', 'lockwarden.log'], 60_000)).incidents;
  expect(first).toMatchObject({
    lock: 'lease/kube-system/cert-manager-controller',
    cause: 'ControlPlaneUnavailable',
  });
  expect(first?.remedy?.steps.at(-1)).toEqual({
    text: expect.stringMatching(/Helm manages.*leaseDuration=145s.*renewDeadline=95s/) as string,
    command: null,
  });
});

it('finds the loss in the program’s log alone', async () => {
  expect((await diagnosed(['before.log'], 60_000)).incidents).toMatchObject([
    { remedy: { durations: { leaseMs: 135_000 } } },
  ]);
});

it('advises no durations once the lock has them', async () => {
  const { incidents } = await diagnosed(['before.log', 'lockwarden.log'], 145_000);
  expect(incidents.map(({ cause, remedy }) => [cause, remedy?.durations ?? null])).toEqual([
    ['ControlPlaneUnavailable', null],
    ['Released', null],
    ['PodDeleted', null],
  ]);
});

// client-go logs no successful renewal, and this log ends seconds after the outage. So it cannot show that the leader stayed.
it('advises no longer lease for the outage that the leader has outlasted', async () => {
  expect((await diagnosed(['after.log'], 145_000)).incidents).toMatchObject([
    { cause: 'Unknown', leaderlessMs: null, remedy: { durations: null } },
  ]);
});
