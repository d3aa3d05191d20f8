/**
 * Encodes the stand-in's terms as CEL maps: from namespaces to numbers, and from numbers to terms. Only these maps depend on lock policies.
 * So the deciding expressions are the same for any number of policies, and no policy can break them.
 *
 * Terms have two parts: lock names, which often differ per namespace, and settings, which most namespaces share.
 */
import { apiServer } from '../core/identity.ts';
import { longhornAccount } from '../core/succession.ts';
import { before } from '../cel/lease-cel.ts';
import { knownLockNames } from '../policy/built-in.ts';
import { all, listOf, literal, not, type Variable } from '../cel/cel.ts';
import type { StandInScope, Terms, TermsClass } from './scope.ts';

/** LIMIT: CEL allows 100,000 characters per expression. A larger map is split over several variables. */
const expressionMax = 90_000;
/** LIMIT: etcd allows 1.5 MiB per object. The remainder is for the expressions and the syntax around the entries. */
const tablesMax = 1_200_000;

/**
 * Reduces a scope until it fits into one object. The namespaces with the longest terms are dropped first, so that one tenant's policies
 * cannot push out those of others.
 */
export function fitToSizeLimit({ unguarded, others, classes }: StandInScope): StandInScope {
  const listingSize = sizeOfNamespaces([...unguarded, ...classes.flatMap(({ namespaces }) => namespaces)]);
  // If `others` is kept, dropped namespaces must still be listed, or its terms would apply to them.
  const keepsOthers =
    others !== null && fitExpression(namesOf(others), settingsOf(others)) && listingSize < tablesMax;
  const smallestFirst = classes
    .map((group) => ({ group, names: namesOf(group.terms), settings: settingsOf(group.terms) }))
    .sort((a, b) => sizeOf([a.names, a.settings]) - sizeOf([b.names, b.settings]));

  let free = tablesMax - (keepsOthers ? listingSize : 0);
  const dropped = new Set<TermsClass>();
  const storedSettings = new Set<string>();
  for (const { group, names, settings } of smallestFirst) {
    const needed =
      sizeOf([`${classes.length}: ${names}`]) +
      (storedSettings.has(settings) ? 0 : sizeOf([settings])) +
      (keepsOthers ? 0 : sizeOfNamespaces(group.namespaces));
    if (needed <= free && fitExpression(names, settings)) {
      free -= needed;
      storedSettings.add(settings);
    } else dropped.add(group);
  }

  const leftOut = [...dropped].flatMap(({ namespaces }) => namespaces).sort();
  const kept = classes.filter((group) => !dropped.has(group));
  return keepsOthers
    ? { unguarded: [...unguarded, ...leftOut].sort(), others, classes: kept, leftOut }
    : { unguarded, others: null, classes: kept, leftOut: others === null ? leftOut : ['', ...leftOut] };
}

/** Looks up the terms for the request's namespace: `variables.names` (empty if it is not covered) and `variables.settings`. */
export function termsVariables({ unguarded, others, classes }: StandInScope): readonly Variable[] {
  const numbers = [
    ...unguarded.map((name) => entryOf(name)),
    ...classes.flatMap(({ namespaces }, index) => namespaces.map((name) => entryOf(name, index + 1))),
  ];
  const names: string[] = [];
  const indexOf = new Map<string, number>();
  for (const [number, terms] of [others, ...classes.map((group) => group.terms)].entries()) {
    if (terms === null) continue;
    const list = settingsOf(terms);
    if (!indexOf.has(list)) indexOf.set(list, indexOf.size);
    names.push(`${number}: ${namesOf(terms, indexOf.get(list))}`);
  }
  const settings = [...indexOf].map(([list, index]) => `${index}: ${list}`);
  return [
    ...lookUp('number', 'request.namespace', numbers, '0'),
    ...lookUp('names', 'variables.number', names, '[]'),
    ...lookUp('settings', 'int(variables.names[0])', settings, '[]'),
  ];
}

export const toleranceMs = 'variables.isCovered ? int(variables.settings[0][0]) : 0';

const user = 'request.userInfo';
const isNamedIn = (patterns: string): string => `request.name.matches('^(' + ${patterns} + ')$')`;

/** As in the core. Only an identity of the form `HOST_UUID` shows here that the Lease is one of Longhorn's own elections. */
const isLonghornShare = all(
  `${user}.?username.orValue('') == 'system:serviceaccount:' + request.namespace + ${literal(`:${longhornAccount}`)}`,
  not(`${before.holder}.matches('_[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$')`),
);

/** Whether the stand-in covers the lock, and the requester is not exempt. */
export const isCovered = all(
  'size(variables.names) > 0',
  isNamedIn('variables.names[1]'),
  not(isNamedIn('variables.names[2]')),
  not(isNamedIn(literal(patternOf(knownLockNames)))),
  not(isLonghornShare),
  `${user}.?username.orValue('') != ${literal(apiServer)}`,
  not(`${user}.?username.orValue('') in variables.settings[1]`),
  not(`${user}.?groups.orValue([]).exists(group, group in variables.settings[2])`),
);

/** Whether the stand-in covers the lock, and its terms enable an optional rule. */
export function enforces(rule: 'shortening' | 'stamps'): string {
  return all('variables.isCovered', `${literal(rule)} in variables.settings[0]`);
}

/** A CEL list: the index of the settings, the pattern of included names, and the pattern of excluded names. */
function namesOf({ names, excludeNames }: Terms, settings = 0): string {
  return listOf([String(settings), names === null ? '.*' : patternOf(names), patternOf(excludeNames)]);
}

/** All values are strings, because CEL does not allow lists of mixed types. */
function settingsOf({ toleranceMs: ms, exempt, shortening, stamps }: Terms): string {
  const rules = [...(shortening ? ['shortening'] : []), ...(stamps ? ['stamps'] : [])];
  return `[${[[String(ms), ...rules], exempt.usernames, exempt.groups].map(listOf).join(', ')}]`;
}

/**
 * Converts name patterns to a regular expression. No patterns give the empty one, which matches no name. Object names contain only letters,
 * digits, `-`, `.` and `:`, so other characters in a pattern cannot match.
 */
function patternOf(patterns: readonly string[]): string {
  const escaped = patterns.map((pattern) =>
    pattern.replaceAll(/[^a-zA-Z0-9*-]/g, (each) => `[${each}]`).replaceAll('*', '.*'),
  );
  return escaped.join('|');
}

/** The default number marks a namespace that is not covered. */
function entryOf(namespace: string, number = -1): string {
  return `${literal(namespace)}: ${number}`;
}

function fitExpression(...lists: readonly string[]): boolean {
  return lists.every(({ length }) => length <= expressionMax);
}

function sizeOfNamespaces(namespaces: readonly string[]): number {
  return sizeOf(namespaces.map((name) => entryOf(name)));
}

function sizeOf(entries: readonly string[]): number {
  return entries.reduce((sum, entry) => sum + Buffer.byteLength(entry) + ', '.length, 0);
}

/** The variables that hold the parts of a map, followed by the variable that looks up `key` in them. */
function lookUp(
  name: string,
  key: string,
  entries: readonly string[],
  otherwise: string,
): readonly Variable[] {
  const parts: string[][] = [];
  let length = Infinity;
  for (const entry of entries) {
    length += entry.length + ', '.length;
    if (length > expressionMax) {
      parts.push([]);
      length = entry.length;
    }
    parts.at(-1)?.push(entry);
  }
  if (parts.length === 0) return [{ name, expression: otherwise }];
  const maps = parts.map((part, index) => ({
    name: `${name}In${index}`,
    expression: `{${part.join(', ')}}`,
  }));
  const found = maps.map((map) => `variables.${map.name}[?${key}]`).reduce((a, b) => `${a}.or(${b})`);
  return [...maps, { name, expression: `${found}.orValue(${otherwise})` }];
}
