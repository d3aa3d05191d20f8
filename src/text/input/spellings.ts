/** Parses numbers and timestamps in the many formats in which log shippers, databases and cloud consoles write them. */
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';

/** Parses a finite number, or a decimal string such as "15". Null for anything else. */
export function parseLooseNumber(value: unknown): number | null {
  const number = typeof value === 'string' && /^-?\d+(?:\.\d+)?$/.test(value) ? Number(value) : value;
  return typeof number === 'number' && Number.isFinite(number) ? number : null;
}

interface NormalizedTimestamp {
  /** The time as in an audit log: RFC 3339 in UTC, with six fractional digits. Such strings sort in time order. */
  readonly text: string;
  /** Whether UTC was assumed, because the original had no time zone. */
  readonly isAssumed: boolean;
}

const microTime = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/;
const yearFirst =
  /^(\d{4})[-/](\d\d)[-/](\d\d)[T ](\d\d:\d\d:\d\d)(?:[.,](\d+))? ?(?:(Z|UTC|GMT)|(?:UTC|GMT)?([+-]\d\d):?(\d\d)?(?: [A-Z]{2,5})?)?$/i;
/** The Azure portal's times, such as `3/1/2026, 1:05:09 PM`. Other dates that end with the year are ambiguous. */
const american = /^(\d\d?)\/(\d\d?)\/(\d{4}),? (0?\d|1[0-2])(:\d\d:\d\d(?:\.\d+)?)\s([AP])M$/;

/** Parses a date with a time, or a Unix time in seconds, milliseconds, microseconds or nanoseconds. Null for anything else. */
export function parseLooseTimestamp(value: unknown): NormalizedTimestamp | null {
  if (typeof value !== 'string' && typeof value !== 'number') return null;
  const text = String(value).trim();
  if (microTime.test(text)) return parseTimestampMs(text) === null ? null : { text, isAssumed: false };
  const match = yearFirst.exec(fromAmerican(text));
  if (match === null) return fromUnix(text);
  const [, year = '', month = '', day = '', time = '', fraction = '', utc, hours, minutes = '00'] = match;
  const ms = parseTimestampMs(`${year}-${month}-${day}T${time}${hours ?? '+00'}:${minutes}`);
  return ms === null ? null : { text: textOf(ms, fraction), isAssumed: (utc ?? hours) === undefined };
}

/** Like `parseLooseTimestamp`, but gives Unix milliseconds. RFC 3339 is read directly, because normalising takes ten times as long. */
export function parseLooseMs(value: unknown): { readonly ms: number; readonly isAssumed: boolean } | null {
  const ms = typeof value === 'string' ? parseTimestampMs(value) : null;
  if (ms !== null) return { ms, isAssumed: false };
  const time = parseLooseTimestamp(value);
  return time && { ms: Date.parse(time.text), isAssumed: time.isAssumed };
}

function fromAmerican(text: string): string {
  const [, month = '', day = '', year, hour, rest = '', half] = american.exec(text) ?? [];
  if (year === undefined) return text;
  const hours = String((Number(hour) % 12) + (half === 'P' ? 12 : 0));
  return `${year}-${month.padStart(2, '0')}-${day.padStart(2, '0')}T${hours.padStart(2, '0')}${rest}`;
}

/** Parses a Unix time. The number of digits gives the unit: from the year 2001 to 2286, a time in seconds has exactly ten. */
function fromUnix(text: string): NormalizedTimestamp | null {
  const [, seconds, smaller = '', fraction = ''] =
    /^([1-9]\d{9})((?:\d{3}){0,3})(?:\.(\d+))?$/.exec(text) ?? [];
  if (seconds === undefined) return null;
  return { text: textOf(Number(seconds) * 1_000, smaller + fraction), isAssumed: false };
}

function textOf(wholeSecondsMs: number, fraction: string): string {
  return `${new Date(wholeSecondsMs).toISOString().slice(0, -5)}.${fraction.padEnd(6, '0').slice(0, 6)}Z`;
}
