import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import type { Tombstone } from '../../../src/core/facts.ts';
import type { ProcessState } from '../../../src/core/process.ts';
import type { LockState } from '../../../src/core/lock.ts';
import { explanationOf, type Explanation } from '../../../src/cli/explain/explanation.ts';
import { render } from '../../../src/cli/explain/render.ts';
import type { Policy } from '../../../src/policy/policy.ts';
import { resolve } from '../../../src/policy/resolve.ts';
import { cluster, local } from '../../policy/policies.ts';
import { at, lock, record, stored, t0 } from '../../support/locks.ts';

const held = stored(record({ holder: 'a' }), t0, 'a');

function explained(
  policies: readonly Policy[],
  {
    state = held,
    afterMs = 2_000,
    namespace = lock.namespace,
    tombstone = null,
    holderProcess = 'unknown',
    limit = null,
  }: {
    state?: LockState | null;
    afterMs?: number;
    namespace?: string;
    tombstone?: Tombstone | null;
    holderProcess?: ProcessState;
    limit?: string | null;
  } = {},
): Explanation {
  const about = { ...lock, namespace };
  const effective = resolve({
    lock: about,
    namespaceLabels: {},
    policies,
    ownNamespace: 'lockwarden-system',
  });
  const now = at(t0 + afterMs);
  if (now === null) throw new Error('a present is needed');
  return explanationOf({
    ...{ lock: about, state, effective, now, tombstone, holderProcess, limit },
    whileDown: 'Switch',
    fences: [],
    holderPod: { namespace: 'team', name: 'a', uid: 'uid-a' },
    releaseObstacle: null,
  });
}

describe('explain', () => {
  it('names the fences of the lock, also where it is not guarded', () => {
    const fences = ['lockfence/team/operator (Deny)'];
    for (const namespace of [lock.namespace, 'kube-system'])
      expect(render({ ...explained([], { namespace }), fences }, 'table')).toContain(
        '\nFences: lockfence/team/operator (Deny).\n',
      );
    expect(render({ ...explained([]), fences: null }, 'table')).toContain('Fences: not known');
    expect(render(explained([]), 'table')).not.toContain('Fences');
  });

  it('says in a word what guards the lock while lockwarden is down', () => {
    const told = explained([]);
    expect(told.whileDown).toBe('Switch');
    const words = [
      'Switch, the API server refuses',
      'Closed, a policy fails closed',
      'Nothing, whoever may',
      'Unknown.',
    ];
    for (const [index, whileDown] of (['Switch', 'Closed', 'Nothing', 'Unknown'] as const).entries())
      expect(render({ ...told, whileDown }, 'table')).toContain(
        `While lockwarden is down: ${words[index] ?? ''}`,
      );
  });

  it('says what would happen if the holder died now', () => {
    const policy = local('team', 'fast', { deadHolder: { action: 'Record' } });
    const [waits, records] = [[], [policy]].map((policies) => render(explained(policies), 'table'));
    expect(waits).toContain('If its holder died now, its lease runs out: no policy releases it early.');
    expect(records).toContain('the log says when the lock could have been released');
  });

  it('names the source of each value and each rule', () => {
    const policies = [
      cluster('wide', { deletion: 'Deny', rules: [{ reason: 'StaleRenewTime', enforcement: 'Warn' }] }),
      local('team', 'narrow', { tolerance: '500ms', leaseDuration: { max: '30s' } }),
    ];
    const { values, rules, policies: covering } = explained(policies);
    expect(covering).toEqual(['clusterlockpolicy/wide', 'lockpolicy/team/narrow']);
    expect(values).toContainEqual({ name: 'tolerance', value: '0.5s', from: 'lockpolicy/team/narrow' });
    expect(values).toContainEqual({
      name: 'leaseDuration',
      value: 'at most 30s',
      from: 'lockpolicy/team/narrow',
    });
    expect(values).toContainEqual({ name: 'deletion', value: 'Deny', from: 'clusterlockpolicy/wide' });
    expect(values).toContainEqual({ name: 'failurePolicy', value: 'Ignore', from: 'built-in defaults' });
    expect(rules).toContainEqual({
      reason: 'StaleRenewTime',
      enforcement: 'Warn',
      from: 'clusterlockpolicy/wide',
    });
    expect(rules).toContainEqual({
      reason: 'PrematureTakeover',
      enforcement: 'Deny',
      from: 'built-in defaults',
    });
  });

  it('says which floor raised a rule, and which policies disagree', () => {
    const policies = [
      cluster('floor', { floor: { enforcement: 'Warn' } }),
      local('team', 'a', { enforcement: 'Audit', tolerance: '1s' }),
      local('team', 'b', { tolerance: '2s' }),
    ];
    const { rules, conflicts } = explained(policies);
    expect(rules).toContainEqual({
      reason: 'PrematureTakeover',
      enforcement: 'Warn',
      from: 'floor of clusterlockpolicy/floor',
    });
    expect(conflicts).toEqual([
      'tolerance: lockpolicy/team/a and lockpolicy/team/b disagree; what lockpolicy/team/a says holds',
    ]);
  });

  it.each([
    ['refused while the lease runs', 2_000, [], 'Deny'],
    ['let pass once it has run out', 20_000, [], 'Allow'],
    ['let pass with a warning where the stamps leave it open', 14_200, [], 'Warn'],
    [
      'let pass with a warning where a policy only warns',
      2_000,
      [local('team', 'p', { enforcement: 'Warn' })],
      'Warn',
    ],
    ['let pass where a policy only records', 2_000, [local('team', 'p', { enforcement: 'Audit' })], 'Allow'],
  ])('a takeover is %s', (_, afterMs, policies, outcome) =>
    expect(explained(policies, { afterMs }).takeover?.outcome).toBe(outcome),
  );

  it('of a lock that nobody holds, or that is not there, knows of nothing to take over', () => {
    const freed = stored(record({ holder: null }), t0, 'a');
    expect(explained([], { state: freed })).toMatchObject({
      exists: true,
      holder: null,
      takeover: { outcome: 'Free' },
    });
    expect(explained([], { state: null })).toMatchObject({ exists: false, takeover: { outcome: 'Free' } });
  });

  const freed = stored(record({ holder: null, durationS: 1 }), t0, 'a');
  const deleted = (attribution: Tombstone['attribution']): Tombstone => ({
    ...{ state: held, observation: null, holderPod: null },
    attribution,
  });

  it.each([
    ['refused while the name of a deleted lock is guarded', null, 2_000, 'other', 'Deny'],
    ['refused where it was created anew without a holder', freed, 2_000, 'other', 'Deny'],
    ['warned about where nobody knows who deleted it', null, 2_000, 'unknown', 'Warn'],
    ['free once the lease of the deleted lock has run out', null, 20_000, 'other', 'Free'],
  ] as const)('acquiring is %s', (_, state, afterMs, attribution, outcome) => {
    const told = explained([], { state, afterMs, tombstone: deleted(attribution) });
    expect(told.takeover?.outcome).toBe(outcome);
    expect(render(told, 'table').includes('anybody may acquire it')).toBe(outcome === 'Free');
  });

  it('a lock is free once the process that held the deleted one has ended', () => {
    const about = { state: null, tombstone: deleted('other') };
    expect(explained([], { ...about, holderProcess: 'running' }).takeover?.outcome).toBe('Deny');
    expect(explained([], { ...about, holderProcess: 'ended' }).takeover?.outcome).toBe('Free');
  });

  it('tells what a policy asks of whoever takes the lock, and does not call it anybody’s', () => {
    const strict = local('team', 'p', {
      candidates: { serviceAccounts: ['orders'], holder: 'PodNamePrefix' },
      leaseDuration: { min: '10s' },
      conditions: [{ name: 'by-day', expression: 'true', message: 'at night nobody takes it' }],
    });
    const onlyIf = [
      'its ServiceAccount is one of: team:orders',
      'its identity begins with the name of its pod',
      'its lease is at least 10s',
      'the condition `lockpolicy/team/p: by-day` is met',
    ];
    const free = explained([strict], { state: freed });
    expect(free.takeover).toEqual({ outcome: 'Free', messages: [], onlyIf });
    expect(render(free, 'table')).toContain(
      'There is nothing to take over.\nThe policy lets nobody take it unless\n  its ServiceAccount is one of: team:orders\n',
    );
    expect(render(free, 'table')).not.toContain('anybody may acquire');
    // The holder that was here is no reason to expect that the next one breaks the policy.
    expect(explained([strict], { afterMs: 20_000 }).takeover).toEqual({
      ...{ outcome: 'Allow', messages: [] },
      onlyIf,
    });
    const lenient = local('team', 'p', {
      candidates: { serviceAccounts: ['orders'] },
      rules: [{ reason: 'CandidateNotAllowed', enforcement: 'Warn' }],
    });
    expect(explained([lenient], { state: freed }).takeover?.onlyIf).toEqual([]);
  });

  it('calls a lock whose record cannot be read neither held nor free', () => {
    const state = { ...held, reading: { kind: 'unreadable', why: 'it is not JSON' } } as const;
    const text = render(explained([], { state }), 'table');
    expect(text).toContain('its record cannot be read (it is not JSON)');
    expect(text).not.toMatch(/nobody holds it|anybody may acquire/);
  });

  it('says what it could not look up only where something hangs on it', () => {
    const limit = 'you may not list configmaps';
    expect(render(explained([], { state: null, limit }), 'table')).toContain(`Not known: ${limit}.`);
    expect(render(explained([], { limit }), 'table')).not.toContain('Not known');
  });

  it('names the command that frees a lock whose takeover would be refused', () => {
    const command = 'lockwarden release lease/election -n team --reason TEXT';
    expect(render(explained([]), 'table')).toContain(`\nIf its holder is dead: ${command}\n`);
    expect(render(explained([], { holderProcess: 'ended' }), 'table')).toContain(
      `\nIts holder’s process has ended, so free it: ${command}\n`,
    );
    expect(render(explained([], { afterMs: 20_000 }), 'table')).not.toContain(command);
  });

  it('says when a lock is not judged at all', () => {
    const explanation = explained([], { namespace: 'kube-system' });
    expect(explanation).toMatchObject({ guarded: false, values: [], takeover: null });
    expect(render(explanation, 'table')).toBe(
      'lease/kube-system/election is not guarded: neither the built-in defaults nor a policy covers it.\n',
    );
  });
});

describe('render', () => {
  const explanation = explained([local('team', 'p', { message: 'ask the storage team' })]);

  it('draws a table under sentences', () => {
    const text = render(explanation, 'table');
    const [first, second] = text.split('\n');
    expect(first).toBe('lease/team/election: held by `a`.');
    expect(second).toBe('A takeover now would be refused:');
    expect(text).toMatch(
      /\n {2}lease\/team\/election: another identity takes the lock .*; ask the storage team; \[lockwarden U15/,
    );
    expect(text).toMatch(/\nSETTING {2,}VALUE {2,}FROM\n/);
    expect(text).toMatch(/\nmessage {2,}ask the storage team {2,}lockpolicy\/team\/p\n/);
    expect(text.split('\n').every((line) => line === line.trimEnd())).toBe(true);
  });

  it('prints the same as JSON and as YAML', () => {
    expect(JSON.parse(render(explanation, 'json'))).toEqual(explanation);
    expect(parse(render(explanation, 'yaml'))).toEqual(explanation);
  });
});
