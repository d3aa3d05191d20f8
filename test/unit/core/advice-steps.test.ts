/** Each next step in an answer, with the nearest case in which it would be wrong. */
import { describe, expect, it } from 'vitest';
import type { KnownHolderPods } from '../../../src/core/facts.ts';
import type { LockWrite } from '../../../src/core/lock.ts';
import { adviceFor } from '../../../src/core/advice.ts';
import type { ViolationReason } from '../../../src/core/reasons.ts';
import { builtInDefaults, type Settings } from '../../../src/core/settings.ts';
import { decide } from '../../../src/core/decide.ts';
import { t0, holderPod, pod, user, remove, tombstone, type RecordOptions } from '../../support/locks.ts';
import { uuid, podRef, election, change, creation, knowing, contextOf, enforcing } from './writes.ts';

const running = { holderPod, holderProcess: 'running' } as const;
const waitOrForce =
  "wait until the lease expires, or once the holder's node is off: lockwarden release lease/election -n team --holder a --force --reason TEXT";
const byKubectl = (held: RecordOptions, next: RecordOptions) => ({
  ...change(held, next, user(), 'kubectl-patch'),
  manager: 'kubectl-patch',
});

function hintFor(
  reason: ViolationReason,
  write: LockWrite,
  known = knowing(running),
  isRejected = true,
): string {
  return adviceFor({ clause: 'U15', reason, detail: '' }, contextOf(write, known), isRejected)[0] ?? '';
}

describe('a person is told to delete the holder’s pod', () => {
  const hint = (held: RecordOptions, known: Partial<KnownHolderPods>) =>
    hintFor('PrematureTakeover', byKubectl(held, { holder: 'b' }), knowing({ ...running, ...known }));
  const byName = 'for a new leader: kubectl delete pod a -n team';
  const unnamed = 'for a new leader, stop its process';

  it('by its name while it runs, also if an election does not name it', () => {
    expect(hint({}, {})).toBe(byName);
    expect(hint({ holder: uuid }, {})).toBe(byName);
  });

  it.each<Partial<KnownHolderPods>>([
    { isTerminating: true },
    { holderProcess: 'abandoned' },
    { holderProcess: 'unknown' },
  ])('never if it is deleted already, but to wait: %j', (known) => expect(hint({}, known)).toBe(waitOrForce));

  it('never if it was not read, or another pod has carried on under the identity', () => {
    expect(hint({}, { holderProcess: 'unasked' })).toBe(unnamed);
    expect(hint({}, { holderProcess: 'unknown', isUnread: true })).toBe(unnamed);
    expect(hint({ holder: uuid }, { takenBy: podRef('first') })).toBe(unnamed);
    expect(hint({ acquired: null }, { holderPod: null })).toBe(unnamed);
  });

  it('never after its process has ended, or for a rule that has nothing to do with replacing it', () => {
    expect(hint({}, { holderProcess: 'ended' })).not.toContain('new leader');
    expect(hintFor('LeaseDurationOutOfBounds', byKubectl({}, { durationS: 600 }))).toBe('');
  });
});

describe('a release', () => {
  it('is advised in a warning only to a person who releases', () => {
    const hint = (reason: ViolationReason, write: LockWrite) =>
      hintFor(reason, write, knowing(running), false);
    expect(hint('ForeignRelease', byKubectl({}, { holder: null }))).toContain('lockwarden release');
    expect(hint('ForeignRelease', change({}, { holder: null }))).toBe('');
    expect(hint('PrematureTakeover', byKubectl({}, { holder: 'b' }))).toBe('');
  });

  it('is advised with --force only to a person, and after the safe step', () => {
    const ofProcess = { holder: `db-0_${uuid}` };
    expect(hintFor('ForeignRelease', change(ofProcess, { holder: null }, pod('b'), 'other'), knowing())).toBe(
      '',
    );
    expect(hintFor('ForeignRelease', byKubectl(ofProcess, { holder: null }), knowing())).toBe(
      `for a new leader, stop its process; then ${waitOrForce.replace(' a ', ` ${ofProcess.holder} `)}`,
    );
    expect(hintFor('LiveLockDeleted', remove(election(ofProcess)), knowing())).toBe('');
    expect(hintFor('PrematureRecreation', creation({ holder: 'b' }))).toBe('waiting is right');
    expect(
      hintFor(
        'PrematureRecreation',
        { ...creation({ holder: 'b' }), manager: 'kubectl-create' },
        knowing({}, { tombstone }),
      ),
    ).toBe(waitOrForce);
    expect(hintFor('PrematureRecreation', creation({ holder: null }))).toBe('');
  });

  it('is not forced in a line that cannot name the holder without quotes', () => {
    const write = byKubectl({ holder: `a $(reboot)_${uuid}` }, { holder: null });
    expect(hintFor('ForeignRelease', write, knowing())).toMatch(/-n team --reason TEXT$/);
  });

  it('is advised for a takeover only if the holder renews, and not in a dry run', () => {
    const hint = (write: LockWrite) =>
      hintFor('PrematureTakeover', write, knowing({ holderProcess: 'ended' }));
    const takeover = (held: RecordOptions) => change(held, { holder: 'b' }, user(), 'Mozilla');
    expect(hint(takeover({}))).toContain('lockwarden release');
    expect(hint(takeover({ acquired: t0 }))).toBe('');
    expect(hint({ ...takeover({}), dryRun: true })).toBe('');
  });
});

describe('an exemption', () => {
  const hint = (from: string, to: string, by: string, reason: ViolationReason = 'PrematureTakeover') =>
    hintFor(reason, change({ holder: from }, { holder: to }, pod(by)));

  it('is proposed for an operator that moves a lock between the pods of another workload', () =>
    expect(hint('db-0', 'db-1', 'op-0')).toContain('exempt it'));

  it.each([
    ['writes its own name too', 'db-0', 'db-1.op-0'],
    ['writes a pod of a third workload', 'db-0', 'web-1'],
    ['writes no pod at all', 'one', 'two'],
  ])('is not proposed for a pod that %s', (_, from, to) => expect(hint(from, to, 'op-0')).toBe(''));

  it('is not proposed against another rule', () =>
    expect(hint('db-0', 'db-1', 'op-0', 'CandidateNotAllowed')).toBe(''));
});

it('a release command that empties the record is not taken for an empty manifest', () => {
  const emptied = change({}, { holder: null, renewed: null, acquired: null }, user());
  const write = { ...emptied, after: { ...emptied.after!, reading: { kind: 'none' } } } as const;
  expect(hintFor('StrippedRecord', write)).toContain('manifest');
  expect(hintFor('StrippedRecord', { ...write, releaseReason: 'it is dead' })).not.toContain('manifest');
});

it('a next step is named in a rejection, and not in a warning about the same write', () => {
  const messageOf = (write: LockWrite, settings: Partial<Settings> = {}) =>
    decide(write, knowing(running), { ...builtInDefaults, ...settings }).violations[0]?.message;
  const takeover = byKubectl({}, { holder: 'b' });
  expect(messageOf(takeover)).toContain('delete pod');
  expect(messageOf(takeover, enforcing({ PrematureTakeover: 'Warn' }))).not.toContain('delete pod');
  expect(messageOf(remove(election(), user()))).not.toContain('delete pod');
});
