import { describe, expect, it } from 'vitest';
import type { LockState, Stamp } from '../../../../src/core/lock.ts';
import { renewTimeStampOf, stampOfWrite } from '../../../../src/core/time/stamps.ts';
import { entry, record, stored, t0, withEntries } from '../../../support/locks.ts';

const stamps = (...entries: Stamp[]) => ({ entries, count: entries.length });

describe('the stamp of a renew time', () => {
  const renewing = (manager: string, at: number | null): Stamp => entry(manager, at, { renewTime: true });

  it('is the earliest time of its owners, in any order', () => {
    const [early, late] = [renewing('x', t0), renewing('y', t0 + 9000)];
    expect(renewTimeStampOf(stamps(early, late))).toBe(t0);
    expect(renewTimeStampOf(stamps(late, early))).toBe(t0);
  });

  it('is null if no owner carries a time', () =>
    expect(renewTimeStampOf(stamps(renewing('x', null), entry('y', t0)))).toBeNull());
});

describe('the entry that the API server wrote for a write', () => {
  const held = stored(record({ holder: 'a' }), t0, 'a');
  const written = (after: LockState) => stampOfWrite(held, after)?.manager ?? null;

  it('owns the renew time that the write changed', () =>
    expect(written(stored(record({ holder: 'a', renewed: t0 + 2000 }), t0 + 2000, 'new', held))).toBe('new'));

  it('owns the holder that the write changed, if the renew time stays', () =>
    expect(written(stored(record({ holder: 'b' }), t0 + 2000, 'kubectl', held))).toBe('kubectl'));

  it('is not found if two claim to own what changed: one of them is a forgery', () => {
    const renewed = stored(record({ holder: 'a', renewed: t0 + 2000 }), t0 + 2000, 'a', held);
    const claim = entry('x', t0 + 60_000, { renewTime: true });
    expect(written(withEntries(renewed, [...renewed.stamps.entries, claim]))).toBeNull();
  });

  it('is not found if the holder was removed, because the owner of an empty string proves nothing', () => {
    const released = stored(record({ holder: null }), t0 + 2000, 'a', held);
    expect(written(withEntries(released, [entry('a', t0 + 2000, { holder: true })]))).toBeNull();
  });

  it('is not found if neither changed', () =>
    expect(written(withEntries(held, [entry('a', t0, { renewTime: true, holder: true })]))).toBeNull());

  it('is not found if the record cannot be read', () =>
    expect(written({ ...held, reading: { kind: 'unreadable', why: 'odd' } })).toBeNull());

  it('is found on creation too', () => {
    expect(stampOfWrite(null, held)?.manager).toBe('a');
    expect(stampOfWrite(null, stored(record({ holder: 'a', renewed: null }), t0, 'a'))?.manager).toBe('a');
  });
});
