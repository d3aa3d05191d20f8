import { expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import type { Decision } from '../../../../src/core/decision.ts';
import type { Expiry } from '../../../../src/core/time/expiry.ts';
import type { ViolationReason } from '../../../../src/core/reasons.ts';
import { lockoutRemedy, lockoutOf } from '../../../../src/features/lockouts/lockout.ts';
import { at, facts, heldByA, record, stored, t0, update, user } from '../../../support/locks.ts';

const write = update(heldByA, stored(record({ holder: 'b' }), t0, 'b'));
const silentFor = (seconds: number): Expiry => ({
  verdict: 'live',
  holder: 'a',
  leaseDurationMs: 270_000,
  ageMs: { min: 1_000 * seconds, max: 1_000 * seconds + 500 },
  source: 'observed',
});

function commandFor(
  reasons: readonly ViolationReason[],
  expiry: Expiry,
  renewals: readonly number[],
  unchanged = 0,
  rejected = write,
) {
  const decision: Decision = {
    outcome: 'Deny',
    policy: 'built-in defaults',
    transition: 'takeover',
    violations: reasons.map((reason) => ({ clause: 'U15', reason, enforcement: 'Deny', message: '' })),
    expiry,
    effect: null,
    question: null,
  };
  const renewTimes = [{ holder: 'a', times: renewals.map((seconds) => 1_000 * seconds) }];
  const lockout = lockoutOf(rejected, decision, t0, {
    renewTimes,
    unchangedMs: 1_000 * unchanged,
  });
  return lockout && lockoutRemedy(lockout);
}

const release: unknown = expect.stringMatching(
  /^To get a leader, wait until .* node is off: lockwarden release lease\/election -n team (--holder a --force )?--reason TEXT$/,
);

it.each([
  ['PrematureRecreation', [0, 2, 4], 12, 14],
  ['PrematureRecreation', [0, 0, 26], 48, 50],
  ['PrematureRecreation', [0, 0], 44, 46],
  ['PrematureTakeover', [0, 2, 4], 134, 136],
  ['PrematureTakeover', [0, 100, 200], 159, 161],
  ['PrematureTakeover', [], 134, 136],
] as const)(
  '%s after renewals at %j s is no lockout after %i s, and one after %i s',
  (reason, renewals, early, late) => {
    expect(commandFor([reason], silentFor(early), renewals)).toBeNull();
    expect(commandFor([reason], silentFor(late), renewals)).toEqual(release);
  },
);

it('a holder whose process has ended need not be silent', () => {
  expect(commandFor(['DeadHolderTakeover'], silentFor(1), [])).toEqual(release);
});

it.each([
  ['a person with kubectl is no candidate', { manager: 'kubectl-patch', requester: user() }, null],
  ['a pod with kubectl is a candidate', { manager: 'kubectl-patch' }, release],
  ['a program with a kubeconfig is a candidate', { manager: 'manager', requester: user() }, release],
])('%s', (_, writer, command) =>
  expect(commandFor(['DeadHolderTakeover'], silentFor(1), [], 0, { ...write, ...writer })).toEqual(command),
);

it('a record without an age is silent for as long as it stays unchanged', () => {
  expect(commandFor(['UntimedRecord'], { verdict: 'untimed' }, [], 44)).toBeNull();
  expect(commandFor(['UntimedRecord'], { verdict: 'untimed' }, [], 46)).toEqual(release);
});

it('a release is not named if another rule would still reject the candidate', () => {
  expect(commandFor(['PrematureRecreation', 'CandidateNotAllowed'], silentFor(50), [])).toMatch(
    /^Add the ServiceAccount .* as `NAMESPACE\/NAME`.* names the policy\.$/,
  );
});

it.each([
  ['Delay', /^Correct the clock.*lockwarden release/],
  ['Deny', /^Correct the clock/],
] as const)('a slow clock under `staleRenewTime: %s` gets the advice %s', (staleRenewTime, advice) => {
  const nowMs = t0 + 20_000;
  const slow = update(heldByA, stored(record({ holder: 'b', renewed: t0 - 1_000 }), nowMs, 'b', heldByA));
  const decision = decide(slow, facts({ serverNow: at(nowMs) }), { ...builtInDefaults, staleRenewTime });
  expect(lockoutRemedy(lockoutOf(slow, decision, nowMs)!)).toMatch(advice);
});
