/**
 * Finds the reasons why lockwarden's records are too incomplete for `review --may-enforce` to answer yes. The records are the replicas'
 * logs and the summary, a ConfigMap in which replicas save counts of what they have seen. Pure.
 */
import {
  causesThatHideWrites,
  hasGap,
  ignoringRepeats,
  totalLengthMs,
  type CoverageGap,
  type TimeCoverage,
} from '../../features/summary/coverage.ts';
import { idleSaveIntervalMs } from '../../features/summary/summary.ts';
import type { UnwatchedScope } from './unwatched.ts';

/**
 * One reason why the answer cannot be yes: something that could not be read, or was not seen.
 * INVARIANT: the answer is yes only if there is no doubt.
 */
export type Doubt =
  | {
      readonly kind:
        | 'NoNamespace'
        | 'UnreadPolicies'
        | 'UnreadLocks'
        | 'UnreadSummary'
        | 'UnreadLogs'
        | 'TooManyRecords'
        | 'StaleSummary'
        | 'UnsavedChecks'
        | 'NoHandover';
    }
  | { readonly kind: 'Gap'; readonly gap: CoverageGap }
  | { readonly kind: 'NewChecks'; readonly sinceMs: number }
  | { readonly kind: 'UnknownUsers' | 'UnknownClocks'; readonly locks: readonly string[] };

/** When a replica last saved the summary. `absent` if there is none, or it is damaged. */
export type LastSave =
  | { readonly kind: 'saved'; readonly atMs: number }
  | { readonly kind: 'absent' }
  | { readonly kind: 'forbidden' };

/** What there is to read of lockwarden's records. */
export interface RecordSources {
  readonly lastSave: LastSave;
  /** `none` if no replica runs in a pod, so that there is no log to read. */
  readonly logs: 'readable' | 'unreadable' | 'none';
}

interface Records extends RecordSources {
  readonly coverage: TimeCoverage;
  readonly unwatched: readonly UnwatchedScope[];
  /** Whether the policies have changed since replicas last noted them. */
  readonly isNoteMissing: boolean;
  /** How many changes of holder were checked. */
  readonly changes: number;
  /** Whether records that may matter were dropped to bound the command's memory. */
  readonly isCut: boolean;
  /** Whether reading the records gave a warning. */
  readonly hasCaveats: boolean;
}

/** LIMIT: 100 minutes of a week. Evictions and an upgrade of the control plane must not cost another week of waiting. */
export const unseenShareMax = 0.01;

/** LIMIT: a working replica has saved twice in this time. */
const unsavedMaxMs = 2 * idleSaveIntervalMs;

/** The doubts about the records of the period. Of a gap and a new check, the one that needs the longer wait comes first. */
export function doubtsAboutRecords(records: Records): readonly Doubt[] {
  const { lastSave, coverage, unwatched, changes, isCut } = records;
  const doubts: Doubt[] = [];
  if (lastSave.kind === 'forbidden') doubts.push({ kind: 'UnreadSummary' });
  if (lacksLog(records)) doubts.push({ kind: 'UnreadLogs' });
  if (isCut) doubts.push({ kind: 'TooManyRecords' });
  const gap = decidingGapOf(coverage);
  const sinceMs = Math.max(...unwatched.map(({ since }) => Date.parse(since)));
  if (gap !== null && gap.toMs >= sinceMs) doubts.push({ kind: 'Gap', gap });
  else if (unwatched.length > 0) doubts.push({ kind: 'NewChecks', sinceMs });
  if (restsOnLogsAlone(records)) doubts.push({ kind: 'StaleSummary' });
  if (records.isNoteMissing) doubts.push({ kind: 'UnsavedChecks' });
  if (changes === 0) doubts.push({ kind: 'NoHandover' });
  return doubts;
}

/**
 * Whether the log of a running replica cannot be read, or has broken off. The summary leaves only a short gap then, but it lacks the changes
 * of holder that broke no rule.
 */
function lacksLog({ logs, coverage, hasCaveats }: Records): boolean {
  return logs === 'unreadable' || (logs === 'readable' && hasCaveats && hasGap(coverage, 'NotSaved'));
}

/** Whether some time counts as seen although no recent save confirms it. A replica with a quiet log may hang, or get no calls. */
function restsOnLogsAlone({ lastSave, coverage }: Records): boolean {
  const confirmedMs = lastSave.kind === 'saved' ? lastSave.atMs + unsavedMaxMs : -Infinity;
  return coverage.seen.some(({ toMs }) => toMs > confirmedMs);
}

/**
 * The newest gap that prevents a yes. Its end is the earliest time at which a period of this length could begin and get one. Null if no gap
 * prevents it.
 */
function decidingGapOf(coverage: TimeCoverage): CoverageGap | null {
  let allowedMs = unseenShareMax * totalLengthMs([coverage]);
  for (const gap of ignoringRepeats(coverage).gaps.toReversed()) {
    if (causesThatHideWrites.includes(gap.cause)) return gap;
    if (totalLengthMs([gap]) > allowedMs) return { ...gap, toMs: gap.toMs - allowedMs };
    allowedMs -= totalLengthMs([gap]);
  }
  return null;
}

/** The rank of each doubt, and what it is about. What waiting cannot cure comes first, and then what needs the longest wait. */
const kinds: Readonly<Record<Doubt['kind'], { rank: number; about: 'place' | 'holders' | 'records' }>> = {
  NoNamespace: { rank: 0, about: 'place' },
  UnreadPolicies: { rank: 1, about: 'place' },
  UnreadLocks: { rank: 2, about: 'holders' },
  UnreadSummary: { rank: 3, about: 'records' },
  UnreadLogs: { rank: 4, about: 'records' },
  TooManyRecords: { rank: 5, about: 'records' },
  Gap: { rank: 6, about: 'records' },
  NewChecks: { rank: 7, about: 'records' },
  StaleSummary: { rank: 8, about: 'records' },
  UnsavedChecks: { rank: 9, about: 'records' },
  UnknownClocks: { rank: 10, about: 'holders' },
  UnknownUsers: { rank: 11, about: 'holders' },
  NoHandover: { rank: 12, about: 'records' },
};

/** Sorts doubts, the one to tell the user first. */
export function rankedDoubts(doubts: readonly Doubt[]): readonly Doubt[] {
  return doubts.toSorted((a, b) => kinds[a.kind].rank - kinds[b.kind].rank);
}

export function hasDoubtAbout(doubts: readonly Doubt[], subject: 'holders' | 'records'): boolean {
  return doubts.some(({ kind }) => kinds[kind].about === subject);
}
