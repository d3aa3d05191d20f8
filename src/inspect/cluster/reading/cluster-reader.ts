/**
 * One pass of reads from a cluster. It fetches each object at most once, and turns a denied or failed request into a warning, with the
 * given `consequence`.
 */
import { get } from '../../../kube-client/requests.ts';
import type { KubeClient, KubeResponse } from '../../../kube-client/client.ts';
import { KubeError, resultOrKubeError } from '../../../kube-client/errors.ts';
import type { ObjectLocation } from '../../../kube-client/paths.ts';
import { sampleServerTime, type ServerTimeSample } from '../../../kube-client/server-time.ts';
import { monotonicMs } from '../../../core/time/time.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { missingDateHeaderError } from './installation.ts';
import { distinctUnreadData, type UnreadData } from '../snapshot/limits.ts';
import { isNamespaceMissing, type ReadScope } from './read.ts';
import { toObjectRead, type ObjectRead } from '../snapshot/object-read.ts';

export class ClusterReader implements ReadScope {
  readonly client: KubeClient;
  readonly clock: Clock;
  /** The namespace of the locks. Null means all. `status` narrows it for a user who may not list all locks. */
  namespace: string | null;
  readonly ownNamespace: string;
  readonly isOfTeam: boolean;
  readonly #time: ServerTimeSample;
  /** One slot for each request or note, in the order of sending, so that two runs print their warnings in the same order. */
  readonly #attempts: { limit?: UnreadData }[] = [];

  /**
   * Begins a pass by reading the API server's time.
   *
   * @throws KubeError if the API server does not answer
   */
  static async begin(given: ReadScope): Promise<ClusterReader> {
    const { client, clock, namespace, ownNamespace, isOfTeam = false } = given;
    const scope = { client: askingOnce(client), clock, namespace, ownNamespace, isOfTeam };
    const time = await sampleServerTime(scope.client, clock);
    if (time === null) throw missingDateHeaderError();
    return new ClusterReader(scope, time);
  }

  private constructor(scope: Required<ReadScope>, time: ServerTimeSample) {
    this.client = scope.client;
    this.clock = scope.clock;
    this.namespace = scope.namespace;
    this.ownNamespace = scope.ownNamespace;
    this.isOfTeam = scope.isOfTeam;
    this.#time = time;
  }

  /** The API server's time in its first response, plus the time that has passed since. */
  time(): ServerTimeSample {
    const { sentAt, receivedAt, dateMs } = this.#time;
    const now = this.clock.monotonicMs();
    const passedMs = now - receivedAt;
    return { sentAt: monotonicMs(sentAt + passedMs), receivedAt: now, dateMs: Math.floor(dateMs + passedMs) };
  }

  /** Awaits a read. If it fails, notes a warning and returns null. */
  async attempt<T>(consequence: string, read: Promise<T>): Promise<T | null> {
    const result = await this.settle(consequence, read);
    return result instanceof KubeError ? null : result;
  }

  /** Like `attempt`, but returns the error. */
  async settle<T>(consequence: string, read: Promise<T>): Promise<T | KubeError> {
    const slot: { limit?: UnreadData } = {};
    this.#attempts.push(slot);
    const result = await resultOrKubeError(read);
    if (result instanceof KubeError) slot.limit = { consequence, error: result };
    return result;
  }

  /** Gets one object, and notes a warning if that fails. */
  async object<T>(consequence: string, place: ObjectLocation<T>): Promise<ObjectRead<T>> {
    return toObjectRead<T>(await this.settle(consequence, get(this.client, place)));
  }

  note(consequence: string, error: KubeError | null = null): void {
    this.#attempts.push({ limit: { consequence, error } });
  }

  async noteMissingNamespace(): Promise<void> {
    if (this.namespace !== null && (await isNamespaceMissing(this.client, this.namespace)))
      this.note(`the namespace ${this.namespace} does not exist: check its name`);
  }

  /**
   * Returns and clears the warnings. Each part of a snapshot keeps its own, because a watching command refreshes the parts at different
   * times.
   */
  takeLimits(): readonly UnreadData[] {
    return distinctUnreadData(this.#attempts.splice(0).flatMap(({ limit }) => limit ?? []));
  }
}

/** Wraps a client so that repeated GETs reuse the first response, except those with a query, whose lists may be large. */
function askingOnce(client: KubeClient): KubeClient {
  const answers = new Map<string, Promise<KubeResponse>>();
  return {
    ...client,
    request: (request) => {
      if (request.method !== 'GET' || Object.keys(request.query ?? {}).length > 0)
        return client.request(request);
      return answers.getOrInsertComputed(request.path, () => client.request(request));
    },
  };
}
