import { expect, it } from 'vitest';
import type { LockWrite } from '../../../../src/core/lock.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import { decideAsInSuite } from '../../../../src/webhook/judge/suite-names.ts';
import {
  create,
  facts,
  heldByA,
  holderPod,
  observedFor,
  pod,
  remove,
  untracked,
} from '../../../support/locks.ts';

const namespace = 'locktest-0123456789';
const decide = decideAsInSuite((name) => (name === namespace ? 'shop' : null));

function staged(write: LockWrite, lockNamespace = namespace): LockWrite {
  const requester = { ...write.requester, username: `system:serviceaccount:${namespace}:app` };
  return { ...write, lock: { ...write.lock, namespace: lockNamespace }, requester };
}

it('remembers and looks up the pods of the test, and not their namesakes in production', () => {
  const { effect } = decide(staged(create(heldByA, pod('a'))), facts(), builtInDefaults);
  expect(effect).toMatchObject({ pod: { namespace, name: 'a' } });
  const known = facts({
    observation: observedFor(2000),
    holderPods: { holderPod: { ...holderPod, namespace } },
  });
  const { question } = decide(staged(remove(untracked)), known, builtInDefaults);
  expect(question).toMatchObject({ pod: { namespace, name: 'a' } });
});

it('does not let the account of a test pass for a real one at a real lock', () => {
  const candidates = { ...builtInDefaults.candidates, usernames: ['system:serviceaccount:shop:app'] };
  const outcomeIn = (lockNamespace: string): string =>
    decide(staged(create(heldByA), lockNamespace), facts(), { ...builtInDefaults, candidates }).outcome;
  expect([namespace, 'shop', 'locktest-unmarked'].map(outcomeIn)).toEqual(['Allow', 'Deny', 'Deny']);
});
