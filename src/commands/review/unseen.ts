/** Says why a search in the logs may have found nothing, if the logs are at fault and not the user's arguments. Pure. */
import { describeCoverage, ignoringRepeats, isFullyCovered } from '../../features/summary/coverage.ts';
import { describeGoneLogs } from '../../inspect/logs/gone-logs.ts';
import type { PeriodReading } from './read-period.ts';

/** The end of an error's sentence: that the logs are gone or have gaps, or else `advice`. */
export function whyNotFound({ goneLogs, coverage }: PeriodReading, advice: string): string {
  if (goneLogs !== null) return describeGoneLogs(goneLogs);
  // Single records cover a period without length, so they have no gaps to blame.
  const isSeen = coverage.fromMs === coverage.toMs || isFullyCovered(ignoringRepeats(coverage));
  if (isSeen) return advice;
  const [seen = '', ...gaps] = describeCoverage(coverage);
  return `it may be in the time that they do not cover. ${seen}${gaps.map((gap) => ` ${gap.trim()}`).join(';')}`;
}
