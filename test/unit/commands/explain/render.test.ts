import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { renderExplanation } from '../../../../src/commands/explain/render.ts';
import type { ProtectionGapCause } from '../../../../src/features/protection/gaps.ts';
import { explained, held, type Situation } from '../../../support/inspect/explanations.ts';
import { local } from '../../../support/policy/policies.ts';

describe('explain', () => {
  const fences = ['lockfence/team/operator (Deny)'];
  const command = 'lockwarden release lease/election -n team --reason TEXT';
  const enforcing = { state: 'Enforcing', gaps: [] } as const;
  const open = (cause: ProtectionGapCause): Situation => ({
    protection: { state: 'Partial', gaps: [{ cause, ways: ['EmptyAndTake'], subjects: [] }] },
  });
  const unreadable = { ...held, reading: { kind: 'unreadable', why: 'it is not JSON' } } as const;

  it.each<[string, string, Situation]>([
    ['names the fences of a lock', '\nFences: lockfence/team/operator (Deny).\n', { fences }],
    [
      'names the fences of an excluded lock',
      '\nFences: lockfence/team/operator (Deny).\n',
      { fences, namespace: 'kube-system' },
    ],
    [
      'is unsure in the last second of a lease',
      '\nA replica that has seen the last renewal may know better',
      { afterMs: 14_500 },
    ],
    [
      'warns if nothing covers an outage',
      'While lockwarden is down, whoever may',
      { whileDown: 'Nothing', rejectsAtOnce: false },
    ],
    [
      'gives the command for a lock that lacks only the stamps that an outage needs',
      '| kubectl apply --server-side',
      {
        protection: enforcing,
        whileDown: 'Nothing',
        gapWhileDown: { cause: 'NoStamps', ways: ['Take'], subjects: [] },
        rejectsAtOnce: false,
      },
    ],
    ['says why a record is unreadable', 'Its record cannot be read (it is not JSON)', { state: unreadable }],
    [
      'advises waiting, or a release, for a lock that a stranger deleted',
      "so wait until the lease expires, or once the holder's node is off: lockwarden release lease/election -n team --reason TEXT",
      {
        state: null,
        protection: { state: 'Enforcing', gaps: [] },
        tombstone: { state: held, observation: null, holderPod: null, attribution: 'other' },
      },
    ],
    [
      'says that a missing lock has no known holder',
      '\nBut no holder of it is known',
      { state: null, protection: enforcing },
    ],
    ['says when the holder’s pod will be known', '\nThe pod is known once', open('HolderUnknown')],
    [
      'gives the command for a lock without stamps',
      `printf %s '{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"namespace":"team","name":"election"}}' | kubectl apply --server-side`,
      open('NoStamps'),
    ],
    [
      'says that it could not read the fences',
      '\nFences are not known.\n',
      { limits: [{ consequence: 'fences are not known', error: null }] },
    ],
    [
      'advises a release if the holder’s process has ended',
      `\nIts holder’s process has ended, so free it: ${command}\n`,
      { holderProcess: 'ended' },
    ],
  ])('%s', (_, text, situation) =>
    expect(renderExplanation(explained([], situation), 'table')).toContain(text),
  );

  it.each<[string, string, Situation]>([
    ['says that the stand-in covers an outage', 'While lockwarden is down, the stand-in rejects', {}],
    [
      'says that a policy fails closed in an outage',
      'While lockwarden is down, a policy fails closed',
      { whileDown: 'Closed' },
    ],
    [
      'says that some thefts fail in an outage without the stand-in',
      'although no stand-in covers the lock',
      { whileDown: 'Nothing', rejectsAtOnce: true },
    ],
    ['says that the stand-in checks releases', 'it also rejects a release that is', { checksReleases: true }],
    ['says that releases pass otherwise', 'A release or a deletion passes.', { checksReleases: false }],
  ])('%s, but only with -o wide', (_, text, situation) => {
    expect(renderExplanation(explained([], situation), 'wide')).toContain(text);
    expect(renderExplanation(explained([], situation), 'table')).not.toMatch(/is down|stand-in|died/);
  });

  it.each<[string, RegExp | string, Situation]>([
    ['mentions no fences if there are none', 'Fences', {}],
    ['has no doubt about an expired lease', 'may know better', { afterMs: 20_000 }],
    [
      'does not predict the death of a holder that has ended',
      'If its holder died now',
      { holderProcess: 'ended' },
    ],
    ['does not call an unreadable lock free', /Nobody holds it|anybody may acquire/, { state: unreadable }],
    [
      'says nothing about outages if their protection is unknown',
      'While lockwarden is down',
      { whileDown: 'Unknown' },
    ],
    ['advises no release of a live lease', command, {}],
    ['advises no release of an expired lease', command, { afterMs: 20_000 }],
  ])('%s', (_, text, situation) =>
    expect(renderExplanation(explained([], situation), 'table')).not.toMatch(text),
  );

  it.each<Situation>([{}, { protection: enforcing }, { isInstalled: false }, { namespace: 'kube-system' }])(
    'says first that a lock does not exist, with %j',
    (situation) =>
      expect(renderExplanation(explained([], { ...situation, state: null }), 'table')).toMatch(
        /^lease\/[\w-]+\/election does not exist\. /,
      ),
  );

  it('says what would happen if the holder died now', () => {
    const policy = local('team', 'fast', { deadHolder: { action: 'Record' } });
    const [waits, records] = [[], [policy]].map((policies) => renderExplanation(explained(policies), 'wide'));
    expect(renderExplanation(explained([policy]), 'table')).not.toContain('If its holder died');
    expect(waits).toContain('If its holder died now, its lease expires: no policy releases it early.');
    expect(records).toContain('the log says when the lock could have been released');
  });
});

describe('renderExplanation', () => {
  it('names the rules that one policy has changed together', () =>
    expect(renderExplanation(explained([local('team', 'p', { enforcement: 'Audit' })]), 'table')).toMatch(
      /FROM\nPrematureTakeover and \d+ other rules +Audit +lockpolicy\/team\/p\n\n/,
    ));

  const explanation = explained([local('team', 'p', { message: 'ask the storage team' })]);

  it('prints the summary, and then the settings', () => {
    const text = renderExplanation(explanation, 'table');
    const [, , first, second] = text.split('\n');
    expect(first).toBe('It is held by `a`.');
    expect(second).toBe('A takeover now would be rejected:');
    expect(text).toMatch(/\n {2}lease\/team\/election: .*; ask the storage team; \[lockwarden U15/);
    expect(text).toMatch(/\nSETTING {2,}VALUE {2,}FROM\n/);
    expect(text).toMatch(/\nmessage {2,}ask the storage team {2,}lockpolicy\/team\/p\n/);
    expect(text.split('\n').every((line) => line === line.trimEnd())).toBe(true);
  });

  it('prints the same as JSON and as YAML', () => {
    expect(JSON.parse(renderExplanation(explanation, 'json'))).toEqual(explanation);
    expect(parse(renderExplanation(explanation, 'yaml'))).toEqual(explanation);
  });
});
