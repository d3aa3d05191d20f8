/** `review` with several periods under leases-only, and with several policies that came during the period. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { MayEnforceReport } from '../../../../src/commands/review/may-enforce.ts';
import { cases } from '../../../support/effort.ts';
import { tempFile } from '../../../support/commands/review.ts';
import { afterRollout, ago, install, run, startLine, time, week } from './support/installation.ts';

/** One process for each of the last six hours, by the minutes before now at which it started. The last one checks all kinds. */
const starts = [360, 300, 240, 180, 120, 60];
/** The starts of the processes that ran with `--leases-only`, in any order. */
const leasesOnlyStarts = fc.shuffledSubarray(starts.slice(0, -1), { minLength: 2, maxLength: 4 });
const olderLock = { lock: 'configmap/team/old', since: '6h', output: 'json' } as const;

/** The starts of the hours that a report has not seen. */
function unseenIn(json: string): readonly number[] {
  const { gaps } = (JSON.parse(json) as { coverage: { gaps: { from: string; to: string }[] } }).coverage;
  return starts.filter((start) =>
    gaps.some(({ from, to }) => from < time(start - 30) && time(start - 30) < to),
  );
}

function installWith(leasesOnly: readonly number[]) {
  const others = starts.slice(0, -1).filter((start) => !leasesOnly.includes(start));
  const runs = [
    ...leasesOnly.map((start) => run(`p${start}`, start, start - 60, { hasEnded: true, isLeasesOnly: true })),
    ...others.map((start) => run(`p${start}`, start, start - 60, { hasEnded: true })),
    run('first', week + 60, 360, { hasEnded: true }),
    run('a', 61, 2),
  ];
  return install(afterRollout({ runs, changes: [{ namespace: 'team', tally: [[ago(10), ago(10), 1]] }] }));
}

it('every period under leases-only in the summary counts, and the last one dates the evidence', async () => {
  const property = fc.property(leasesOnlyStarts, async (leasesOnly) => {
    const { review } = await installWith(leasesOnly);
    const end = time(Math.min(...leasesOnly) - 60);
    expect(unseenIn((await review(olderLock)).out)).toEqual(leasesOnly.toSorted((a, b) => b - a));
    expect((await review()).out).toContain(end.replace('.000', ''));
    const { out } = await review({ mayEnforce: true, output: 'json' });
    expect(JSON.parse(out)).toMatchObject({
      answer: 'not known',
      unwatched: [{ policy: 'leases-only', since: end }],
    });
  });
  // The example has a pause between two periods, which a few generated cases may lack.
  await fc.assert(property, { numRuns: cases(20), examples: [[[180, 360]]] });
});

it('every period under leases-only in log files counts, in whichever order they are given', async () => {
  const { review } = await install({});
  const order = fc.shuffledSubarray(starts, { minLength: starts.length });
  const property = fc.property(leasesOnlyStarts, order, async (leasesOnly, given) => {
    const files = given.map((start) => {
      const first = { ...startLine(start), leasesOnly: leasesOnly.includes(start) };
      const last = { level: 'info', time: time(start - 60), msg: 'stopped' };
      return tempFile(`${JSON.stringify(first)}\n${JSON.stringify(last)}\n`);
    });
    const { out } = await review({ ...olderLock, cluster: false, files });
    expect(unseenIn(out)).toEqual(leasesOnly.toSorted((a, b) => b - a));
  });
  await fc.assert(property, { numRuns: cases(60) });
});

it('the youngest policy that adds a check is named, whichever others came before or after it', async () => {
  const specs = {
    deletion: { deletion: 'Deny' },
    renewals: { inspectRenewals: true },
    tolerance: { tolerance: '0s' },
    note: { message: 'ask us' },
  };
  const names = Object.keys(specs) as (keyof typeof specs)[];
  const dated = fc.record({ name: fc.constantFrom(...names), age: fc.constantFrom(60, 120, 180, 2 * week) });
  const policies = fc.uniqueArray(dated, {
    comparator: (a, b) => a.name === b.name || a.age === b.age,
    minLength: 3,
  });
  const property = fc.property(policies, async (all) => {
    const { review } = await install({
      ...afterRollout(),
      policies: Object.fromEntries(all.map(({ name }) => [`team/${name}`, specs[name]])),
      metadata: Object.fromEntries(
        all.map(({ name, age }) => [`team/${name}`, { creationTimestamp: time(age) }]),
      ),
    });
    const { out } = await review({ mayEnforce: true, output: 'json' });
    const { unwatched } = JSON.parse(out) as MayEnforceReport;
    const adding = all.filter(({ name, age }) => name !== 'note' && age < week);
    const youngest = adding.toSorted((a, b) => a.age - b.age).slice(0, 1);
    expect(unwatched).toMatchObject(
      youngest.map(({ name, age }) => ({ policy: `lockpolicy/team/${name}`, since: time(age) })),
    );
  });
  await fc.assert(property, { numRuns: cases(50) });
});
