import { describe, expect, it } from 'vitest';
import type { Bindings } from '../../src/core/facts.ts';
import { nothingKnown } from '../../src/core/facts.ts';
import { isOfOnePod, podOf, relationTo } from '../../src/core/identity.ts';
import type { Requester } from '../../src/core/lock.ts';
import { holderPod, pod, user } from '../support/locks.ts';

/** What is known of who goes by what, with `holderPod` bound to the holder. */
const boundWhile = (
  holderProcess: Bindings['holderProcess'],
  requesterAsserted: string | null = null,
): Bindings => ({
  ...nothingKnown.bindings,
  holderPod,
  holderProcess,
  requesterAsserted,
});
const asserted = (requesterAsserted: string): Bindings => ({ ...nothingKnown.bindings, requesterAsserted });

describe('a requester and the holder `a`', () => {
  it.each<[string, Requester, Bindings, ReturnType<typeof relationTo>]>([
    ['its own pod', pod('a'), boundWhile('unasked'), 'own'],
    ['its own pod, which went by another identity before', pod('a'), boundWhile('unasked', 'b'), 'own'],
    ['its own pod, though a question about it was not answered', pod('a'), boundWhile('unknown'), 'own'],
    ['the next pod of that name, as a StatefulSet has it', pod('a', 'new'), boundWhile('unasked'), 'own'],
    ['another pod, while the holder’s runs', pod('b'), boundWhile('running'), 'foreign'],
    ['a pod with an empty name', pod('', 'b'), boundWhile('running'), 'foreign'],
    ['a pod that goes by another identity', pod('b'), boundWhile('running', 'b'), 'foreign'],
    ['the same, the question not being answered', pod('b'), boundWhile('unknown', 'b'), 'foreign'],
    ['the same, the holder’s process having ended', pod('b'), boundWhile('ended', 'b'), 'unknown'],
    ['another pod, the holder’s having been deleted by force', pod('b'), boundWhile('abandoned'), 'foreign'],
    ['a person, the holder’s pod having been deleted by force', user(), boundWhile('abandoned'), 'unknown'],
    ['a person, while the holder’s pod runs', user(), boundWhile('running'), 'foreign'],
    ['another pod, before anybody asked', pod('b'), boundWhile('unasked'), 'ask'],
    ['another pod, the holder’s process having ended', pod('b'), boundWhile('ended'), 'unknown'],
    ['another pod, the question not being answered', pod('b'), boundWhile('unknown'), 'unknown'],
    ['a pod that went by the holder’s identity', pod('b'), asserted('a'), 'unknown'],
    ['a pod of which nothing is known', pod('b'), nothingKnown.bindings, 'unknown'],
    // An assertion is a pod's: it says nothing about a person whose token names none.
    ['a person of whom nothing is known', user(), asserted('b'), 'unknown'],
  ])('%s', (_, requester, bindings, relation) => expect(relationTo('a', requester, bindings)).toBe(relation));

  it('nobody is tied to nobody', () =>
    expect(relationTo(null, pod('a'), boundWhile('running', 'a'))).toBe('unknown'));
});

describe('a holder that is no pod', () => {
  const uuid = '0f3b1c9e-5a77-4a0e-9b6a-0d1f2e3c4b5a';
  const operator = { namespace: 'team', name: 'operator-7d4b9', uid: '1' };
  const whileIt = (holderProcess: Bindings['holderProcess']): Bindings => ({
    ...boundWhile(holderProcess, 'another'),
    holderPod: operator,
  });

  it.each([
    'node-healthcheck',
    'worker-1',
    'backup-2026-12-18',
    'operator',
    'operator-7d4b',
    'my-operator-7d4b9',
  ])('has no foreigners: %s', (holder) =>
    expect(relationTo(holder, pod('operator-x'), whileIt('running'))).toBe('unknown'),
  );

  it.each([
    'operator-7d4b9',
    `operator-7d4b9_${uuid}`,
    'team/operator-7d4b9',
    'operator-7d4b9:8080',
    `node-1_${uuid}`,
    uuid.toUpperCase(),
  ])('is told from one that is: %s', (holder) =>
    expect(relationTo(holder, pod('operator-x'), whileIt('running'))).toBe('foreign'),
  );

  it('is told from one whose name was cut to the length of a host name', () => {
    const name = `${'long-'.repeat(13)}7d4b9`;
    expect(isOfOnePod(name.slice(0, 63), { ...operator, name })).toBe(true);
  });

  it('is not itself where a pod of another namespace has the name', () => {
    const stranger = { ...pod('operator-7d4b9', '2'), username: 'system:serviceaccount:other:default' };
    expect(relationTo('operator-7d4b9', stranger, whileIt('running'))).toBe('foreign');
  });
});

describe('the pod of a requester', () => {
  const named = (username: string): Requester => ({ ...pod('a'), username });

  it('lives in the namespace of the ServiceAccount that its token is for', () =>
    expect(podOf(named('system:serviceaccount:team:candidate'))).toEqual(holderPod));

  it.each([
    'jane',
    'oidc:system:serviceaccount:team:candidate',
    'system:serviceaccount:team:candidate:admin',
  ])('is none for %s: whoever may set extra fields must not name pods', (username) =>
    expect(podOf(named(username))).toBeNull(),
  );

  it('is none where the token is bound to none', () =>
    expect(podOf({ ...named('system:serviceaccount:team:candidate'), pod: null })).toBeNull());
});
