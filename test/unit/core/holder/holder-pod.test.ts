import { describe, expect, it } from 'vitest';
import { guessPodNames, resolveHolderPod } from '../../../../src/core/holder/holder-pod.ts';
import { containsNodeName, workloadOf } from '../../../../src/core/holder/pod-names.ts';
import { lock } from '../../../support/locks.ts';

const uuid = '0f3b1c9e-5a77-4a0e-9b6a-0d1f2e3c4b5a';
const replica = 'orders-7d4b9c8f6d-x2k9p';

describe('the pod behind an identity', () => {
  it.each([
    [replica, replica, 'likely'],
    [`${replica}_${uuid}`, replica, 'likely'],
    [`${replica}-${uuid}`, replica, 'likely'],
    [`${replica}-external-controller`, replica, 'likely'],
    [`team/${replica}`, replica, 'likely'],
    ['store-1.store.team.svc', 'store-1', 'likely'],
    [`store-1/${uuid}`, 'store-1', 'likely'],
    ['agent-x2k9p:8080', 'agent-x2k9p', 'likely'],
    [`laptop_${uuid}`, 'laptop', 'possible'],
  ])('of %s is guessed to be %s', (holder, name, certainty) =>
    expect(resolveHolderPod(lock, holder)).toEqual({ namespace: 'team', name, uid: '', certainty }),
  );

  it.each([uuid, '10.1.0.4', '10.1.0.4:8080', 'Jane Doe', '', `a-0_${'x'.repeat(60_000)}`])(
    'is not guessed from text that names none (%#)',
    (holder) => expect(resolveHolderPod(lock, holder)).toBeNull(),
  );

  it('is the static pod on that node for the control plane', () => {
    const scheduler = { namespace: 'kube-system', name: 'kube-scheduler' };
    expect(resolveHolderPod(scheduler, `cp-1.example_${uuid}`)).toMatchObject({
      name: 'kube-scheduler-cp-1.example',
      certainty: 'possible',
    });
  });

  it('is the one that replicas know, whatever the identity says', () => {
    const pod = { namespace: 'other', name: 'keeper', uid: 'u' };
    expect(resolveHolderPod(lock, replica, pod)).toEqual({ ...pod, certainty: 'seen' });
    expect(resolveHolderPod(lock, replica, { ...pod, isFound: true })?.certainty).toBe('found');
  });

  it('may follow a prefix, or come before a suffix', () => {
    expect(guessPodNames(`leader-${replica}`)).toContain(replica);
    expect(guessPodNames('queue-1-controller')).toEqual(['queue-1-controller', 'queue-1']);
  });

  it('has few possible names, however many parts the identity has', () =>
    expect(guessPodNames('a-1-'.repeat(60))).toHaveLength(4));
});

it.each([
  [replica, { kind: 'Deployment', name: 'orders' }],
  [`${'a'.repeat(50)}-7d4b9c8x2k9p`, { kind: 'Deployment', name: 'a'.repeat(50) }],
  ['agent-x2k9p', { kind: 'Generated', name: 'agent' }],
  ['store-12', { kind: 'StatefulSet', name: 'store' }],
  ['store-admin', null],
])('the name %s shows its workload', (name, workload) => expect(workloadOf(name)).toEqual(workload));

it('a node is named by its first label, unless that is a part of an address', () => {
  expect(containsNodeName(`ip-10-0-0-1_${uuid}`, 'ip-10-0-0-1.ec2.internal')).toBe(true);
  expect(containsNodeName('10.0.0.2', '10.0.0.1')).toBe(false);
  expect(containsNodeName('node-1', '')).toBe(false);
});
