/** The codes of findings. The help lists them, so this file imports nothing. */

/** In the order in which findings are reported: the most severe first. */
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

/** Whether a finding needs attention. Nothing is wrong with a lock that nobody needs, and every cluster has excluded locks. */
export function findingNeedsAttention(code: string): boolean {
  return code !== 'abandoned' && code !== 'unguarded';
}
