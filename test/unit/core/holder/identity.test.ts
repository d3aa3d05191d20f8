import { describe, expect, it } from 'vitest';
import type { KnownHolderPods } from '../../../../src/core/facts.ts';
import { emptyDecisionFacts } from '../../../../src/core/facts.ts';
import { isIdentityOfOnePod, requesterPodOf } from '../../../../src/core/holder/identity.ts';
import { relationToHolder, type HolderRelation } from '../../../../src/core/holder/relation.ts';
import type { Requester } from '../../../../src/core/lock.ts';
import { heldByA, holderPod, pod, remove, user } from '../../../support/locks.ts';

const relationOf = (
  holder: string | null,
  requester: Requester,
  holderPods: KnownHolderPods,
): HolderRelation => relationToHolder(holder, remove(heldByA, requester), holderPods).relation;

/** Bindings in which `holderPod` is bound to the holder. */
const boundWhile = (
  holderProcess: KnownHolderPods['holderProcess'],
  requesterAsserted: string | null = null,
): KnownHolderPods => ({
  ...emptyDecisionFacts.holderPods,
  holderPod,
  holderProcess,
  requesterAsserted,
});
const asserted = (requesterAsserted: string): KnownHolderPods => ({
  ...emptyDecisionFacts.holderPods,
  requesterAsserted,
});

describe('a requester and the holder `a`', () => {
  it.each<[string, Requester, KnownHolderPods, HolderRelation]>([
    ['its own pod', pod('a'), boundWhile('unasked'), 'own'],
    ['its own pod, which used another identity before', pod('a'), boundWhile('unasked', 'b'), 'own'],
    ['its own pod, though a question about it was not answered', pod('a'), boundWhile('unknown'), 'own'],
    ['a new pod with the same name, as in a StatefulSet', pod('a', 'new'), boundWhile('unasked'), 'own'],
    ['another pod, while the holder’s runs', pod('b'), boundWhile('running'), 'foreign'],
    ['a pod with an empty name', pod('', 'b'), boundWhile('running'), 'foreign'],
    ['a pod that uses another identity', pod('b'), boundWhile('running', 'b'), 'foreign'],
    [
      'a pod with another identity, if the lookup was not answered',
      pod('b'),
      boundWhile('unknown', 'b'),
      'foreign',
    ],
    [
      'a pod with another identity, if the holder’s process has ended',
      pod('b'),
      boundWhile('ended', 'b'),
      'unknown',
    ],
    ['another pod, if the holder’s pod was force-deleted', pod('b'), boundWhile('abandoned'), 'foreign'],
    ['a person, if the holder’s pod was force-deleted', user(), boundWhile('abandoned'), 'foreign'],
    ['a person, while the holder’s pod runs', user(), boundWhile('running'), 'foreign'],
    ['another pod, before the lookup', pod('b'), boundWhile('unasked'), 'ask'],
    ['another pod, if the holder’s process has ended', pod('b'), boundWhile('ended'), 'unknown'],
    ['another pod, if the holder’s is gone without a trace', pod('b'), boundWhile('unknown'), 'foreign'],
    ['a pod that used the holder’s identity', pod('b'), asserted('a'), 'unknown'],
    ['a pod of which nothing is known', pod('b'), emptyDecisionFacts.holderPods, 'unknown'],
    // Assertions belong to pods, so they do not apply to a token without a pod.
    ['a person of whom nothing is known', user(), asserted('b'), 'unknown'],
  ])('%s', (_, requester, holderPods, relation) =>
    expect(relationOf('a', requester, holderPods)).toBe(relation),
  );

  it('the relation is unknown if there is no holder', () =>
    expect(relationOf(null, pod('a'), boundWhile('running', 'a'))).toBe('unknown'));
});

describe('a holder identity', () => {
  const uuid = '0f3b1c9e-5a77-4a0e-9b6a-0d1f2e3c4b5a';
  const operator = { namespace: 'team', name: 'operator-7d4b9', uid: '1' };
  const whileIt = (holderProcess: KnownHolderPods['holderProcess']): KnownHolderPods => ({
    ...boundWhile(holderProcess, 'another'),
    holderPod: operator,
  });

  it.each([
    'node-healthcheck',
    'worker-1',
    'backup-2026-12-18',
    'operator',
    'operator-7d4b',
    'operator-7d4b90',
    'myoperator-7d4b9',
  ])('that is not specific to one pod makes no requester foreign: %s', (holder) =>
    expect(relationOf(holder, pod('operator-x'), whileIt('running'))).toBe('unknown'),
  );

  it.each([
    'operator-7d4b9',
    `operator-7d4b9_${uuid}`,
    'team/operator-7d4b9',
    'my-operator-7d4b9',
    'operator-7d4b9-external-controller',
    'operator-7d4b9.operator.team.svc',
    'operator-7d4b9:8080',
    `node-1_${uuid}`,
    uuid.toUpperCase(),
  ])('that is specific to one pod makes other pods foreign: %s', (holder) =>
    expect(relationOf(holder, pod('operator-x'), whileIt('running'))).toBe('foreign'),
  );

  it('matches a pod name that was truncated to the length of a host name', () => {
    const name = `${'long-'.repeat(13)}7d4b9`;
    expect(isIdentityOfOnePod(name.slice(0, 63), { ...operator, name })).toBe(true);
  });

  it('does not match a pod with the same name in another namespace', () => {
    const stranger = { ...pod('operator-7d4b9', '2'), username: 'system:serviceaccount:other:default' };
    expect(relationOf('operator-7d4b9', stranger, whileIt('running'))).toBe('foreign');
  });
});

describe('the pod of a requester', () => {
  const named = (username: string): Requester => ({ ...pod('a'), username });

  it('is in the namespace of the token’s ServiceAccount', () =>
    expect(requesterPodOf(named('system:serviceaccount:team:candidate'))).toEqual(holderPod));

  it.each([
    'jane',
    'oidc:system:serviceaccount:team:candidate',
    'system:serviceaccount:team:candidate:admin',
  ])('is null for %s, so that extra fields alone cannot name a pod', (username) =>
    expect(requesterPodOf(named(username))).toBeNull(),
  );

  it('is null if the token is not bound to a pod', () =>
    expect(requesterPodOf({ ...named('system:serviceaccount:team:candidate'), pod: null })).toBeNull());
});
