import { expect, it } from 'vitest';
import { kubeSystemWebhookWarning } from '../../../../../src/policy/add-ons.ts';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import { commandsOf, ended, expired, flags, incidentOf, textOf, uuid, type Case } from './support.ts';

const read: Case = { container: { args: flags('15s', '10s') }, lease: {} };
const deadHolder = { action: 'Release', container: 'main' };

it('gives the price, then the policy, and then the settings', () => {
  expect(textOf(read)).toMatch(/^.*up to 135 s \(now 15 s\).*\n.*within about 5 s after a crash.*\nChange /);
  expect(commandsOf(read)).toMatch(/rolebinding[^]*deadHolder[^]*patch deployment/);
});

it.each(['a', 'a-external-controller', 'a_x7k2p'])(
  'promises only the end of the pod to the identity %s',
  (holder) => {
    expect(textOf({ ...read, lease: { holder } })).toMatch(
      /5 s after the end of the leader’s pod.*A crash does not free the lock.*up to 135 s/,
    );
  },
);

it.each<[string, Case]>([
  ['does not belong to one pod', { lease: { holder: 'node-1-x7k2p' } }],
  ['also holds the ConfigMap lock', { live: { olderKind: 'ConfigMap' } }],
  ['is suspended', { setup: { obstacle: 'lockwarden is suspended' } }],
  ['lockpolicy/team/own says so', { deadHolder: { action: 'Wait' } }],
  ['has no container manager', { deadHolder: { ...deadHolder, container: 'manager' } }],
  ['static pods', { podOwner: 'Node' }],
  ['own namespace', { loss: { lock: 'lease/guard/orders' } }],
  ['control plane', { loss: { lock: 'lease/kube-system/k3s-etcd' } }],
])('offers no policy, and says first: %s', (why, change) => {
  const known = { ...read, ...change };
  expect(textOf(known)).toMatch(new RegExp(`^.*up to 135 s.*${why}`));
  expect(textOf(known) + commandsOf(known)).not.toMatch(/within about|deadHolder/);
});

it.each<[string, Case]>([
  ['the lock was not read', {}],
  ['nobody holds', { ...read, lease: { holder: '' } }],
  ['the pod of its holder', { ...read, live: { holder: null } }],
  ['the policies were not read', { ...read, live: { setup: null } }],
  ['lockwarden has not seen', { ...read, lease: { holder: uuid } }],
  ['the clock', { ...read, lease: { stampOffset: 3_600 } }],
  ['the policy must name the container', { ...read, deadHolder: { action: 'Release' } }],
])('promises nothing because %s', (why, known) => {
  expect(textOf(known)).toContain(`not known whether the policy would release this lock, because ${why}`);
  expect(textOf(known)).not.toContain('within about');
});

it.each<[Case, readonly string[]]>([
  [{ deadHolder }, []],
  [{ deadHolder, setup: { lacksPermission: true } }, ['rolebinding']],
  [{ setup: { hasRoleBinding: true } }, ['deadHolder']],
])('prints only what is missing with %j', (change, missing) => {
  expect(commandsOf({ ...read, ...change }).match(/rolebinding|deadHolder/g) ?? []).toEqual(missing);
});

it('promises nothing while lockwarden lacks its permission', () =>
  expect(textOf({ ...read, deadHolder, setup: { lacksPermission: true } })).not.toContain('within about'));

it('warns of a policy in kube-system', () =>
  expect(textOf({ loss: { lock: 'lease/kube-system/orders' } })).toContain(kubeSystemWebhookWarning));

it('gives the real failover of a program that tries seldom', () =>
  expect(textOf({ ...read, name: 'kyverno-reports-controller', storedLeaseMs: 12_000 })).toMatch(
    /108 s \(now 12 s\)[^]*within about 64 s/,
  ));

it.each<[boolean, Case]>([
  [true, {}],
  [false, { deadHolder }],
  [false, { lease: { holder: 'a' } }],
  [false, { lease: { holder: 'node-1' } }],
  [false, { facts: [ended(255)] }],
  [false, { name: 'istio-status-leader' }],
])('mentions (%s) the policy after a crash with %j', (isMentioned, change) => {
  const incident = incidentOf({
    ...read,
    loss: { ...expired, everyMs: 2_000 },
    facts: [ended(137)],
    ...change,
  });
  expect([incident.cause, JSON.stringify(incident).includes('deadHolder')]).toEqual(['Crashed', isMentioned]);
});

it('offers no policy that a floor would cancel', () => {
  const policies = new PolicyStore('guard');
  const ref = { kind: 'ClusterLockPolicy', namespace: '', name: 'base' } as const;
  policies.put({ ref, generation: 1, spec: { floor: { enforcement: 'Deny' } } });
  const known = { ...read, setup: { policies } };
  expect(textOf(known)).toMatch(/not released early: .*clusterlockpolicy\/base/);
  expect(commandsOf(known)).not.toContain('deadHolder');
});

it.each([
  ['kube-system', true],
  ['team', false],
])('excepts the unseen holder of a lock in %s: %s', (namespace, isExcepted) => {
  const text = textOf({ ...read, loss: { lock: `lease/${namespace}/orders` } });
  expect(text.includes('from the next leader on')).toBe(isExcepted);
});

it('says that a single replica has no standby to take over', () => {
  const textWith = (replicas: number) =>
    textOf({ container: { args: flags('15s', '10s') }, lease: {}, spec: { replicas } });
  expect(textWith(1)).toContain('has no standby');
  expect(textWith(2)).not.toContain('has no standby');
});
