import { describe, expect, it } from 'vitest';
import { nextStoredLock } from '../../../../../src/core/memory/stored.ts';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import { detectEarlyLeaseEnd } from '../../../../../src/features/bypasses/replica/early-end.ts';
import { record, stored, t0 } from '../../../../support/locks.ts';

const hourMs = 3_600_000;

describe.each(['watch', 'list'] as const)(
  'a takeover that removes the stamps of a lock from a %s',
  (source) => {
    /** The lease of 15 s begins at 0, and the replica sees it at `seenMs`. */
    function detect(takenMs: number, { holderOffMs = 0, takerOffMs = 0, seenMs = 0, waitedMs = 0 }) {
      const held = stored(record({ renewed: t0 + holderOffMs }), t0, 'a');
      const before = nextStoredLock(null, held, source, { min: -Infinity, max: seenMs });
      const after = stored(record({ holder: 'b', renewed: t0 + takenMs + takerOffMs }), t0 + takenMs, null);
      const at = monotonicMs(Math.max(takenMs, waitedMs));
      return detectEarlyLeaseEnd({ before, after, tombstone: null }, { at, waitedMs, serverMs: t0 + at });
    }

    it.each([
      {},
      { holderOffMs: -hourMs },
      { holderOffMs: hourMs },
      { takerOffMs: -hourMs },
      { takerOffMs: hourMs },
      { waitedMs: 30_000 },
    ])('is a theft before the lease expires, and none afterwards, with %j', (faults) => {
      expect(detect(3_000, faults)).toMatchObject({ change: 'takeover', isForeign: true, leftMs: 12_000 });
      expect(detect(16_000, faults)).toBeNull();
    });

    it('is no theft only because the last renewal was seen late', () => {
      expect(detect(16_000, { seenMs: 14_000 })).toBeNull();
    });
  },
);
