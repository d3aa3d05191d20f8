/** The columns of the table that `lockwarden locks` prints. */
import type { LockRef } from '../../core/lock.ts';
import { formatTimeSpan } from '../../core/time/span.ts';
import { isGuessedElsewhere } from '../../inspect/cluster/snapshot/pods/pod-index.ts';
import {
  isFreeWithoutGap,
  rowProblemsOf,
  shownFindingsOf,
  type LockRow,
} from '../../inspect/cluster/rows/lock-rows.ts';
import { protectionStates } from '../../features/protection/protection.ts';
import { clockOffsetCell, durationCell, emptyCell } from '../../text/print/cells.ts';
import type { Column } from '../../text/print/table.ts';
import { colourOfFinding } from '../output/finding-text.ts';

/** One update of `--watch`. */
export type RowUpdate = LockRow | (LockRef & { readonly deleted: true });

const renewed: Column<LockRow> = ['RENEWED', ageCell];
const protectionColumn: Column<LockRow> = ['PROTECTION', protectionCell];
const trialCells: Readonly<Record<NonNullable<LockRow['earlyTakeover']>, string>> = {
  rejected: 'rejected',
  unanswered: 'rejected without lockwarden',
  warned: 'passes with a warning',
  passed: 'passes',
  vacant: 'not known: no live lease',
  denied: 'not known',
  unclear: 'not known',
  untried: 'not tried',
};
const trialColumn: Column<LockRow> = [
  'EARLY TAKEOVER',
  ({ earlyTakeover = 'untried' }) => trialCells[earlyTakeover],
];
const findings: Column<LockRow> = [
  'FINDINGS',
  (row) =>
    shownFindingsOf(row)
      .map(({ code }) => code)
      .join(',') || emptyCell,
  // The first problem is the most severe.
  (row) => rowProblemsOf(row).map(({ code }) => colourOfFinding(code))[0] ?? null,
];

/** The default columns. HOLDER shows the pod if it is known, which says more than the identity and is shorter. */
const narrow: readonly Column<LockRow>[] = [['HOLDER', holderCell], renewed, protectionColumn, findings];

const wide: readonly Column<LockRow>[] = [
  ['HOLDER', ({ holder }) => holder ?? emptyCell],
  ['POD', podCell],
  renewed,
  ['LEASE', ({ leaseDurationMs }) => durationCell(leaseDurationMs)],
  ['CHANGES', ({ transitions }) => (transitions === null ? emptyCell : String(transitions))],
  ['POLICY', policyCell],
  protectionColumn,
  ['STATE', ({ lease }) => lease],
  ['EVIDENCE', ({ evidence }) => evidence ?? emptyCell],
  ['EVERY', ({ renewedEveryMs }) => durationCell(renewedEveryMs)],
  ['CLOCK', ({ clockOffsetMs }) => clockOffsetCell(clockOffsetMs)],
  ['CLIENT', ({ client }) => client ?? emptyCell],
  ['IF HOLDER DIES', ({ ifHolderDies }) => ifHolderDies?.action ?? emptyCell],
  ['FENCES', ({ fences }) => (fences === null || fences.length === 0 ? emptyCell : fences.join(', '))],
  findings,
];

interface TableKind {
  readonly isWide?: boolean;
  readonly allNamespaces?: boolean;
  /** Whether a team's dry runs are shown in place of the protection. */
  readonly isTried: boolean;
}

export function locksTableColumns({
  isWide,
  allNamespaces,
  isTried,
}: TableKind): readonly Column<RowUpdate>[] {
  const ofLock = (isWide ? wide : narrow).map((column): Column<RowUpdate> => {
    const [title, text, style] = isTried && column === protectionColumn ? trialColumn : column;
    const cellOfDeleted = column === protectionColumn ? '(deleted)' : '';
    return [
      title,
      (row) => ('deleted' in row ? cellOfDeleted : text(row)),
      (row) => ('deleted' in row ? null : (style?.(row) ?? null)),
    ];
  });
  const namespace: Column<RowUpdate> = ['NAMESPACE', (row) => row.namespace];
  return [...(allNamespaces ? [namespace] : []), ['LOCK', lockKindSlashName], ...ofLock];
}

export function lockKindSlashName({ kind, name }: LockRef): string {
  return `${kind.toLowerCase()}/${name}`;
}

export function holderCell(row: LockRow): string {
  const { size } = new Set(row.leaseless?.holders.map(({ identity }) => identity));
  if (size > 1) return `(${size} holders)`;
  return row.pod === null ? (row.holder ?? emptyCell) : podCell(row);
}

export function protectionCell(row: LockRow): string {
  const { protection, hasLease } = row;
  if (!hasLease && protection !== 'FailingClosed') return 'none: no lease';
  if (isFreeWithoutGap(row)) return 'free';
  return protection === null ? 'not known' : protectionStates[protection][0];
}

function podCell({ pod, namespace }: LockRow): string {
  if (pod === null) return emptyCell;
  const name = pod.namespace === namespace ? pod.name : `${pod.namespace}/${pod.name}`;
  if (isGuessedElsewhere(pod, namespace))
    return `${name} (${pod.state === 'gone' ? 'a guess, gone' : 'a guess'})`;
  return { runs: name, gone: `${name} (gone)`, unknown: `${name} (?)` }[pod.state];
}

function ageCell({ renewedAgoMs, evidence }: LockRow): string {
  if (renewedAgoMs === null || evidence === null) return emptyCell;
  const { min, max } = renewedAgoMs;
  return max === null ? `≥${formatTimeSpan(min)}` : formatTimeSpan((min + max) / 2);
}

function policyCell({ policies, enforcement, arePoliciesKnown }: LockRow): string {
  const last = policies.at(-1);
  if (last === undefined && !arePoliciesKnown) return 'not known';
  if (last === undefined) return enforcement === null ? emptyCell : 'defaults';
  return policies.length === 1 ? last : `${last} +${policies.length - 1}`;
}
