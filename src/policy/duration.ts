/** Parses durations in Go's notation, as used in policies, policy test files and flags: `500ms`, `1h30m`, `720h0m0s`. */

const unitsMs = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 } as const;

/** The pattern of a duration in a policy. It must be valid in JavaScript and as a CRD `pattern`. */
export const policyDurationPattern = String.raw`^(?:\d{1,6}(?:\.\d{1,3})?(?:ms|s|m|h))+$`;

/** Parses a duration into whole milliseconds. Null if the text is not a duration. */
export function parseDurationMs(text: string): number | null {
  if (!/^(?:\d+(?:\.\d+)?(?:ms|s|m|h))+$/.test(text)) return null;
  let ms = 0;
  for (const [, number, unit] of text.matchAll(/([\d.]+)(ms|s|m|h)/gy))
    ms += Number(number) * unitsMs[unit as keyof typeof unitsMs];
  return Math.round(ms);
}

/** Parses the duration of a flag, which may also count days: `7d`, `1d12h`. */
export function parseDurationFlagMs(text: string): number | null {
  return parseDurationMs(text.replaceAll(/(?<![\d.])\d+(?:\.\d+)?d/g, (days) => `${24 * parseFloat(days)}h`));
}

/** The advice for a duration that is a bare number, with or without quotes. Null for any other value. */
export function adviceOnBareNumber(given: unknown, example: string): string | null {
  const isBare = typeof given === 'number' || (typeof given === 'string' && /^[+-]?[\d.]+$/.test(given));
  return isBare ? `add a unit, as in \`${example}\`` : null;
}

/** Says how to correct a value that is not a duration of a policy. */
export function adviceOnPolicyDuration(given: unknown): string {
  return (
    adviceOnBareNumber(given, '15s') ??
    adviceOnDays(given) ??
    'give numbers with the units ms, s, m or h, such as `500ms`, `15s` or `1m30s`'
  );
}

function adviceOnDays(given: unknown): string | null {
  const ms = typeof given === 'string' && given.includes('d') ? parseDurationFlagMs(given) : null;
  if (ms === null) return null;
  const hours = Math.floor(ms / unitsMs.h);
  const minutes = Math.floor((ms % unitsMs.h) / unitsMs.m);
  const seconds = (ms % unitsMs.m) / unitsMs.s;
  const written = `${hours}h${minutes > 0 ? `${minutes}m` : ''}${seconds > 0 ? `${seconds}s` : ''}`;
  return `a policy has no unit for days, so write \`${written}\``;
}
