/** Picks the facts that bear on one loss, by lock, pod and time. Pure. */
import type { Fact, FactOf, Loss } from './evidence.ts';

type Failure = FactOf<'failed'>;

export interface Circumstances {
  readonly loss: Loss;
  /** The lease duration, or client-go's default if it is not known. */
  readonly leaseMs: number;
  /** By this time a healthy holder would have renewed again; null if the last renewal is not known. */
  readonly dueMs: number | null;
  /** The holder's requests that failed between its last renewal and the loss, oldest first. */
  readonly failures: readonly Failure[];
  /** The requests of other processes that failed in the same period. */
  readonly othersFailed: readonly Failure[];
  /** The last request for this lock that failed, of any candidate. */
  readonly lastFailure: Failure | null;
  /** The first end of one of the holder's containers since it was known to hold the lock. */
  readonly end: FactOf<'ended'> | null;
  /** A deletion of the holder's pod that came before renewals stopped. */
  readonly deletion: FactOf<'deleted'> | null;
  /** Until when the processes that held the lock are known to have run. */
  readonly ranUntilMs: number | null;
  /** The longest silence of the holder's node that began with the loss. */
  readonly nodeSilence: FactOf<'node'> | null;
  /** Whether the node has reported since the last renewal, so that the pod's status is current. Null: it has no Lease. */
  readonly hasNodeReported: boolean | null;
  /** An outage that began before the next renewal was due. */
  readonly outage: FactOf<'outage'> | null;
  /** Set if the API server served others while the lease ran out. */
  readonly served: FactOf<'served'> | null;
}

/** SOURCE: https://github.com/kubernetes/component-base/blob/v0.36.3/config/v1alpha1/defaults.go */
export const usualLeaseMs = 15_000;
/** LIMIT: the times of containers, deletions and stamps are rounded down to seconds. */
export const roundingMs = 1_000;
/** LIMIT: the time for a renewal to reach the API server, or for a runtime to notice an exit. */
const latencyMs = 750;
/** LIMIT: the API server accepts the token of a deleted pod for ten seconds, and a runtime takes a few to kill it. */
const afterGraceMs = 15_000;
/** LIMIT: the kubelet waits at most five minutes before it restarts a container. */
const backOffMs = 300_000;

/** LIMIT: in a quiet cluster, the API server is seen to work only every few seconds, and with a short lease only after it. */
export const [holeMinMs, afterLeaseMs] = [3_000, 1_500];

/** The facts of a diagnosis, indexed so that many losses can be looked up. */
export class FactIndex {
  readonly #byPod: ReadonlyMap<string | null, readonly Fact[]>;
  readonly #failures: readonly Failure[];
  readonly #failuresByLock: ReadonlyMap<string | null, readonly Failure[]>;
  readonly #served: readonly FactOf<'served'>[];
  readonly #outages: readonly FactOf<'outage'>[];

  constructor(facts: readonly Fact[]) {
    this.#byPod = Map.groupBy(facts, (fact) => ('pod' in fact ? fact.pod : null));
    this.#failures = ofKind(facts, 'failed').sort((a, b) => a.atMs - b.atMs);
    this.#failuresByLock = Map.groupBy(this.#failures, ({ lock }) => lock);
    this.#served = ofKind(facts, 'served').sort((a, b) => a.fromMs - b.fromMs);
    this.#outages = ofKind(facts, 'outage').sort((a, b) => a.fromMs - b.fromMs);
  }

  circumstancesOf(loss: Loss): Circumstances {
    const leaseMs = loss.leaseMs ?? usualLeaseMs;
    const everyMs = loss.everyMs ?? leaseMs / 5;
    // The jitter must not reach the renew deadline, at which a leader exits by itself.
    const waitMs = Math.min(1.2 * everyMs + latencyMs, Math.max(leaseMs / 2, everyMs + latencyMs));
    const dueMs = loss.isLastRenewal ? loss.atMs + waitMs : null;
    const ofPod = loss.pod === null ? [] : (this.#byPod.get(loss.pod) ?? []);
    const end = endOf(loss, leaseMs, ofKind(ofPod, 'ended'));
    const [fromMs, toMs] = troubleOf(loss, leaseMs, end);
    const inTrouble = this.#failures.filter(({ atMs }) => atMs > fromMs && atMs <= toMs);
    const failures = inTrouble.filter((each) => isOfHolder(each, loss));
    const stoppedMs = dueMs ?? failures[0]?.atMs ?? loss.gaveUpMs;
    return {
      loss,
      leaseMs,
      dueMs,
      failures,
      othersFailed: inTrouble.filter((each) => !isOfHolder(each, loss)),
      lastFailure: this.#failuresByLock.get(loss.lock)?.at(-1) ?? null,
      end,
      deletion: deletionOf(loss, stoppedMs, ofKind(ofPod, 'deleted')),
      ranUntilMs: ranUntil(loss, ofPod),
      ...nodeOf(loss, dueMs, ofKind(ofPod, 'node')),
      outage: this.#outageOf(loss, fromMs, stoppedMs ?? fromMs + waitMs),
      served: dueMs === null ? null : this.#servedDuring(loss.atMs + 0.4 * leaseMs, loss.atMs + leaseMs),
    };
  }

  #outageOf(loss: Loss, fromMs: number, stoppedMs: number): Circumstances['outage'] {
    const outages = this.#outages.filter((each) => each.fromMs <= stoppedMs && each.toMs > fromMs);
    // Of several reports of one outage, the last has seen its end.
    const outage = outages.toSorted((a, b) => a.toMs - b.toMs).at(-1);
    if (outage === undefined) return null;
    // If a write was stored meanwhile, only the observer was cut off. An audit log that misses writes has a hole of its own.
    const isInside = (ms: number): boolean => ms > outage.fromMs + 3_000 && ms < outage.toMs - 3_000;
    // A client dates a takeover when it sends it, and a starting API server makes it wait.
    const isEarly = loss.next !== null && isInside(loss.next.atMs) && isInside(loss.next.atMs + usualLeaseMs);
    const isRefuted =
      (loss.ending === 'replaced' && (outage.isAudited || isEarly)) ||
      this.#served.some((each) => isInside(Math.max(each.fromMs, Math.min(each.toMs, middleOf(outage)))));
    return isRefuted ? null : outage;
  }

  /** Null if the period has a hole in which a holder might have been unable to renew. */
  #servedDuring(fromMs: number, toMs: number): Circumstances['served'] {
    const periods = this.#served.filter((each) => each.toMs >= fromMs && each.fromMs <= toMs + afterLeaseMs);
    const holeMaxMs = Math.max(holeMinMs, 0.4 * (toMs - fromMs));
    let untilMs = fromMs;
    for (const each of periods)
      if (each.fromMs - untilMs <= holeMaxMs) untilMs = Math.max(untilMs, each.toMs);
    if (periods.length === 0 || toMs - untilMs > holeMaxMs) return null;
    return { kind: 'served', fromMs, toMs, isAudited: periods.some(({ isAudited }) => isAudited) };
  }
}

function middleOf({ fromMs, toMs }: FactOf<'outage'>): number {
  return (fromMs + toMs) / 2;
}

function ofKind<Kind extends Fact['kind']>(facts: readonly Fact[], kind: Kind): FactOf<Kind>[] {
  return facts.filter((fact): fact is FactOf<Kind> => fact.kind === kind);
}

/** The period in which a failed request may have cost the lock. */
function troubleOf(loss: Loss, leaseMs: number, end: Circumstances['end']): readonly [number, number] {
  const { ending, atMs, gaveUpMs, next } = loss;
  if (ending === 'blocked') return [atMs - 1, next?.atMs ?? Infinity];
  if (!loss.isLastRenewal)
    return gaveUpMs === null ? [atMs, atMs] : [Math.max(loss.heldMs ?? 0, gaveUpMs - leaseMs), gaveUpMs];
  const endMs = end === null ? null : end.atMs + roundingMs;
  // The API server logs a request that hung only after the client has given it up.
  const limits = [gaveUpMs && gaveUpMs + roundingMs, next?.atMs, loss.releasedMs, endMs].filter(
    (each) => each != null,
  );
  return [atMs, Math.min(atMs + leaseMs, ...limits)];
}

function isOfHolder(failure: Failure, { lock, pod, ending }: Loss): boolean {
  // A log from a file may not show the pod's namespace.
  if (failure.lock === null) return failure.pod !== null && `/${pod ?? ''}`.endsWith(`/${failure.pod}`);
  return failure.lock === lock && (failure.isHolder || ending === 'blocked');
}

function endOf(loss: Loss, leaseMs: number, ends: readonly FactOf<'ended'>[]): Circumstances['end'] {
  const { atMs, heldMs, gaveUpMs, next } = loss;
  const sinceMs = loss.isLastRenewal ? atMs : (gaveUpMs ?? heldMs ?? atMs - backOffMs - 2 * leaseMs);
  const untilMs = Math.max(next?.atMs ?? atMs + 2 * leaseMs, (gaveUpMs ?? 0) + leaseMs);
  const isOfLoss = (each: FactOf<'ended'>): boolean =>
    each.atMs + roundingMs > sinceMs && each.atMs <= untilMs;
  return ends.filter(isOfLoss).sort((a, b) => a.atMs - b.atMs)[0] ?? null;
}

function deletionOf(
  loss: Loss,
  stoppedMs: number | null,
  deletions: readonly FactOf<'deleted'>[],
): Circumstances['deletion'] {
  const beforeMs = stoppedMs ?? loss.releasedMs ?? loss.next?.atMs ?? loss.atMs;
  const aliveMs = loss.isLastRenewal ? loss.atMs : (stoppedMs ?? loss.heldMs ?? loss.atMs);
  return deletions.find(({ fromMs, toMs }) => fromMs <= beforeMs && toMs + afterGraceMs >= aliveMs) ?? null;
}

function ranUntil({ atMs, isClockOff }: Loss, ofPod: readonly Fact[]): number | null {
  // On a node whose clock is behind, the restart that ended the term seems to lie before it.
  const sinceMs = atMs - (isClockOff ? backOffMs : 4 * roundingMs);
  if (ofKind(ofPod, 'ended').some((each) => each.atMs > sinceMs && each.atMs <= atMs)) return null;
  const ends = ofKind(ofPod, 'running')
    .filter(({ fromMs }) => fromMs <= atMs)
    .map(({ toMs }) => toMs);
  return ends.length === 0 ? null : Math.max(...ends);
}

function nodeOf(
  { atMs }: Loss,
  dueMs: number | null,
  reports: readonly FactOf<'node'>[],
): Pick<Circumstances, 'nodeSilence' | 'hasNodeReported'> {
  const sinceMs = (dueMs ?? atMs) + roundingMs;
  const silences = reports.filter(({ fromMs, toMs }) => fromMs <= sinceMs && toMs > atMs);
  return {
    nodeSilence: silences.sort((a, b) => a.toMs - b.toMs).at(-1) ?? null,
    hasNodeReported: reports.length === 0 ? null : reports.some(({ fromMs }) => fromMs > sinceMs),
  };
}
