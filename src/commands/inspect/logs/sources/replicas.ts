/** Finds lockwarden's replicas, and reads or follows the records of all of them, from their pod logs or their read API. */
import type { KubeConfig } from '@kubernetes/client-node';
import { Backoff } from '../../../../runtime/backoff.ts';
import { createKubeClient, type KubeClient } from '../../../../api-server/client.ts';
import { listWithoutPaging } from '../../../../api-server/list.ts';
import type { Pod } from '../../../../api-server/objects.ts';
import { pods } from '../../../../api-server/resources.ts';
import { parseNamespace } from '../../../../replica/config.ts';
import { LockwardenError, messageOf } from '../../../../runtime/errors.ts';
import { replicaSelector } from '../../../../stored/names.ts';
import { kubeconfigOf } from '../../cluster/connect.ts';
import type { LogSourceOptions, LogReaderIo } from './options.ts';

/** LIMIT: how often to look for new replicas. A new one gets no requests until it is ready, which takes about this long. */
const findEveryMs = 5_000;

/** Connects to the cluster on first use, because no kubeconfig is needed with --server, --ca-file and --token-file. */
export class LazyClusterConnection {
  readonly #options: LogSourceOptions;
  #config: KubeConfig | undefined;
  #client: KubeClient | undefined;

  constructor(options: LogSourceOptions) {
    this.#options = options;
  }

  get config(): KubeConfig {
    return (this.#config ??= kubeconfigOf(this.#options));
  }

  get client(): KubeClient {
    return (this.#client ??= createKubeClient(this.config));
  }

  async replicaPods(signal: AbortSignal): Promise<readonly Pod[]> {
    const namespace = parseNamespace(this.#options.lockwardenNamespace);
    return listWithoutPaging(this.client, { ...pods, namespace, labelSelector: replicaSelector }, { signal });
  }

  close(): void {
    this.#client?.close();
  }
}

export interface ReplicaRef {
  /** Identifies a replica: the uid of its pod, or the address given with `--server`. */
  readonly id: string;
  readonly name: string;
}

export class NoReplicasError extends LockwardenError {
  constructor(message: string) {
    super('StorageFailed', message);
  }
}

export interface ReplicaLogSource<R extends ReplicaRef> {
  readonly noReplicas: NoReplicasError;
  /** After this many failed connections in a row, a replica's records are no longer followed, until `find` lists that replica again. */
  readonly attemptsMax: number;
  find(signal: AbortSignal): Promise<readonly R[]>;
  /** Reads the records that the replicas have now, without following them. Fails only if none of the replicas can be read. */
  readAll(replicas: readonly R[], signal: AbortSignal): Promise<void>;
  /** Follows a replica's records until the connection ends. Calls `onProgress` whenever the connection is seen to work. */
  stream(replica: R, signal: AbortSignal, onProgress: () => void): Promise<'ended' | 'deleted'>;
  isTransient(error: unknown): boolean;
}

/** Reads the records of all replicas once or, if `until` is given, follows them until that signal aborts. */
export async function readOrFollowReplicaLogs(
  source: ReplicaLogSource<ReplicaRef>,
  io: LogReaderIo,
  until?: AbortSignal,
): Promise<void> {
  if (until !== undefined) return new Follower(source, io, until).run();
  const { signal } = new AbortController();
  const replicas = await source.find(signal);
  if (replicas.length === 0) throw source.noReplicas;
  await source.readAll(replicas, signal);
}

/** Follows each replica in a separate stream, and picks up new replicas. The first permanent error ends all streams. */
class Follower {
  readonly #source: ReplicaLogSource<ReplicaRef>;
  readonly #io: LogReaderIo;
  readonly #failure = new AbortController();
  readonly #signal: AbortSignal;
  readonly #followed = new Map<string, Promise<void>>();
  /** The replicas that were given up after repeated connection failures and have not worked since, each with its last error. */
  readonly #outages = new Map<string, { readonly error: unknown; isReported: boolean }>();
  /** Aborted when a replica is given up, so that the next search for replicas starts at once. */
  #dropped = new AbortController();
  #hasConnected = false;

  constructor(source: ReplicaLogSource<ReplicaRef>, io: LogReaderIo, until: AbortSignal) {
    this.#source = source;
    this.#io = io;
    this.#signal = AbortSignal.any([until, this.#failure.signal]);
  }

  async run(): Promise<void> {
    const backoff = new Backoff();
    while (!this.#signal.aborted) {
      try {
        const replicas = await this.#source.find(this.#signal);
        this.#reportOutages(replicas);
        for (const replica of replicas)
          if (!this.#followed.has(replica.id)) this.#followed.set(replica.id, this.#follow(replica));
        if (this.#followed.size === 0) this.#fail(this.#source.noReplicas);
        backoff.reset();
        this.#dropped = new AbortController();
        await this.#io.sleep(findEveryMs, AbortSignal.any([this.#signal, this.#dropped.signal]));
      } catch (error) {
        // If no replica is being followed, even a transient error fails the command, because the user would otherwise see no output at all.
        if (this.#followed.size === 0 || !this.#source.isTransient(error)) this.#fail(error);
        await this.#io.sleep(backoff.nextMs(findEveryMs), this.#signal);
      }
    }
    this.#failure.signal.throwIfAborted();
    await Promise.all(this.#followed.values());
  }

  async #follow(replica: ReplicaRef): Promise<void> {
    const backoff = new Backoff();
    const onProgress = (): void => {
      backoff.reset();
      this.#hasConnected = true;
      this.#outages.delete(replica.id);
    };
    let lastError: unknown;
    while (!this.#signal.aborted && backoff.attempts < this.#source.attemptsMax) {
      try {
        if ((await this.#source.stream(replica, this.#signal, onProgress)) === 'deleted') return;
      } catch (error) {
        lastError = error;
        if (!this.#source.isTransient(error)) this.#fail(error);
      }
      await this.#io.sleep(backoff.nextMs(), this.#signal);
    }
    if (this.#signal.aborted) return;
    if (!this.#outages.has(replica.id))
      this.#outages.set(replica.id, { error: lastError, isReported: false });
    this.#followed.delete(replica.id);
    this.#dropped.abort();
  }

  /**
   * Reports the replicas that cannot be reached. If none has ever worked, the setup is wrong, and the command fails. Otherwise it only
   * warns: even an untrusted certificate may be due to a rotation of the CA, which is read again in each search for replicas.
   */
  #reportOutages(replicas: readonly ReplicaRef[]): void {
    const outages = replicas.flatMap(({ id }) => this.#outages.get(id) ?? []);
    if (!this.#hasConnected) {
      if (outages[0] !== undefined && outages.length === replicas.length) this.#fail(outages[0].error);
      return;
    }
    for (const outage of outages.filter(({ isReported }) => !isReported)) {
      this.#io.onCaveat(`still trying: ${messageOf(outage.error)}`);
      outage.isReported = true;
    }
  }

  #fail(error: unknown): void {
    if (!this.#signal.aborted) this.#failure.abort(error);
  }
}
