import { describe, expect, it } from 'vitest';
import type { Requester } from '../../../src/core/lock.ts';
import type { Attribution } from '../../../src/core/decision.ts';
import { effectOf, endsForeignLease } from '../../../src/core/effect.ts';
import { withReleasersGroup } from '../../../src/core/holder/identity.ts';
import { judge } from '../../support/decisions.ts';
import { t0, holderPod, pod, user, remove, tombstone, type RecordOptions } from '../../support/locks.ts';
import { uuid, podOnNode, podRef, election, change, creation, knowing, contextOf } from './writes.ts';

const effect = (...given: Parameters<typeof contextOf>) => effectOf(contextOf(...given));

describe('an update of a free lock', () => {
  const write = change({ holder: null }, {}, user());
  const command = { ...write, releaseReason: 'it is dead' };

  it('ends the protection of the last lease only if it is a release command and is forced', () => {
    expect(effect(withReleasersGroup(command))).toMatchObject({ kind: 'free' });
    expect(effect(command)).toBeNull();
    expect(effect(write, knowing(), { exempt: { usernames: ['jane'], groups: [] } })).toBeNull();
  });
});

describe('after a lock was deleted, the holder’s pod', () => {
  const deleted = { tombstone: { ...tombstone, holderPod } };
  const unread = knowing({ holderProcess: 'unknown', isUnread: true }, deleted);

  it('stays the same if another pod writes its identity while it cannot be read', () =>
    expect(effect(creation({ holder: 'a' }), unread)).toMatchObject({ pod: holderPod }));

  it('is the writer if that has a new identity, or if the lookup was answered', () => {
    expect(effect(creation({ holder: 'b' }), unread)).toMatchObject({ pod: podRef('b') });
    const ended = knowing({ holderProcess: 'ended' }, deleted);
    expect(effect(creation({ holder: 'a' }), ended)).toMatchObject({ pod: podRef('b') });
  });

  it('does not turn a renewal into a takeover', () =>
    expect(effect(change({}, {}, pod('a')), unread)).toMatchObject({ renews: true }));
});

describe('an update of a terminating lock', () => {
  const update = (next: RecordOptions, by: string, terminating = true) =>
    effect({ ...change({}, next, pod(by)), before: { ...election(), terminating } }, knowing({ holderPod }));

  it('counts as the holder’s deletion if the holder leaves the record as it is', () =>
    expect(update({ renewed: t0 }, 'a')).toMatchObject({ kind: 'ended', attribution: 'holder' }));

  it('ends no lease if another pod sends it, if it renews, or if the lock is not terminating', () => {
    expect(update({ renewed: t0 }, 'b')).toBeNull();
    expect(update({}, 'a')).toMatchObject({ kind: 'asserted' });
    expect(update({ renewed: t0 }, 'a', false)).toBeNull();
  });
});

describe('a renewal', () => {
  it('makes its pod the holder’s pod if none is known and any pod may use the identity', () =>
    expect(effect(change({ holder: 'scheduler' }, {}))).toMatchObject({ pod: podRef('b') }));

  it('carries on for an ended pod under the UID of a resource, but not under that pod’s name', () => {
    const ended = knowing({ holderPod, holderProcess: 'ended' });
    expect(effect(change({ holder: uuid }, {}), ended)).toMatchObject({ pod: podRef('b') });
    expect(effect(change({ holder: 'a' }, {}), ended)).toMatchObject({ pod: null });
  });

  it('says nothing about its pod if it shortens the lease', () =>
    expect(effect(change({ holder: 'scheduler' }, { durationS: 1 }))).toBeNull());
});

describe('a pod that takes a lock in the name of a Deployment’s pod', () => {
  const edge = 'app-7d4b9c8f6d-x2k9p';
  const podOf = (holder: string, by: Requester) => effect(creation({ holder }, by));

  it.each([edge, `${edge}_${uuid}`])('is not the holder’s pod if it writes %s for another', (holder) =>
    expect(podOf(holder, podOnNode('cloudcore-0', 'cloud'))).toMatchObject({ pod: null }),
  );

  it.each([
    ['that is its own name', podOnNode(edge, 'cloud')],
    ['its node has that name, as under Cluster API', podOnNode('agent-x7k2b', edge)],
    ['its token names no node', pod('agent-x7k2b')],
  ])('is the holder’s pod if %s', (_, by) =>
    expect(podOf(`${edge}_${uuid}`, by)).toMatchObject({ pod: { name: by.pod?.name } }),
  );
});

it('a deletion by another replica is a stranger’s, even if no pod is known and a read was slow', () => {
  const write = remove(election({ holder: `db-0_${uuid}` }), pod('db-1'));
  expect(effect(write, knowing({ isUnread: true }))).toMatchObject({ attribution: 'other' });
});

it.each<[Attribution, Requester, boolean]>([
  ['unknown', pod('db-1'), true],
  ['unknown', pod('cleaner'), false],
  ['unknown', user(), false],
  ['suspected', pod('db-1'), true],
  ['suspected', pod('cleaner'), false],
])(
  'a deletion of db-0’s lock by a writer that is %s ends a foreign lease only for a replica: %j',
  (attribution, by, expected) => {
    const state = election({ holder: 'db-0' });
    const write = remove(state, by);
    expect(endsForeignLease(write, { ...judge(write), effect: { kind: 'ended', state, attribution } })).toBe(
      expected,
    );
  },
);
