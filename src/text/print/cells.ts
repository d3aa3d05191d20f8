/** Formats the values that the commands' tables show in their cells: holders, durations and clock offsets. */
import { formatDurationInSeconds } from '../../core/message.ts';
import { hostInIdentity } from '../../core/pod-names.ts';
import type { Interval } from '../../core/time.ts';

/** LIMIT: a value such as a file name is cut to this many characters in reports, which is the maximum width of a table column. */
export const tableCellLengthMax = 60;
export const emptyCell = '-';

/** Shortens a holder identity of the form `HOST_UUID` to the host name, which says more than the UUID, for narrow tables. */
export function shortenHolderIdentity(holder: string): string {
  return hostInIdentity(holder) ?? holder;
}

export function durationCell(ms: number | null): string {
  return ms === null ? emptyCell : formatDurationInSeconds(ms).replace(' ', '');
}

/** LIMIT: a holder's clock that may be this close to the API server's is shown as "in step", because the offset could be latency. */
const inStepMs = 100;

/** Formats the offset of a holder's clock, such as `+3.2s ±0.5s`. Positive means that it is ahead of the API server's. */
export function clockOffsetCell(bounds: Interval | null): string {
  if (bounds === null) return emptyCell;
  if (bounds.min <= inStepMs && bounds.max >= -inStepMs) return 'in step';
  const middle = (bounds.min + bounds.max) / 2;
  const sign = middle < 0 ? '-' : '+';
  const half = Math.round((bounds.max - bounds.min) / 200) / 10;
  return `${sign}${durationCell(Math.abs(middle))} ±${half}s`;
}
