import { explanationOf, type Explanation, type Subject } from '../../../src/inspect/explain/explanation.ts';
import type { Policy } from '../../../src/policy/policy.ts';
import { resolve } from '../../../src/policy/resolve.ts';
import { at, lock, record, stored, t0 } from '../../support/locks.ts';

export const held = stored(record({ holder: 'a' }), t0, 'a');

export type Situation = Partial<Subject> & { afterMs?: number; namespace?: string };

export function explained(policies: readonly Policy[], situation: Situation = {}): Explanation {
  const { afterMs = 2_000, namespace = lock.namespace } = situation;
  const ref = { ...lock, namespace };
  return explanationOf({
    lock: ref,
    state: held,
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
