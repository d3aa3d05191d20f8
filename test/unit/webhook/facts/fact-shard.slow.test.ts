import { describe, expect, it } from 'vitest';
import type { LockRef } from '../../../../src/core/lock.ts';
import type {
  HolderPodFact,
  LockDeletionFact,
  SharedLockFacts,
} from '../../../../src/core/memory/shared-facts.ts';
import { monotonicMs as ms, serverMs } from '../../../../src/core/time/time.ts';
import { encodeFactLine } from '../../../../src/webhook/facts/fact-entry.ts';
import {
  parseFactShard,
  buildFactShard,
  shardNameOf,
  mergeFactsIntoLines,
  withoutGoneLocks,
  type FactLines,
} from '../../../../src/webhook/facts/fact-shard.ts';
import { heapKeptBy } from '../../../support/heap.ts';
import { t0 } from '../../../support/locks.ts';

const shard = 'lockwarden-facts-03';
/** Locks of one ConfigMap. */
const locks: readonly LockRef[] = Array.from({ length: 20_000 }, (_, i) => ({
  kind: 'Lease' as const,
  namespace: 'team',
  name: `l${i}`,
})).filter((each) => shardNameOf(each) === shard);
const [one, two, three] = locks as [LockRef, LockRef, LockRef];
const unmarked = { uid: 'u', acquireTime: null, transitions: null, pod: null };
const assertionOf = (version: number, holder = 'h'): HolderPodFact => ({ ...unmarked, version, holder });
const facts = (version: number, holder?: string): SharedLockFacts => ({
  holderPodFacts: [assertionOf(version, holder)],
  deleted: null,
});
const gone = (expiredBy: number): LockDeletionFact => ({
  uid: 'u',
  version: 9,
  attribution: 'other',
  holderPod: null,
  holder: 'h',
  leaseDurationMs: 15_000,
  renewTime: { raw: 't', at: null },
  stampedAt: null,
  expiredBy: serverMs(expiredBy),
});
const none: FactLines = new Map();
const read = (text: string, known = none) => parseFactShard(shard, { data: { facts: text } }, known, ms(0));
const textOf = (lines: FactLines): readonly string[] => [...lines.values()].map(({ line }) => line);

describe('the choice of a ConfigMap', () => {
  it('spreads locks evenly', () => {
    const counts = new Map<string, number>();
    for (let i = 0; i < 6400; i += 1) {
      const name = shardNameOf({ kind: 'Lease', namespace: `n${i % 37}`, name: `lock-${i}` });
      counts.set(name, (counts.get(name) ?? 0) + 1);
    }
    expect(counts.size).toBe(64);
    expect(Math.min(...counts.values())).toBeGreaterThan(50);
    expect(Math.max(...counts.values())).toBeLessThan(170);
  });

  it('is the same in every version', () =>
    expect(shardNameOf({ kind: 'Lease', namespace: 'team', name: 'election' })).toBe('lockwarden-facts-27'));
});

describe('the lines of a ConfigMap', () => {
  it('are written with labels and a resource version', () => {
    const { lines } = mergeFactsIntoLines(none, [{ lock: one, facts: facts(5) }], ms(0));
    const labels = { 'app.kubernetes.io/managed-by': 'lockwarden', 'lockwarden.dev/component': 'facts' };
    expect(buildFactShard(shard, 'ns', lines, '7')).toEqual({
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name: shard, namespace: 'ns', labels, resourceVersion: '7' },
      data: { facts: `${encodeFactLine(one, facts(5))!}\n` },
    });
  });

  it('report only what has changed', () => {
    const first = read(`${encodeFactLine(one, facts(5))!}\n${encodeFactLine(two, facts(6))!}\n`);
    expect(first.changed).toEqual([
      { lock: one, facts: facts(5) },
      { lock: two, facts: facts(6) },
    ]);
    const changed = `${encodeFactLine(one, facts(5))!}\n${encodeFactLine(two, facts(8))!}\n`;
    expect(read(changed, first.lines).changed).toEqual([{ lock: two, facts: facts(8) }]);
  });

  it('merge new facts with those of other replicas', () => {
    const { lines } = read(`${encodeFactLine(one, facts(5, 'x'))!}\n${encodeFactLine(two, facts(6))!}\n`);
    const both = { holderPodFacts: [assertionOf(5, 'x'), assertionOf(8, 'y')], deleted: null };
    const next = mergeFactsIntoLines(lines, [{ lock: one, facts: facts(8, 'y') }], ms(0));
    expect(textOf(next.lines)).toEqual([encodeFactLine(two, facts(6)), encodeFactLine(one, both)]);
  });

  it('are dropped if they are invalid or belong to another ConfigMap', () => {
    const elsewhere = { ...one, name: 'elsewhere' };
    const { lines, changed, broken } = read(
      `garbage\n${encodeFactLine(elsewhere, facts(1))!}\n${encodeFactLine(two, facts(6))!}\n`,
    );
    expect(changed).toMatchObject([{ lock: two }]);
    expect(broken).toBe(2);
    expect(textOf(lines)).toEqual([encodeFactLine(two, facts(6))]);
    expect(parseFactShard(shard, {}, none, ms(0))).toMatchObject({ changed: [], broken: 0 });
  });

  it('are dropped and counted if they are too long', () => {
    const long = { holderPodFacts: [{ ...assertionOf(5), holder: 'x'.repeat(100_000) }], deleted: null };
    const next = mergeFactsIntoLines(
      none,
      [
        { lock: one, facts: long },
        { lock: two, facts: facts(5) },
      ],
      ms(0),
    );
    expect([textOf(next.lines), next.dropped]).toEqual([[encodeFactLine(two, facts(5))], 1]);
  });

  it('are removed a minute after their lock is gone, if its lease has expired', () => {
    const deleted = { holderPodFacts: [assertionOf(5)], deleted: gone(t0 + 10_000) };
    const text = [
      encodeFactLine(one, facts(5)),
      encodeFactLine(two, deleted),
      encodeFactLine(three, facts(5)),
    ].join('\n');
    const left = (at: number, serverTimeMs: number): readonly string[] =>
      textOf(withoutGoneLocks(read(text).lines, ({ name }) => name !== three.name, ms(at), serverTimeMs));
    expect(left(59_999, t0)).toHaveLength(3);
    expect(left(60_000, t0)).toEqual([encodeFactLine(two, deleted), encodeFactLine(three, facts(5))]);
    expect(left(60_000, t0 + 10_000)).toEqual([encodeFactLine(three, facts(5))]);
  });

  it('stay below 512 KiB by dropping the least recently changed', () => {
    const long = 'h'.repeat(256);
    const many = [...locks, ...locks.map((each) => ({ ...each, kind: 'Endpoints' as const }))]
      .filter((lock) => shardNameOf(lock) === shard || lock.kind === 'Endpoints')
      .map((lock) => ({
        lock,
        facts: { holderPodFacts: [1, 2, 3, 4].map((n) => assertionOf(n, long)), deleted: null },
      }));
    const { lines, dropped } = mergeFactsIntoLines(none, many, ms(0));
    const bytes = textOf(lines).reduce((sum, line) => sum + line.length + 1, 0);
    expect(bytes).toBeLessThanOrEqual(512 * 1024);
    expect(bytes).toBeGreaterThan(510 * 1024);
    expect(dropped).toBe(many.length - lines.size);
    expect(lines.has(`lease/team/${one.name}`)).toBe(false);
    expect(lines.has(`endpoints/team/${locks.at(-1)!.name}`)).toBe(true);
  });
});

describe('the memory of a ConfigMap', () => {
  it('grows with its lines, and not with the versions in which they arrived', () => {
    const all = locks.map((lock) => encodeFactLine(lock, facts(1, 'h'.repeat(256))));
    const { value, bytes } = heapKeptBy(() =>
      all.reduce((known, _, last) => read(all.slice(0, last + 1).join('\n'), known).lines, none),
    );
    expect(textOf(value)).toEqual(all);
    // The lines have 100 KiB, and all versions together 15 MiB.
    expect(bytes).toBeLessThan(4 * 1024 * 1024);
  });
});
