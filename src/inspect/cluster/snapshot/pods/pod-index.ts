/**
 * Finds the pod that holds a lock, and whether that pod still runs. A result is `told: 'judged'` if replicas have recorded that pod for the
 * holder, and `told: 'identity'` if it is only a guess from the holder's identity.
 */
import type { Pod } from '../../../../kube-client/objects.ts';
import { guessPodNames, staticPodName } from '../../../../core/holder/holder-pod.ts';
import type { PodRef } from '../../../../core/facts.ts';
import { isIdentityOfOnePod } from '../../../../core/holder/identity.ts';
import type { LockState } from '../../../../core/lock.ts';
import { testNamespacePrefix } from '../../../../policy/test-namespaces.ts';
import { containsNodeName, containsPodName, workloadOf } from '../../../../core/holder/pod-names.ts';
import { mayBeSharedIdentity, survivesPodRecreation, holderTermOf } from '../../../../core/holder/process.ts';
import { stampResolutionMs } from '../../../../core/time/time.ts';
import { addOnNamespace } from '../../../../policy/add-ons.ts';
import { setInLruMap } from '../../../../general/lru.ts';
import type { HolderPodClues } from './holder.ts';
import { toIndexedPod, PodsByWorkloadName, type IndexedPod } from './pod-programs.ts';
import type { HolderPod } from '../../../../core/locks/durationless-holders.ts';
import { isSystemLease } from '../../../../policy/election-locks.ts';

/**
 * Whether the pod was only guessed from the identity, and is in another namespace than the lock. Different teams give their pods the same
 * names, so such a pod may have nothing to do with the lock.
 */
export function isGuessedElsewhere({ told, namespace }: HolderPod, lockNamespace: string): boolean {
  return told === 'identity' && namespace !== lockNamespace;
}

/**
 * LIMIT: the kubelet cuts host names, so an identity may have only this much of the pod's name.
 * SOURCE: https://github.com/kubernetes/kubernetes/blob/master/pkg/kubelet/kubelet_pods.go (truncatePodHostnameIfNeeded)
 */
const hostNameMax = 63;

/** LIMIT: a pod that ended before this many others no longer holds a lock. */
const endedMax = 10_000;

/** A pod for the index. `object` is the whole Pod, or only its metadata. */
type ListedPod = PodRef & { readonly object?: Pod };

export class PodIndex {
  /** The namespaces whose pods were listed. Null means all. */
  readonly namespaces: readonly string[] | null;
  /** The running pods, both by pod name and by host name, which may be shorter. */
  readonly #running = new Map<string, readonly IndexedPod[]>();
  readonly #programs = new PodsByWorkloadName();
  /** The pods that were seen to end, by `NAMESPACE/NAME`. */
  readonly #ended = new Map<string, true>();

  constructor(namespaces: readonly string[] | null) {
    this.namespaces = namespaces;
  }

  /** Replaces the running pods with those of a new list. */
  reset(pods: readonly PodRef[]): void {
    const kept = new Set(pods.map(({ namespace, name }) => `${namespace}/${name}`));
    for (const { namespace, name } of [...this.#running.values()].flat())
      if (!kept.has(`${namespace}/${name}`)) this.remove({ namespace, name });
    for (const pod of pods) this.put(pod);
  }

  /** Adds a running pod. It keeps only fields that never change during the pod's life. */
  put(pod: ListedPod): void {
    const { namespace, name, uid, object } = pod;
    this.#ended.delete(`${namespace}/${name}`);
    if (this.#get(namespace, name)?.uid !== uid) this.#replace(namespace, name, [toIndexedPod(pod, object)]);
  }

  /** Adds details from the spec, such as the node, to a known pod. */
  complete(pod: ListedPod): void {
    const { namespace, name, uid, object } = pod;
    if (this.#get(namespace, name)?.uid === uid) this.#replace(namespace, name, [toIndexedPod(pod, object)]);
  }

  remove({ namespace, name }: Omit<PodRef, 'uid'>): void {
    setInLruMap(this.#ended, `${namespace}/${name}`, true, endedMax);
    this.#replace(namespace, name, []);
  }

  /**
   * Finds the holder's pod, or null. In this order, it is the pod that acquired the lock if the identity is its own, a running pod that the
   * identity names, the acquiring pod if its state is known, a pod on the node that the identity names, and last any other guess.
   */
  resolve(holder: HolderPodClues): HolderPod | null {
    const { lock, identity, judged } = holder;
    const taker = judged && this.byToken(judged.pod, judged.state, judged.isWrittenSince);
    if (judged !== null && isIdentityOfOnePod(identity, judged.pod)) return taker;
    const ofControlPlane = this.#get(lock.namespace, staticPodName(lock, identity) ?? '');
    const named = asRunningHolder(ofControlPlane) ?? this.byIdentity(identity, lock.namespace, holder);
    // A running pod that the identity names wins, because an operator may acquire a lock on behalf of another pod.
    if (named?.state === 'runs' && (taker === null || named.namespace === lock.namespace)) return named;
    if (taker !== null && taker.state !== 'unknown') return taker;
    const found = this.#byNode(holder) ?? taker;
    if (found !== null) return found;
    // The identity only seems to name a missing pod if it really names a node.
    return named?.state !== 'runs' && this.#isNamedLikeNodes(holder) ? null : named;
  }

  /** The pods whose specs must still be read, because the identity may name the node of one. */
  withUnreadNode(holder: HolderPodClues): readonly PodRef[] {
    if (this.resolve(holder)?.state === 'runs' || this.#replicasOf(holder.identity).length > 0) return [];
    return this.ofProgram(holder).filter(({ node }) => node === null);
  }

  /** Whether the holder's pod could turn out to be in `namespace`, once all pods are listed. */
  mayBeIn(namespace: string, holder: HolderPodClues): boolean {
    const { identity, judged } = holder;
    if (judged !== null) return judged.pod.namespace === namespace;
    const named = [identity, ...guessPodNames(identity)].flatMap((name) => this.#named(name));
    return [...named, ...this.#replicasOf(identity), ...this.ofProgram(holder)].some(
      (pod) => pod.namespace === namespace,
    );
  }

  /**
   * Tells whether the pod that acquired a lock still runs. lockwarden does not see who renews, so the end of that pod proves nothing if
   * another may continue under the same identity: the next pod of a StatefulSet, or any pod if the identity is shared.
   */
  byToken(pod: PodRef, lock: LockState, isWrittenSince: boolean): HolderPod {
    const { namespace, name, uid } = pod;
    const holderTerm = holderTermOf(lock);
    const isByName = holderTerm !== null && survivesPodRecreation(holderTerm.holder, name);
    const runs = this.#named(name).some(
      (each) => each.uid === uid || (isByName && each.namespace === namespace && each.name === name),
    );
    const found = { namespace, name, told: 'judged' } as const;
    if (!this.isListed(namespace)) return { ...found, state: 'unknown' };
    if (runs) return { ...found, state: 'runs' };
    const mayAnotherRenew = isWrittenSince && holderTerm !== null && mayBeSharedIdentity(pod, holderTerm);
    return { ...found, state: mayAnotherRenew ? 'unknown' : 'gone' };
  }

  /** Finds the pod that an identity names. It prefers the lock's `namespace`, and accepts only a unique match elsewhere. */
  byIdentity(
    identity: string,
    namespace: string,
    { isLive = true, isRenewed = false } = {},
  ): HolderPod | null {
    // The guesses split the identity at dots, but a pod's name may contain dots.
    const guesses = guessPodNames(identity);
    const names = [...new Set([identity, ...guesses])];
    const ended = names.find((name) => this.#ended.has(`${namespace}/${name}`));
    // Different tenants may run StatefulSets of the same name. If the holder's pod may have died, its namesake in another namespace must
    // not be mistaken for it.
    const isSurelyElsewhere =
      this.isListed(namespace) && ended === undefined && (isLive || namespace === addOnNamespace);
    for (const name of names) {
      const pod = nearest(this.#named(name), namespace);
      if (pod !== undefined && (pod.namespace === namespace || isSurelyElsewhere || isOfDeployment(name)))
        return asRunningHolder(pod);
    }
    if (ended !== undefined) return { namespace, name: ended, told: 'identity', state: 'gone' };
    const name = [...guesses, identity].find(isOfDeployment);
    if (name === undefined) return null;
    const home = this.#homeOf(identity, namespace);
    // Some programs use a lock outside their own namespace, so only a list of all namespaces proves that the pod is gone. Even
    // that proves nothing while the lease is renewed, because the holder may run in another cluster.
    const state = this.namespaces === null && !isRenewed ? 'gone' : 'unknown';
    return home === null ? null : { namespace: home, name, told: 'identity', state };
  }

  /** Guesses the namespace of a pod that is gone, from where its Deployment's other pods run. Null if that is ambiguous. */
  #homeOf(identity: string, ofLock: string): string | null {
    const homes = [...new Set(this.#replicasOf(identity).map(({ namespace }) => namespace))];
    if (homes.includes(ofLock)) return ofLock;
    if (ofLock !== addOnNamespace) return homes.length === 0 ? ofLock : null;
    return homes.length === 1 ? (homes[0] ?? null) : null;
  }

  /** The running pods of the same Deployment as the pod in the identity. */
  #replicasOf(identity: string): readonly IndexedPod[] {
    return this.#programs.of(workloadOf(guessPodNames(identity).find(isOfDeployment) ?? '')?.name ?? '');
  }

  /**
   * Guesses the pod of a holder that is named after its node. The pod must be the only one on the identity's node that is named like the
   * lock or its field manager, and must be able to know the node's name. No rejection or early release depends on this guess.
   */
  #byNode(holder: HolderPodClues): HolderPod | null {
    const { lock, identity, heldMs } = holder;
    if (!this.isListed(lock.namespace)) return null;
    const onNode = this.ofProgram(holder).filter(
      ({ node, createdMs }) =>
        containsNodeName(identity, node ?? '') &&
        (createdMs ?? 0) <= (heldMs ?? Infinity) + stampResolutionMs,
    );
    // The longest name wins, because the identity `worker-2` also contains the name of the node `worker`.
    const byLength = Map.groupBy(onNode, ({ node }) => node?.length ?? 0);
    return asRunningHolder(nearest(byLength.get(Math.max(...byLength.keys())) ?? [], lock.namespace));
  }

  /**
   * Whether the identity looks like the names of the nodes that run the holder's program. Cluster API names nodes the way a Deployment
   * names its pods.
   */
  #isNamedLikeNodes(holder: HolderPodClues): boolean {
    return this.ofProgram(holder).some(({ node }) =>
      containsPodName(holder.identity, workloadOf(node ?? '')?.name ?? ''),
    );
  }

  /** The pods that are named like the holder's program. */
  ofProgram({ lock, managers }: HolderPodClues): readonly IndexedPod[] {
    if (isSystemLease(lock)) return [];
    // The field managers come first, because a lock may be named after a Service or volume instead of its program.
    const ofWriter = this.#programs.namedLike(managers);
    return ofWriter.length > 0 ? ofWriter : this.#programs.namedLike([lock.name]);
  }

  isListed(namespace: string): boolean {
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

/** The only pod in `namespace`, or else the only pod at all. */
function nearest(pods: readonly IndexedPod[], namespace: string): IndexedPod | undefined {
  const near = pods.filter((pod) => pod.namespace === namespace);
  // The actors of a policy test are often named like real holders.
  const real = pods.filter((pod) => !pod.namespace.startsWith(testNamespacePrefix));
  return [near, real].find(({ length }) => length === 1)?.[0];
}

function asRunningHolder(pod: PodRef | undefined): HolderPod | null {
  return pod === undefined
    ? null
    : { namespace: pod.namespace, name: pod.name, told: 'identity', state: 'runs' };
}

function isOfDeployment(name: string): boolean {
  return deploymentPodName.test(name) || workloadOf(name)?.kind === 'Deployment';
}

/** The characters of generated name suffixes. SOURCE: https://github.com/kubernetes/apimachinery/blob/master/pkg/util/rand/rand.go */
const alphabet = '[bcdfghjklmnpqrstvwxz2456789]';
/** Matches the name of a Deployment's pod: `NAME-HASH-SUFFIX`. */
const deploymentPodName = new RegExp(`^[a-z0-9][-.a-z0-9]*-${alphabet}{6,10}-${alphabet}{5}$`);
