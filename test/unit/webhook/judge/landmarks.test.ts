import { expect, it } from 'vitest';
import type { LockKind } from '../../../../src/core/lock.ts';
import { expiryOf } from '../../../../src/core/time/expiry.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { LockMemories } from '../../../../src/webhook/judge/lock-memories.ts';
import { heldByA, lock, record, stored, t0 } from '../../../support/locks.ts';

it.each<LockKind>(['Lease', 'ConfigMap', 'Endpoints'])(
  'a renewal of another Lease dates a %s without stamps whose holder’s clock is behind',
  (kind) => {
    const memories = new LockMemories();
    const start = monotonicMs(0);
    memories.addClockSample({ sentAt: start, receivedAt: start, dateMs: t0 });
    memories.stored({ ...lock, name: 'other' }, { ...heldByA, version: 10 }, start, 'watch');
    const state = { ...stored(record({ renewed: t0 - 3_600_000 }), t0, null), version: 11 };
    memories.stored({ ...lock, kind }, state, monotonicMs(2_000), 'watch');

    const verdicts = [12_000, 17_000].map((ms) => {
      const observation = memories.shown({ ...lock, kind }, monotonicMs(ms))?.observation ?? null;
      return expiryOf(state, observation, null, 1_000).verdict;
    });
    expect(verdicts).toEqual(['live', 'expired']);
  },
);
