/** Prints the locks of `lockwarden locks`. */
import { describeLock, type LockRef } from '../../core/lock.ts';
import { releaseCommand } from '../../core/message.ts';
import { span } from '../../core/span.ts';
import type { FindingCode } from '../../history/lock-findings.ts';
import { problemsOf, type LockRow } from '../../history/lock-rows.ts';
import { clockCell, durationCell, nothing } from '../../print/cells.ts';
import { printData, printItem } from '../../print/data.ts';
import { Table, type Column } from '../../print/table.ts';
import { painter, takesColour, type Paint, type Style } from '../../print/terminal.ts';
import { printable } from '../../print/text.ts';
import { counted } from '../../print/words.ts';
import type { Io } from '../io.ts';
import { findingLines } from '../shared/finding-text.ts';

export interface PrintOptions {
  /** `wide` has more columns, `name` prints `lease/NAME`. */
  readonly output: 'table' | 'wide' | 'json' | 'yaml' | 'name';
  readonly sortBy: 'name' | 'age' | 'lease' | 'changes' | 'findings';
  readonly allNamespaces: boolean;
  readonly watch: boolean;
}

/** A change that a watch has seen: a lock as it is now, or which one was deleted. */
type RowChange = LockRow | (LockRef & { readonly deleted: true });

/** The lowest rank comes first. Rows with the same rank stay in the order of their names. */
const ranks: Readonly<Record<PrintOptions['sortBy'], (row: LockRow) => number>> = {
  name: () => 0,
  age: ({ renewedAgoMs }) => -(renewedAgoMs?.min ?? -1),
  lease: ({ leaseDurationMs }) => leaseDurationMs ?? Number.MAX_VALUE,
  changes: ({ transitions }) => -(transitions ?? -1),
  findings: (row) => -problemsOf(row).length,
};

const columns: readonly Column<LockRow>[] = [
  ['HOLDER', ({ holder }) => holder ?? nothing],
  ['POD', podCell],
  ['RENEWED', ageCell],
  ['LEASE', ({ leaseDurationMs }) => durationCell(leaseDurationMs)],
  ['CHANGES', ({ transitions }) => (transitions === null ? nothing : String(transitions))],
  ['POLICY', policyCell],
  ['ENFORCEMENT', ({ enforcement }) => enforcement ?? nothing],
];

const wideColumns: readonly Column<LockRow>[] = [
  ['STATE', ({ lease }) => lease],
  ['EVIDENCE', ({ evidence }) => evidence ?? nothing],
  ['EVERY', ({ renewedEveryMs }) => durationCell(renewedEveryMs)],
  ['CLOCK', ({ clockOffsetMs }) => clockCell(clockOffsetMs)],
  ['CLIENT', ({ client }) => client ?? nothing],
  ['IF HOLDER DIES', ({ ifHolderDies }) => ifHolderDies?.action ?? nothing],
  ['FENCES', ({ fences }) => (fences === null || fences.length === 0 ? nothing : fences.join(', '))],
];

const findingsColumn: Column<LockRow> = [
  'FINDINGS',
  (row) => codesOf(row).join(',') || nothing,
  // The most severe finding comes first.
  ({ findings: [first] }) => (first === undefined ? null : styleOf(first.code)),
];

function columnsOf({ output, allNamespaces }: PrintOptions): readonly Column<RowChange>[] {
  const ofLock = [...columns, ...(output === 'wide' ? wideColumns : []), findingsColumn].map(
    ([title, text, style], index): Column<RowChange> => [
      title,
      (row) => ('deleted' in row ? (index === 0 ? '(deleted)' : '') : text(row)),
      (row) => ('deleted' in row ? null : (style?.(row) ?? null)),
    ],
  );
  const namespace: Column<RowChange> = ['NAMESPACE', (row) => row.namespace];
  return [...(allNamespaces ? [namespace] : []), ['LOCK', shortName], ...ofLock];
}

/** LIMIT: three names of 60 characters fit on a screen; the table has the others. */
const namedMax = 3;

/** Prints all locks, and then the changes in the same columns. */
export class LocksPrinter {
  readonly #options: PrintOptions;
  readonly #io: Io;
  readonly #table: Table<RowChange>;
  readonly #paint: Paint;
  readonly #printedCaveats = new Set<string>();
  #printedRows: ReadonlyMap<string, LockRow> = new Map();

  constructor(options: PrintOptions, io: Io) {
    const colour = takesColour(io.stdout, io.env);
    this.#options = options;
    this.#io = io;
    this.#paint = painter(colour);
    this.#table = new Table(columnsOf(options), { colour });
  }

  printAll(rows: readonly LockRow[], caveats: readonly string[], namespace: string | null): void {
    const { output, watch } = this.#options;
    const { stdout, stderr } = this.#io;
    const locks = this.#sorted(rows);
    if (!watch && (output === 'json' || output === 'yaml')) {
      stdout.write(printData({ locks, limits: caveats }, output));
      return;
    }
    if (output === 'table' || output === 'wide') {
      const sentences = this.#sentences(locks).join('\n');
      stdout.write(`${this.#table.print(locks)}${sentences && `\n${sentences}\n`}`);
      this.#printedRows = byLock(locks);
    } else this.printChanges(locks);
    if (locks.length === 0)
      stderr.write(namespace === null ? 'No locks found\n' : `No locks found in ${namespace} namespace.\n`);
    for (const caveat of caveats) this.printCaveat(caveat);
  }

  /** Prints the rows that changed since they were last printed. */
  printChanges(rows: readonly LockRow[]): void {
    const current = byLock(rows);
    const changed = rows.filter((row) => hasChanged(row, this.#printedRows.get(describeLock(row))));
    const deleted = [...this.#printedRows.values()]
      .filter((row) => !current.has(describeLock(row)))
      .map(({ kind, namespace, name }): RowChange => ({ kind, namespace, name, deleted: true }));
    for (const change of [...this.#sorted(changed), ...deleted]) this.#io.stdout.write(this.#format(change));
    this.#printedRows = current;
  }

  /** Prints each caveat only once. */
  printCaveat(caveat: string): void {
    if (!this.#printedCaveats.has(caveat)) this.#io.stderr.write(`lockwarden: ${printable(caveat)}\n`);
    this.#printedCaveats.add(caveat);
  }

  #sorted(rows: readonly LockRow[]): readonly LockRow[] {
    const rank = ranks[this.#options.sortBy];
    return rows.toSorted((a, b) => rank(a) - rank(b));
  }

  /** A row of the table is followed by a sentence about each new finding. */
  #format(change: RowChange): string {
    const { output } = this.#options;
    if (output === 'json' || output === 'yaml') return printItem(change, output);
    if (output === 'name') return `${shortName(change)}\n`;
    const known = codesOf(this.#printedRows.get(describeLock(change)));
    const sentences = ('deleted' in change ? [] : change.findings)
      .filter(({ code }) => !known.includes(code))
      .map(({ code, message }) => `  ${this.#painted(code)}: ${message}\n`);
    return `${this.#table.print([change])}${sentences.join('')}`;
  }

  #sentences(rows: readonly LockRow[]): readonly string[] {
    const nameOf = this.#options.allNamespaces ? describeLock : shortName;
    const named = rows.map((row) => ({ name: nameOf(row), findings: problemsOf(row) }));
    const problems = findingLines(named, this.#paint);
    // A candidate has to wait until the lease has expired. A person can free the lock at once.
    const releasable = rows
      .filter((row) => row.lease !== 'expired' && codesOf(row).includes('pod-gone'))
      .map((row) => `${nameOf(row)}: if its holder is dead, ${releaseCommand(row)}`);
    // Thousands of locks can be unguarded for the same reason, so they share a sentence.
    const groups = Map.groupBy(rows, (row) => row.findings.find(({ code }) => code === 'unguarded')?.message);
    const unguarded = [...groups].flatMap(([message, group]) => {
      const names = group.length <= namedMax ? group.map(nameOf).join(', ') : counted(group.length, 'lock');
      return message === undefined ? [] : `${names} unguarded: ${message}`;
    });
    return [...problems, ...releasable, ...unguarded];
  }

  #painted(code: FindingCode): string {
    const style = styleOf(code);
    return style === null ? code : this.#paint(style, code);
  }
}

function styleOf(code: FindingCode): Style | null {
  if (code === 'unguarded') return null;
  return ['expired', 'no-candidate', 'pod-gone'].includes(code) ? 'red' : 'yellow';
}

function byLock(rows: readonly LockRow[]): ReadonlyMap<string, LockRow> {
  return new Map(rows.map((row) => [describeLock(row), row]));
}

/** Ignores renewals, and an expiry that is too recent to be a finding. */
function hasChanged(row: LockRow, before: LockRow | undefined): boolean {
  const keys = ['holder', 'pod', 'leaseDurationMs', 'transitions', 'policies', 'enforcement'] as const;
  const summaryOf = (each: LockRow): string => JSON.stringify([keys.map((key) => each[key]), codesOf(each)]);
  return before === undefined || summaryOf(row) !== summaryOf(before);
}

function codesOf(row: LockRow | undefined): readonly FindingCode[] {
  return row?.findings.map(({ code }) => code) ?? [];
}

function shortName({ kind, name }: LockRef): string {
  return `${kind.toLowerCase()}/${name}`;
}

function podCell({ pod, namespace }: LockRow): string {
  if (pod === null) return nothing;
  const name = pod.namespace === namespace ? pod.name : `${pod.namespace}/${pod.name}`;
  return { runs: name, gone: `${name} (gone)`, unknown: `${name} (?)` }[pod.state];
}

function ageCell({ renewedAgoMs, evidence }: LockRow): string {
  if (renewedAgoMs === null || evidence === null) return nothing;
  const { min, max } = renewedAgoMs;
  return max === null ? `≥${span(min)}` : span((min + max) / 2);
}

function policyCell({ policies, enforcement }: LockRow): string {
  const last = policies.at(-1);
  if (last === undefined) return enforcement === null ? nothing : 'defaults';
  return policies.length === 1 ? last : `${last} +${policies.length - 1}`;
}
