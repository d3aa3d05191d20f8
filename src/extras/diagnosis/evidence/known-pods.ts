/**
 * Decides which pod to name as a holder. A name that is guessed from an identity may really be a node's, or have the wrong namespace. So a
 * guess is accepted only if other evidence shows that pod, or if the name is probably a pod's. Pure.
 */
import { parseLockRef } from '../../../core/lock.ts';
import { guessPodNames } from '../../../core/holder/holder-pod.ts';
import { workloadOf, containsPodName } from '../../../core/holder/pod-names.ts';
import { addOnNamespace, isAddOnLock } from '../../../policy/add-ons.ts';
import { isCandidateFact, type DiagnosisEvidence, type DiagnosisFactOfKind } from './evidence.ts';
import { isLockNameIncomplete, nameOf } from './lock-names.ts';
import { guessHolderPod } from './pod-facts.ts';
import type { LockLoss } from '../../../symptoms/loss.ts';
import type { HolderPodFinder } from '../../../core/locks/durationless-holders.ts';

/** A loss, an acquisition or a fact, as far as it names a pod. */
type Mention = Pick<LockLoss, 'lock' | 'pod' | 'atMs'> &
  Partial<Pick<LockLoss, 'holder' | 'heldMs' | 'isPodKnown'>> &
  Pick<DiagnosisFactOfKind<'stands'>, 'process'>;

/** Knows which pods the evidence proves to have existed, and checks guessed pods against them. */
export class KnownPods {
  /** The `NAMESPACE/NAME` of every pod that the evidence shows to have existed, by its name alone. */
  readonly #byName: ReadonlyMap<string, readonly string[]>;
  readonly #find: HolderPodFinder | undefined;

  constructor({ facts, losses, acquisitions, findPod }: DiagnosisEvidence) {
    const ofFacts = facts.flatMap((fact) =>
      'pod' in fact && (!isCandidateFact(fact) || !isFromFile(fact)) ? (fact.pod ?? []) : [],
    );
    const ofTerms = [...losses, ...acquisitions].flatMap((each) =>
      isGuess(each) || isFromFile(each) ? [] : (each.pod ?? []),
    );
    this.#byName = Map.groupBy(new Set([...ofFacts, ...ofTerms]), nameOf);
    this.#find = findPod;
  }

  /** Replaces a guessed pod with a well-founded one, or with null. */
  corrected<Item extends Mention>(item: Item): Item {
    if (item.pod === null) return item;
    if (isFromFile(item)) return { ...item, pod: this.#ofFile(item, item.pod) };
    return isGuess(item) ? { ...item, pod: this.ofHolder(item) } : item;
  }

  /** Fills in the holder's pod if no source has named it. */
  completed(loss: LockLoss): LockLoss {
    return loss.pod === null ? { ...loss, pod: this.ofHolder(loss) } : loss;
  }

  /** Finds the pod behind a holder's identity, as `NAMESPACE/NAME`; null if no guess is well founded. */
  ofHolder({ lock, holder = null, heldMs, atMs }: Omit<Mention, 'pod'>): string | null {
    if (holder === null) return null;
    const found = isLockNameIncomplete(lock) ? undefined : this.#find?.(lock, holder, heldMs ?? atMs);
    const key = found && `${found.namespace}/${found.name}`;
    // The best source comes first: the pod's token, which the webhook saw; a guess that the evidence confirms; a pod that runs.
    if (found?.told === 'judged') return key ?? null;
    const guess = guessHolderPod(lock, holder);
    if (guess !== null && this.#has(guess)) return guess;
    if (found?.state === 'runs') return key ?? null;
    const [elsewhere] = guessPodNames(holder).flatMap((name) => this.#elsewhere(lock, name) ?? []);
    if (elsewhere !== undefined || key !== undefined) return elsewhere ?? key ?? null;
    if (guess === null || guess.startsWith(`${addOnNamespace}/`)) return null;
    return looksLikePodName(nameOf(guess), lock) ? guess : null;
  }

  /** Finds the namespace of a pod that a log file names. The file does not tell it, and the lock's is only a first guess. */
  #ofFile({ lock, atMs }: Mention, pod: string): string {
    if (this.#has(pod) || isLockNameIncomplete(lock)) return pod;
    const name = nameOf(pod);
    const found = this.#find?.(lock, name, atMs);
    if (found?.name === name) return `${found.namespace}/${name}`;
    return this.#elsewhere(lock, name) ?? (isAddOnLock(parseLockRef(lock)) ? name : pod);
  }

  #has(pod: string): boolean {
    return this.#byName.get(nameOf(pod))?.includes(pod) === true;
  }

  /**
   * A known pod of this name in another namespace. Tenants often run StatefulSets of the same name, so the name normally needs a random
   * suffix.
   */
  #elsewhere(lock: string, name: string): string | null {
    const [only = null, ...others] = this.#byName.get(name) ?? [];
    const mayBeAnywhere = workloadOf(name)?.kind === 'Deployment' || lock.includes(`/${addOnNamespace}/`);
    return mayBeAnywhere && others.length === 0 ? only : null;
  }
}

/** Whether a name is probably a pod's. A name such as `worker-1` may be a node's, so it counts only if the lock is named after `worker`. */
export function looksLikePodName(name: string, lock: string): boolean {
  const workload = workloadOf(name);
  return workload !== null && (workload.kind === 'Deployment' || containsPodName(lock, workload.name));
}

/**
 * Replaces every guessed pod in the evidence with a well-founded one, or with null. That includes failed requests, because they are matched
 * to losses by pod.
 */
export function withPodsCorrected(evidence: DiagnosisEvidence): DiagnosisEvidence {
  const pods = new KnownPods(evidence);
  return {
    ...evidence,
    losses: evidence.losses.map((loss) => pods.corrected(loss)),
    acquisitions: evidence.acquisitions.map((each) => pods.corrected(each)),
    facts: evidence.facts.map((fact) => (isCandidateFact(fact) ? pods.corrected(fact) : fact)),
  };
}

/** Whether the pod was only guessed from the identity. A stored incident may not say so, so this repeats the guess and compares. */
function isGuess({ lock, holder = null, pod, process = null, isPodKnown }: Mention): boolean {
  return isPodKnown !== true && process === null && holder !== null && pod === guessHolderPod(lock, holder);
}

/** Whether the item comes from a log file. For a log that was read from the cluster, `process` equals `pod`. */
function isFromFile({ pod, process = null }: Mention): boolean {
  return process !== null && process !== pod;
}
