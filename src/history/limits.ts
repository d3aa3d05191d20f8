/** Caveats for reports: which input was missing or skipped, and how that limits the result. */
import { counted } from '../print/words.ts';
import { printable } from '../print/text.ts';
import type { ReadCounts } from './audit-reader.ts';
import type { History } from './history.ts';

/** LIMIT: the audit level comes from the log, so it may be any text. */
const levelMax = 256;

/** Caveats for any source, such as exceeded size limits and facts that cannot be checked afterwards. */
export function limitsOf({ counts, locks, records: { dropped } }: History): readonly string[] {
  const { podLookups, writes, elsewhere } = counts;
  return [
    writes === 0 &&
      elsewhere > 0 &&
      `no lock of this namespace was written, but there were ${counted(elsewhere, 'write')} to locks of others: check --namespace`,
    podLookups > 0 &&
      `${counted(podLookups, 'time')} lockwarden would have asked whether the holder’s pod still ran, which nobody can tell any more: it was taken to have run`,
    locks.evictions > 0 &&
      `there were more locks than are kept: ${locks.evictions} times one was forgotten, and its next write not judged; look at namespaces one by one, with -n`,
    dropped.records > 0 &&
      `there were more records than are kept: ${dropped.records}, of ${counted(dropped.writes, 'write')}, were dropped; the totals hold them`,
  ].filter((limit) => limit !== false);
}

/** The caveats of `limitsOf`, plus those about unusable parts of an audit log. */
export function limitsOfAuditLog(read: ReadCounts, history: History): readonly string[] {
  const { notEvents, tooLong, cut } = read.skipped;
  const { sentOnly, withoutStamps } = history.counts;
  const unseen = history.notJudged.gap + history.notJudged.late;
  return [
    ...read.wrongFiles,
    notEvents > 0 && `${counted(notEvents, 'line is', 'lines are')} no audit events, and left out`,
    tooLong > 0 && `${counted(tooLong, 'line is', 'lines are')} too long, and left out`,
    cut > 0 && 'the last line of a file is cut, and left out',
    read.withoutObjects.size > 0 &&
      `writes were recorded without what could be judged (${levelsOf(read)}): record them at the level RequestResponse`,
    sentOnly > 0 &&
      `of ${counted(sentOnly, 'write')} the log has only what was sent: stamps, and what the API server or other webhooks changed, were not judged; record them at the level RequestResponse`,
    withoutStamps > 0 &&
      `${counted(withoutStamps, 'object')} had no managedFields (\`omitManagedFields\` of the audit policy?): they were judged by the times of the log alone`,
    unseen > 0 &&
      `${counted(unseen, 'time')} a lock had been written in between, or in another order than the log has: give the logs of all API servers together`,
    ...limitsOf(history),
  ].filter((limit) => limit !== false);
}

/** Why nothing in an audit log could be judged, and what to do; null if the log is usable. */
export function whyUnusable(read: ReadCounts, { counts, notJudged }: History): string | null {
  const advice =
    'record leases, configmaps and endpoints at the level RequestResponse (docs/preflight.md has a policy)';
  if (counts.judged + notJudged.firstSeen + notJudged.unguarded === 0 && read.withoutObjects.size > 0)
    return `it records writes to locks without their objects (${levelsOf(read)}); ${advice}`;
  const writes = [counts.writes, counts.elsewhere, ...Object.values(read.failed)];
  return writes.some((count) => count > 0) ? null : `it contains no write to a lock; ${advice}`;
}

function levelsOf({ withoutObjects }: ReadCounts): string {
  return [...withoutObjects].map(([level, count]) => `${count} of ${printable(level, levelMax)}`).join(', ');
}
