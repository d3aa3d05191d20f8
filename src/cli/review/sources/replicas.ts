/** Finds lockwarden's replicas and follows all of them, by their logs or by the read API. */
import type { KubeConfig } from '@kubernetes/client-node';
import { Backoff } from '../../../api-server/backoff.ts';
import { createKubeClient, type KubeClient } from '../../../api-server/client.ts';
import { arrayAt } from '../../../api-server/json.ts';
import { loadKubeconfig } from '../../../api-server/kubeconfig.ts';
import { namespaceOf } from '../../../config.ts';
import type { ReviewIo, ReviewSourceOptions } from '../io.ts';

/** The labels that all lockwarden manifests put on their pods. */
const labelSelector = 'app.kubernetes.io/name=lockwarden,app.kubernetes.io/component=webhook';
/** LIMIT: a new replica gets no reviews until it is ready, which takes about this long. */
const findEveryMs = 5_000;

/** The cluster of the replicas. The kubeconfig is loaded on first use: with --server, --ca-file and --token-file, none is needed. */
export class Cluster {
  readonly #options: ReviewSourceOptions;
  #config: KubeConfig | undefined;
  #client: KubeClient | undefined;

  constructor(options: ReviewSourceOptions) {
    this.#options = options;
  }

  get config(): KubeConfig {
    const { kubeconfig: file, context } = this.#options;
    return (this.#config ??= loadKubeconfig({ file, context }));
  }

  get client(): KubeClient {
    return (this.#client ??= createKubeClient(this.config));
  }

  async replicaPods(signal: AbortSignal): Promise<readonly unknown[]> {
    const path = `/api/v1/namespaces/${namespaceOf(this.#options.lockwardenNamespace)}/pods`;
    const { body } = await this.client.request({ method: 'GET', path, query: { labelSelector }, signal });
    return arrayAt(body, 'items');
  }

  close(): void {
    this.#client?.close();
  }
}

export interface Replica {
  /** The uid of the pod, or the address of the server. */
  readonly id: string;
  readonly name: string;
}

export interface ReplicaSource<R extends Replica> {
  /** The error if there is no replica to read. */
  readonly noReplicas: Error;
  /** After this many attempts without progress, a replica is dropped until `find` returns it again. */
  readonly attemptsMax: number;
  find(signal: AbortSignal): Promise<readonly R[]>;
  /** Reads what the replicas have now. Fails only if none of them can be read. */
  readAll(replicas: readonly R[], signal: AbortSignal): Promise<void>;
  /** Follows one connection to its end. Calls `onProgress` if the connection works. */
  stream(replica: R, signal: AbortSignal, onProgress: () => void): Promise<'ended' | 'deleted'>;
  isTransient(error: unknown): boolean;
}

/** Reads all replicas once, or follows them if `until` is given. */
export async function readReplicas(
  source: ReplicaSource<Replica>,
  io: ReviewIo,
  until?: AbortSignal,
): Promise<void> {
  if (until !== undefined) return followAll(source, io, until);
  const { signal } = new AbortController();
  const replicas = await source.find(signal);
  if (replicas.length === 0) throw source.noReplicas;
  await source.readAll(replicas, signal);
}

/** Follows each replica separately, and picks up new ones. The first permanent error ends all streams. */
async function followAll(source: ReplicaSource<Replica>, io: ReviewIo, until: AbortSignal): Promise<void> {
  const failure = new AbortController();
  const signal = AbortSignal.any([until, failure.signal]);
  const followed = new Map<string, Promise<void>>();
  let dropped = new AbortController();
  const fail = (error: unknown): void => {
    if (!signal.aborted) failure.abort(error);
  };

  async function followOne(replica: Replica): Promise<void> {
    const backoff = new Backoff();
    while (!signal.aborted && backoff.attempts < source.attemptsMax) {
      try {
        if ((await source.stream(replica, signal, () => backoff.reset())) === 'deleted') return;
      } catch (error) {
        if (!source.isTransient(error)) fail(error);
      }
      await io.sleep(backoff.nextMs(), signal);
    }
    followed.delete(replica.id);
    dropped.abort();
  }

  const backoff = new Backoff();
  while (!signal.aborted) {
    try {
      for (const replica of await source.find(signal))
        if (!followed.has(replica.id)) followed.set(replica.id, followOne(replica));
      if (followed.size === 0) fail(source.noReplicas);
      backoff.reset();
      dropped = new AbortController();
      await io.sleep(findEveryMs, AbortSignal.any([signal, dropped.signal]));
    } catch (error) {
      // If nothing is being followed, even a transient error is reported: the user would see nothing otherwise.
      if (followed.size === 0 || !source.isTransient(error)) fail(error);
      await io.sleep(backoff.nextMs(), signal);
    }
  }
  failure.signal.throwIfAborted();
  await Promise.all(followed.values());
}
