/**
 * The short names of the problems that commands can find with a lock, such as `expired`. This file imports nothing, because `--help` lists
 * these names and must load quickly.
 */

/** The names of all problems that can be found with a lock, in the order in which reports list them: the most severe first. */
export const findingCodes = [
  'expired',
  'no-election',
  'no-candidate',
  'shared-identity',
  'two-locks',
  'two-workloads',
  'pod-gone',
  'needs-policy',
  'stuck-rollout',
  'restarts',
  'flapping',
  'near-miss',
  'webhook',
  'clock-off',
  'durations',
  'untimed',
  'unreadable',
  'own-namespace',
  'abandoned',
  'unguarded',
] as const;

export type FindingCode = (typeof findingCodes)[number];

/**
 * Whether something that was found with a lock needs the user's attention. `abandoned` (no program uses the lock) and `unguarded`
 * (lockwarden excludes it, as with node Leases) are only informational.
 */
export function findingNeedsAttention(code: string): boolean {
  return code !== 'abandoned' && code !== 'unguarded';
}
