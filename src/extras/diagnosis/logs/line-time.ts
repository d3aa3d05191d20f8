/** Finds the timestamp in a log line. A missing time zone, year or date is completed from the other lines. Pure. */
import { parseLooseMs } from '../../../text/input/spellings.ts';

export interface LogLineTimestamp {
  /** Unix milliseconds. A time without a zone is read as UTC, which containers use by default. */
  readonly ms: number;
  readonly lacks: 'nothing' | 'zone' | 'year' | 'date';
}

const clock = String.raw`\d\d:\d\d:\d\d(?:[.,]\d{1,9})?`;
const full = new RegExp(
  String.raw`\d{4}[-/]\d\d[-/]\d\d[T ]${clock}(?:Z| ?[+-]\d\d:?\d\d| UTC)?|\d\d?/\d\d?/\d{4},? \d\d?:\d\d:\d\d(?:\.\d{1,9})? [AP]M`,
);
const unix = /(?:^|"ts": ?|\bts=)(1\.\d{1,18}e\+0?9|1\d{9,18}(?:\.\d{1,9})?)\b/;
const klog = new RegExp(String.raw`\b[IWEF](\d\d)(\d\d) (${clock})`);
const months = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];
const syslog = new RegExp(
  String.raw`\b(${months.join('|')}) {1,2}(\d\d?),? (?:(?<year>\d{4}) )?(?:@ )?(${clock})`,
);
const clockOnly = new RegExp(String.raw`(?<![\d:T])${clock}`);
const dayMs = 86_400_000;

/** The most complete timestamp in the text. A missing year or date is taken from `nowMs`. */
export function findTimestampInText(text: string, nowMs: number): LogLineTimestamp | null {
  const time = parseTimestampValue(full.exec(text)?.[0]) ?? parseTimestampValue(unix.exec(text)?.[1]);
  if (time !== null) return time;
  const match = klog.exec(text) ?? syslog.exec(text);
  const [, month = '', day = ''] = match ?? [];
  const ofDay = match?.at(-1);
  const givenYear = match?.groups?.['year'];
  if (ofDay !== undefined) {
    const monthIndex = months.includes(month) ? months.indexOf(month) : Number(month) - 1;
    const inYear = (year: number): number => Date.UTC(year, monthIndex, Number(day)) + msOfDay(ofDay);
    if (givenYear !== undefined) return { ms: inYear(Number(givenYear)), lacks: 'zone' };
    const year = new Date(nowMs).getUTCFullYear();
    return { ms: inYear(inYear(year) <= nowMs + dayMs ? year : year - 1), lacks: 'year' };
  }
  const [alone] = clockOnly.exec(text) ?? [];
  if (alone === undefined) return null;
  return { ms: nowMs - ((nowMs - msOfDay(alone)) % dayMs), lacks: 'date' };
}

/** Finds the time at which a line was logged. A klog or journald header takes precedence over a timestamp that the message quotes. */
export function timestampOfLogLine(line: string, nowMs: number): LogLineTimestamp | null {
  const start = /^(?:[A-Z]|\d\d:)/.test(line) ? findTimestampInText(line.slice(0, startMax), nowMs) : null;
  const any = findTimestampInText(line.slice(0, lineMax), nowMs);
  // A quoted timestamp can supply the date for a header that has only the time of day.
  const hasDate = start?.lacks === 'date' && any?.lacks === 'nothing';
  return hasDate ? { ms: nearest(start, any.ms), lacks: 'zone' } : (start ?? any);
}

/** LIMIT: the characters searched for a header's timestamp, enough for the longest format. */
const startMax = 40;
/** LIMIT: the characters searched for any other timestamp. JSON may have other fields first. */
const lineMax = 1_000;

/** Parses a value that is only a timestamp, such as a field of a JSON line. */
export function parseTimestampValue(value: unknown): LogLineTimestamp | null {
  // zap's console format writes Unix seconds with an exponent, such as 1.7e+09.
  const time = parseLooseMs(typeof value === 'string' && value.includes('e+') ? Number(value) : value);
  return time && { ms: time.ms, lacks: time.isAssumed ? 'zone' : 'nothing' };
}

function msOfDay(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.replace(',', '.').split(':').map(Number);
  return Math.floor(1_000 * (3_600 * hours + 60 * minutes + seconds) + 1e-6);
}

/** LIMIT: neighbouring lines are in different zones if their times differ by a multiple of half an hour. */
const zoneStepMs = 1_800_000;
/** LIMIT: no zone is further from UTC. */
const zoneMaxMs = 14 * 3_600_000;
/** LIMIT: how far the difference may be from that multiple. The lines about one failure are only seconds apart. */
const neighbourMs = 30_000;

/**
 * Converts the timestamps of one log to Unix milliseconds, and corrects those without a zone by their neighbours. A program may write klog
 * lines in local time, and its own lines in UTC.
 */
export function toOneZone(times: readonly LogLineTimestamp[]): readonly number[] {
  const anchorMs = times.find(({ lacks }) => lacks === 'nothing' || lacks === 'zone')?.ms;
  const dated = times.map((time) => (anchorMs === undefined ? time.ms : nearest(time, anchorMs)));
  const offsets = times.flatMap(({ lacks }, index) => {
    const before = times[index - 1];
    if (before === undefined || (lacks === 'nothing') === (before.lacks === 'nothing')) return [];
    const aheadMs = ((dated[index] ?? 0) - (dated[index - 1] ?? 0)) * (lacks === 'nothing' ? -1 : 1);
    const offsetMs = Math.round(aheadMs / zoneStepMs) * zoneStepMs;
    return Math.abs(aheadMs - offsetMs) <= neighbourMs && Math.abs(offsetMs) <= zoneMaxMs ? [offsetMs] : [];
  });
  const offsetMs = offsets.includes(0) ? 0 : (offsets[0] ?? 0);
  return dated.map((ms, index) => (times[index]?.lacks === 'nothing' ? ms : ms - offsetMs));
}

/** Gives a timestamp that lacks its date or year the one that brings it closest to `anchorMs`. */
function nearest({ ms, lacks }: LogLineTimestamp, anchorMs: number): number {
  if (lacks === 'date') return ms + Math.round((anchorMs - ms) / dayMs) * dayMs;
  if (lacks !== 'year') return ms;
  const date = new Date(ms);
  return date.setUTCFullYear(date.getUTCFullYear() + Math.round((anchorMs - ms) / (365.25 * dayMs)));
}
