/** The names of the problems that a lock can have. This file imports nothing, because `--help` lists them and must load quickly. */

/** The problems that a lock can have, in the order in which reports list them: the most severe first. */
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

export interface LockFinding {
  readonly code: FindingCode;
  readonly message: string;
  /** Advice on how to fix the lock's problem. Absent if the problem's message already includes the advice. */
  readonly remedy?: string;
  /** The YAML of a policy that fixes the lock's problem, if the advice is to apply one. */
  readonly policy?: string;
}

export type LockProblem = LockFinding & { readonly lock: string };

/** A lock that no program uses (`abandoned`) or that is excluded (`unguarded`) is reported only for information. */
export function findingNeedsAttention(code: string): boolean {
  return code !== 'abandoned' && code !== 'unguarded';
}
