/** Finds the pod that holds a lock, and whether it still runs. `resolve` gives that answer to every command. */
import type { Pod } from '../../../../api-server/objects.ts';
import { possiblePodNamesInIdentity, staticPodName } from '../../../../core/holder-pod.ts';
import type { PodRef } from '../../../../core/facts.ts';
import { isIdentityOfOnePod } from '../../../../core/identity.ts';
import type { LockState } from '../../../../core/lock.ts';
import { identityContainsNodeName, identityContainsPodName, workloadOf } from '../../../../core/pod-names.ts';
import {
  mayBeSharedIdentity,
  identitySurvivesPodRecreation,
  holderAcquireAndRenewTimesOf,
} from '../../../../core/process.ts';
import { serverTimestampResolutionMs } from '../../../../core/time.ts';
import { isNodeOrApiServerLease } from '../../../../reports/diagnosis/elections.ts';
import { addOnNamespace } from '../../../../policy/add-ons.ts';
import { setInLruMap } from '../../../../reports/records/lru.ts';
import type { HolderPodClues } from './holder.ts';
import { toIndexedPod, PodsByWorkloadName, type IndexedPod } from './pod-programs.ts';

export interface HolderPod {
  readonly namespace: string;
  readonly name: string;
  /** The evidence: lockwarden saw the pod's token when it took the lock (`judged`), or the holder's identity names the pod or its node. */
  readonly told: 'judged' | 'identity';
  /** `unknown`: pods of that namespace could not be listed, or another pod may hold the lock by now. */
  readonly state: 'runs' | 'gone' | 'unknown';
}

/**
 * Whether a pod was found only by its name, in another namespace than the lock's. Teams give their pods the same names, so it may have
 * nothing to do with the lock.
 */
export function isPodGuessedAcrossNamespaces({ told, namespace }: HolderPod, lockNamespace: string): boolean {
  return told === 'identity' && namespace !== lockNamespace;
}

/** LIMIT: the longest host name. SOURCE: https://github.com/kubernetes/kubernetes/blob/master/pkg/kubelet/kubelet_pods.go (truncatePodHostnameIfNeeded) */
const hostNameMax = 63;

/** LIMIT: a pod that ended before the last ten thousand no longer holds a lock. */
const endedMax = 10_000;

/** `object` is the Pod, or only its metadata. */
type ListedPod = PodRef & { readonly object?: Pod };

export class PodIndex {
  /** The namespaces whose pods were listed; null: all. */
  readonly namespaces: readonly string[] | null;
  /** Running pods, by name and by host name. */
  readonly #running = new Map<string, readonly IndexedPod[]>();
  readonly #programs = new PodsByWorkloadName();
  /** Pods that were seen to end, by namespace and name. */
  readonly #ended = new Map<string, true>();

  constructor(namespaces: readonly string[] | null) {
    this.namespaces = namespaces;
  }

  /** Replaces all running pods. */
  reset(pods: readonly PodRef[]): void {
    const kept = new Set(pods.map(({ namespace, name }) => `${namespace}/${name}`));
    for (const { namespace, name } of [...this.#running.values()].flat())
      if (!kept.has(`${namespace}/${name}`)) this.#replace(namespace, name, []);
    for (const pod of pods) this.put(pod);
  }

  /** Adds a running pod. Only a few of its fields are kept, which never change while it exists. */
  put(pod: ListedPod): void {
    const { namespace, name, uid, object } = pod;
    this.#ended.delete(`${namespace}/${name}`);
    if (this.#get(namespace, name)?.uid !== uid) this.#replace(namespace, name, [toIndexedPod(pod, object)]);
  }

  /** Adds the spec of a pod that is known to run. */
  complete(pod: ListedPod): void {
    const { namespace, name, uid, object } = pod;
    if (this.#get(namespace, name)?.uid === uid) this.#replace(namespace, name, [toIndexedPod(pod, object)]);
  }

  remove({ namespace, name }: Omit<PodRef, 'uid'>): void {
    setInLruMap(this.#ended, `${namespace}/${name}`, true, endedMax);
    this.#replace(namespace, name, []);
  }

  /** The pod of a holder: by the token that took the lock, else by its name in the identity, else by its node. Null if there is no sign of one. */
  resolve(holder: HolderPodClues): HolderPod | null {
    const { lock, identity, judged, isLive } = holder;
    const taker = judged && this.byToken(judged.pod, judged.state, judged.isWrittenSince);
    if (judged !== null && isIdentityOfOnePod(identity, judged.pod)) return taker;
    const ofControlPlane = this.#get(lock.namespace, staticPodName(lock, identity) ?? '');
    const named = running(ofControlPlane) ?? this.byIdentity(identity, lock.namespace, isLive);
    // An operator may take a lock in the name of another pod.
    if (named?.state === 'runs' && (taker === null || named.namespace === lock.namespace)) return named;
    if (taker !== null && taker.state !== 'unknown') return taker;
    return (
      this.#byNode(holder) ??
      taker ??
      (named?.state === 'runs' || !this.#isNamedLikeNodes(holder) ? named : null)
    );
  }

  /** The pods whose specs `resolve` needs for a holder. */
  withUnreadNode(holder: HolderPodClues): readonly PodRef[] {
    if (this.resolve(holder)?.state === 'runs' || this.#replicasOf(holder.identity).length > 0) return [];
    return this.#ofProgram(holder).filter(({ node }) => node === null);
  }

  /** Whether `resolve` could give a pod of `namespace`, once all namespaces are listed. */
  mayBeIn(namespace: string, holder: HolderPodClues): boolean {
    const { identity, judged } = holder;
    if (judged !== null) return judged.pod.namespace === namespace;
    const named = [identity, ...possiblePodNamesInIdentity(identity)].flatMap((name) => this.#named(name));
    return [...named, ...this.#replicasOf(identity), ...this.#ofProgram(holder)].some(
      (pod) => pod.namespace === namespace,
    );
  }

  /**
   * The state of the pod that lockwarden saw take a lock. lockwarden does not see who renews, so the end of that pod means nothing if
   * another one may go on under the same identity: the next pod of a StatefulSet, or any pod if the identity is shared.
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

  /** Finds the pod that an identity names. Prefers the lock's `namespace`, and accepts a single match elsewhere. */
  byIdentity(identity: string, namespace: string, isLive = true): HolderPod | null {
    // A pod's own name may have dots, at which an identity is split.
    const guesses = possiblePodNamesInIdentity(identity);
    const names = [...new Set([identity, ...guesses])];
    const ended = names.find((name) => this.#ended.has(`${namespace}/${name}`));
    // Tenants run StatefulSets of the same name, so another tenant's pod must not be taken for a holder that has died.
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

  /** The namespace of a Deployment's pod that is not listed. Null if there is a reason to doubt that it is the lock's, and no better one. */
  #homeOf(identity: string, ofLock: string): string | null {
    const homes = [...new Set(this.#replicasOf(identity).map(({ namespace }) => namespace))];
    if (homes.includes(ofLock)) return ofLock;
    if (ofLock !== addOnNamespace) return homes.length === 0 ? ofLock : null;
    return homes.length === 1 ? (homes[0] ?? null) : null;
  }

  /** The running pods of the Deployment whose pod an identity names. */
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
    const onNode = this.#ofProgram(holder).filter(
      ({ node, createdMs }) =>
        identityContainsNodeName(identity, node ?? '') &&
        (createdMs ?? 0) <= (heldMs ?? Infinity) + serverTimestampResolutionMs,
    );
    // `worker-2` also contains the name of the node `worker`.
    const byLength = Map.groupBy(onNode, ({ node }) => node?.length ?? 0);
    return running(nearest(byLength.get(Math.max(...byLength.keys())) ?? [], lock.namespace));
  }

  /** Whether an identity may name a node although it looks like a pod's name. Cluster API names nodes as a Deployment names its pods. */
  #isNamedLikeNodes(holder: HolderPodClues): boolean {
    return this.#ofProgram(holder).some(({ node }) =>
      identityContainsPodName(holder.identity, workloadOf(node ?? '')?.name ?? ''),
    );
  }

  #ofProgram({ lock, managers }: HolderPodClues): readonly IndexedPod[] {
    if (isNodeOrApiServerLease(lock)) return [];
    // A lock may be named after the Service or volume that it is about, so the writer's name comes first.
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

/** The only pod in `namespace`, or else the only one at all. */
function nearest(pods: readonly IndexedPod[], namespace: string): IndexedPod | undefined {
  const near = pods.filter((pod) => pod.namespace === namespace);
  return [near, pods].find(({ length }) => length === 1)?.[0];
}

function running(pod: PodRef | undefined): HolderPod | null {
  return pod === undefined
    ? null
    : { namespace: pod.namespace, name: pod.name, told: 'identity', state: 'runs' };
}

function isOfDeployment(name: string): boolean {
  return deploymentPodName.test(name) || workloadOf(name)?.kind === 'Deployment';
}

/** The alphabet of generated names. SOURCE: https://github.com/kubernetes/apimachinery/blob/master/pkg/util/rand/rand.go */
const alphabet = '[bcdfghjklmnpqrstvwxz2456789]';
/** The name of a Deployment's pod: `NAME-HASH-SUFFIX`. */
const deploymentPodName = new RegExp(`^[a-z0-9][-.a-z0-9]*-${alphabet}{6,10}-${alphabet}{5}$`);
