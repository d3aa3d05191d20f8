/** The requests that a replica makes about a lock whose renewals have stopped. All of them only read. */
import { answerBytesMax } from '../../../api-server/client.ts';
import { isMissing, isUnanswered, KubeError } from '../../../api-server/errors.ts';
import { jsonLines } from '../../../api-server/json-lines.ts';
import { acceptFor, scopedToNamespace } from '../../../api-server/resource.ts';
import type { LockRef, LockState } from '../../../core/lock.ts';
import type { Fact } from '../../../reports/diagnosis/evidence.ts';
import { nodeFacts, podFacts } from '../../../reports/diagnosis/pod-facts.ts';
import { listAt, objectAt, textAt } from '../../../core/locks/json.ts';
import { readLock } from '../../../core/locks/registry.ts';
import { nodeNamespace } from '../../../policy/built-in.ts';
import { lockResources, pathOfLock } from '../../../api-server/lock-resources.ts';
import type { Uses } from '../context.ts';

type Options = Uses<'client' | 'nowMs' | 'sleep'>;

/** LIMIT: client-go gives a request for its lock at least a second, and five by default. */
const timeoutMs = 2_000;
/** LIMIT: the API server replays past watch events at once. */
const replayMs = 1_000;
/** LIMIT: longer than the history of a watch. */
const youngMs = 300_000;

export class IncidentLookups {
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Whether the API server and etcd answer a read. Null if the answer tells neither. */
  async isServed(namespace: string, signal: AbortSignal): Promise<boolean | null> {
    try {
      await this.#get(pathOfLock({ kind: 'Lease', namespace, name: 'lockwarden' }), signal);
      return true;
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      return isUnanswered(error) ? false : null;
    }
  }

  /**
   * The stored state of a lock, read directly from the API server. It uses a list, because replicas may not get ConfigMaps.
   * @throws KubeError
   */
  async stored({ kind, namespace, name }: LockRef, signal: AbortSignal): Promise<LockState | null> {
    const resource = scopedToNamespace(lockResources[kind], namespace);
    const { body } = await this.#options.client.request({
      method: 'GET',
      path: resource.path,
      accept: acceptFor(resource, 'list'),
      query: { fieldSelector: `metadata.name=${name}` },
      timeoutMs,
      signal,
    });
    const [object] = listAt(body, 'items');
    return object === undefined ? null : readLock(kind, object);
  }

  /** The facts about a pod and its node since the lock had `version`. `node` is empty if it is not known. @throws KubeError */
  async factsAbout(
    pod: string,
    version: string,
    signal: AbortSignal,
  ): Promise<{ readonly facts: readonly Fact[]; readonly node: string }> {
    const [namespace = '', name = ''] = pod.split('/').map(encodeURIComponent);
    const pods = `/api/v1/namespaces/${namespace}/pods`;
    const seenMs = this.#options.nowMs();
    const found = await this.#get(`${pods}/${name}`, signal);
    const facts = found === null ? [] : podFacts(found, seenMs);
    // A StatefulSet replaces a pod with one of the same name, so a young pod may hide a deleted one.
    const isYoung = seenMs - Date.parse(textAt(found, 'metadata', 'creationTimestamp')) < youngMs;
    const past = found === null || isYoung ? await this.#pastStates(pods, name, version, signal) : [];
    const node = textAt(found, 'spec', 'nodeName');
    const lease =
      node === ''
        ? null
        : await this.#get(pathOfLock({ kind: 'Lease', namespace: nodeNamespace, name: node }), signal);
    const all = [
      ...past.flatMap((state) => podFacts(state, seenMs)).filter(({ kind }) => kind !== 'running'),
      ...facts,
      ...nodeFacts(pod, lease, seenMs),
    ];
    return { facts: all, node };
  }

  /** Empty if the pod does not exist or has no node. @throws KubeError */
  async nodeOf(pod: string, signal: AbortSignal): Promise<string> {
    const [namespace = '', name = ''] = pod.split('/').map(encodeURIComponent);
    return textAt(
      await this.#get(`/api/v1/namespaces/${namespace}/pods/${name}`, signal),
      'spec',
      'nodeName',
    );
  }

  /** The API server keeps the history of a watch for a minute or more. If it has less, the pod's end stays unknown. */
  async #pastStates(path: string, name: string, version: string, signal: AbortSignal): Promise<unknown[]> {
    const { client, sleep } = this.#options;
    const query = { watch: 'true', fieldSelector: `metadata.name=${name}`, resourceVersion: version };
    const stream = await client.stream({ method: 'GET', path, query, timeoutMs, signal });
    const over = new AbortController();
    void sleep(replayMs, over.signal).then(() => stream.close());
    const states: unknown[] = [];
    try {
      for await (const event of jsonLines(stream.chunks, answerBytesMax)) {
        const type = textAt(event, 'type');
        if (type !== 'ERROR') states.push(objectAt(event, 'object'));
        if (type === 'ERROR' || type === 'DELETED') break;
      }
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
    } finally {
      over.abort();
      stream.close();
    }
    return states;
  }

  /** Null if there is no such object. */
  async #get(path: string, signal: AbortSignal): Promise<unknown> {
    try {
      return (await this.#options.client.request({ method: 'GET', path, timeoutMs, signal })).body;
    } catch (error) {
      if (isMissing(error)) return null;
      throw error;
    }
  }
}
