/** The requests that a replica makes about a lock whose renewals have stopped. All of them only read. */
import { isObjectNotFoundError, isOutcomeUnknownError, KubeError } from '../../../api-server/errors.ts';
import { listWithoutPaging } from '../../../api-server/list.ts';
import type { LockRef, LockState } from '../../../core/lock.ts';
import type { DiagnosisFact } from '../../../reports/diagnosis/evidence.ts';
import { factsFromNodeLease, lifecycleFactsOfPod } from '../../../reports/diagnosis/pod-facts.ts';
import { readLock } from '../../../core/locks/registry.ts';
import { nodeLeaseNamespace } from '../../../policy/built-in.ts';
import { lockResources } from '../../../api-server/lock-resources.ts';
import type { Pod } from '../../../api-server/objects.ts';
import type { ObjectApiLocation } from '../../../api-server/paths.ts';
import { watchPod } from '../../../api-server/pod-reports.ts';
import { getOrThrow } from '../../../api-server/requests.ts';
import { leases, pods } from '../../../api-server/resources.ts';
import type { PickDependencies } from '../context.ts';

type Options = PickDependencies<'client' | 'nowMs' | 'sleep'>;

/** LIMIT: client-go gives a request for its lock at least a second, and five by default. */
const timeoutMs = 2_000;
/** LIMIT: the API server replays past watch events at once. */
const replayMs = 1_000;
/** LIMIT: a pod counts as young for longer than the API server keeps the history of a watch. */
const youngMs = 300_000;

type PodPlace = ObjectApiLocation<Pod> & { readonly namespace: string };

/** The namespace and name of a pod that is given as `NAMESPACE/NAME`. */
function placeOf(pod: string): PodPlace {
  const [namespace = '', name = ''] = pod.split('/');
  return { ...pods, namespace, name };
}

export class LockLossEvidenceReader {
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Whether the API server and etcd answer a read. Null if the answer tells neither. */
  async isServed(namespace: string, signal: AbortSignal): Promise<boolean | null> {
    try {
      await this.#get({ ...leases, namespace, name: 'lockwarden' }, signal);
      return true;
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      return isOutcomeUnknownError(error) ? false : null;
    }
  }

  /**
   * The stored state of a lock, read directly from the API server. It uses a list, because replicas may not get ConfigMaps.
   * @throws KubeError
   */
  async stored({ kind, namespace, name }: LockRef, signal: AbortSignal): Promise<LockState | null> {
    const resource = { ...lockResources[kind], namespace, fieldSelector: `metadata.name=${name}` };
    const [object] = await listWithoutPaging(this.#options.client, resource, { timeoutMs, signal });
    return object === undefined ? null : readLock(kind, object);
  }

  /** The facts about a pod and its node since the lock had `version`. `node` is empty if it is not known. @throws KubeError */
  async factsAbout(
    pod: string,
    version: string,
    signal: AbortSignal,
  ): Promise<{ readonly facts: readonly DiagnosisFact[]; readonly node: string }> {
    const place = placeOf(pod);
    const seenMs = this.#options.nowMs();
    const found = await this.#get(place, signal);
    const facts = found === null ? [] : lifecycleFactsOfPod(found, seenMs);
    // A StatefulSet replaces a pod with one of the same name, so a young pod may hide a deleted one.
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

  /** The node of a pod. Empty if the pod does not exist or has no node. @throws KubeError */
  async nodeOf(pod: string, signal: AbortSignal): Promise<string> {
    return (await this.#get(placeOf(pod), signal))?.spec?.nodeName ?? '';
  }

  /**
   * A pod's states since `version`, replayed from a watch. The API server keeps that history for a minute or more. If it has less, the
   * pod's end stays unknown.
   */
  async #pastStates(place: PodPlace, version: string, signal: AbortSignal): Promise<Pod[]> {
    const { client, sleep } = this.#options;
    const watch = await watchPod(client, place, version, { timeoutMs, signal });
    const over = new AbortController();
    void sleep(replayMs, over.signal).then(() => watch.close());
    const states: Pod[] = [];
    try {
      for await (const { object, isDeleted } of watch.changes) {
        states.push(object);
        if (isDeleted) break;
      }
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
    } finally {
      over.abort();
      watch.close();
    }
    return states;
  }

  /** Reads an object. Null if it does not exist. */
  async #get<T>(place: ObjectApiLocation<T>, signal: AbortSignal): Promise<T | null> {
    try {
      return await getOrThrow(this.#options.client, place, { timeoutMs, signal });
    } catch (error) {
      if (isObjectNotFoundError(error)) return null;
      throw error;
    }
  }
}
