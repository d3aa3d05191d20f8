/** Reads the value of `--since` or `--until`, and converts between clock times and instants. Pure. */
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';
import { parseDurationFlagMs } from '../../policy/duration.ts';

export const dayMs = 86_400_000;
const minuteMs = 60_000;

export interface TimeZone {
  readonly name: string;
  /** Set if `name` is a value of `TZ` that cannot be applied. The offsets are then good only for showing a time, not for reading one. */
  readonly isUnknown?: true;
  /** How far the zone's clocks are ahead of UTC at an instant. */
  offsetMsAt(ms: number): number;
}

/**
 * A time as the user has written it. `clockMs` is what a clock in `zone` shows, counted as if it were UTC: from 1970 for a date, and from
 * midnight for a time of day.
 */
export type Moment =
  | { readonly kind: 'duration'; readonly agoMs: number }
  | { readonly kind: 'date' | 'dateTime' | 'timeOfDay'; readonly clockMs: number; readonly zone: TimeZone };

export type Edge = 'start' | 'end';

const date = /(?<date>[12]\d{3}-\d\d-\d\d)/;
const time = /(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d(?:\.\d{1,9})?))?/;
const offset = /(?<offset>Z|UTC|[+-](?:0\d|1[0-4])(?::?[0-5]\d)?)/;
const written = new RegExp(
  `^(?:${date.source}(?:T(?=\\d)| |$))?(?:${time.source})? ?${offset.source}?$`,
  'i',
);

/** Parses a duration, a date, a date with a time, or a time of day. One without an offset is in `local`. Null for anything else. */
export function parseMoment(text: string, local: TimeZone): Moment | null {
  const agoMs = parseDurationFlagMs(text);
  if (agoMs !== null) return { kind: 'duration', agoMs };
  const parts: Partial<Record<string, string>> = written.exec(text.trim())?.groups ?? {};
  const { date: day, hour, minute = '00', second = '00', offset: suffix } = parts;
  if (day === undefined && hour === undefined) return null;
  const clock = `${(hour ?? '').padStart(2, '0')}:${minute}:${second}`;
  const clockMs = parseTimestampMs(`${day ?? '1970-01-01'}T${clock}Z`);
  // Whoever writes `22:00-06:00` means a night, and not an offset.
  if (clockMs === null || (day === undefined && suffix?.startsWith('-') === true)) return null;
  const zone = suffix === undefined ? local : fixedZone(suffix);
  if (day === undefined) return { kind: 'timeOfDay', clockMs, zone };
  return { kind: hour === undefined ? 'date' : 'dateTime', clockMs, zone };
}

function fixedZone(suffix: string): TimeZone {
  const [, sign = '+', hours = '0', minutes = '0'] = /([+-])(\d\d):?(\d\d)?/.exec(suffix) ?? [];
  const offsetMs = Number(`${sign}1`) * (Number(hours) * 60 + Number(minutes)) * minuteMs;
  return { name: offsetMs === 0 ? 'UTC' : `UTC${formatOffset(offsetMs)}`, offsetMsAt: () => offsetMs };
}

/**
 * The instant at which the clocks of a zone show a time. When summer time ends, they show some times twice, and the one that makes the
 * period longer counts. When it begins, they skip some, and the instant of that jump counts.
 */
export function instantOf(clockMs: number, zone: TimeZone, edge: Edge): number {
  const clockAt = (ms: number): number => ms + zone.offsetMsAt(ms);
  const candidates = [-dayMs, dayMs].map((shiftMs) => clockMs - zone.offsetMsAt(clockMs + shiftMs));
  const shown = candidates.filter((ms) => clockAt(ms) === clockMs);
  if (shown.length > 0) return edge === 'start' ? Math.min(...shown) : Math.max(...shown);
  let jumpMs = Math.floor(Math.min(...candidates) / minuteMs) * minuteMs;
  while (clockAt(jumpMs) < clockMs) jumpMs += minuteMs;
  return jumpMs;
}

/** The clock time of the midnight with which an instant's day began in a zone. */
export function midnightOf(ms: number, zone: TimeZone): number {
  return Math.floor((ms + zone.offsetMsAt(ms)) / dayMs) * dayMs;
}

/** Formats an instant as the clocks of a zone show it, in a form that the flags accept: `2026-03-01 22:00+01:00`. */
export function formatInZone(ms: number, zone: TimeZone): string {
  const offsetMs = zone.offsetMsAt(ms);
  const clock = new Date(ms + offsetMs).toISOString().slice(0, 'YYYY-MM-DDThh:mm:ss'.length);
  return clock.replace('T', ' ').replace(/:00$/, '') + formatOffset(offsetMs);
}

function formatOffset(offsetMs: number): string {
  if (offsetMs === 0) return 'Z';
  return (offsetMs < 0 ? '-' : '+') + new Date(Math.abs(offsetMs)).toISOString().slice(11, 16);
}
