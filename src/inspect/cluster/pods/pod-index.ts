/** Finds the pod that holds a lock, and whether that pod still runs. All commands get this answer from `PodIndex.resolve`. */
import type { Pod } from '../../../kube-client/objects.ts';
import { possiblePodNamesInIdentity, staticPodName } from '../../../core/holder-pod.ts';
import type { PodRef } from '../../../core/facts.ts';
import { isIdentityOfOnePod } from '../../../core/identity.ts';
import { testNamespacePrefix, type LockState } from '../../../core/lock.ts';
import { identityContainsNodeName, identityContainsPodName, workloadOf } from '../../../core/pod-names.ts';
import {
  mayBeSharedIdentity,
  identitySurvivesPodRecreation,
  holderAcquireAndRenewTimesOf,
} from '../../../core/process.ts';
import { serverTimestampResolutionMs } from '../../../core/time.ts';
import { isNodeOrApiServerLease } from '../../../features/diagnosis/elections.ts';
import { addOnNamespace } from '../../../policy/add-ons.ts';
import { setInLruMap } from '../../../runtime/lru.ts';
import type { HolderPodClues } from './holder.ts';
import { toIndexedPod, PodsByWorkloadName, type IndexedPod } from './pod-programs.ts';

export interface HolderPod {
  readonly namespace: string;
  readonly name: string;
  /**
   * How the holder's pod was identified. `judged`: lockwarden saw the pod's ServiceAccount token when the pod acquired the lock.
   * `identity`: the holder's identity names the pod or its node.
   */
  readonly told: 'judged' | 'identity';
  /**
   * Whether the holder's pod still runs. `unknown`: the pods of its namespace could not be listed, or another pod may hold the lock by now.
   */
  readonly state: 'runs' | 'gone' | 'unknown';
}

/**
 * Whether a holder's pod was found only by its name, in a namespace other than the lock's. Different teams give their pods the same names,
 * so such a pod may have nothing to do with the lock.
 */
export function isPodGuessedAcrossNamespaces({ told, namespace }: HolderPod, lockNamespace: string): boolean {
  return told === 'identity' && namespace !== lockNamespace;
}

/**
 * LIMIT: the kubelet cuts a pod's host name to this length, so a holder's identity may have only this much of the pod's name.
 * SOURCE: https://github.com/kubernetes/kubernetes/blob/master/pkg/kubelet/kubelet_pods.go (truncatePodHostnameIfNeeded)
 */
const hostNameMax = 63;

/** LIMIT: only this many ended pods are remembered. A pod that ended before all of them no longer holds a lock. */
const endedMax = 10_000;

/** A pod to add to the index. `object` is the whole Pod, or only its metadata. */
type ListedPod = PodRef & { readonly object?: Pod };

export class PodIndex {
  /** The namespaces whose pods were listed into this index; null means all namespaces. */
  readonly namespaces: readonly string[] | null;
  /** The running pods, keyed both by pod name and by host name, which the kubelet may have shortened. */
  readonly #running = new Map<string, readonly IndexedPod[]>();
  readonly #programs = new PodsByWorkloadName();
  /** The pods that were seen to be deleted or to finish, keyed by `NAMESPACE/NAME`. */
  readonly #ended = new Map<string, true>();

  constructor(namespaces: readonly string[] | null) {
    this.namespaces = namespaces;
  }

  reset(pods: readonly PodRef[]): void {
    const kept = new Set(pods.map(({ namespace, name }) => `${namespace}/${name}`));
    for (const { namespace, name } of [...this.#running.values()].flat())
      if (!kept.has(`${namespace}/${name}`)) this.#replace(namespace, name, []);
    for (const pod of pods) this.put(pod);
  }

  /** Adds a running pod to the index, which keeps only a few fields that never change during the pod's life. */
  put(pod: ListedPod): void {
    const { namespace, name, uid, object } = pod;
    this.#ended.delete(`${namespace}/${name}`);
    if (this.#get(namespace, name)?.uid !== uid) this.#replace(namespace, name, [toIndexedPod(pod, object)]);
  }

  /** Adds details from a pod's spec, such as its node, to a pod that is already in the index. */
  complete(pod: ListedPod): void {
    const { namespace, name, uid, object } = pod;
    if (this.#get(namespace, name)?.uid === uid) this.#replace(namespace, name, [toIndexedPod(pod, object)]);
  }

  remove({ namespace, name }: Omit<PodRef, 'uid'>): void {
    setInLruMap(this.#ended, `${namespace}/${name}`, true, endedMax);
    this.#replace(namespace, name, []);
  }

  /**
   * Finds the pod of a lock's holder: by the ServiceAccount token that acquired the lock, else by a pod name in the identity, else by a
   * node name in the identity. Null if nothing points to a pod.
   */
  resolve(holder: HolderPodClues): HolderPod | null {
    const { lock, identity, judged, isLive } = holder;
    const taker = judged && this.byToken(judged.pod, judged.state, judged.isWrittenSince);
    if (judged !== null && isIdentityOfOnePod(identity, judged.pod)) return taker;
    const ofControlPlane = this.#get(lock.namespace, staticPodName(lock, identity) ?? '');
    const named = running(ofControlPlane) ?? this.byIdentity(identity, lock.namespace, isLive);
    // A running pod that the identity names wins over the pod whose token acquired the lock, because an operator may acquire a lock on
    // behalf of another pod.
    if (named?.state === 'runs' && (taker === null || named.namespace === lock.namespace)) return named;
    if (taker !== null && taker.state !== 'unknown') return taker;
    return (
      this.#byNode(holder) ??
      taker ??
      (named?.state === 'runs' || !this.#isNamedLikeNodes(holder) ? named : null)
    );
  }

  /** The pods whose specs must still be read, because the holder's identity may name the node of one of them. */
  withUnreadNode(holder: HolderPodClues): readonly PodRef[] {
    if (this.resolve(holder)?.state === 'runs' || this.#replicasOf(holder.identity).length > 0) return [];
    return this.ofProgram(holder).filter(({ node }) => node === null);
  }

  /** Whether the pod of a holder could turn out to be in `namespace`, once the pods of all namespaces are listed. */
  mayBeIn(namespace: string, holder: HolderPodClues): boolean {
    const { identity, judged } = holder;
    if (judged !== null) return judged.pod.namespace === namespace;
    const named = [identity, ...possiblePodNamesInIdentity(identity)].flatMap((name) => this.#named(name));
    return [...named, ...this.#replicasOf(identity), ...this.ofProgram(holder)].some(
      (pod) => pod.namespace === namespace,
    );
  }

  /**
   * Says whether the pod that lockwarden saw acquire a lock still runs. lockwarden does not see who renews, so that pod's end proves
   * nothing if another pod may continue under the same identity: the next pod of a StatefulSet, or any pod if the identity is shared.
   */
  byToken(pod: PodRef, lock: LockState, isWrittenSince: boolean): HolderPod {
    const { namespace, name, uid } = pod;
    const tenancy = holderAcquireAndRenewTimesOf(lock);
    const isByName = tenancy !== null && identitySurvivesPodRecreation(tenancy.holder, name);
    const runs = this.#named(name).some(
      (each) => each.uid === uid || (isByName && each.namespace === namespace && each.name === name),
    );
    const isKnown =
      this.#isListed(namespace) &&
      (runs || !isWrittenSince || tenancy === null || !mayBeSharedIdentity(pod, tenancy));
    return { namespace, name, told: 'judged', state: isKnown ? (runs ? 'runs' : 'gone') : 'unknown' };
  }

  /** Finds the pod that a holder's identity names. Prefers the lock's `namespace`, and accepts only a unique match elsewhere. */
  byIdentity(identity: string, namespace: string, isLive = true): HolderPod | null {
    // Also try the whole identity as a pod name: the guesses split it at dots, but a pod's name may contain dots.
    const guesses = possiblePodNamesInIdentity(identity);
    const names = [...new Set([identity, ...guesses])];
    const ended = names.find((name) => this.#ended.has(`${namespace}/${name}`));
    // Different tenants may run StatefulSets of the same name, whose pods have the same names too. So if the holder's pod may have died, a
    // pod of that name in another namespace must not be mistaken for it.
    const isSurelyElsewhere =
      this.#isListed(namespace) && ended === undefined && (isLive || namespace === addOnNamespace);
    for (const name of names) {
      const pod = nearest(this.#named(name), namespace);
      if (pod !== undefined && (pod.namespace === namespace || isSurelyElsewhere || isOfDeployment(name)))
        return running(pod);
    }
    if (ended !== undefined) return { namespace, name: ended, told: 'identity', state: 'gone' };
    const name = [...guesses, identity].find(isOfDeployment);
    const home = name === undefined ? null : this.#homeOf(identity, namespace);
    // Some programs use a lock outside their own namespace, so a missing pod counts as gone only if all namespaces were listed.
    const state = this.namespaces === null ? 'gone' : 'unknown';
    return name === undefined || home === null ? null : { namespace: home, name, told: 'identity', state };
  }

  /**
   * Guesses the namespace of a holder's pod that is gone, from where its Deployment's other pods run: the lock's namespace if one runs
   * there. Otherwise, for a lock in `kube-system`, it is the only namespace that has such pods, and for other locks it is the lock's
   * namespace if no such pod runs anywhere. Null in all other cases.
   */
  #homeOf(identity: string, ofLock: string): string | null {
    const homes = [...new Set(this.#replicasOf(identity).map(({ namespace }) => namespace))];
    if (homes.includes(ofLock)) return ofLock;
    if (ofLock !== addOnNamespace) return homes.length === 0 ? ofLock : null;
    return homes.length === 1 ? (homes[0] ?? null) : null;
  }

  /** The running pods that belong to the same Deployment as the pod in a holder's identity. */
  #replicasOf(identity: string): readonly IndexedPod[] {
    return this.#programs.of(
      workloadOf(possiblePodNamesInIdentity(identity).find(isOfDeployment) ?? '')?.name ?? '',
    );
  }

  /**
   * Finds the pod of a holder whose identity names a node. It must be the only pod on that node that is named like the lock or its field
   * manager, and must use the host's network or get `spec.nodeName` as a variable. No rejection or early release depends on this guess.
   */
  #byNode(holder: HolderPodClues): HolderPod | null {
    const { lock, identity, heldMs } = holder;
    if (!this.#isListed(lock.namespace)) return null;
    const onNode = this.ofProgram(holder).filter(
      ({ node, createdMs }) =>
        identityContainsNodeName(identity, node ?? '') &&
        (createdMs ?? 0) <= (heldMs ?? Infinity) + serverTimestampResolutionMs,
    );
    // Prefer the longest matching node name, because the identity `worker-2` also contains the name of the node `worker`.
    const byLength = Map.groupBy(onNode, ({ node }) => node?.length ?? 0);
    return running(nearest(byLength.get(Math.max(...byLength.keys())) ?? [], lock.namespace));
  }

  /**
   * Whether a holder's identity may name a node although it looks like a pod's name. Cluster API names nodes the way a Deployment names its
   * pods.
   */
  #isNamedLikeNodes(holder: HolderPodClues): boolean {
    return this.ofProgram(holder).some(({ node }) =>
      identityContainsPodName(holder.identity, workloadOf(node ?? '')?.name ?? ''),
    );
  }

  /** The pods that are named like the holder's program. */
  ofProgram({ lock, managers }: HolderPodClues): readonly IndexedPod[] {
    if (isNodeOrApiServerLease(lock)) return [];
    // Match workloads against the lock's field managers first, and against the lock's name only then: a lock may be named after a Service
    // or volume instead of its program.
    const ofWriter = this.#programs.namedLike(managers);
    return ofWriter.length > 0 ? ofWriter : this.#programs.namedLike([lock.name]);
  }

  #isListed(namespace: string): boolean {
    return this.namespaces?.includes(namespace) ?? true;
  }

  #get(namespace: string, name: string): IndexedPod | undefined {
    return this.#named(name).find((pod) => pod.namespace === namespace && pod.name === name);
  }

  #named(name: string): readonly IndexedPod[] {
    return this.#running.get(name) ?? [];
  }

  #replace(namespace: string, name: string, replacement: readonly IndexedPod[]): void {
    const known = this.#get(namespace, name);
    if (known !== undefined) this.#programs.remove(known);
    for (const pod of replacement) this.#programs.put(pod);
    const hostName = name.slice(0, hostNameMax).replace(/(?<![-.])[-.]+$/, '');
    for (const key of new Set([name, hostName])) {
      const others = this.#named(key).filter((pod) => pod.namespace !== namespace || pod.name !== name);
      if (others.length + replacement.length === 0) this.#running.delete(key);
      else this.#running.set(key, [...others, ...replacement]);
    }
  }
}

/** The only one of `pods` that is in `namespace`, or else the only pod of the list. Undefined if the choice is ambiguous. */
function nearest(pods: readonly IndexedPod[], namespace: string): IndexedPod | undefined {
  const near = pods.filter((pod) => pod.namespace === namespace);
  // The actors of a policy test are often named like real holders.
  const real = pods.filter((pod) => !pod.namespace.startsWith(testNamespacePrefix));
  return [near, real].find(({ length }) => length === 1)?.[0];
}

function running(pod: PodRef | undefined): HolderPod | null {
  return pod === undefined
    ? null
    : { namespace: pod.namespace, name: pod.name, told: 'identity', state: 'runs' };
}

function isOfDeployment(name: string): boolean {
  return deploymentPodName.test(name) || workloadOf(name)?.kind === 'Deployment';
}

/**
 * The characters that Kubernetes uses in generated name suffixes. SOURCE:
 * https://github.com/kubernetes/apimachinery/blob/master/pkg/util/rand/rand.go
 */
const alphabet = '[bcdfghjklmnpqrstvwxz2456789]';
/** Matches the name of a Deployment's pod: `NAME-HASH-SUFFIX`. */
const deploymentPodName = new RegExp(`^[a-z0-9][-.a-z0-9]*-${alphabet}{6,10}-${alphabet}{5}$`);
