import {
  lockExplanationOf,
  type LockExplanation,
  type ExplanationInputs,
} from '../../../src/commands/explain/explanation.ts';
import { emptyLockMemory, nextLockMemory } from '../../../src/core/memory/lock-memory.ts';
import { monotonicMs } from '../../../src/core/time/time.ts';
import { forecastFailover } from '../../../src/extras/failover/outlook.ts';
import { defaultDeadHolder, type Policy } from '../../../src/policy/policy.ts';
import { resolveEffectivePolicy } from '../../../src/policy/resolve.ts';
import { at, lock, record, stored, t0 } from '../locks.ts';
import { storeOf } from './reports.ts';

export const held = stored(record({ holder: 'a' }), t0, 'a');

export type Situation = Partial<ExplanationInputs> & { afterMs?: number; namespace?: string };

export function explained(policies: readonly Policy[], situation: Situation = {}): LockExplanation {
  const { afterMs = 2_000, namespace = lock.namespace } = situation;
  const ref = { ...lock, namespace };
  const { state = held } = situation;
  const effective = resolveEffectivePolicy({
    lock: ref,
    namespaceLabels: {},
    policies,
    ownNamespace: 'lockwarden-system',
  });
  const pod = { namespace: 'team', name: 'a', uid: 'uid-a' };
  const deadHolder = effective?.deadHolder ?? defaultDeadHolder;
  return lockExplanationOf({
    lock: ref,
    state,
    memory:
      state === null
        ? emptyLockMemory
        : nextLockMemory(emptyLockMemory, {
            kind: 'shown',
            state,
            source: 'list',
            at: monotonicMs(0),
            serverNow: null,
          }),
    effective,
    store: storeOf(),
    now: at(t0 + afterMs)!,
    tombstone: null,
    holderProcess: 'unknown',
    limits: [],
    whileDown: 'Switch',
    rejectsAtOnce: true,
    fences: [],
    holderPod: pod,
    ifHolderDies: state && forecastFailover({ kind: ref.kind, state, pod, deadHolder, obstacle: null }),
    object: null,
    pod: null,
    durationless: null,
    account: null,
    cause: null,
    faults: [],
    findings: [],
    isInstalled: true,
    isEnforcementKnown: true,
    arePoliciesKnown: true,
    ...situation,
  });
}
