/** Each known program is excused only for the locks that it treats in its own way. */
import { describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import { exceptedPrograms, type ExceptedProgram } from '../../../../src/core/names/known-programs.ts';
import { builtInSettings } from '../../../../src/policy/built-in.ts';
import { candidate, identityForms, type Candidate } from '../../../support/identity-forms.ts';
import { facts, lock, observedFor, record, stored, t0, update } from '../../../support/locks.ts';

/** Whether a pod of the program is rejected an early takeover, outside the program's usual namespace. */
function isRejected(
  program: ExceptedProgram,
  name: string,
  holders: readonly [string, string],
  first?: Candidate,
): boolean {
  const account = 'account' in program ? program.account : 'program';
  const requester = { ...candidate(2), username: `system:serviceaccount:team:${account}` };
  const before = stored(record({ holder: holders[0] }), t0);
  const after = stored(record({ holder: holders[1], renewed: t0 + 2000 }), t0 + 2000, 'client', before);
  const write = { ...update(before, after, requester), lock: { ...lock, name: name.replace('*', 'x') } };
  const settings = builtInSettings(write.lock, 'lockwarden-system');
  const holderPod =
    first === undefined ? null : { namespace: 'team', name: first.pod.name, uid: first.pod.uid };
  const known = facts({ observation: observedFor(2000), holderPods: { holderPod } });
  return settings !== null && decide(write, known, settings).outcome === 'Deny';
}

describe.each(Object.entries<ExceptedProgram>(exceptedPrograms))('%s', (_, program) => {
  it('has its sources, and names some of its elections', () => {
    expect(program.sources.length).toBeGreaterThan(0);
    expect(program.elections.length).toBeGreaterThan(0);
  });

  it.each('locks' in program ? program.locks : ['volume-a'])('may take %s early', (name) =>
    expect(isRejected(program, name, ['node-1', 'node-2'])).toBe(false),
  );

  it.each(identityForms)(
    'is rejected in its elections, with identities of the form "%s"',
    (_, identityOf) => {
      const holders = [identityOf(candidate(1)), identityOf(candidate(2))] as const;
      for (const name of program.elections) expect(isRejected(program, name, holders), name).toBe(true);
      expect(isRejected(program, 'not-in-the-table', holders, candidate(1))).toBe(true);
    },
  );
});
