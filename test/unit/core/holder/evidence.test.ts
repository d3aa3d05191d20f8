/** Each piece of evidence about a writer, with the nearest case in which it does not apply. */
import { describe, expect, it } from 'vitest';
import type { KnownHolderPods } from '../../../../src/core/facts.ts';
import type { Requester } from '../../../../src/core/lock.ts';
import { relationToHolder } from '../../../../src/core/holder/relation.ts';
import { usedAnotherIdentity } from '../../../../src/core/holder/identity.ts';
import { isSameWorkload } from '../../../../src/core/holder/pod-names.ts';
import { staticPodName } from '../../../../src/core/holder/holder-pod.ts';
import { pod, user, type RecordOptions } from '../../../support/locks.ts';
import { uuid, podRef, podOnNode, change, knowing } from '../writes.ts';

const ofDb0 = `db-0_${uuid}`;
const release = { holder: null, durationS: 1 };
const found = (name: string) => ({ holderPod: { ...podRef(name), isFound: true as const } });
const tookIt = { holderPod: podRef('db-0'), takenBy: podRef('db-0') };

function evidenceFor(
  holder: string,
  next: RecordOptions,
  by: Requester,
  known: Partial<KnownHolderPods> = {},
  manager?: string,
) {
  return relationToHolder(holder, change({ holder }, next, by, manager), knowing(known).holderPods).evidence;
}

function evidenceForMutex(by: Requester) {
  const write = change({ holder: ofDb0, durationS: 600 }, release, by);
  return relationToHolder(ofDb0, write, knowing(found('db-0')).holderPods).evidence;
}

it('a pod that replaces the holder’s under its name inherits no `HOST_UUID`', () => {
  expect(evidenceFor(ofDb0, release, pod('db-0', 'new'), tookIt)).toBe('another token');
  expect(evidenceFor('db-0', release, pod('db-0', 'new'), tookIt)).toBe('own name');
});

describe('a pod that is no longer the last to have written the identity', () => {
  it('is not the holder if a new pod has its name', () => {
    const known = {
      holderPod: podRef('db-0', 'new'),
      takenBy: podRef('db-0', 'old'),
      requesterSuperseded: true,
    };
    expect(evidenceFor('db-0', release, pod('db-0', 'old'), known)).toBe('another token');
  });

  it('is the holder if an operator has written its name', () =>
    expect(
      evidenceFor('db-0', release, pod('db-0'), { holderPod: podRef('op'), requesterSuperseded: true }),
    ).toBe('own name'));
});

describe('another program', () => {
  it('is not assumed of a pod whose name is in the identity', () => {
    expect(evidenceFor(`db-0.shop_${uuid}`, release, pod('cleaner'), {}, 'other')).toBe('another program');
    expect(evidenceFor(`db-0.shop_${uuid}`, release, pod('shop'), {}, 'other')).toBeNull();
  });

  it('is assumed of a release, even if that writes a new renew time', () =>
    expect(evidenceFor(ofDb0, release, user(), {}, 'other')).toBe('another program'));
});

describe('a pod that was found by its name', () => {
  it('counts against a pod whose name is only a part of it', () =>
    expect(evidenceFor(ofDb0, release, pod('db'), found('db-0'))).toBe('another name'));

  it('counts against a pod whose name is in the identity too, in a running election', () => {
    const holder = `db-0.shop_${uuid}`;
    expect(evidenceFor(holder, release, pod('cleaner'), found('db-0'))).toBe('another name');
    expect(evidenceFor(holder, release, pod('shop'), found('db-0'))).toBe('another name');
  });

  it('counts against a pod of the same name in another namespace only in a running election', () => {
    const namesake = { ...pod('db-0', 'another uid'), username: 'system:serviceaccount:green:candidate' };
    expect(evidenceFor(ofDb0, release, namesake, found('db-0'))).toBe('another name');
    expect(evidenceForMutex(namesake)).toBeNull();
  });

  it('lets a pod on a node of the same name free a mutex, but not on one with a part of it', () => {
    const on = (node: string) => ({ ...pod('agent'), pod: { name: 'agent', uid: 'agent', node } });
    expect(evidenceForMutex(on('db-0.example'))).toBeNull();
    expect(evidenceForMutex(on('db'))).toBe('another name');
  });
});

describe('another replica of the host in the identity', () => {
  it('is recognised when it ends the lease, but not when it renews', () => {
    expect(evidenceFor(ofDb0, release, pod('db-1'))).toBe('another replica');
    expect(evidenceFor(ofDb0, {}, pod('db-1'))).toBeNull();
  });

  it('is not assumed if the host may be the writer’s node', () => {
    expect(evidenceFor(ofDb0, release, podOnNode('db-1', 'db-0'))).toBeNull();
  });

  it('is not the host itself, even if a dot in its name hides that it is a pod', () => {
    const leader = 'shop.v2-7d4b9c8f6d-x2k9p';
    const standby = 'shop.v2-7d4b9c8f6d-b7w4z';
    expect(evidenceFor(`${leader}_${uuid}`, release, pod(standby))).toBe('another replica');
    expect(evidenceFor(`${leader}_${uuid}`, release, pod(leader))).toBeNull();
  });

  it('must be in the same namespace', () =>
    expect(isSameWorkload(podRef('db-0'), { ...podRef('db-1'), namespace: 'other' })).toBe(false));
});

describe('another candidate', () => {
  it('is recognised by a release as client-go sends it', () =>
    expect(evidenceFor('scheduler', release, pod('db-1'), tookIt)).toBe('another candidate'));

  it('is not assumed of a writer without a pod, of a takeover, or after another pod has renewed', () => {
    expect(evidenceFor('scheduler', release, user(), tookIt)).toBeNull();
    expect(evidenceFor('scheduler', { holder: 'other', durationS: 1 }, pod('db-1'), tookIt)).toBeNull();
    expect(
      evidenceFor('scheduler', release, pod('db-1'), { ...tookIt, holderPod: podRef('db-2') }),
    ).toBeNull();
  });

  it('is not assumed if the lease always had one second', () => {
    const write = change({ holder: 'scheduler', durationS: 1 }, {}, pod('db-1'));
    expect(relationToHolder('scheduler', write, knowing(tookIt).holderPods).evidence).toBeNull();
  });
});

it('a pod has used another identity only if that differs from the holder’s', () => {
  const { holderPods } = knowing({ requesterAsserted: 'b' });
  expect(['a', 'b'].map((holder) => usedAnotherIdentity(holder, pod('b'), holderPods))).toEqual([
    true,
    false,
  ]);
});

it('a static pod is assumed only for the locks of the control plane in kube-system', () => {
  const nameFor = (namespace: string, name: string) => staticPodName({ namespace, name }, `node_${uuid}`);
  expect(nameFor('kube-system', 'kube-scheduler')).toBe('kube-scheduler-node');
  expect([nameFor('team', 'kube-scheduler'), nameFor('kube-system', 'dns')]).toEqual([null, null]);
});
