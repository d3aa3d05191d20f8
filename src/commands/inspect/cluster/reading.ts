/** One pass over a cluster. It fetches each object once, and turns a request that is denied or fails into a limit. */
import { get } from '../../../api-server/requests.ts';
import type { KubeClient, KubeResponse } from '../../../api-server/client.ts';
import { KubeError } from '../../../api-server/errors.ts';
import type { ObjectApiLocation } from '../../../api-server/paths.ts';
import { sampleServerTime, type ServerTimeSample } from '../../../api-server/server-time.ts';
import { monotonicMs } from '../../../core/time.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { missingDateHeaderError, toObjectReadResult, type ObjectReadResult } from './installation.ts';
import { distinctUnreadData, type UnreadData } from './limits.ts';
import { resultOrKubeError, type ClientAndNamespaces } from './read.ts';

export class BestEffortClusterReader implements ClientAndNamespaces {
  readonly client: KubeClient;
  readonly clock: Clock;
  /** The namespace of the locks; null for all. `status` narrows it for a user who may not list the locks of all namespaces. */
  namespace: string | null;
  readonly ownNamespace: string;
  readonly #time: ServerTimeSample;
  /** The reads so far, in the order of their requests and not of their answers, so that two runs print the same. */
  readonly #attempts: { limit?: UnreadData }[] = [];

  /** Asks for the time, which every user may do. @throws KubeError if the API server does not answer */
  static async begin({
    client,
    clock,
    namespace,
    ownNamespace,
  }: ClientAndNamespaces): Promise<BestEffortClusterReader> {
    const scope = { client: askingOnce(client), clock, namespace, ownNamespace };
    const time = await sampleServerTime(scope.client, clock);
    if (time === null) throw missingDateHeaderError();
    return new BestEffortClusterReader(scope, time);
  }

  private constructor(scope: ClientAndNamespaces, time: ServerTimeSample) {
    this.client = scope.client;
    this.clock = scope.clock;
    this.namespace = scope.namespace;
    this.ownNamespace = scope.ownNamespace;
    this.#time = time;
  }

  /** The API server's time at this moment: the first answer, plus the time that has passed since. */
  time(): ServerTimeSample {
    const { sentAt, receivedAt, dateMs } = this.#time;
    const now = this.clock.monotonicMs();
    const passedMs = now - receivedAt;
    return { sentAt: monotonicMs(sentAt + passedMs), receivedAt: now, dateMs: Math.floor(dateMs + passedMs) };
  }

  /** Resolves to null if a request is denied or fails. `consequence` then becomes a limit. */
  async attempt<T>(consequence: string, read: Promise<T>): Promise<T | null> {
    const result = await this.settle(consequence, read);
    return result instanceof KubeError ? null : result;
  }

  /** Like `attempt`, for a caller that keeps the reason. */
  async settle<T>(consequence: string, read: Promise<T>): Promise<T | KubeError> {
    const slot: { limit?: UnreadData } = {};
    this.#attempts.push(slot);
    const result = await resultOrKubeError(read);
    if (result instanceof KubeError) slot.limit = { consequence, error: result };
    return result;
  }

  async object<T>(consequence: string, place: ObjectApiLocation<T>): Promise<ObjectReadResult<T>> {
    return toObjectReadResult<T>(await this.settle(consequence, get(this.client, place)));
  }

  note(consequence: string, error: KubeError | null = null): void {
    this.#attempts.push({ limit: { consequence, error } });
  }

  /** The limits since the last call. Each part of a snapshot keeps its own, because a watch reads the parts at different times. */
  takeLimits(): readonly UnreadData[] {
    return distinctUnreadData(this.#attempts.splice(0).flatMap(({ limit }) => limit ?? []));
  }
}

/** Repeats the first answer to a GET of one path. The pages of lists have a query, and are not kept, because they may be large. */
function askingOnce(client: KubeClient): KubeClient {
  const answers = new Map<string, Promise<KubeResponse>>();
  return {
    ...client,
    request: (request) => {
      if (request.method !== 'GET' || Object.keys(request.query ?? {}).length > 0)
        return client.request(request);
      const answer = answers.get(request.path) ?? client.request(request);
      answers.set(request.path, answer);
      return answer;
    },
  };
}
