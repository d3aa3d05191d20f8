import { describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import { lockoutOf, lockoutExpiryMs, readLockouts } from '../../../../src/features/lockouts/lockout.ts';
import {
  describeSuspension,
  suspendedSettings,
  suspensionRoleBinding,
  suspensionsInForce,
  suspensionsStoredIn,
} from '../../../../src/webhook/judge/suspension.ts';
import type { RoleBinding } from '../../../../src/kube-client/objects.ts';
import { at, create, facts, heldByA, record, stored, t0, update } from '../../../support/locks.ts';

const byB = stored(record({ holder: 'b' }), t0, 'b');
const readSuspension = (binding: RoleBinding) => suspensionsStoredIn(binding)[0]!.suspension;
const typed = suspensionRoleBinding('own', { by: '', reason: '', until: null });

describe('a suspension', () => {
  it('that several RoleBindings store has the terms of the one that ends last, in any order', () => {
    const ends = { a: '2030-01-01T00:00:00Z', b: null, c: '2031-01-01T00:00:00Z', d: null };
    const all = Object.entries(ends).flatMap(([name, until]) => {
      const binding = suspensionRoleBinding('own', { by: name, reason: 'INC-42', until });
      return suspensionsStoredIn({ ...binding, metadata: { ...binding.metadata, name } });
    });
    const chosen = (some: typeof all) => suspensionsInForce(some).get(undefined)?.suspension.by;
    const timed = all.filter(({ suspension }) => suspension.until !== null);
    expect([all, all.toReversed(), timed, timed.toReversed()].map(chosen)).toEqual(['b', 'b', 'c', 'c']);
  });

  it('is read back as it was written', () => {
    const terms = { by: 'alex', reason: 'INC-42', until: '2030-01-02T03:04:05Z' };
    expect(readSuspension(suspensionRoleBinding('own', terms))).toMatchObject(terms);
  });

  it('holds without annotations, and with an end that is no time', () => {
    const metadata = {
      namespace: 'own',
      managedFields: [{ manager: 'kubectl-create' }],
      annotations: { 'lockwarden.dev/until': 'tomorrow' },
    };
    expect(readSuspension({ ...typed, metadata })).toMatchObject({
      by: 'a user of kubectl-create',
      reason: 'no reason given',
      until: null,
    });
  });

  it.each([
    ['2030-01-02T03:04:05', '`2030-01-02T03:04:05`'],
    ['2030-01-02T03:04Z', '`2030-01-02T03:04Z`'],
    ['2030-02-30T03:04:05Z', '`2030-02-30T03:04:05Z`'],
    ['2h', '`2h`'],
    ['', 'empty'],
    ['\u001b[2J', '`\\u{1b}[2J`'],
  ])('says that the end %j is ignored', (until, shown) => {
    const suspension = readSuspension(suspensionRoleBinding('own', { by: 'alex', reason: 'INC-42', until }));
    expect(suspension.until).toBeNull();
    expect(describeSuspension(suspension)).toContain(
      `until somebody resumes (the annotation lockwarden.dev/until is ignored: it is ${shown}, and must be a time such as`,
    );
  });

  it.each([null, '2030-01-02T03:04:05Z', '2030-01-02T03:04:05.5+02:00'])(
    'finds no fault with the end %j',
    (until) => {
      const suspension = readSuspension(
        suspensionRoleBinding('own', { by: 'alex', reason: 'INC-42', until }),
      );
      expect(suspension).not.toHaveProperty('unreadableUntil');
      expect(describeSuspension(suspension)).not.toContain('ignored');
    },
  );

  it('shows no control characters of its reason', () => {
    const object = suspensionRoleBinding('own', { by: 'a\nb', reason: '\u001b[2J', until: null });
    expect(describeSuspension(readSuspension(object))).not.toMatch(/\p{Cc}/u);
  });

  it('turns every rejection into a record that says why, also if another rule would warn', () => {
    const settings = suspendedSettings(builtInDefaults);
    expect(Object.values(settings.enforcement)).not.toContain('Deny');
    const decideBy = (by: typeof settings) =>
      decide(update(heldByA, byB), facts({ serverNow: at(t0 + 1_000) }), by);
    const rejection = decideBy(builtInDefaults);
    expect(rejection.violations.map(({ enforcement }) => enforcement)).toEqual(
      expect.arrayContaining(['Deny', 'Warn']),
    );
    const { outcome, violations } = decideBy(settings);
    expect(outcome).toBe('Allow');
    expect(violations[0]).toMatchObject({ reason: rejection.violations[0]?.reason, enforcement: 'Audit' });
    expect(violations[0]?.message).toContain('lockwarden is suspended');
  });
});

describe('a lockout', () => {
  const settings = {
    ...builtInDefaults,
    candidates: { ...builtInDefaults.candidates, usernames: ['nobody'] },
  };
  const lockoutAt = (write: ReturnType<typeof update>, ms: number) =>
    lockoutOf(write, decide(write, facts({ serverNow: at(t0 + ms) }), settings), t0);
  const late = stored(record({ holder: 'b', renewed: t0 + 60_000 }), t0 + 60_000, 'b');

  it('is a rejected candidate for a lock that is missing or has expired', () => {
    expect(lockoutAt(create(byB), 0)).toMatchObject({
      lock: 'lease/team/election',
      reason: 'CandidateNotAllowed',
    });
    expect(lockoutAt(update(heldByA, late), 60_000)).not.toBeNull();
  });

  it('is not a rejected thief, or a dry run', () => {
    expect(lockoutAt(update(heldByA, byB), 1_000)).toBeNull();
    expect(lockoutAt({ ...create(byB), dryRun: true }, 0)).toBeNull();
  });

  it('is read once for each lock, and not from old or broken reports', () => {
    const report = (lock: string, agoMs: number) => ({
      ...lockoutAt(create(byB), 0),
      lock,
      refusedAtMs: t0 - agoMs,
    });
    const data = {
      a: JSON.stringify([report('x', 2_000), report('old', lockoutExpiryMs + 1)]),
      b: JSON.stringify([report('x', 1_000)]),
      c: '[{"lock":',
    };
    expect(readLockouts({ data }, t0)).toEqual([report('x', 1_000)]);
  });
});
