import { expect, it } from 'vitest';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import { commandsOf, flags, textOf, type Case } from './support.ts';

const read: Case = { container: { args: flags('15s', '10s') }, lease: {} };
const upTo = (max: string) => ({ leaseDuration: { max } });
const floor = { enforcement: 'Deny' };

function under(cluster: object, team: object): Case {
  const policies = new PolicyStore('guard');
  const results = [
    policies.put({
      ref: { kind: 'ClusterLockPolicy', namespace: '', name: 'base' },
      generation: 1,
      spec: cluster,
    }),
    policies.put({ ref: { kind: 'LockPolicy', namespace: 'team', name: 'own' }, generation: 1, spec: team }),
  ];
  expect(results.flatMap(({ faults }) => faults)).toEqual([]);
  return { ...read, setup: { policies } };
}

const short = { name: 'short', expression: 'after.leaseDurationSeconds <= 60', message: 'too long' };

it.each([
  [upTo('90s'), upTo('60s'), 'to 135 s in lockpolicy/team/own (now 60 s).'],
  [{ ...upTo('134s'), enforcement: 'Audit' }, {}, 'in clusterlockpolicy/base (now 134 s).'],
  [{ ...upTo('60s'), floor }, upTo('200s'), 'in clusterlockpolicy/base (now 60 s).'],
  [{ ...upTo('90s'), floor }, upTo('60s'), 'base (now 90 s) and lockpolicy/team/own (now 60 s).'],
  [{ conditions: [short] }, {}, 'the expressions of clusterlockpolicy/base allow a lease of 135 s'],
])('names the limit before the settings, and prints no patch, under %j and %j', (cluster, team, words) => {
  const known = under(cluster, team);
  const [before, settings] = textOf(known).split('\nSet ');
  expect([before, settings]).toEqual([expect.stringContaining(words), expect.stringContaining('=135s')]);
  expect(commandsOf(known)).not.toContain('patch');
});

it.each([
  [{}, {}],
  [upTo('135s'), {}],
  [upTo('60s'), upTo('200s')],
])('prints the patch under %j and %j', (cluster, team) => {
  expect(textOf(under(cluster, team))).not.toContain('leaseDuration');
  expect(commandsOf(under(cluster, team))).toContain('patch deployment');
});

it.each<Case>([{}, { ...read, live: { setup: null } }, { podOwner: 'Node' }])(
  'warns of a limit if the policies were not read: %j',
  (known) => expect(textOf(known)).toContain('If a lock policy limits `leaseDuration`'),
);

it('prints no patch for a user who may not read the policies', () =>
  expect(commandsOf({ ...read, live: { setup: null } })).not.toContain('patch'));
