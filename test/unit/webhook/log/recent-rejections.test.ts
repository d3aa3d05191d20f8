import { describe, expect, it } from 'vitest';
import {
  RecentRejectionsStore,
  type RecentRejectionsFilter,
} from '../../../../src/webhook/log/recent-rejections.ts';
import { report } from './support/reports.ts';

const everything: RecentRejectionsFilter = { namespace: null, sinceMs: null, before: null, limit: 100 };

function uids(
  recent: RecentRejectionsStore,
  filter: Partial<RecentRejectionsFilter> = {},
): readonly string[] {
  return recent.list({ ...everything, ...filter }).rejections.map(({ record }) => record.reviewUid);
}

describe('RecentRejectionsStore', () => {
  it('lists the newest first, by namespace and time, in stable pages', () => {
    const recent = new RecentRejectionsStore();
    for (const [index, namespace] of ['a', 'b', 'a', 'b', 'a'].entries()) {
      const lastSeen = `2026-03-01T03:1${index}:00.000Z`;
      report(recent, namespace, `r${index}`, { firstSeen: lastSeen, lastSeen });
    }
    expect(uids(recent)).toEqual(['r4', 'r3', 'r2', 'r1', 'r0']);
    expect(uids(recent, { namespace: 'b' })).toEqual(['r3', 'r1']);
    expect(uids(recent, { namespace: 'none' })).toEqual([]);
    expect(uids(recent, { sinceMs: Date.parse('2026-03-01T03:13:00Z') })).toEqual(['r4', 'r3']);
    const first = recent.list({ ...everything, namespace: 'a', limit: 2 });
    expect(first.rejections.map(({ record }) => record.reviewUid)).toEqual(['r4', 'r2']);
    report(recent, 'a', 'newer');
    const second = recent.list({ ...everything, namespace: 'a', limit: 2, before: first.next });
    expect(second.rejections.map(({ record }) => record.reviewUid)).toEqual(['r0']);
    expect(second.next).toBeNull();
  });

  it('merges the reports of a group in place, and notifies subscribers', () => {
    const recent = new RecentRejectionsStore();
    const events: string[] = [];
    const unsubscribe = recent.subscribe(({ sequence, record }, kind) =>
      events.push(`${kind} ${sequence} x${record.count}`),
    );
    report(recent, 'a', 'first');
    report(recent, 'a', 'other');
    report(recent, 'a', 'first', { count: 7, lastSeen: '2026-03-01T03:13:00.000Z' });
    unsubscribe();
    report(recent, 'a', 'other');
    expect(events).toEqual(['added 1 x1', 'added 2 x1', 'modified 1 x8']);
    expect(uids(recent)).toEqual(['other', 'first']);
    expect(recent.list(everything).rejections.at(-1)?.record).toMatchObject({
      count: 8,
      firstSeen: '2026-03-01T03:12:00.000Z',
      lastSeen: '2026-03-01T03:13:00.000Z',
    });
  });

  it('evicts from the namespace with the most groups', () => {
    const recent = new RecentRejectionsStore(10);
    report(recent, 'quiet', 'q0');
    report(recent, 'quiet', 'q1');
    for (let index = 0; index < 1_000; index += 1) report(recent, 'noisy', `n${index}`);
    expect(uids(recent)).toHaveLength(10);
    expect(uids(recent, { namespace: 'quiet' })).toEqual(['q1', 'q0']);
    expect(uids(recent, { namespace: 'noisy' })).toHaveLength(8);
    expect(uids(recent)[0]).toBe('n999');
  });

  it('evicts the oldest group if namespaces have equally many', () => {
    const recent = new RecentRejectionsStore(2);
    for (const namespace of ['a', 'b', 'c']) report(recent, namespace, namespace);
    expect(uids(recent)).toEqual(['c', 'b']);
  });

  it('keeps a group that still repeats', () => {
    const recent = new RecentRejectionsStore(2);
    report(recent, 'a', 'repeated');
    report(recent, 'a', 'once');
    report(recent, 'a', 'repeated');
    report(recent, 'a', 'new');
    expect(uids(recent)).toEqual(['new', 'repeated']);
  });
});
