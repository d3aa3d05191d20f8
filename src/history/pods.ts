/** Finds the pod that holds a lock, and whether it still runs. */
import { podNamesIn } from '../core/holder-pod.ts';
import type { PodRef } from '../core/facts.ts';
import type { LockState } from '../core/lock.ts';
import { mayBeShared, outlastsPod, tenancyOf } from '../core/process.ts';
import { setNewest } from '../records/lru.ts';

export interface HolderPod {
  readonly namespace: string;
  readonly name: string;
  /** The evidence: lockwarden saw the pod's token when it took the lock (`judged`), or the holder's identity names the pod. */
  readonly told: 'judged' | 'identity';
  /** `unknown`: pods of that namespace could not be listed, or another pod may hold the lock by now. */
  readonly state: 'runs' | 'gone' | 'unknown';
}

/** LIMIT: the longest host name. SOURCE: https://github.com/kubernetes/kubernetes/blob/master/pkg/kubelet/kubelet_pods.go (truncatePodHostnameIfNeeded) */
const hostNameMax = 63;

/** LIMIT: a pod that ended before the last ten thousand no longer holds a lock. */
const endedMax = 10_000;

export class PodIndex {
  /** The namespaces whose pods were listed; null: all. */
  readonly namespaces: readonly string[] | null;
  /** Running pods, by name and by host name. */
  readonly #running = new Map<string, readonly PodRef[]>();
  /** Pods that were seen to end, by namespace and name. */
  readonly #ended = new Map<string, true>();

  constructor(namespaces: readonly string[] | null) {
    this.namespaces = namespaces;
  }

  /** Replaces all running pods. */
  reset(pods: readonly PodRef[]): void {
    this.#running.clear();
    for (const pod of pods) this.put(pod);
  }

  /** Copies only three fields, because the argument may be a much larger object. */
  put({ namespace, name, uid }: PodRef): void {
    this.#ended.delete(`${namespace}/${name}`);
    this.#replace(namespace, name, [{ namespace, name, uid }]);
  }

  remove({ namespace, name }: Omit<PodRef, 'uid'>): void {
    setNewest(this.#ended, `${namespace}/${name}`, true, endedMax);
    this.#replace(namespace, name, []);
  }

  /**
   * The state of the pod that lockwarden saw take a lock. lockwarden does not see who renews, so the end of that pod means nothing if
   * another one may go on under the same identity: the next pod of a StatefulSet, or any pod if the identity is shared.
   */
  byToken(pod: PodRef, lock: LockState, isWrittenSince: boolean): HolderPod {
    const { namespace, name, uid } = pod;
    const tenancy = tenancyOf(lock);
    const isByName = tenancy !== null && outlastsPod(tenancy.holder, name);
    const runs = this.#named(name).some(
      (each) => each.uid === uid || (isByName && each.namespace === namespace && each.name === name),
    );
    const isListed = this.namespaces?.includes(namespace) ?? true;
    const isKnown = isListed && (runs || !isWrittenSince || tenancy === null || !mayBeShared(pod, tenancy));
    return { namespace, name, told: 'judged', state: isKnown ? (runs ? 'runs' : 'gone') : 'unknown' };
  }

  /** Guesses the pod from the identity of a holder. Prefers the lock's `namespace`, and accepts a single match elsewhere. */
  byIdentity(identity: string, namespace: string): HolderPod | null {
    // A pod's own name may have dots, at which an identity is split.
    const guesses = podNamesIn(identity);
    const names = [...new Set([identity, ...guesses])];
    for (const pods of names.map((name) => this.#named(name))) {
      const pod = pods.find((each) => each.namespace === namespace || pods.length === 1);
      if (pod !== undefined)
        return { namespace: pod.namespace, name: pod.name, told: 'identity', state: 'runs' };
    }
    const ended = names.find((name) => this.#ended.has(`${namespace}/${name}`));
    const name = ended ?? [...guesses, identity].find((each) => deploymentPodName.test(each));
    // Some programs use a lock outside their own namespace, so a missing pod counts as gone only if all namespaces were listed.
    const state = ended !== undefined || this.namespaces === null ? 'gone' : 'unknown';
    return name === undefined ? null : { namespace, name, told: 'identity', state };
  }

  #named(name: string): readonly PodRef[] {
    return this.#running.get(name) ?? [];
  }

  #replace(namespace: string, name: string, replacement: readonly PodRef[]): void {
    const hostName = name.slice(0, hostNameMax).replace(/(?<![-.])[-.]+$/, '');
    for (const key of new Set([name, hostName])) {
      const others = this.#named(key).filter((pod) => pod.namespace !== namespace || pod.name !== name);
      if (others.length + replacement.length === 0) this.#running.delete(key);
      else this.#running.set(key, [...others, ...replacement]);
    }
  }
}

/** The alphabet of generated names. SOURCE: https://github.com/kubernetes/apimachinery/blob/master/pkg/util/rand/rand.go */
const alphabet = '[bcdfghjklmnpqrstvwxz2456789]';
/** The name of a Deployment's pod: `NAME-HASH-SUFFIX`. */
const deploymentPodName = new RegExp(`^[a-z0-9][-.a-z0-9]*-${alphabet}{6,10}-${alphabet}{5}$`);
