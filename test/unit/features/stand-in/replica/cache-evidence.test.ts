import { expect, test } from 'vitest';
import { formatMicroTime } from '../../../../../src/core/locks/recorded-time.ts';
import type { SeenHeartbeat } from '../../../../../src/webhook/heartbeat/frozen-view.ts';
import {
  nextCacheEvidence,
  frozenViewsIn,
  inheritedEvidenceOf,
  isEvidenceStable,
} from '../../../../../src/features/stand-in/replica/cache-evidence.ts';

const startMs = Date.UTC(2026, 0, 1);
/** The heartbeat that is stored at a time. It is renewed every 2.8 s. */
const storedAt = (ms: number): string => formatMicroTime(startMs + Math.floor(ms / 2_800) * 2_800);
const old = storedAt(-3_600_000);

/** The state after each of 24 rounds, which are 2.5 s apart. */
function play(seenAt: (ms: number) => readonly SeenHeartbeat[], noted: readonly SeenHeartbeat[] = []) {
  let sightings = inheritedEvidenceOf(noted);
  return Array.from({ length: 24 }, (_, round) => {
    const at = round * 2_500;
    sightings = nextCacheEvidence(sightings, { at, stored: storedAt(at), seen: seenAt(at) });
    return {
      at,
      frozen: frozenViewsIn(sightings),
      isSettled: isEvidenceStable(sightings),
    };
  });
}

test.each([
  ['an old heartbeat', old, 5_000],
  ['a heartbeat that was never renewed', '', 5_000],
  ['a heartbeat that is fresh at first', storedAt(0), 12_500],
  ['no heartbeat', null, 15_000],
])('one of two API servers with %s is found before the rounds slow down', (_, view, foundAt) => {
  const rounds = play((ms) => [storedAt(ms), view]);
  for (const { at, frozen, isSettled: isSlow } of rounds) {
    expect(frozen).toEqual(at < foundAt ? [] : [view]);
    if (at < foundAt) expect(isSlow).toBe(false);
  }
  expect(rounds.at(-1)?.isSettled).toBe(true);
});

test.each([0, 100, 4_000, 12_000, 300_000])('a view that lags by %i ms is never frozen', (lagMs) => {
  expect(play((ms) => [storedAt(ms - lagMs)]).flatMap(({ frozen }) => frozen)).toEqual([]);
});

test('an API server that takes ten seconds to load the policy is not frozen', () => {
  const rounds = play((ms) => [ms <= 10_000 ? null : storedAt(ms)]);
  expect(rounds.flatMap(({ frozen }) => frozen)).toEqual([]);
  expect(rounds.at(-1)?.isSettled).toBe(true);
});

test('a finding does not flap if the load balancer seldom chooses the frozen server', () => {
  const rounds = play((ms) => [ms % 15_000 === 0 ? old : storedAt(ms)], [old]);
  for (const { frozen } of rounds) expect(frozen).toEqual([old]);
});

test('each inherited finding ends after its API server has restarted', () => {
  const rounds = play((ms) => [storedAt(ms), null], [old, null]);
  expect([rounds[4]?.frozen, rounds[5]?.frozen]).toEqual([[old, null], [null]]);
});

test('rounds without an answer end no finding', () => {
  expect(play(() => [], [old]).at(-1)).toMatchObject({ frozen: [old], isSettled: false });
});
