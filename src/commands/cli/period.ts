/** Turns `--since` and `--until` into the period that a command reports on. Pure. */
import type { AskedPeriod } from '../../inspect/logs/asked-period.ts';
import { usageError } from '../../runtime/errors.ts';
import {
  dayMs,
  formatInZone,
  instantOf,
  midnightOf,
  parseMoment,
  type Edge,
  type Moment,
  type TimeZone,
} from './moment.ts';

export interface PeriodFlags {
  readonly since?: string | undefined;
  readonly until?: string | undefined;
}

/** When and where the user asks. */
export interface Present {
  readonly nowMs: number;
  readonly zone: TimeZone;
}

export interface ParsedPeriod {
  readonly period: AskedPeriod;
  /** Says how the dates and times were understood. Null if the flags have only durations. */
  readonly note: string | null;
}

type ClockMoment = Exclude<Moment, { kind: 'duration' }>;
type Bounds = Pick<AskedPeriod, 'fromMs' | 'toMs'>;

/** LIMIT: no log is kept for longer, so a longer duration is a slip. */
const agoMaxMs = 366 * dayMs;

/**
 * Works out the period. An end that has not come yet leaves it open.
 * @throws LockwardenError if a value is no time, needs a zone that is not known, or the period is empty
 */
export function parsePeriod({ since, until }: PeriodFlags, { nowMs, zone }: Present): ParsedPeriod {
  const start = since === undefined ? null : parseFlag('--since', since, zone);
  const end = until === undefined ? null : parseFlag('--until', until, zone);
  const { fromMs, toMs } = boundsOf(start, end, nowMs);
  const zones = [start, end].flatMap((each) => (each && 'zone' in each ? each.zone : []));
  const startText = fromMs === null ? 'the oldest record' : formatInZone(fromMs, zones[0] ?? zone);
  const endText = formatInZone(Math.min(toMs ?? nowMs, nowMs), zones.at(-1) ?? zone);
  if (fromMs !== null && fromMs > nowMs)
    throw usageError(`--since is in the future, at ${startText}: give a time that has passed`);
  if (fromMs !== null && toMs !== null && toMs <= fromMs)
    throw usageError(
      `the period would start at ${startText}, and end at ${endText}: give an --until that is later than --since`,
    );
  const isOpen = toMs === null || toMs >= nowMs;
  const names = [...new Set(zones.map(({ name }) => name))].join(' and ');
  const note = `the period is from ${startText} to ${isOpen ? 'now' : endText} (time zone: ${names})`;
  return { period: { fromMs, toMs: isOpen ? null : toMs, nowMs }, note: zones.length === 0 ? null : note };
}

function parseFlag(flag: string, text: string, zone: TimeZone): Moment {
  const moment = parseMoment(text, zone);
  const reject = (advice: string): Error => usageError(`${flag} does not take \`${text}\`: ${advice}`);
  if (moment === null) throw reject(adviceFor(text));
  if ('zone' in moment && moment.zone.isUnknown)
    throw reject(
      `the time zone \`${zone.name}\` in TZ is not known; set TZ to a name such as Europe/Berlin, or give a time with Z or an offset such as +01:00`,
    );
  if (moment.kind !== 'duration') return moment;
  if (moment.agoMs > agoMaxMs) throw reject('give a duration of at most 366d, or a date');
  if (moment.agoMs === 0 && flag === '--since') throw reject(adviceFor(text));
  return moment;
}

function adviceFor(text: string): string {
  if (/^(?:0?[1-9]|1\d|2[0-3])$/.test(text))
    return `add a unit, as in ${text}m or ${text}h, or give a time of day, as in ${text.padStart(2, '0')}:00`;
  const [, start, end] = /^(\d\d?:\d\d) ?- ?(\d\d?:\d\d)$/.exec(text) ?? [];
  if (start !== undefined) return `give --since ${start} --until ${end}`;
  return 'give a duration such as 30m, 12h or 7d, a time of day such as 22:00, a date such as 2026-03-01, or both: 2026-03-01T22:00';
}

/** Turns both flags into instants. A time of day takes its day from a date in the other flag, and otherwise from the present. */
function boundsOf(start: Moment | null, end: Moment | null, nowMs: number): Bounds {
  if (start?.kind === 'timeOfDay' && end?.kind === 'timeOfDay') return dailyBounds(start, end, nowMs);
  const fromMs = start && instantWithoutOtherFlag(start, 'start', nowMs);
  const toMs = end && instantWithoutOtherFlag(end, 'end', nowMs);
  if (start?.kind === 'timeOfDay' && hasDate(end) && toMs !== null)
    return { fromMs: latestBefore(start, 'start', toMs), toMs };
  if (end?.kind === 'timeOfDay' && hasDate(start) && fromMs !== null)
    return { fromMs, toMs: firstAfter(end, fromMs) };
  return { fromMs, toMs };
}

function hasDate(moment: Moment | null): boolean {
  return moment?.kind === 'date' || moment?.kind === 'dateTime';
}

function instantWithoutOtherFlag(moment: Moment, edge: Edge, nowMs: number): number {
  if (moment.kind === 'duration') return nowMs - moment.agoMs;
  if (moment.kind === 'timeOfDay') return latestBefore(moment, edge, nowMs + 1);
  // A date as the end includes that day.
  const clockMs = moment.kind === 'date' && edge === 'end' ? moment.clockMs + dayMs : moment.clockMs;
  return instantOf(clockMs, moment.zone, moment.kind === 'date' ? 'start' : edge);
}

/**
 * The period between two times of day that ends today, or else yesterday, if today's has not begun. So 22:00 to 06:00 is the night in
 * progress at 03:00, and still last night at 23:00.
 */
function dailyBounds(start: ClockMoment, end: ClockMoment, nowMs: number): Bounds {
  const endingOn = (midnightMs: number) => {
    const toMs = instantOf(midnightMs + end.clockMs, end.zone, 'end');
    // Equal times give an empty period, and not a whole day.
    return { fromMs: latestBefore(start, 'start', toMs + 1), toMs };
  };
  const midnightMs = midnightOf(nowMs, end.zone);
  const today = endingOn(midnightMs);
  return today.fromMs <= nowMs ? today : endingOn(midnightMs - dayMs);
}

function latestBefore(moment: ClockMoment, edge: Edge, limitMs: number): number {
  const hasPassed = (clockMs: number): boolean => instantOf(clockMs, moment.zone, 'start') < limitMs;
  const sameDayMs = midnightOf(limitMs, moment.zone) + moment.clockMs;
  return instantOf(hasPassed(sameDayMs) ? sameDayMs : sameDayMs - dayMs, moment.zone, edge);
}

function firstAfter({ clockMs, zone }: ClockMoment, limitMs: number): number {
  const sameDayMs = midnightOf(limitMs, zone) + clockMs;
  const ms = instantOf(sameDayMs, zone, 'end');
  return ms > limitMs ? ms : instantOf(sameDayMs + dayMs, zone, 'end');
}
