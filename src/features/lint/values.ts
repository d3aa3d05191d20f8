/** Formats the values of policy fields as text, for the output of `lockwarden lint` and `lockwarden explain`. */
import type { Settings } from '../../core/settings.ts';
import type { DeadHolderSettings } from '../../policy/policy.ts';

export function describeServiceAccounts(usernames: readonly string[]): string {
  return joinOrNone(usernames.map((name) => name.replace('system:serviceaccount:', '').replace(':', '/')));
}

export function describeCandidates({ usernames, holder, holderCondition }: Settings['candidates']): string {
  const who = usernames === null ? 'anybody' : describeServiceAccounts(usernames);
  const rules = [holder === 'Any' ? null : `holder ${holder}`, holderCondition?.message ?? null];
  return [who, ...rules.filter((rule) => rule !== null)].join('; ');
}

export function describeDurationBounds({ min, max }: Settings['leaseDurationMs']): string {
  if (min === null && max === null) return 'any';
  if (max === null) return `at least ${formatMsAsSeconds(min ?? 0)}`;
  return min === null
    ? `at most ${formatMsAsSeconds(max)}`
    : `${formatMsAsSeconds(min)} to ${formatMsAsSeconds(max)}`;
}

export function joinOrNone(items: readonly string[]): string {
  return items.length === 0 ? 'none' : items.join(', ');
}

export function formatMsAsSeconds(ms: number): string {
  return `${ms / 1_000}s`;
}

export function describeDeadHolder({ action, container }: DeadHolderSettings): string {
  return container === null ? action : `${action}, container ${container}`;
}

/** LIMIT: a policy may name 128 users and groups, and a lint message has room for only a few. */
const shownMax = 8;

export function joinFirstFew(items: readonly string[]): string {
  const more = items.length > shownMax ? ` and ${items.length - shownMax} more` : '';
  return `${joinOrNone(items.slice(0, shownMax))}${more}`;
}
