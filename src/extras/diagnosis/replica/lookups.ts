/** The reads with which a replica finds out why renewals have stopped: the lock itself, the holder's pod, and the Lease of its node. */
import { isOutcomeUnknown, KubeError, nullIfObjectNotFound } from '../../../kube-client/errors.ts';
import { listWithoutPaging } from '../../../kube-client/list.ts';
import type { LockRef, LockState } from '../../../core/lock.ts';
import { candidatesFact, isHeir } from '../candidates/heirs.ts';
import { factsFromNodeLease, lifecycleFactsOfPod } from '../evidence/pod-facts.ts';
import { readLock } from '../../../core/locks/registry.ts';
import { nodeLeaseNamespace } from '../../../policy/built-in.ts';
import { lockResources } from '../../../kube-client/lock-resources.ts';
import type { Pod } from '../../../kube-client/objects.ts';
import type { ObjectLocation } from '../../../kube-client/paths.ts';
import { watchPod, watchRunningPods, type PodWatch } from '../../../kube-client/pod-reports.ts';
import { getOrThrow } from '../../../kube-client/requests.ts';
import { configMaps, leases, pods } from '../../../kube-client/resources.ts';
import { readLockouts, type Lockout } from '../../../features/lockouts/lockout.ts';
import { lockoutsConfigMapName } from '../../../webhook/replica/names.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';
import type { DiagnosisFact, LockLoss } from '../../../symptoms/loss.ts';
import { listedPodOf, namespacedPodName } from '../../../kube-client/pod-workloads.ts';

type Options = PickDependencies<'client' | 'nowMs' | 'sleep'>;

/** LIMIT: about what a leader has for a request: client-go allows at least a second, and five by default. */
const timeoutMs = 2_000;
/** LIMIT: the API server sends a pod's past events at once, so the watch is closed after this time. */
const replayMs = 1_000;
/**
 * LIMIT: a younger pod may have replaced one of the same name, so its past events are replayed. The API server's history does not reach
 * back further.
 */
const youngMs = 300_000;

type PodPlace = ObjectLocation<Pod> & { readonly namespace: string };

/** Locates a pod by its `NAMESPACE/NAME`. */
export function podPlaceOf(pod: string): PodPlace {
  const [namespace = '', name = ''] = pod.split('/');
  return { ...pods, namespace, name };
}

export class LossLookups {
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Tests the API server and etcd with a read of lockwarden's own Lease. Null if the result is inconclusive. */
  async isServed(namespace: string, signal: AbortSignal): Promise<boolean | null> {
    try {
      await this.#get({ ...leases, namespace, name: 'lockwarden' }, signal);
      return true;
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      return isOutcomeUnknown(error) ? false : null;
    }
  }

  /** Reads the stored lock; null if it does not exist. It lists, because replicas may not `get` ConfigMaps. @throws KubeError */
  async stored({ kind, namespace, name }: LockRef, signal: AbortSignal): Promise<LockState | null> {
    const resource = { ...lockResources[kind], namespace, fieldSelector: `metadata.name=${name}` };
    const [object] = await listWithoutPaging(this.#options.client, resource, { timeoutMs, signal });
    return object === undefined ? null : readLock(kind, object);
  }

  /**
   * What has happened to a holder's pod and node since the lock's resourceVersion `version`. `node` is empty if it is not known.
   * @throws KubeError
   */
  async factsAbout(
    pod: string,
    version: string,
    signal: AbortSignal,
  ): Promise<{ readonly facts: readonly DiagnosisFact[]; readonly node: string }> {
    const place = podPlaceOf(pod);
    const seenMs = this.#options.nowMs();
    const found = await this.#get(place, signal);
    const facts = found === null ? [] : lifecycleFactsOfPod(found, seenMs);
    // A StatefulSet replaces a pod with one of the same name, so the holder may have been the predecessor of a young pod.
    const isYoung = seenMs - Date.parse(found?.metadata?.creationTimestamp ?? '') < youngMs;
    const past = found === null || isYoung ? await this.#pastStates(place, version, signal) : [];
    const node = found?.spec?.nodeName ?? '';
    const lease =
      node === '' ? null : await this.#get({ ...leases, namespace: nodeLeaseNamespace, name: node }, signal);
    const all = [
      ...past.flatMap((state) => lifecycleFactsOfPod(state, seenMs)).filter(({ kind }) => kind !== 'running'),
      ...facts,
      ...factsFromNodeLease(pod, lease, seenMs),
    ];
    return { facts: all, node };
  }

  /** Looks for a pod that could take a lock without a leader. @throws KubeError */
  async candidatesOf(loss: LockLoss, signal: AbortSignal): Promise<DiagnosisFact> {
    if (loss.pod === null) return candidatesFact(loss, 0, null);
    const own = await this.#get(podPlaceOf(loss.pod), signal);
    if (own !== null && listedPodOf(own).state === 'runs') return candidatesFact(loss, 1, own);
    const [first, ...others] = await this.podsBeside(loss.pod, (pod) => isHeir(pod, loss), signal);
    if (first === undefined) return candidatesFact(loss, 0, null);
    const only = others.length === 0 ? await this.#get(podPlaceOf(namespacedPodName(first)), signal) : null;
    return candidatesFact(loss, 1 + others.length, only);
  }

  /** Reads the lockouts that any replica reports. @throws KubeError */
  async lockouts(namespace: string, signal: AbortSignal): Promise<readonly Lockout[]> {
    const configMap = await this.#get({ ...configMaps, namespace, name: lockoutsConfigMapName }, signal);
    return readLockouts(configMap, this.#options.nowMs());
  }

  /**
   * Finds the metadata of up to two pods that `fits` accepts, in the namespace of `pod`. It watches, because replicas may not list pods.
   * @throws KubeError
   */
  async podsBeside(pod: string, fits: (pod: string) => boolean, signal: AbortSignal): Promise<Pod[]> {
    const watch = await watchRunningPods(this.#options.client, podPlaceOf(pod).namespace, {
      timeoutMs,
      signal,
    });
    const found = new Map<string, Pod>();
    for await (const { object, isDeleted } of this.#changesFor(timeoutMs, watch)) {
      const { pod: name, state } = listedPodOf(object);
      if (isDeleted || state === 'gone') found.delete(name);
      else if (fits(name)) found.set(name, object);
      if (found.size === 2) break;
    }
    return [...found.values()];
  }

  /** Reads the name of a pod's node. Empty if the pod does not exist or is not scheduled. @throws KubeError */
  async nodeOf(pod: string, signal: AbortSignal): Promise<string> {
    return (await this.#get(podPlaceOf(pod), signal))?.spec?.nodeName ?? '';
  }

  /**
   * Reads the states that a pod has had since `version`, by replaying a watch. The API server keeps that history for a minute or more.
   * After that, it stays unknown how the pod ended.
   */
  async #pastStates(place: PodPlace, version: string, signal: AbortSignal): Promise<Pod[]> {
    const watch = await watchPod(this.#options.client, place, version, { timeoutMs, signal });
    const states: Pod[] = [];
    for await (const { object, isDeleted } of this.#changesFor(replayMs, watch)) {
      states.push(object);
      if (isDeleted) break;
    }
    return states;
  }

  /** Yields a watch's changes for `ms`, and then closes it. A watch sends what it has at once, but does not say when that was all. */
  async *#changesFor(ms: number, watch: PodWatch): PodWatch['changes'] {
    const over = new AbortController();
    void this.#options.sleep(ms, over.signal).then(() => watch.close());
    try {
      yield* watch.changes;
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
    } finally {
      over.abort();
      watch.close();
    }
  }

  /** Reads an object; null if it does not exist. */
  #get<T>(place: ObjectLocation<T>, signal: AbortSignal): Promise<T | null> {
    return getOrThrow(this.#options.client, place, { timeoutMs, signal }).catch(nullIfObjectNotFound);
  }
}
