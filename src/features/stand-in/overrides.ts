/** Works out which of the stand-in's settings apply to which lock names of one namespace. Pure. */
import type { ViolationReason } from '../../core/reasons.ts';
import { builtInDefaults, type Settings } from '../../core/settings.ts';
import { patternSpecificity, compilePattern, patternsOverlap } from '../../policy/pattern.ts';
import { mildestSettingsOf, type StandInOverride, type StandInSettings } from './scope.ts';

/** The settings that the policies give the locks of one name pattern. */
export interface PatternSettings {
  readonly pattern: string;
  readonly settings: Settings;
}

interface StandInPattern {
  readonly pattern: string;
  readonly settings: StandInSettings;
}

/**
 * A namespace's default settings, from the widest pattern, and overrides for the narrower ones.
 *
 * INVARIANT: no lock gets stricter settings than its policies give it. The stand-in uses the narrowest pattern that a lock's name matches.
 * `exact` has the settings of the patterns and their intersections. Each pattern gets the mildest settings among those entries for which the
 * stand-in would use it.
 */
export function settingsWithOverrides(
  patterns: readonly string[],
  exact: readonly PatternSettings[],
): StandInSettings & { readonly overrides?: readonly StandInOverride[] } {
  const entries = narrowestFirst(patterns, exact);
  const usual = entries.at(-1)?.settings ?? toStandInSettings(builtInDefaults);
  const overrides: { names: string[]; settings: StandInSettings }[] = [];
  const kept: StandInPattern[] = [];
  for (const entry of entries.toReversed()) {
    // A pattern with the default settings needs an override only if that of a wider pattern would otherwise apply.
    if (entry.settings !== usual || kept.some(({ pattern }) => patternsOverlap(entry.pattern, pattern)))
      kept.unshift(entry);
  }
  for (const { pattern, settings } of kept) {
    const last = overrides.at(-1);
    if (last?.settings === settings) last.names.push(pattern);
    else overrides.push({ names: [pattern], settings });
  }
  return overrides.length === 0 ? usual : { ...usual, overrides };
}

function narrowestFirst(
  patterns: readonly string[],
  exact: readonly PatternSettings[],
): readonly StandInPattern[] {
  const intern = interner();
  const entries = patterns
    .toSorted(
      (a, b) => patternSpecificity(b) - patternSpecificity(a) || starsOf(a) - starsOf(b) || (a < b ? -1 : 1),
    )
    .map((pattern) => ({ pattern, contains: compilePattern(pattern), found: new Set<StandInSettings>() }));
  for (const [settings, alike] of Map.groupBy(exact, (each) => each.settings)) {
    const converted = intern(toStandInSettings(settings));
    for (const { pattern } of alike) entries.find(({ contains }) => contains(pattern))?.found.add(converted);
  }
  return entries.flatMap(({ pattern, found: [first, ...others] }) => {
    if (first === undefined) return [];
    return { pattern, settings: others.length === 0 ? first : intern(mildestSettingsOf([first, ...others])) };
  });
}

/** Ranks a pattern by its number of `*`. Of two equally specific patterns, the one with fewer `*` is narrower: `db*` lies within `*db*`. */
const starsOf = (pattern: string): number => pattern.split('*').length;

export function toStandInSettings({ toleranceMs, exempt, enforcement }: Settings): StandInSettings {
  const denies = (...rules: readonly ViolationReason[]): boolean =>
    rules.every((rule) => enforcement[rule] === 'Deny');
  const stamps = denies('StrippedTiming', 'EvidenceTampered');
  // The call only sorts the exempt lists, so that equal settings serialize to equal text.
  return mildestSettingsOf([{ toleranceMs, exempt, shortening: denies('ForeignRelease'), stamps }]);
}

/** Returns a function that maps equal settings to one object, so that they can be compared with `===`. */
function interner(): (settings: StandInSettings) => StandInSettings {
  const byText = new Map<string, StandInSettings>();
  return (settings) => {
    const text = JSON.stringify(settings);
    return byText.getOrInsert(text, settings);
  };
}
