/**
 * Records an Event if a lock moves to another workload while the former one keeps running, because only one can lead. Reinstalling a Helm
 * release under a new name is a move too, so the pods are read only after the old ones have had time to terminate.
 */
import type { Pod } from '../../../../kube-client/objects.ts';
import { readPodByName } from '../../../../kube-client/pod-reports.ts';
import { describeLock } from '../../../../core/lock.ts';
import { lockWarning } from '../../../../webhook/log/lock-warning.ts';
import { holdsFactFromState } from '../../evidence/workloads.ts';
import { findCandidatesByLock } from '../../candidates/candidates.ts';
import type { LockAcquisition } from '../../evidence/evidence.ts';
import { lifecycleFactsOfPod, guessHolderPod, defaultGraceMs } from '../../evidence/pod-facts.ts';
import { describeRivals, isLockSharedByDesign } from '../../candidates/rivals.ts';
import { hasTermExpired } from '../../../../history/term.ts';
import {
  formerPodAnnotation,
  twoWorkloadsReason,
  twoWorkloadsAdvice,
} from '../../../../symptoms/holder-changes.ts';
import { setInLruMap } from '../../../../general/lru.ts';
import { messageOf } from '../../../../runtime/errors.ts';
import { Loop } from '../../../../runtime/loop.ts';
import { TokenBucket, type RateLimit } from '../../../../runtime/token-bucket.ts';
import type {
  CommonDependencyKeys,
  KubernetesEventSink,
  PickDependencies,
} from '../../../../webhook/replica/context.ts';
import type { RenewalTracker } from '../renewal-tracker.ts';
import type { TrackedLockChange, TrackedLock } from '../tracked-lock.ts';
import { LossLookups, podPlaceOf } from '../lookups.ts';
import type { DiagnosisFact, LockLoss } from '../../../../symptoms/loss.ts';
import { listedPodOf, guessWorkloadKey } from '../../../../kube-client/pod-workloads.ts';

/** LIMIT: a pod that released the lock in order to terminate is gone after this time. One that keeps running has used it as a mutex. */
const settleMs = defaultGraceMs + 1_000;
/** LIMIT: each move takes about 1 KiB while it waits. */
const movesMax = 1_000;
/** LIMIT: a check costs two requests and a short watch on the namespace's pods. Moves beyond this rate are not checked. */
const checks: RateLimit = { burst: 20, perSecond: 1 / 15 };
/** A change of holder that may be one between two workloads, and waits to be checked. */
interface Move {
  readonly tracked: TrackedLock;
  /** How the term of `formerPod`, a `NAMESPACE/NAME`, ended. */
  readonly loss: LockLoss;
  readonly formerPod: string;
  /** The resourceVersion of its last renewal, from which all replicas derive the same Event name. */
  readonly version: string;
  readonly dueAt: number;
}

interface Options extends PickDependencies<CommonDependencyKeys | 'nowMs'> {
  readonly events: KubernetesEventSink;
  readonly renewals: Pick<RenewalTracker, 'all'>;
}

export class RivalWorkloadReporter extends Loop {
  readonly #options: Options;
  /** The latest unchecked move of each lock, oldest first. */
  readonly #moves = new Map<string, Move>();
  readonly #checks = new TokenBucket(checks);

  constructor(options: Options) {
    super({
      check: (signal) => this.#checkNext(signal),
      // Other components already report an unreachable API server, and a missing permission to read pods.
      onError: (error) => options.logger.debug({ reason: messageOf(error) }, 'workloads not looked up'),
      sleep: options.sleep,
    });
    this.#options = options;
  }

  changed({ tracked, leaderWrite }: TrackedLockChange): void {
    const { loss = null, renewed } = leaderWrite ?? {};
    if (loss?.holder == null || renewed === undefined || loss.holder === loss.next?.holder) return;
    // No admission request names the pod of a lock that the webhook does not cover. A wrong guess finds no pod, and so causes no Event.
    const pod = loss.pod ?? guessHolderPod(loss.lock, loss.holder);
    if (pod === null || !loss.isElection || isLockSharedByDesign(loss.lock)) return;
    if (!mayBeRivals(pod, holderPodOf(tracked))) return;
    const dueAt = this.#options.clock.monotonicMs() + settleMs;
    const move = { tracked, loss: { ...loss, pod }, formerPod: pod, version: String(renewed.version), dueAt };
    setInLruMap(this.#moves, loss.lock, move, movesMax);
    this.wake();
  }

  /** Checks the oldest move, if it is due. Resolves to the milliseconds to wait before the next call. */
  async #checkNext(signal: AbortSignal): Promise<number> {
    const [move] = this.#moves.values();
    const at = this.#options.clock.monotonicMs();
    if (move === undefined) return Infinity;
    if (move.dueAt > at) return move.dueAt - at;
    this.#moves.delete(move.loss.lock);
    const term = this.#liveTermOf(move.tracked);
    if (term?.pod == null || !mayBeRivals(move.formerPod, term.pod)) return 0;
    if (!this.#checks.take(at)) return 0;
    const pods = await this.#readPods(move.formerPod, term.pod, signal);
    const rivals = this.#describe(move, term, pods);
    if (rivals !== null) this.#report(move, rivals);
    return 0;
  }

  /** The current term, as an acquisition; null if no holder is renewing the lock. */
  #liveTermOf(tracked: TrackedLock): LockAcquisition | null {
    const { lock, term } = tracked;
    if (term?.release !== null || term.renewals === 0 || hasTermExpired(term, this.#options.nowMs()))
      return null;
    const held = { holder: term.record?.holder ?? null, pod: holderPodOf(tracked) };
    const times = { atMs: term.seenMs, untilMs: term.renewedMs };
    return { lock: describeLock(lock), ...held, ...times, isElection: true, isLogged: false };
  }

  /** Reads the new holder's pod and a running pod of the former workload. Empty unless both exist. @throws KubeError */
  async #readPods(formerPod: string, holderPod: string, signal: AbortSignal): Promise<readonly Pod[]> {
    const read = (pod: string) => readPodByName(this.#options.client, podPlaceOf(pod), signal);
    const holder = await read(holderPod);
    if (holder === null) return [];
    const former = await read(formerPod);
    if (former !== null && listedPodOf(former).state === 'runs') return [holder, former];
    const isReplica = (pod: string) => guessWorkloadKey(pod) === guessWorkloadKey(formerPod);
    const [other] = await new LossLookups(this.#options).podsBeside(formerPod, isReplica, signal);
    return other === undefined ? [] : [holder, other];
  }

  /**
   * Describes the two workloads by the same rules as the CLI. Null if the lock is a mutex or belongs to a node, or the former workload has
   * moved on.
   */
  #describe({ loss, formerPod }: Move, term: LockAcquisition, pods: readonly Pod[]): string | null {
    if (pods.length === 0) return null;
    const ofPods = pods.flatMap((pod) => lifecycleFactsOfPod(pod, this.#options.nowMs()));
    const facts = [...ofPods, ...this.#holdingsBeside(formerPod)];
    const candidates = findCandidatesByLock(
      { losses: [loss], acquisitions: [term], facts },
      pods.map(listedPodOf),
    );
    return describeRivals(loss.lock, candidates.get(loss.lock) ?? []);
  }

  /** Yields a `holds` fact for each live lock that the pod's workload holds in its namespace. */
  *#holdingsBeside(pod: string): Iterable<DiagnosisFact> {
    const { namespace } = podPlaceOf(pod);
    const workload = guessWorkloadKey(pod);
    for (const tracked of this.#options.renewals.all()) {
      const { lock, latest } = tracked;
      const holder = lock.namespace === namespace ? (this.#liveTermOf(tracked)?.pod ?? null) : null;
      if (latest !== null && holder !== null && guessWorkloadKey(holder) === workload)
        yield* holdsFactFromState(lock, latest.state, holder);
    }
  }

  #report({ tracked: { lock, latest }, formerPod, version }: Move, rivals: string): void {
    if (latest === null) return;
    const { uid } = latest.state;
    this.#options.events.record({
      ...lockWarning(lock, uid, `${uid} ${version} two workloads`),
      reason: twoWorkloadsReason,
      action: 'Acquire',
      note: `${rivals}. ${twoWorkloadsAdvice}`,
      annotations: { [formerPodAnnotation]: formerPod },
    });
  }
}

/**
 * Whether two pods may belong to different workloads. It compares only names, so that an ordinary change of leader costs no request.
 * `holderPod` is null if it is not known yet.
 */
function mayBeRivals(formerPod: string, holderPod: string | null): boolean {
  const former = guessWorkloadKey(formerPod);
  return former !== null && former !== guessWorkloadKey(holderPod);
}

function holderPodOf({ lock, term }: TrackedLock): string | null {
  const holder = term?.record?.holder ?? null;
  return term?.pod ?? (holder === null ? null : guessHolderPod(describeLock(lock), holder));
}
