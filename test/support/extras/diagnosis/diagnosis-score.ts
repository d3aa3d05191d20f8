/** Compares diagnoses with the faults that were injected. */
import type { LockLossIncident } from '../../../../src/extras/diagnosis/incidents/incident.ts';
import type { LockLossCause } from '../../../../src/symptoms/loss.ts';

/** The true causes of each lock; none for a healthy one. */
export type Truth = Readonly<Record<string, readonly LockLossCause[]>>;

/** The locks by result. A missed incident counts as unknown, and any incident of a healthy lock as wrong. */
export function scoreOf(
  truth: Truth,
  incidents: readonly LockLossIncident[],
): Record<'right' | 'unknown' | 'wrong', string[]> {
  const score = { right: [] as string[], unknown: [] as string[], wrong: [] as string[] };
  for (const [lock, causes] of Object.entries(truth)) {
    const found = incidents.filter((each) => each.lock === lock).map(({ cause }) => cause);
    const isWrong =
      found.length > causes.length || found.some((each) => each !== 'Unknown' && !causes.includes(each));
    const isRight = causes.length === 0 || found.some((each) => causes.includes(each));
    score[isWrong ? 'wrong' : isRight ? 'right' : 'unknown'].push(
      `${lock.split('/')[2] ?? ''}: ${found.join(' ')}`,
    );
  }
  return score;
}
