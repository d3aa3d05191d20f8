/** Old locks and replaced pods are no outages. */
import { expect, it } from 'vitest';
import { isHeir } from '../../../../../src/extras/diagnosis/candidates/heirs.ts';
import {
  newLoss,
  type DiagnosisEvidence,
  type DiagnosisFactOfKind,
} from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { diagnoseLockLosses } from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import { t0 } from '../../../../support/inspect/leases.ts';
import type { DiagnosisFact, LockLoss } from '../../../../../src/symptoms/loss.ts';

const lock = 'lease/team/app';
const pod = 'team/app-7d4b9c8f6d-bbbbb';
const dayMs = 86_400_000;
const vacant = (known: Partial<LockLoss> = {}) =>
  newLoss({
    lock,
    pod,
    holder: 'a',
    ending: 'expired',
    atMs: t0 - 120_000,
    vacantMs: t0,
    isElection: true,
    isLastRenewal: true,
    ...known,
  });
const holds = (other: string): DiagnosisFact => ({
  kind: 'holds',
  atMs: 0,
  workload: 'Deployment/team/app',
  lock: other,
  holderPod: pod,
  earlierPods: null,
});
const pods = (count: number, atMs = t0): DiagnosisFact => ({ kind: 'candidates', lock, atMs, count });
const waits = { kind: 'stands', lock, atMs: t0, pod: 'team/b-0', waitsFor: null } as const;
const task = { ending: 'released', releasedMs: t0 - 120_000, termMs: 2_000 } as const;

it.each<[string, boolean, LockLoss, DiagnosisFact[]]>([
  ['nobody has looked for pods', false, vacant(), []],
  ['no pod is left', true, vacant(), [pods(0)]],
  ['a pod has come since a replica looked', false, vacant(), [pods(0, t0 - 60_000), pods(1)]],
  ['a pod of another workload waits', false, vacant(), [pods(0), waits]],
  ['a sidecar holds another lock', false, vacant(), [pods(1), holds('lease/team/other')]],
  [
    'the other lock has been the only one for a day',
    true,
    vacant({ atMs: t0 - dayMs - 1 }),
    [pods(1), holds('lease/team/other')],
  ],
  [
    'it was never renewed, and the pod holds another',
    true,
    vacant({ isElection: false }),
    [pods(1), holds('lease/team/other')],
  ],
  ['it was never renewed, and the pod holds no other', false, vacant({ isElection: false }), [pods(1)]],
  ['the other half of a dual lock is held', true, vacant(), [pods(1), holds('configmap/team/app')]],
  ['it was released after a task', true, vacant(task), [pods(1)]],
  ['it was released after an hour', false, vacant({ ...task, termMs: 3_600_000 }), [pods(1)]],
  ['it was released at the renew deadline', false, vacant({ ...task, releasedMs: t0 - 110_000 }), [pods(1)]],
])('if %s, the lock is abandoned: %s', (_, expected, loss, facts) => {
  expect(diagnoseLockLosses({ losses: [loss], facts, acquisitions: [] }).whyAbandoned.has(lock)).toBe(
    expected,
  );
});

const ended = (known: Partial<DiagnosisFactOfKind<'ended'>>): DiagnosisFact => ({
  kind: 'ended',
  atMs: task.releasedMs + 1_000,
  pod,
  container: 'manager',
  isOnly: true,
  exitCode: 1,
  reason: 'Error',
  restarts: 0,
  memoryLimit: null,
  ...known,
});

it.each<[string, string | null, Parameters<typeof ended>[0]]>([
  ['exits with 1', 'Crashed', {}],
  ['exits with 0, and is restarted', 'Crashed', { exitCode: 0, restarts: 4 }],
  ['runs out of memory', 'OutOfMemory', { exitCode: 137, reason: 'OOMKilled' }],
  ['keeps crashing before it can take the lock again', 'Crashed', { atMs: t0 - 5_000, restarts: 4 }],
  ['exits with 0 beside a sidecar', null, { exitCode: 0, isOnly: false }],
  ['completes its pod at the second attempt', null, { exitCode: 0, restarts: 1, hasCompleted: true }],
  ['is restarted once, much later', null, { atMs: t0 - 5_000, restarts: 1 }],
])('a holder that releases its lock and %s causes this outage: %s', (_, cause, end) => {
  const evidence = { losses: [vacant(task)], facts: [pods(1), ended(end)], acquisitions: [] };
  const { incidents, whyAbandoned } = diagnoseLockLosses(evidence);
  expect(incidents.map((each) => [each.cause, each.ongoing])).toEqual(cause === null ? [] : [[cause, true]]);
  expect(whyAbandoned.has(lock)).toBe(cause === null);
});

it('after a day, only pods of the holder’s revision count', () => {
  const heirsOf = (loss: LockLoss) =>
    ['app-7d4b9c8f6d-ccccc', 'app-5c9f7b6d48-ddddd', 'web-7d4b9c8f6d-ccccc'].map((each) =>
      isHeir(`team/${each}`, loss),
    );
  expect(heirsOf(vacant())).toEqual([true, true, false]);
  expect(heirsOf(vacant({ atMs: t0 - dayMs - 1 }))).toEqual([true, false, false]);
});

/** One holder has had the lock for an hour, and the log of `winner` says that it won a minute ago. */
function claimed(holder: string, winner: string): DiagnosisEvidence {
  const known = { lock, isElection: true };
  return {
    losses: [],
    facts: [{ ...waits, pod: winner.replace(/0$/, '1') }],
    acquisitions: [
      { ...known, holder, pod: 'team/db-0', atMs: t0 - 3_600_000, untilMs: t0, isLogged: false },
      { ...known, holder: null, pod: winner, process: winner, atMs: t0 - 60_000, isLogged: true },
    ],
  };
}

it('a pod that goes on under the identity of its predecessor is no incident', () => {
  expect(diagnoseLockLosses(claimed('db-0', 'team/db-0')).incidents).toEqual([]);
});
