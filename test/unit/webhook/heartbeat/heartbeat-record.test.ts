import { describe, expect, it } from 'vitest';
import {
  releasedHeartbeat,
  emptyHeartbeat,
  recreatedHeartbeat,
  renewedHeartbeat,
  outageBefore,
} from '../../../../src/webhook/heartbeat/heartbeat-record.ts';
import { formatMicroTime } from '../../../../src/core/locks/recorded-time.ts';
import type { LeaseRecord } from '../../../../src/election/record.ts';

const t0 = Date.parse('2026-03-01T12:00:00Z');

function heldBy(holder: string, renewedMs = t0): LeaseRecord {
  const acquireTime = formatMicroTime(t0 - 60_000);
  return { holder, durationSeconds: 10, acquireTime, renewTime: formatMicroTime(renewedMs), transitions: 3 };
}

/** What replica `a` writes after `afterMs`. */
const by = (stored: LeaseRecord | null, afterMs: number): LeaseRecord | null =>
  renewedHeartbeat(stored, { by: 'a', atMs: t0 + afterMs }, t0 + afterMs + 1_000);

describe('a renewal', () => {
  it('keeps the acquire time only if the holder stays', () => {
    expect(by(heldBy('a'), 3_000)).toEqual(heldBy('a', t0 + 3_000));
    expect(by(heldBy('b'), 5_000)).toEqual({
      ...heldBy('a', t0 + 5_000),
      acquireTime: formatMicroTime(t0 + 5_000),
      transitions: 4,
    });
  });

  it('is due on each proof of the holder, and for others after a missed proof', () => {
    const afterMs = [1_000, 2_499, 2_500, 3_999, 4_000];
    expect(afterMs.map((each) => by(heldBy('a'), each) !== null)).toEqual([false, false, true, true, true]);
    expect(afterMs.map((each) => by(heldBy('b'), each) !== null)).toEqual([false, false, false, false, true]);
  });

  it('is due at once if the Lease is free or was edited', () => {
    expect(by(null, 0)).toMatchObject({ holder: 'a', renewTime: formatMicroTime(t0), transitions: 0 });
    expect(by(emptyHeartbeat, 0)).toMatchObject({
      holder: 'a',
      durationSeconds: 10,
      transitions: 1,
    });
    expect(by(heldBy(''), 1)).toMatchObject({ holder: 'a', transitions: 4 });
    expect(by({ ...heldBy('b'), durationSeconds: 3_600 }, 1)).toMatchObject({ durationSeconds: 10 });
    expect(by({ ...heldBy('b'), renewTime: 'some day' }, 0)).toMatchObject({ holder: 'a' });
  });

  it('never moves the renew time back', () => {
    expect(by(heldBy('a'), -1)).toBeNull();
    expect(by(heldBy('b'), -5_000)).toBeNull();
    // The Lease was released after the proof was obtained.
    expect(by(heldBy(''), 0)).toBeNull();
    expect(by({ ...heldBy('b'), durationSeconds: 1 }, 0)).toBeNull();
  });

  it('replaces a future time after the API server’s clock was set back', () => {
    expect(by(heldBy('b', t0 + 3_600_000), 0)).toMatchObject({ renewTime: formatMicroTime(t0) });
    // API servers whose clocks differ by seconds are no such case.
    expect(by(heldBy('b', t0 + 11_000), 0)).toBeNull();
  });
});

describe('a release', () => {
  it('clears the holder and records the time', () => {
    expect(releasedHeartbeat(heldBy('b'), t0 + 1_000)).toEqual({
      ...heldBy('b', t0 + 1_000),
      holder: '',
    });
    expect(releasedHeartbeat(heldBy('b'), t0 - 1_000)).toEqual({ ...heldBy('b'), holder: '' });
  });

  it('is not repeated', () => {
    expect(releasedHeartbeat(heldBy(''), t0)).toBeNull();
    expect(releasedHeartbeat(null, t0)).toEqual(emptyHeartbeat);
  });
});

describe('a deleted Lease', () => {
  it('is recreated from its last record and any newer proof', () => {
    expect(recreatedHeartbeat(heldBy('b'), null)).toEqual(heldBy('b'));
    expect(recreatedHeartbeat(heldBy('b'), { by: 'a', atMs: t0 })).toEqual(heldBy('b'));
    expect(recreatedHeartbeat(heldBy('b'), { by: 'a', atMs: t0 + 1 })).toMatchObject({
      holder: 'a',
      transitions: 4,
    });
  });

  it('without a known record leaves the stand-in awake until a proof', () => {
    expect(recreatedHeartbeat(null, null)).toEqual(emptyHeartbeat);
    expect(recreatedHeartbeat(null, { by: 'a', atMs: t0 })).toMatchObject({
      holder: 'a',
      renewTime: formatMicroTime(t0),
    });
  });
});

describe('an outage', () => {
  const before = (stored: LeaseRecord | null, afterMs: number): unknown =>
    outageBefore(stored, { by: 'a', atMs: t0 + afterMs });

  it('is not reported if the Lease had not expired, or was never renewed', () => {
    expect(before(heldBy('b'), 10_000)).toBeNull();
    expect(before(emptyHeartbeat, 10_000)).toBeNull();
    expect(before(null, 10_000)).toBeNull();
  });
});
