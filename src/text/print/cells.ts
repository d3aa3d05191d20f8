/** Cells of tables. */
import { formatDurationInSeconds } from '../../core/message.ts';
import { hostInIdentity } from '../../core/pod-names.ts';
import type { Interval } from '../../core/time.ts';

/** LIMIT: the maximum width of a column. */
export const tableCellLengthMax = 60;
export const emptyCell = '-';

/** Shortens a holder's identity for narrow tables. A host name says more than the UUID after it. */
export function shortenHolderIdentity(holder: string): string {
  return hostInIdentity(holder) ?? holder;
}

/** Formats a duration, such as `1.5s`. */
export function durationCell(ms: number | null): string {
  return ms === null ? emptyCell : formatDurationInSeconds(ms).replace(' ', '');
}

/** LIMIT: a smaller clock offset counts as none, because it could be request latency. */
const inStepMs = 100;

/** Formats a clock offset, such as `+3.2s ±0.5s`. Positive means ahead of the API server. */
export function clockOffsetCell(bounds: Interval | null): string {
  if (bounds === null) return emptyCell;
  if (bounds.min <= inStepMs && bounds.max >= -inStepMs) return 'in step';
  const middle = (bounds.min + bounds.max) / 2;
  const sign = middle < 0 ? '-' : '+';
  const half = Math.round((bounds.max - bounds.min) / 200) / 10;
  return `${sign}${durationCell(Math.abs(middle))} ±${half}s`;
}
