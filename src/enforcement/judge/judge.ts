/**
 * Wraps the pure decision with state and I/O: gets the facts, decides, checks the holder's process if needed, and records the effect of an
 * allowed write. That check, the read that confirms a first pod, and `fact-waits.ts` are the only waits on the admission path.
 */
import type { HolderProcessLookupResult } from '../../api-server/holder-processes.ts';
import { canaryLeasePolicySettings, isDryRunTakeoverOfCanary } from '../../core/canary.ts';
import { whoEndedLeaseAfterPodLookup, decide, processLookupForEarlyTakeover } from '../../core/decide.ts';
import type { Decision } from '../../core/decision.ts';
import type { DecisionFacts, HolderProcessLookup } from '../../core/facts.ts';
import { withReleasersGroup } from '../../core/identity.ts';
import { describeLock, type LockRef, type LockWrite } from '../../core/lock.ts';
import type { HolderProcessState } from '../../core/process.ts';
import { holderPodInSharedFacts } from '../../core/second-pod.ts';
import type { Settings } from '../../core/settings.ts';
import type { SharedLockFacts } from '../../core/shared-facts.ts';
import type { MonotonicMs } from '../../core/time.ts';
import type { LockUpdateWaiter, PendingAdmissionRequest } from './fact-waits.ts';
import type { LockMemories } from './lock-memories.ts';
import { PodLookupRateLimiter } from './lookup-budget.ts';

export function resolvedProcessLookup(state: HolderProcessState): HolderProcessLookupResult {
  const given = Promise.resolve(state);
  return { soon: given, late: given };
}

export interface JudgeDependencies {
  readonly memories: Pick<LockMemories, 'factsFor' | 'admitted' | 'attributed'>;
  readonly monotonicNow: () => MonotonicMs;
  /** The settings in force for a lock; null: it is excluded. This is synchronous, because policies are cached. */
  readonly settingsFor: (lock: LockRef) => Settings | null;
  /** The namespace of the canary, which is judged regardless of `settingsFor`. Default: there is no canary. */
  readonly ownNamespace?: string;
  /**
   * Whether the write is lockwarden's own, to a lock that it may release early. lockwarden then counts as a member of `releasersGroup`.
   * Default: false.
   */
  readonly isReleaser?: (write: LockWrite) => boolean;
  /** Whether the holder's process still runs. The implementation must limit the duration and number of lookups. */
  readonly processOf: (question: HolderProcessLookup, deadlineMs?: number) => HolderProcessLookupResult;
  /** Reads the shared facts about a lock as they are stored now; null if that took too long. Default: the memory is always up to date. */
  readonly publishedFacts?: (lock: LockRef, deadlineMs?: number) => Promise<SharedLockFacts | null>;
  /** Lets reviews wait for the watch or for other replicas. Default: no review waits. */
  readonly waits?: LockUpdateWaiter;
  /** When the mark of a policy test on this lock expires, in Unix milliseconds; null if it has none. */
  readonly testedUntilMs?: (lock: LockRef) => number | null;
  readonly metrics?: JudgeMetrics;
}

interface JudgeMetrics {
  readonly canary: { readonly reviews: { inc(labels: Pick<Decision, 'outcome'>): void } };
  readonly decisions: { record(write: LockWrite, decision: Decision, tookMs: number): void };
}

type LookUp = JudgeDependencies['processOf'];

export class Judge {
  readonly #ports: JudgeDependencies;
  readonly #lookups = new PodLookupRateLimiter();

  constructor(ports: JudgeDependencies) {
    this.#ports = ports;
  }

  isCanary(write: LockWrite): boolean {
    const { ownNamespace } = this.#ports;
    return ownNamespace !== undefined && isDryRunTakeoverOfCanary(write, ownNamespace);
  }

  testedUntilMs({ lock }: LockWrite): number | null {
    return this.#ports.testedUntilMs?.(lock) ?? null;
  }

  /**
   * The decision about a write, or null if no settings cover its lock. Synchronous unless a fact is on its way, or the holder's process must
   * be checked. `bytes` is the size of the review.
   */
  judge(given: LockWrite, bytes = 0): Decision | null | Promise<Decision> {
    const { memories, monotonicNow, settingsFor, isReleaser, processOf, waits } = this.#ports;
    const write = isReleaser?.(given) === true ? withReleasersGroup(given) : given;
    const isCanary = this.isCanary(write);
    const settings = isCanary ? canaryLeasePolicySettings : settingsFor(write.lock);
    if (settings === null) return null;
    const at = monotonicNow();
    const review = { write, facts: memories.factsFor(write, at), settings, at, bytes };
    if (isCanary || waits === undefined) return this.#decide(review, processOf);
    const hurried: LookUp = (question) => processOf(question, waits.leftMs(review));
    const decideAgain = () => this.#decide({ ...review, facts: memories.factsFor(write, at) }, hurried);
    return waits.untilKnown(review)?.then(decideAgain) ?? this.#decide(review, processOf);
  }

  #decide(review: PendingAdmissionRequest, lookUp: LookUp): Decision | Promise<Decision> {
    const { memories, monotonicNow, metrics, waits } = this.#ports;
    const { write, facts, settings, at } = review;
    const conclude = (decision: Decision): Decision => {
      if (decision.effect !== null) memories.admitted(write.lock, decision.effect, at);
      if (this.isCanary(write)) metrics?.canary.reviews.inc({ outcome: decision.outcome });
      else if (this.testedUntilMs(write) === null)
        metrics?.decisions.record(write, decision, monotonicNow() - at);
      return decision;
    };
    const decision = decide(write, facts, settings);
    if (decision.question === null)
      return this.#forDeadHolder(decision, review, lookUp)?.then(conclude) ?? conclude(decision);
    const { soon, late } = lookUp(decision.question);
    const informed =
      decision.question.needsConfirmation === true
        ? this.#confirmed(review, soon)
        : soon.then((state) => {
            // The watch may have caught up during the pod lookup, so an uncertain tombstone is read again.
            const { tombstone } = facts.tombstone?.mayBeOver === true ? memories.factsFor(write, at) : facts;
            return withProcess({ ...facts, tombstone }, state);
          });
    return informed.then((known) => {
      const final = conclude(decide(write, known, settings));
      if (known.bindings.holderProcess === 'unknown' && final.outcome === 'Allow')
        void late.then((lateState) => this.#attribute(write, withProcess(facts, lateState), settings));
      return waits?.untilSpread(review, final)?.then(() => final) ?? final;
    });
  }

  /** The facts for the write of a second pod, after the lookup of the first pod and a read of the published facts. */
  async #confirmed(
    review: PendingAdmissionRequest,
    process: Promise<HolderProcessState>,
  ): Promise<DecisionFacts> {
    const { memories, publishedFacts, waits } = this.#ports;
    const { write, at } = review;
    const [state, published] = await Promise.all([
      process,
      publishedFacts?.(write.lock, waits?.leftMs(review)),
    ]);
    // The read or the watch may have shown meanwhile that the lock has passed to another pod.
    const facts = memories.factsFor(write, at);
    const uid = facts.bindings.holderPod?.uid;
    const holderProcess = uid === review.facts.bindings.holderPod?.uid ? state : 'unknown';
    const isConfirmed =
      published === undefined || (published !== null && holderPodInSharedFacts(published)?.uid === uid);
    return {
      ...facts,
      bindings: { ...facts.bindings, holderProcess, ...(!isConfirmed && { isUnconfirmed: true }) },
    };
  }

  /**
   * Looks up the holder's pod after an early takeover, and decides again if it has ended. Null if there is no lookup. Without a proof the
   * decision stands.
   */
  #forDeadHolder(
    decision: Decision,
    { write, facts, settings, at }: PendingAdmissionRequest,
    lookUp: LookUp,
  ): Promise<Decision> | null {
    if (!decision.violations.some(({ clause }) => clause === 'U15')) return null;
    const question = processLookupForEarlyTakeover(write, facts, settings);
    if (question === null) return null;
    const key = `${describeLock(write.lock)} ${question.pod.uid}`;
    if (!this.#lookups.spend(key, at)) return null;
    return lookUp(question).soon.then((state) => {
      if (state !== 'ended' && state !== 'outlived') return decision;
      // The API server sends the review again after a conflict, and must get the same answer. So an allowed takeover refills the budget of
      // lookups.
      const final = decide(write, withProcess(facts, state), settings);
      if (final.outcome === 'Allow' && !write.dryRun) this.#lookups.refill(key);
      return final;
    });
  }

  /** Records a process state that came too late for this write, so that the next step of a theft can still be rejected. */
  #attribute(write: LockWrite, facts: DecisionFacts, settings: Settings): void {
    const { memories, monotonicNow } = this.#ports;
    const attribution = whoEndedLeaseAfterPodLookup(write, facts, settings);
    if (attribution !== null && write.before !== null)
      memories.attributed(write.lock, write.before, attribution, monotonicNow());
  }
}

function withProcess(facts: DecisionFacts, holderProcess: HolderProcessState): DecisionFacts {
  return { ...facts, bindings: { ...facts.bindings, holderProcess } };
}
