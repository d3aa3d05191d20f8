/** Words the counts of `lockwarden review`: their sum, and a line for each namespace, writer and reason. */
import { accountOf } from '../../core/holder/identity.ts';
import type { ViolationCounts, WriterCount } from '../../inspect/logs/counts.ts';
import { emptyCell } from '../../text/print/cells.ts';
import { Table, type Column } from '../../text/print/table.ts';
import { capitalised, countWithNoun, formatRfc3339Seconds } from '../../text/print/words.ts';
import type { TableLayout } from '../output/rejection-table.ts';

/** Says how many writes broke a rule, and what became of them. Beside real writes, dry runs are only counted. */
export function countsHeadline({ all, isCut }: ViolationCounts): string {
  const dry = sumOf(all.filter(({ dryRun }) => dryRun));
  const real = sumOf(all) - dry;
  const about = all.some(({ hasRepeats }) => hasRepeats) ? 'about ' : '';
  const parts = [real > 0 && countWithNoun(real, 'write'), dry > 0 && countWithNoun(dry, 'dry run')];
  const writes = `${isCut ? 'at least ' : about}${parts.filter(Boolean).join(' and ')}`;
  const outcomes = new Map<string, number>();
  const told = real === 0 ? all : all.filter(({ dryRun }) => !dryRun);
  for (const [name, count] of told.flatMap((each) => [...each.outcomes]))
    outcomes.set(name, (outcomes.get(name) ?? 0) + count);
  const named = [...outcomes].map(([name, count]) => `${count} ${name}`);
  return `${capitalised(writes)} broke a rule: ${named.join(', ')}.`;
}

function sumOf(counts: readonly WriterCount[]): number {
  return counts.reduce((sum, { count }) => sum + count, 0);
}

/** Formats the counts as a table. Has no final newline. */
export function countsTable({ all, isCut }: ViolationCounts, { colour, width }: TableLayout): string {
  const columns: readonly Column<WriterCount>[] = [
    ['NAMESPACE', ({ namespace }) => namespace],
    ['WHO', ({ requester }) => accountOf(requester) || emptyCell],
    ['REASON', ({ reason, dryRun }) => (dryRun ? `${reason} (dry run)` : reason)],
    ['COUNT', ({ count }) => `${isCut ? '>=' : ''}${count}`],
    ['LAST', ({ lastMs }) => formatRfc3339Seconds(lastMs)],
    [
      'THEFT',
      ({ hasPassedTheft }) => (hasPassedTheft ? 'passed' : emptyCell),
      ({ hasPassedTheft }) => (hasPassedTheft ? 'red' : null),
    ],
  ];
  const rows = all.toSorted(gravestFirst);
  const fit = { width: width ?? Infinity, shorten: ['NAMESPACE', 'WHO'] };
  return new Table(columns, { colour, fit }).print(rows).trimEnd();
}

/** Sorts thefts that passed first, then what no policy allows on purpose, and then the most frequent. */
function gravestFirst(a: WriterCount, b: WriterCount): number {
  return (
    Number(b.hasPassedTheft) - Number(a.hasPassedTheft) ||
    Number(a.isRelaxed) - Number(b.isRelaxed) ||
    b.count - a.count
  );
}
