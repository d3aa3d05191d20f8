import { describe, expect, it } from 'vitest';
import { lookupFor, processLookupFor } from '../../../src/core/lookup.ts';
import { garbageCollectorUser } from '../../../src/core/holder/identity.ts';
import { holderPod, user, remove, tombstone } from '../../support/locks.ts';
import { uuid, podRef, election, change, creation, knowing, contextOf } from './writes.ts';

const askedPod = (...given: Parameters<typeof contextOf>) => lookupFor(contextOf(...given))?.pod ?? null;

describe('the holder’s pod is looked up', () => {
  const known = knowing({ holderPod });

  it('for a release command, although the lock has no tombstone', () => {
    const write = { ...change({}, { holder: null }, user()), releaseReason: 'it is dead' };
    expect(askedPod(write, known)).toEqual(holderPod);
  });

  it('for a recreation, unless the requester is exempt', () => {
    const deleted = knowing({}, { tombstone: { ...tombstone, holderPod } });
    const write = creation({ holder: 'b' }, user());
    expect(askedPod(write, deleted)).toEqual(holderPod);
    expect(askedPod(write, deleted, { exempt: { usernames: ['jane'], groups: [] } })).toBeNull();
  });

  it('for a dry run of a deletion only if a policy may reject that', () => {
    const write = { ...remove(election()), dryRun: true };
    expect(askedPod(write, known, { deletion: 'Deny' })).toEqual(holderPod);
    expect(askedPod(write, known)).toBeNull();
  });

  it('for a deletion by the garbage collector, but not for its dry run', () => {
    const write = remove(election(), user(garbageCollectorUser));
    expect(askedPod(write, known)).toEqual(holderPod);
    expect(askedPod({ ...write, dryRun: true }, known)).toBeNull();
  });
});

it.each([
  ['the UUID of a mutex', { holder: uuid, durationS: 600 }, true],
  ['a name that an operator has written into an election', { holder: 'site-b' }, true],
  ['the UUID of an election', { holder: uuid }, undefined],
])('whether a renewal after the end of a pod shows another pod, for %s', (_, held, isShown) =>
  expect(processLookupFor(podRef('operator'), election(held))?.anyPodMayRenew).toBe(isShown),
);
