/** Finds the time zone of this process. Node silently takes another zone if it cannot apply `TZ`, so the result is checked. */
import { readFileSync, realpathSync, statSync } from 'node:fs';
import type { TimeZone } from './moment.ts';

const minuteMs = 60_000;

/** The zone that `TZ` sets, or else the machine's. */
export function localTimeZone(): TimeZone {
  const { timeZone = 'local time' } = new Intl.DateTimeFormat().resolvedOptions() as { timeZone?: string };
  const applied = {
    name: timeZone,
    offsetMsAt: (ms: number) => -new Date(ms).getTimezoneOffset() * minuteMs,
  };
  const setting = (process.env['TZ'] ?? '').replace(/^:/, '');
  if (setting === '') return applied;
  const unknown = { ...applied, name: setting, isUnknown: true } as const;
  // Node ignores the summer time in a zone's file, so its offsets are not used.
  if (setting.startsWith('/')) return zoneOfFile(setting) ?? unknown;
  const meant = zoneOfRule(setting) ?? zoneOfName(setting);
  // Intl also knows ambiguous names that `TZ` does not: it takes `BST` for Bangladesh.
  return meant !== null && agree(meant, applied) ? meant : unknown;
}

/** Whether two zones have the same offsets in January and July of this year. */
function agree(one: TimeZone, other: TimeZone): boolean {
  const instants = [0, 6].map((month) => Date.UTC(new Date().getUTCFullYear(), month));
  return instants.every((ms) => one.offsetMsAt(ms) === other.offsetMsAt(ms));
}

/** The zone with a name such as `Europe/Berlin`. Null if there is none. */
function zoneOfName(text: string): TimeZone | null {
  const name = text.replace(/^(?:posix|right)\//, '');
  try {
    const format = new Intl.DateTimeFormat('en', { timeZone: name, timeZoneName: 'longOffset' });
    return { name, offsetMsAt: (ms) => offsetMsAtEndOf(format.format(ms)) };
  } catch {
    return null;
  }
}

/** The zone of a POSIX rule without summer time, such as `JST-9`, whose sign is reversed. Null for anything else. */
function zoneOfRule(rule: string): TimeZone | null {
  if (!/^(?:[a-z]{3,}|<[^>]+>)[+-]?\d\d?(?::\d\d)?$/i.test(rule)) return null;
  return { name: rule, offsetMsAt: () => 0 - offsetMsAtEndOf(rule) };
}

/**
 * The zone of a file such as `/etc/localtime`: by the name that it links to, or else by the rule in its last line.
 * SOURCE: https://www.rfc-editor.org/rfc/rfc9636#section-3.3
 */
function zoneOfFile(path: string): TimeZone | null {
  try {
    if (!statSync(path).isFile()) return null;
    const [, name = ''] = /\/zoneinfo[^/]*\/(.+)/.exec(realpathSync(path)) ?? [];
    return zoneOfName(name) ?? zoneOfRule(readFileSync(path, 'latin1').split('\n').at(-2) ?? '');
  } catch {
    return null;
  }
}

/** Reads the offset with which a text ends, such as `-9` or `+05:30`. 0 if there is none. */
function offsetMsAtEndOf(text: string): number {
  const [, sign, hours = '0', minutes = '0'] = /([+-]?)(\d\d?)(?::(\d\d))?(?::\d\d)?$/.exec(text) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * minuteMs;
}
