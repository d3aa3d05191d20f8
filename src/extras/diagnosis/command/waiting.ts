/** Lists the candidates whose logs end while they still wait for a lock. Pure. */
import type { DiagnosisEvidence } from '../../diagnosis/evidence/evidence.ts';
import { KnownPods, withPodsCorrected } from '../../diagnosis/evidence/known-pods.ts';
import { withLocksCompleted } from '../../diagnosis/evidence/lock-names.ts';
import { isUndated } from '../../diagnosis/evidence/timing.ts';

/** A candidate that still waits for a lock. `waitsFor` is the holder, and `last` the last time that the log shows the candidate waiting. */
export interface WaitingCandidate {
  readonly lock: string;
  readonly pod: string | null;
  readonly waitsFor: string | null;
  readonly last: string;
}

/**
 * Lists each waiting candidate once for each lock, unless it holds that lock by now. `holders` gives each lock's current holder, which most
 * clients log only at a high verbosity.
 */
export function findWaitingCandidates(
  found: DiagnosisEvidence,
  sinceMs: number,
  holders: ReadonlyMap<string, string | null> = new Map(),
): readonly WaitingCandidate[] {
  const evidence = withPodsCorrected(withLocksCompleted(found));
  const pods = new KnownPods(evidence);
  const latest = new Map<string, WaitingCandidate>();
  const waits = evidence.facts.filter((fact) => fact.kind === 'stands').sort((a, b) => a.atMs - b.atMs);
  for (const { lock, pod, waitsFor, atMs } of waits) {
    const holder = holders.get(lock);
    const hasWon = pod !== null && pod === pods.ofHolder({ lock, holder: holder ?? null, atMs });
    if (hasWon || (atMs < sinceMs && !isUndated(atMs))) continue;
    const last = new Date(atMs).toISOString();
    latest.set(`${lock} ${pod ?? ''}`, {
      lock,
      pod,
      waitsFor: holder === undefined ? waitsFor : holder,
      last,
    });
  }
  return [...latest].sort(([a], [b]) => a.localeCompare(b)).map(([, each]) => each);
}
