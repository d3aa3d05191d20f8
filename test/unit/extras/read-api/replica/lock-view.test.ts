/** A lock as the read API shows it, from what a replica has seen. */
import { describe, expect, it } from 'vitest';
import { LockMemories } from '../../../../../src/webhook/judge/lock-memories.ts';
import type { LockRef, LockState } from '../../../../../src/core/lock.ts';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import { readClientWrittenTime } from '../../../../../src/core/locks/recorded-time.ts';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import { lockDisplayStateOf, type LockDisplayState } from '../../../../../src/webhook/judge/lock-view.ts';

const lock: LockRef = { kind: 'Lease', namespace: 'team', name: 'orders' };

const renewed = readClientWrittenTime('2026-03-01T03:12:00.000000Z');

function stateOf(holder: string | null): LockState {
  const renewTime = holder === null ? null : renewed;
  const record = { holder, leaseDurationMs: 15_000, renewTime, acquireTime: null, transitions: 3 };
  return {
    uid: 'u',
    version: null,
    createdAt: null,
    terminating: false,
    stamps: { entries: [], count: 0 },
    reading: { kind: 'record', record },
  };
}

function viewAt(memories: LockMemories, ref: LockRef, at: number): LockDisplayState | null {
  const shown = memories.shown(ref, monotonicMs(at));
  const effective = new PolicyStore('lockwarden-system').effectiveFor(ref);
  if (shown === null) return null;
  return lockDisplayStateOf({ lock: ref, ...shown, effective }, memories.serverTimeAt(monotonicMs(at)));
}

describe('a lock', () => {
  it('has the age of its last observed write, and expires', () => {
    const memories = new LockMemories();
    memories.addClockSample({
      sentAt: monotonicMs(0),
      receivedAt: monotonicMs(0),
      dateMs: Date.parse('2026-03-01T03:12:00Z'),
    });
    memories.stored(lock, stateOf('a-0'), monotonicMs(1_000), 'list');
    memories.stored(lock, stateOf(`b-0\u001b`), monotonicMs(2_000), 'watch');
    expect(viewAt(memories, lock, 5_000)).toMatchObject({
      kind: 'Lease',
      namespace: 'team',
      name: 'orders',
      holder: 'b-0\\u{1b}',
      transitions: 3,
      leaseDurationMs: 15_000,
      guarded: true,
      policies: [],
      enforcement: 'Deny',
      renewedAgoMs: { min: 3_000 },
    });
    expect(viewAt(memories, lock, 100_000)).toMatchObject({
      lease: 'expired',
      renewedAgoMs: { min: 98_000 },
    });
  });

  it('that is free, not checked or gone is shown as that', () => {
    const memories = new LockMemories();
    memories.stored(lock, stateOf(null), monotonicMs(0), 'list');
    expect(viewAt(memories, lock, 0)).toMatchObject({ holder: null, lease: 'free', renewedAgoMs: null });
    const own = { ...lock, namespace: 'kube-system' };
    memories.stored(own, stateOf('a-0'), monotonicMs(0), 'list');
    expect(viewAt(memories, own, 0)).toMatchObject({ guarded: false, enforcement: null });
    memories.deleted(lock, null, monotonicMs(1));
    expect(viewAt(memories, lock, 2)).toBeNull();
  });
});
