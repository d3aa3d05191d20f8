/** One loss of the pod `team/a`, in a cluster that a test describes. */
import { podProcessesOf } from '../../../../../src/kube-client/pod-reports.ts';
import { parseLockRef } from '../../../../../src/core/lock.ts';
import { newLoss, emptyEvidence } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import {
  diagnoseLockLosses,
  type LockLossIncident,
} from '../../../../../src/extras/diagnosis/incidents/incident.ts';
import type {
  CurrentLockInCluster,
  ReleaseSetup,
} from '../../../../../src/extras/diagnosis/remedies/inputs.ts';
import type { JsonObject } from '../../../../../src/general/json.ts';
import { readLock } from '../../../../../src/core/locks/registry.ts';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import { leaseObject, type LeaseState } from '../objects.ts';
import { startMs } from '../../../../support/extras/diagnosis/diagnosis.ts';
import type { DiagnosisFact, LockLoss } from '../../../../../src/symptoms/loss.ts';

export interface Case {
  readonly name?: string;
  readonly loss?: Partial<LockLoss>;
  readonly facts?: readonly DiagnosisFact[];
  /** Without it, no pod was read. */
  readonly container?: JsonObject;
  /** Of the workload. */
  readonly spec?: JsonObject;
  readonly metadata?: JsonObject;
  readonly podSpec?: JsonObject;
  readonly podOwner?: string;
  readonly storedLeaseMs?: number;
  /** Without it, the lock was not read. */
  readonly lease?: Partial<LeaseState>;
  readonly live?: Partial<CurrentLockInCluster>;
  readonly setup?: Partial<ReleaseSetup>;
  /** Of a policy for this lock. */
  readonly deadHolder?: JsonObject;
}

export const uuid = '0b9c3f5e-7d1a-4c2b-9e8f-6a5d4c3b2a10';

function liveLockOf(
  lock: string,
  pod: JsonObject,
  { lease, live, setup, deadHolder }: Case,
): CurrentLockInCluster | null {
  if (lease === undefined) return null;
  const ref = parseLockRef(lock);
  const policies = new PolicyStore('guard');
  const spec = { match: { kinds: ['Lease'], names: [ref.name] }, deadHolder };
  if (deadHolder)
    policies.put({ ref: { kind: 'LockPolicy', namespace: 'team', name: 'own' }, generation: 1, spec });
  const report = podProcessesOf(pod, false);
  return {
    state: readLock('Lease', leaseObject(ref, { holder: `a_${uuid}`, renewed: 60, ...lease })),
    olderKind: null,
    holder: report && { pod: { namespace: 'team', name: 'a', uid: 'u' }, report, isSeen: false },
    setup: { policies, obstacle: null, lacksPermission: false, hasRoleBinding: false, ...setup },
    ...live,
  };
}

export function incidentOf(given: Case): LockLossIncident {
  const { name = 'orders', loss, facts = [], container, spec, metadata, storedLeaseMs } = given;
  const known = { lock: `lease/team/${name}`, pod: 'team/a', atMs: startMs, isElection: true };
  const losses = [newLoss({ ...known, ending: 'gaveUp', gaveUpMs: startMs, ...loss })];
  const containers = [{ name: 'main', ...container }];
  const pod = {
    metadata: { namespace: 'team', name: 'a', uid: 'u', ownerReferences: [{ kind: given.podOwner ?? '' }] },
    spec: { nodeName: 'node-1', containers: [{ name: 'proxy' }, ...containers], ...given.podSpec },
    status: { containerStatuses: [{ name: 'proxy' }, { name: 'main' }] },
  };
  const object = { metadata: { ...metadata }, spec: { template: { spec: { containers } }, ...spec } };
  const candidate = container && { pod, workload: { kind: 'deployment' as const, name: 'orders', object } };
  const site = {
    ownNamespace: 'guard',
    candidateOf: () => candidate ?? null,
    leaseMsOf: () => storedLeaseMs ?? null,
    liveLockOf: ({ lock }: LockLoss) => liveLockOf(lock, pod, given),
  };
  const [incident] = diagnoseLockLosses({ ...emptyEvidence(), losses, facts: [...facts] }, 0, site).incidents;
  if (incident === undefined) throw new Error('no incident');
  return incident;
}

type Step = NonNullable<LockLossIncident['remedy']>['steps'][number];

export const stepsOf = (known: Case): readonly Step[] => incidentOf(known).remedy?.steps ?? [];
export const textOf = (known: Case): string =>
  stepsOf(known)
    .map(({ text }) => text)
    .join('\n');
export const commandsOf = (known: Case): string =>
  stepsOf(known)
    .flatMap(({ command }) => command ?? [])
    .join('\n');
export const settingOf = (known: Case): Step | undefined =>
  stepsOf(known).find(({ text }) => /^(?:Set|Change|Look for|No flag) /.test(text));

export const outage = (seconds: number): DiagnosisFact => ({
  kind: 'outage',
  isAudited: false,
  fromMs: startMs,
  toMs: startMs + 1_000 * seconds,
});
export const expired = { ending: 'expired', gaveUpMs: null, isLastRenewal: true, leaseMs: 15_000 } as const;
export const flags = (lease: string, deadline: string): string[] => [
  `--leader-elect-lease-duration=${lease}`,
  `--leader-elect-renew-deadline=${deadline}`,
];
export const ended = (exitCode: number): DiagnosisFact => ({
  kind: 'ended',
  atMs: startMs + 500,
  pod: 'team/a',
  container: 'main',
  isOnly: true,
  exitCode,
  reason: 'Error',
  restarts: 1,
  memoryLimit: null,
});
