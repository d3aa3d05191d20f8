/** Works out which of the stand-in's settings apply to which lock names of one namespace. Pure. */
import type { Reason } from '../../core/reasons.ts';
import { builtInDefaults, type Settings } from '../../core/settings.ts';
import { isWithin } from '../../policy/lint/names.ts';
import { intersectPatterns, narrownessOf } from '../../policy/pattern.ts';
import { mildestOf, type Override, type StandInSettings } from './scope.ts';

/** The settings that the policies give to the names of one pattern. */
export interface PatternSettings {
  readonly pattern: string;
  readonly settings: Settings;
}

interface StandInPattern {
  readonly pattern: string;
  readonly settings: StandInSettings;
}

/**
 * The settings of the widest pattern, and overrides for the narrower ones.
 *
 * INVARIANT: no lock gets stricter settings than its policies give it. A name may match two patterns of which neither contains the other,
 * and take values from the policies of both. So the earlier one of such a pair gets the milder value of each setting.
 */
export function settingsByName(
  given: readonly PatternSettings[],
): StandInSettings & { readonly overrides?: readonly Override[] } {
  const intern = interner();
  const entries = [...Map.groupBy(given, ({ settings }) => settings)]
    .flatMap(([configured, patterns]) => {
      const settings = intern(convert(configured));
      return patterns.map(({ pattern }): StandInPattern => ({ pattern, settings }));
    })
    .sort((a, b) => narrownessOf(b.pattern) - narrownessOf(a.pattern) || (a.pattern < b.pattern ? -1 : 1));
  const usual = entries.at(-1)?.settings ?? convert(builtInDefaults);
  const overrides: { names: string[]; settings: StandInSettings }[] = [];
  const kept: StandInPattern[] = [];
  for (const [index, entry] of [...entries.entries()].reverse()) {
    const settings = intern(mildestWith(entry, entries.slice(index + 1)));
    // An entry with the usual settings is needed only to hide a wider one.
    const hides = (later: StandInPattern): boolean =>
      intersectPatterns(entry.pattern, later.pattern) !== null;
    if (settings !== usual || kept.some(hides)) kept.unshift({ ...entry, settings });
  }
  for (const { pattern, settings } of kept) {
    const last = overrides.at(-1);
    if (last?.settings === settings) last.names.push(pattern);
    else overrides.push({ names: [pattern], settings });
  }
  return overrides.length === 0 ? usual : { ...usual, overrides };
}

function mildestWith(
  { pattern, settings }: StandInPattern,
  later: readonly StandInPattern[],
): StandInSettings {
  if (!pattern.includes('*')) return settings;
  const crossing = later.filter(
    (each) =>
      each.settings !== settings &&
      !isWithin(pattern, each.pattern) &&
      intersectPatterns(pattern, each.pattern) !== null,
  );
  return crossing.length === 0
    ? settings
    : mildestOf([settings, ...new Set(crossing.map((each) => each.settings))]);
}

function convert({ toleranceMs, exempt, enforcement }: Settings): StandInSettings {
  const denies = (...rules: readonly Reason[]): boolean =>
    rules.every((rule) => enforcement[rule] === 'Deny');
  const stamps = denies('StrippedTiming', 'EvidenceTampered');
  // This sorts the lists.
  return mildestOf([{ toleranceMs, exempt, shortening: denies('ForeignRelease'), stamps }]);
}

/** The function returns the same object for equal settings. */
function interner(): (settings: StandInSettings) => StandInSettings {
  const byText = new Map<string, StandInSettings>();
  const known = new Set<StandInSettings>();
  return (settings) => {
    if (known.has(settings)) return settings;
    const text = JSON.stringify(settings);
    const first = byText.get(text) ?? settings;
    byText.set(text, first);
    known.add(first);
    return first;
  };
}
