/** Builds the caveats of `preflight` and `replay`: which input was missing or skipped, and how that limits the result. */
import { inlineStep } from '../../../text/print/advice.ts';
import { countWithNoun } from '../../../text/print/words.ts';
import { printable } from '../../../text/print/text.ts';
import type { AuditLogCounts } from '../../audit-logs/audit-reader.ts';
import type { PastWriteChecker } from './past-write-checker.ts';
import { sum } from '../../../general/lists.ts';
import { inputCaveats, describeDamagedEvents } from '../../audit-logs/input-caveats.ts';

/** LIMIT: an audit level comes from the log, and may be any text. */
const levelMax = 256;

/** The advice to raise the audit level. It leaves out ConfigMaps, because the log would then have all their data. */
const levelAdvice = 'record leases and endpoints at the level RequestResponse';

/** The caveats that apply to both a watch and an audit log. */
export function checkerCaveats({ counts, locks, records: { dropped } }: PastWriteChecker): readonly string[] {
  const { podLookups, writes, elsewhere } = counts;
  return [
    writes === 0 && elsewhere > 0 && describeOtherNamespaces(elsewhere),
    podLookups > 0 && `${countWithNoun(podLookups, 'check')} assumed that the holder’s pod was running`,
    locks.evictions > 0 &&
      `there were more locks than are kept: ${locks.evictions} times one was forgotten, and its next write not checked; look at namespaces one by one, with -n`,
    dropped.records > 0 &&
      `there were more records than are kept: ${dropped.records}, of ${countWithNoun(dropped.writes, 'write')}, were dropped; the totals hold them`,
  ].filter((caveat) => caveat !== false);
}

export function auditLogCaveats(read: AuditLogCounts, checker: PastWriteChecker): readonly string[] {
  const { sentOnly, withoutStamps } = checker.counts;
  const unseen = checker.notJudged.gap + checker.notJudged.late;
  return [
    ...inputCaveats(read),
    read.isFromGke &&
      'the log of GKE names neither pods nor groups, so writes by the wrong pod are not found, and exemptions of groups do not apply',
    read.withoutObjects.size > 0 &&
      `writes were logged without their objects (${levelsOf(read)}): ${lacksOnlyConfigMaps(read) ? 'if any of them are locks,' : `${levelAdvice}, or`} watch the cluster with ${inlineStep`lockwarden preflight`}`,
    sentOnly > 0 &&
      `of ${countWithNoun(sentOnly, 'write')} the log has only what was sent: the times in managedFields, and what the API server or other webhooks changed, were not checked; ${levelAdvice}`,
    withoutStamps > 0 &&
      `${countWithNoun(withoutStamps, 'object')} had no managedFields (\`omitManagedFields\` of the audit policy?): they were checked with the times of the log alone`,
    unseen > 0 &&
      `${countWithNoun(unseen, 'time')} a lock had been written in between, or in another order than the log has: give the logs of all API servers together`,
    ...checkerCaveats(checker),
  ].filter((caveat) => caveat !== false);
}

const leftOutReasons = {
  firstSeen: 'that came first for their lock, so the log lacks the state before them',
  gap: 'that followed a write that is not in the log',
  late: 'that were logged out of order',
  unguarded: 'to locks that are excluded',
} as const;

/** The reasons why writes were not checked. Each follows a count, as in "3 that were logged out of order". */
export const uncheckedReasons = {
  ...leftOutReasons,
  withoutObjects: 'that were logged without their objects (locks or not)',
  conflict: 'that failed because of a conflict or a missing object',
  refusedByLockwarden: 'that lockwarden had rejected already',
  refusedByOthers: 'that the API server or another webhook had rejected',
} as const;

/**
 * Says how many writes were left out, and why. Null if all successful writes were checked. Failed writes changed nothing, and do not count.
 */
export function describeUncheckedWrites(
  read: AuditLogCounts,
  { notJudged }: PastWriteChecker,
): string | null {
  const reasons = Object.keys(leftOutReasons) as (keyof typeof leftOutReasons)[];
  const parts = [
    ...reasons.map((reason) => [notJudged[reason], leftOutReasons[reason]] as const),
    [
      sum(read.withoutObjects.values()),
      `that were logged without their objects (${levelsOf(read)})`,
    ] as const,
    [read.damaged.count, 'whose events the export has damaged'] as const,
  ].filter(([count]) => count > 0);
  const total = countWithNoun(sum(parts.map(([count]) => count)), 'write was', 'writes were');
  return parts.length === 0 ? null : `${total} left out: ${parts.map((part) => part.join(' ')).join('; ')}`;
}

const policyAdvice = `${levelAdvice} (docs/extras/audit-logs.md has a policy)`;
export const managedClusterAdvice = (): string =>
  `GKE, EKS and AKS log Leases without their objects, by a policy that cannot be changed. There, ${inlineStep`lockwarden diagnose --audit-log`} still finds failed renewals in this log, ${inlineStep`lockwarden preflight`} watches the cluster, and an audit-only installation checks every write without rejecting any`;

/** Why a log has nothing to check, with advice. Null if it is usable. */
export function whyLogUnusable(read: AuditLogCounts, checker: PastWriteChecker): string | null {
  const { counts, notJudged } = checker;
  if (counts.judged + notJudged.firstSeen + notJudged.unguarded === 0) {
    if (read.damaged.count > 0) return describeDamagedEvents(read);
    if (isLevelTooLow(read, checker)) return describeMissingObjects(read);
  }
  const writes = [counts.writes, counts.elsewhere, ...Object.values(read.failed)];
  if (writes.some((count) => count > 0)) return null;
  return `it contains no write to a lock; ${policyAdvice}. ${managedClusterAdvice()}`;
}

/**
 * Why a log cannot support a pass of `--fail-on`, or null if it can. One damaged event is enough to fail, because a faulty export tends to
 * damage all events of one kind, which may be the thefts.
 */
export function whyLogInconclusive(read: AuditLogCounts, checker: PastWriteChecker): string | null {
  if (read.damaged.count > 0) return describeDamagedEvents(read);
  return checker.counts.judged > 0 ? null : `no write could be checked: ${whyNothingJudged(read, checker)}`;
}

export const excludedLocksAdvice =
  'to check the locks that are excluded, give -f a ClusterLockPolicy that names their namespace';

function whyNothingJudged(read: AuditLogCounts, checker: PastWriteChecker): string {
  const { writes, elsewhere } = checker.counts;
  if (writes === 0 && elsewhere > 0) return describeOtherNamespaces(elsewhere);
  if (isLevelTooLow(read, checker)) return describeMissingObjects(read);
  const next = checker.notJudged.unguarded > 0 ? excludedLocksAdvice : 'give a log of a longer time';
  return `${describeUncheckedWrites(read, checker) ?? 'every write to a lock in it failed'}; ${next}`;
}

/**
 * Whether the log's audit level is too low to check writes to locks. The recommended audit policy omits the bodies of ConfigMaps, so that
 * alone is no fault.
 */
function isLevelTooLow(read: AuditLogCounts, { counts, hasUnseenLeases }: PastWriteChecker): boolean {
  return hasUnseenLeases || (read.withoutObjects.size > 0 && counts.writes + counts.elsewhere === 0);
}

function lacksOnlyConfigMaps(read: AuditLogCounts): boolean {
  return [...read.withoutObjects.keys()].every((loggedAs) => loggedAs.startsWith('configmaps '));
}

function describeOtherNamespaces(elsewhere: number): string {
  return `no lock of this namespace was written, but there were ${countWithNoun(elsewhere, 'write')} to locks of others: check --namespace`;
}

function describeMissingObjects(read: AuditLogCounts): string {
  const what = `records writes to locks without their objects (${levelsOf(read)})`;
  if (read.isFromGke) return `it is an audit log of GKE, which ${what}. ${managedClusterAdvice()}`;
  return `it ${what}; ${policyAdvice}. ${managedClusterAdvice()}`;
}

function levelsOf({ withoutObjects: levels }: AuditLogCounts): string {
  return [...levels].map(([level, count]) => `${count} of ${printable(level, levelMax)}`).join(', ');
}
