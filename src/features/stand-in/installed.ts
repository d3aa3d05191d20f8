/**
 * Reads which locks the installed stand-in covers: the inverse of `tables.ts`. That can differ from what the policies ask for, because they
 * may have changed since, or a user may have printed it with `lockwarden render`. Pure.
 */
import * as z from 'zod';
import type { AdmissionBindingSpec, AdmissionPolicySpec } from '../../kube-client/objects.ts';
import {
  isBinding,
  isAdmissionPolicy,
  type AdmissionObject,
} from '../../webhook/registration/admission-paths.ts';
import { parseJson } from '../../general/json.ts';
import { standInPolicyNames } from '../../webhook/replica/names.ts';
import { weakenedFieldOf } from './bindings.ts';
import { noOpStandInObjects } from './policies.ts';
import type { StandInCoverage, StandInScope, StandInSettings } from './scope.ts';

/** The admission policy that checks locks, and its binding, as the manifests install them. */
export const standInTheftObjects = noOpStandInObjects.filter(
  (each) => (isBinding(each) ? each.spec?.policyName : each.metadata?.name) === standInPolicyNames.locks,
);

const texts = z.array(z.string());

/**
 * Reads the stand-in's scope from its stored objects. Null if the objects reject nothing, or are not understood.
 *
 * @param objects as stored, for each of `standInTheftObjects`; null for one that does not exist
 */
export function installedStandInScope(
  objects: readonly (AdmissionObject | null)[],
  ownNamespace: string,
): StandInScope | null {
  const found = objects.filter((each) => each !== null);
  const policy = found.find(isAdmissionPolicy)?.spec ?? {};
  const binding = found.find(isBinding)?.spec ?? {};
  if ((policy.validations ?? []).length === 0 || !enforcesStandIn(binding, ownNamespace)) return null;
  const numbers = tableOf(policy, 'number', z.number());
  const names = tableOf(policy, 'names', texts);
  const overrides = tableOf(policy, 'overrides', z.array(texts));
  const settings = tableOf(policy, 'settings', z.array(texts));
  // A stand-in that a user has printed and kept may lack this check.
  const checksReleases = (policy.variables ?? []).some(({ name }) => name === 'isStranger');

  const coverageOf = (number: number): StandInCoverage | null => {
    const [index = '', included = '', excluded = ''] = names.get(String(number)) ?? [];
    if (!settings.has(index)) return null;
    return {
      ...settingsOf(settings.get(index), checksReleases),
      names: included === '.*' ? null : patternsOf(included),
      excludeNames: patternsOf(excluded),
      overrides: (overrides.get(String(number)) ?? []).map(([other = '', pattern = '']) => ({
        names: patternsOf(pattern),
        settings: settingsOf(settings.get(other), checksReleases),
      })),
    };
  };
  const groups = [...Map.groupBy(numbers.keys(), (namespace) => numbers.get(namespace) ?? -1)].map(
    ([number, namespaces]) => ({ coverage: coverageOf(number), namespaces }),
  );
  return {
    unguarded: groups.flatMap(({ coverage, namespaces }) => (coverage === null ? namespaces : [])),
    others: coverageOf(0),
    classes: groups.flatMap(({ coverage, namespaces }) =>
      coverage === null ? [] : { coverage, namespaces },
    ),
    leftOut: [],
    selector: binding.matchResources?.namespaceSelector ?? {},
  };
}

/** Whether a binding enforces the stand-in's policy for locks in the namespaces that it selects. */
export function enforcesStandIn(binding: AdmissionBindingSpec, ownNamespace: string): boolean {
  return weakenedFieldOf(binding, standInPolicyNames.locks, ownNamespace) === null;
}

/** Reads back a CEL map literal, which may be split over several variables. */
function tableOf<Value>(
  { variables = [] }: AdmissionPolicySpec,
  name: string,
  value: z.ZodType<Value>,
): ReadonlyMap<string, Value> {
  const schema = z.record(z.string(), value);
  const parts = variables.filter((each) => (each.name ?? '').startsWith(`${name}In`));
  return new Map(
    parts.flatMap((each) =>
      Object.entries(schema.safeParse(parseJson(asJson(each.expression ?? ''))).data ?? {}),
    ),
  );
}

/** Replaces the single quotes of a CEL map literal, and quotes its numeric keys. */
function asJson(map: string): string {
  const parts: string[] = [];
  for (let at = 0; at < map.length;) {
    const start = map.includes("'", at) ? map.indexOf("'", at) : map.length;
    let end = start + 1;
    while (end < map.length && map[end] !== "'") end += map[end] === '\\' ? 2 : 1;
    parts.push(map.slice(at, start).replaceAll(/\b(\d{1,9}):/g, '"$1":'));
    if (start < map.length) parts.push(`"${map.slice(start + 1, end).replaceAll("\\'", "'")}"`);
    at = end + 1;
  }
  return parts.join('');
}

function settingsOf(
  lists: readonly (readonly string[])[] | undefined,
  checksReleases: boolean,
): StandInSettings {
  const [first = [], usernames = [], groups = []] = lists ?? [];
  const [tolerance, ...rules] = first;
  return {
    toleranceMs: Number(tolerance ?? Infinity),
    exempt: { usernames, groups },
    shortening: checksReleases && rules.includes('shortening'),
    stamps: rules.includes('stamps'),
  };
}

/** Turns a regular expression that `patternOf` in tables.ts has made back into its name patterns. */
export function patternsOf(expression: string): readonly string[] {
  if (expression === '') return [];
  return expression.split('|').map((each) => each.replaceAll('.*', '*').replaceAll(/[[\]]/g, ''));
}
