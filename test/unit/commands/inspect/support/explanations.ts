import { emptyMemory, next } from '../../../../../src/core/lock-memory.ts';
import { monotonicMs } from '../../../../../src/core/time.ts';
import {
  explanationOf,
  type Explanation,
  type Subject,
} from '../../../../../src/commands/inspect/explain/explanation.ts';
import type { Policy } from '../../../../../src/policy/policy.ts';
import { resolve } from '../../../../../src/policy/resolve.ts';
import { at, lock, record, stored, t0 } from '../../../../support/locks.ts';

export const held = stored(record({ holder: 'a' }), t0, 'a');

export type Situation = Partial<Subject> & { afterMs?: number; namespace?: string };

export function explained(policies: readonly Policy[], situation: Situation = {}): Explanation {
  const { afterMs = 2_000, namespace = lock.namespace } = situation;
  const ref = { ...lock, namespace };
  const { state = held } = situation;
  return explanationOf({
    lock: ref,
    state,
    memory:
      state === null
        ? emptyMemory
        : next(emptyMemory, { kind: 'shown', state, source: 'list', at: monotonicMs(0), serverNow: null }),
    effective: resolve({ lock: ref, namespaceLabels: {}, policies, ownNamespace: 'lockwarden-system' }),
    now: at(t0 + afterMs)!,
    tombstone: null,
    holderProcess: 'unknown',
    caveat: null,
    whileDown: 'Switch',
    fences: [],
    holderPod: { namespace: 'team', name: 'a', uid: 'uid-a' },
    releaseObstacle: null,
    ...situation,
  });
}
