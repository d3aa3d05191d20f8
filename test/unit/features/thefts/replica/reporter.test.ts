import { expect, test } from 'vitest';
import { decide } from '../../../../../src/core/decide.ts';
import type { LockState } from '../../../../../src/core/lock.ts';
import { builtInDefaults } from '../../../../../src/core/settings.ts';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import { TheftReporter } from '../../../../../src/features/thefts/replica/reporter.ts';
import { suspendedSettings } from '../../../../../src/webhook/judge/suspension.ts';
import {
  facts,
  heldByA,
  holderPod,
  lock,
  observedFor,
  record,
  stored,
  t0,
  update,
} from '../../../../support/locks.ts';
import { memoryOf } from '../../../webhook/judge/guards.ts';
import { Metrics } from '../../../../../src/webhook/metrics/metrics.ts';

const first = { ...heldByA, version: 1 };

function term(holder: string | null, seconds: number, transitions: number, version = 9): LockState {
  const at = t0 + seconds * 1_000;
  return { ...stored(record({ holder, acquired: at, renewed: at, transitions }), at, 'b', first), version };
}

/** A minute after it has allowed these writes. */
function reporterAfter(...allowed: readonly LockState[]) {
  let nowMs = 1_000;
  const clock = { monotonicMs: () => monotonicMs(nowMs), wallMs: () => t0 + nowMs };
  const lines: object[] = [];
  const log = (fields: object) => void lines.push(fields);
  const logger = { debug: log, info: log, warn: log, error: log };
  const reporter = new TheftReporter({
    clock,
    logger,
    metrics: new Metrics(clock),
  });
  const known = facts({
    observation: observedFor(1_000),
    holderPods: { holderPod, holderProcess: 'running' },
  });
  for (const write of allowed.map((after) => update(first, after)))
    reporter.decided(write, decide(write, known, suspendedSettings(builtInDefaults)), 'uid');
  nowMs += 60_000;
  return { reporter, lines };
}

const theft = term('b', 1, 1);
const release = term(null, 1, 0);

test.each([
  ['the thief', theft, theft, ['b']],
  ['the thief’s successor', theft, term('c', 40, 2), ['b']],
  ['the thief’s release', theft, term(null, 40, 1), ['b']],
  ['a rival that has won', theft, term('c', 1, 1), []],
  ['the thief’s later, honest takeover', theft, term('b', 40, 1), []],
  ['the old holder', theft, term('a', 0, 0), []],
  ['an early successor after a stranger’s release', release, term('c', 3, 1), ['c']],
  ['a successor that has waited', release, term('c', 40, 1), []],
])('lists that show %s', (_, allowed, listed, thieves) => {
  const { reporter, lines } = reporterAfter(allowed);
  for (const state of [first, listed, listed]) reporter.listed(lock, state);
  expect(lines).toMatchObject(thieves.map((newHolder) => ({ holder: 'a', newHolder })));
});

test.each([0, 50, 99])('thief %i of a hundred wins, and only it is reported', (winner) => {
  const claim = (index: number) => term(`b-${index}`, 1, 1);
  const { reporter, lines } = reporterAfter(...Array.from({ length: 100 }, (_, index) => claim(index)));
  reporter.stored(lock, { ...memoryOf(first, null).stored!, state: first }, claim(winner));
  reporter.listed(lock, term('c', 40, 2, 10));
  expect(lines).toMatchObject([{ newHolder: `b-${winner}` }]);
});
