/**
 * Encodes the settings of all namespaces as one string, the *table*, which a fixed CEL expression reads in the condition of the webhook
 * that fails closed (provable-thefts.ts). So policies supply no code, and compiling takes about as long with a full table as with none. Pure.
 *
 * A row has entries, of which the first with a matching pattern applies. An entry has a pattern of lock names, a tolerance, the exempt
 * users and the exempt groups. The row ends with its namespaces.
 */
import { protectedLeaseMaxMs, type LockRef } from '../../core/lock.ts';
import { parseJson } from '../../general/json.ts';
import { matchesPattern } from '../../policy/pattern.ts';
import { all, celString, not } from '../../webhook/registration/cel.ts';
import { patternsOf } from './installed.ts';
import type { StandInCoverage, StandInSettings } from './scope.ts';
import { patternOf } from './tables.ts';

export type TheftSettings = Pick<StandInSettings, 'toleranceMs' | 'exempt'>;

const separators = { row: '\n', entry: '\r', field: '\t', name: '\b', namespace: '\f' };

/** The settings for a lock that is not covered: a tolerance so large that no takeover is early by that much. */
const uncovered = { toleranceMs: protectedLeaseMaxMs + 60_000, exempt: { usernames: [], groups: [] } };

/**
 * The most overrides in one row.
 * LIMIT: the API server compiles each entry's pattern for each early takeover.
 */
const overridesMax = 24;
/**
 * The most comparisons of the requester's groups with the exempt ones.
 * LIMIT: each costs one of the 1,000,000 units that an expression may use.
 */
const groupComparisonsMax = 100_000;

/** Encodes a coverage as a row, without its namespaces. Null if it has too many entries. */
export function rowOf(coverage: StandInCoverage | null): string | null {
  if (coverage === null) return entryOf(null, uncovered);
  const { names, excludeNames, overrides = [] } = coverage;
  if (overrides.length > overridesMax) return null;
  return [
    ...(excludeNames.length === 0 ? [] : [entryOf(excludeNames, uncovered)]),
    ...overrides.map((each) => entryOf(each.names, each.settings)),
    entryOf(names, coverage),
    ...(names === null ? [] : [entryOf(null, uncovered)]),
  ].join(separators.entry);
}

/**
 * Encodes one entry of a row. The empty pattern matches every name. An exempt name with a control character is left out, because that may
 * be a separator.
 */
function entryOf(names: readonly string[] | null, { toleranceMs, exempt }: TheftSettings): string {
  const lists = [exempt.usernames, exempt.groups].map((list) =>
    list.filter((name) => !/\p{Cc}/u.test(name)).join(separators.name),
  );
  return [names === null ? '' : `^(${patternOf(names)})$`, `${toleranceMs}ms`, ...lists, ''].join(
    separators.field,
  );
}

/** How many characters a row or a namespace adds to the condition, with its separators. */
export function charactersOf(text: string): number {
  return celString(text).length + 2;
}

/**
 * The CEL test that a takeover is early by more than the lock's tolerance in the table, and that the requester is not exempt.
 * @param rows the namespaces of each row, apart from that of the defaults
 */
export function isForbiddenCel(
  defaults: string,
  rows: ReadonlyMap<string, readonly string[]>,
  isEarly: (tolerance: string) => string,
): string {
  const split = (text: string, at: keyof typeof separators) => `${text}.split(${celString(separators[at])})`;
  const mark = celString(separators.namespace);
  const table = [
    ...[...rows].map(([row, namespaces]) => [row, ...namespaces, ''].join(separators.namespace)),
    defaults,
  ];
  const isOwn = `row.contains(${mark} + request.namespace + ${mark}) || !row.endsWith(${mark})`;
  const row = `${split(celString(table.join(separators.row)), 'row')}.filter(row, ${isOwn})[0]`;
  const entry = `${split(row, 'entry')}.map(text, ${split('text', 'field')}).filter(each, request.name.matches(each[0]))[0]`;
  const groups = split('entry[3]', 'name');
  const own = 'request.userInfo.?groups.orValue([])';
  return `[${entry}].exists(entry, ${all(
    isEarly('duration(entry[1])'),
    not(`request.userInfo.?username.orValue('') in ${split('entry[2]', 'name')}`),
    `entry[3] == '' || size(${own}) * size(${groups}) <= ${groupComparisonsMax} && !${groups}.exists(group, group in ${own})`,
  )})`;
}

/** The table as it was read back from a stored condition, with the clock skew that is added to each tolerance. */
export interface TheftTable {
  readonly rows: readonly string[];
  readonly clockSkewMs: number;
}

/** Reads the table back from a match condition. Null if that has none. */
export function readTheftTable(condition: string): TheftTable | null {
  const [, text, skew] =
    /\['((?:[^'\\]|\\.)*)'\.split\('\\n'\).*?\+ duration\('([\d.]+)ms'\)/su.exec(condition) ?? [];
  const table = text && parseJson(`"${text.replaceAll("\\'", "'")}"`);
  return typeof table === 'string' ? { rows: table.split(separators.row), clockSkewMs: Number(skew) } : null;
}

/** Looks a lock up as `isForbiddenCel` does, but without regular expressions, which a team could make backtrack. */
export function settingsInTable(
  { rows, clockSkewMs }: TheftTable,
  { namespace, name }: LockRef,
): TheftSettings | null {
  const mark = separators.namespace;
  const row = rows.find((each) => each.includes(mark + namespace + mark) || !each.endsWith(mark)) ?? '';
  for (const entry of row.split(separators.entry)) {
    const [pattern = '', tolerance = '', ...lists] = entry.split(separators.field);
    if (pattern !== '' && !patternsOf(pattern.slice(2, -2)).some((each) => matchesPattern(each, name)))
      continue;
    const [usernames = [], groups = []] = lists.map((list) => list.split(separators.name).filter(Boolean));
    const toleranceMs = Number.parseFloat(tolerance) + clockSkewMs;
    return toleranceMs < uncovered.toleranceMs ? { toleranceMs, exempt: { usernames, groups } } : null;
  }
  return null;
}
