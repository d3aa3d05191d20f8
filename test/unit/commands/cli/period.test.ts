import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest';
import { localTimeZone } from '../../../../src/commands/cli/local-time-zone.ts';
import { parsePeriod, type ParsedPeriod } from '../../../../src/commands/cli/period.ts';

afterEach(() => vi.unstubAllEnvs());

/** `-` stands for a flag that is not given. */
function ask(now: string, since: string, until: string, zone = 'Europe/Berlin'): ParsedPeriod {
  vi.stubEnv('TZ', zone);
  const flags = { ...(since !== '-' && { since }), ...(until !== '-' && { until }) };
  return parsePeriod(flags, { nowMs: Date.parse(now), zone: localTimeZone() });
}

function boundsOf(...question: Parameters<typeof ask>): string {
  const { fromMs, toMs } = ask(...question).period;
  return [fromMs, toMs].map((ms) => (ms === null ? '-' : new Date(ms).toISOString().slice(5, 16))).join(' ');
}

describe('a period in Berlin, an hour ahead of UTC', () => {
  it.each([
    ['00:00', '03-09T21:00 -'],
    ['03:00', '03-09T21:00 -'],
    ['09:00', '03-09T21:00 03-10T05:00'],
    ['21:59', '03-09T21:00 03-10T05:00'],
    ['23:30', '03-09T21:00 03-10T05:00'],
  ])('is last night if asked at %s', (clock, bounds) => {
    expect(boundsOf(`2026-03-10T${clock}+01:00`, '22:00', '06:00')).toBe(bounds);
  });

  it.each([
    ['12h', '1h', '03-09T23:00 03-10T10:00'],
    ['1d', '0s', '03-09T11:00 -'],
    ['9:30', '-', '03-10T08:30 -'],
    ['13:00', '-', '03-09T12:00 -'],
    ['-', '13:00', '- 03-09T12:00'],
    ['11:50', '12:10', '03-10T10:50 -'],
    ['14:00', '15:00', '03-09T13:00 03-09T14:00'],
    ['22:00Z', '06:00 utc', '03-09T22:00 03-10T06:00'],
    ['10:00+05:30', '-', '03-10T04:30 -'],
    ['2026-03-08', '2026-03-08', '03-07T23:00 03-08T23:00'],
    ['2026-03-08', '2026-03-10', '03-07T23:00 -'],
    ['2026-03-07 22:00', '06:00', '03-07T21:00 03-08T05:00'],
    ['2026-03-07', '06:00', '03-06T23:00 03-07T05:00'],
    ['22:00', '2026-03-08T06:00', '03-07T21:00 03-08T05:00'],
    ['00:00', '2026-03-08', '03-07T23:00 03-08T23:00'],
    ['2d', '06:00', '03-08T11:00 03-10T05:00'],
    ['2026-03-08T01:02:03.456789Z', '2026-03-08t01:00:00-0800', '03-08T01:02 03-08T09:00'],
  ])('at noon, from %s until %s', (since, until, bounds) => {
    expect(boundsOf('2026-03-10T12:00+01:00', since, until)).toBe(bounds);
  });

  it.each([
    ['5', '-', 'add a unit, as in 5m or 5h, or give a time of day, as in 05:00'],
    ['22:00-06:00', '-', 'give --since 22:00 --until 06:00'],
    ['-', '2200', '--until does not take `2200`'],
    ['', '-', 'does not take'],
    ['0s', '-', 'does not take'],
    ['367d', '-', 'at most 366d'],
    ['25:00', '-', 'does not take'],
    ['10:00pm', '-', 'does not take'],
    ['2026-02-30', '-', 'does not take'],
    ['03/01/2026', '-', 'does not take'],
    ['2026-03-11', '-', '--since is in the future, at 2026-03-11 00:00+01:00'],
    ['1h', '2h', 'would start at 2026-03-10 11:00+01:00, and end at 2026-03-10 10:00+01:00'],
    ['2026-03-09', '2026-03-08', 'later than --since'],
    ['06:00', '06:00', 'later than --since'],
    ['11:30', '1h', 'later than --since'],
  ])('rejects from `%s` until `%s`', (since, until, message) => {
    expect(() => ask('2026-03-10T12:00+01:00', since, until)).toThrow(message);
  });
});

describe('summer time', () => {
  it.each([
    ['a short night', '2026-03-29', '22:00', '06:00', '03-28T21:00 03-29T04:00'],
    ['a long night', '2026-10-25', '22:00', '06:00', '10-24T20:00 10-25T05:00'],
    ['a skipped time', '2026-03-29', '02:30', '04:00', '03-29T01:00 03-29T02:00'],
    ['both of a repeated time', '2026-10-25', '02:15', '02:45', '10-25T00:15 10-25T01:45'],
    ['a day of 25 hours', '2026-10-27', '2026-10-25', '2026-10-25', '10-24T22:00 10-25T23:00'],
  ])('gives %s', (_, day, since, until, bounds) => {
    expect(boundsOf(`${day}T11:00Z`, since, until)).toBe(bounds);
  });

  it('begins a day that has no midnight at its first instant', () => {
    const day = '2026-09-06';
    expect(boundsOf('2026-09-10T00:00Z', day, day, 'America/Santiago')).toBe('09-06T04:00 09-07T03:00');
  });
});

it('says how it has understood times, but not durations', () => {
  expect(ask('2026-03-29T11:00Z', '22:00', '06:00').note).toBe(
    'the period is from 2026-03-28 22:00+01:00 to 2026-03-29 06:00+02:00 (time zone: Europe/Berlin)',
  );
  expect(ask('2026-03-29T11:00Z', '10:00Z', '-').note).toBe(
    'the period is from 2026-03-29 10:00Z to now (time zone: UTC)',
  );
  expect(ask('2026-03-29T11:00Z', '2h', '1h').note).toBeNull();
});

describe('the setting TZ', () => {
  const now = '2026-07-10T20:00Z';
  const directory = mkdtempSync(join(tmpdir(), 'zones-'));
  afterAll(() => rmSync(directory, { recursive: true }));

  it.each([
    'Europe/Berln',
    'Berlin',
    'CEST',
    'BST',
    '+03:00',
    'CET-1CEST,M3.5.0,M10.5.0/3',
    ':/no/such/zone',
  ])('rejects only the times that need `%s`, which is not applied', (zone) => {
    const message = `the time zone \`${zone.replace(/^:/, '')}\` in TZ is not known`;
    expect(() => ask(now, '14:55', '-', zone)).toThrow(message);
    expect(() => ask(now, '30d', '2026-07-01', zone)).toThrow(message);
    expect(boundsOf(now, '2h', '1h', zone)).toBe('07-10T18:00 07-10T19:00');
    expect(boundsOf(now, '14:55Z', '17:00+02:00', zone)).toBe('07-10T14:55 07-10T15:00');
  });

  it.each([
    ['UTC', '12:00'],
    ['UTC0', '12:00'],
    ['', '12:00'],
    ['JST-9', '03:00'],
    ['EST5', '17:00'],
    ['EST5EDT', '16:00'],
    [':Europe/Berlin', '10:00'],
    ['Asia/Kolkata', '06:30'],
  ])('applies `%s`', (zone, utc) => {
    expect(boundsOf(now, '2026-07-09 12:00', '-', zone)).toBe(`07-09T${utc} -`);
  });

  it('applies the summer time of the zone that a file links to', () => {
    const target = join(directory, 'zoneinfo/Europe/Berlin');
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, '');
    symlinkSync(target, join(directory, 'link'));
    expect(boundsOf(now, '12:00', '-', `:${directory}/link`)).toBe('07-10T10:00 -');
  });

  it('applies a copied file only if its zone has no summer time', () => {
    const copy = join(directory, 'copy');
    writeFileSync(copy, 'TZif2\n<+04>-4\n');
    expect(boundsOf(now, '12:00', '-', copy)).toBe('07-10T08:00 -');
    writeFileSync(copy, 'TZif2\nCET-1CEST,M3.5.0,M10.5.0/3\n');
    expect(() => ask(now, '12:00', '-', copy)).toThrow('in TZ is not known');
  });
});
