/** The recorded writes of real clients, at their recorded times, under each `deadHolder` action. */
import { afterEach, describe, expect, it } from 'vitest';
import { readLock } from '../../../../src/core/locks/registry.ts';
import { lockRecordOf } from '../../../../src/core/time/stamps.ts';
import { recordings, writesOf } from '../../../support/recordings.ts';
import { Bench, holder, killed, orders, running, timeAt } from './support/bench.ts';

interface Term {
  readonly leaseDurationSeconds: number;
  /** When each write arrived, and the renew time in it, both counted from the first. */
  readonly writes: { readonly atMs: number; readonly renewedMs: number }[];
}

/** The terms of a recording. Only Leases are released early, so the rhythms of ConfigMaps and Endpoints are replayed on a Lease too. */
function termsOf(name: string): Term[] {
  const stored = writesOf(name).filter((write) => write.stored);
  const kind = stored.at(-1)?.request.kind.kind as 'Lease';
  const terms: Term[] = [];
  let first = { holder: '', atMs: 0, renewedMs: 0 };
  for (const { atMs, request } of stored.filter((write) => write.request.kind.kind === kind)) {
    const record = lockRecordOf(readLock(kind, request.object));
    const renewedMs = record?.renewTime?.at ?? atMs;
    if (record?.holder == null) first = { ...first, holder: '' };
    // fabric8 gives up a lock by shortening its lease.
    if (record?.holder == null || record.leaseDurationMs !== 6_000) continue;
    if (record.holder !== first.holder) {
      first = { holder: record.holder, atMs, renewedMs };
      terms.push({ leaseDurationSeconds: 6, writes: [] });
    }
    terms
      .at(-1)
      ?.writes.push({ atMs: Math.round(atMs - first.atMs), renewedMs: renewedMs - first.renewedMs });
  }
  return terms;
}

let bench: Bench;

afterEach(() => bench.stop());

/** Plays one term behind a fence. `scale` stretches its times and its lease. */
async function play(
  action: Bench['deadHolder']['action'],
  { leaseDurationSeconds, writes }: Term,
  scale: number,
) {
  bench = new Bench();
  bench.deadHolder = { action, container: null };
  bench.fence(orders);
  for (const { atMs, renewedMs } of writes) {
    await bench.until(atMs * scale);
    const renewTime = timeAt(renewedMs * scale);
    bench.write({ holderIdentity: holder, leaseDurationSeconds: leaseDurationSeconds * scale, renewTime });
    // The worst moment for a report about an earlier run of the container.
    bench.report({ main: { state: running(-5_000), lastState: killed(-6_000) } });
  }
}

describe.each(recordings())('a leader with the rhythm of %s', (name) => {
  const terms = termsOf(name);
  const actions = ['Wait', 'Record', 'Release', 'ReleaseSilent'] as const;

  it.each(actions)('is left alone under %s in each of its terms', async (action) => {
    expect(terms.length).toBeGreaterThanOrEqual(3);
    for (const term of terms)
      for (const scale of [1, 2.5, 20]) {
        await play(action, term, scale);
        expect([bench.outcomes, bench.logged]).toEqual([[], []]);
        bench.stop();
      }
  });

  const longest = terms.toSorted((a, b) => b.writes.length - a.writes.length)[0]!;

  it.each([
    ['Wait', []],
    ['Record', ['recorded']],
    ['Release', ['released']],
    ['ReleaseSilent', ['released']],
  ] as const)('and then crashes has under %s the outcomes %j', async (action, outcomes) => {
    await play(action, longest, 2.5);
    await bench.until(bench.nowMs + 500);
    bench.report({ main: { state: killed(bench.nowMs) } });
    await bench.until(bench.nowMs + 20_000);
    expect(bench.outcomes).toEqual(outcomes);
  });
});
