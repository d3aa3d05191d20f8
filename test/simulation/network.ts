/** The way between processes and the API server, with its delays and faults. */
import {
  timeoutMsDefault,
  type KubeClient,
  type KubeRequest,
  type KubeResponse,
  type KubeStream,
} from '../../src/api-server/client.ts';
import { errorOfStatus, KubeError } from '../../src/api-server/errors.ts';
import type { ApiServer, Caller } from './api-server/api-server.ts';
import { failure, type Answer } from './api-server/status.ts';
import type { Process } from './process.ts';
import type { Random } from './random.ts';
import type { Scheduler } from './scheduler.ts';
import { WatchConnection } from './watch-connection.ts';

/** The faults of one request. `stored but failed` is carried out, and then answered with a timeout of etcd. */
export type Mishap = 'throttled' | 'server error' | 'lost' | 'stored but failed';

/** The ends of a connection. The API server rejects the token of a caller that is revoked. */
export interface Peer extends Caller {
  readonly process: Process;
  isRevoked?: boolean;
}

const server = 'https://kubernetes.invalid';
const etcdTimeout = failure(500, '', 'etcdserver: request timed out');
const unreachable = (): KubeError =>
  new KubeError('unreachable', `the API server at \`${server}\` cannot be reached: nothing listens there`);

export class Network {
  readonly watches = new Set<WatchConnection>();
  /** Each request meets one of these mishaps with this probability. */
  mishaps: { readonly kinds: readonly Mishap[]; readonly probability: number } | null = null;
  /** Until then, requests that need etcd wait. */
  stalledUntil = 0;
  isDown = false;
  requests = 0;
  /** Called for each request as it is sent. Returns how long it is held up on its way. */
  onSend: (peer: Peer, request: KubeRequest) => number = () => 0;
  readonly #scheduler: Scheduler;
  readonly #random: Random;
  readonly #api: ApiServer;

  constructor(scheduler: Scheduler, random: Random, api: ApiServer) {
    this.#scheduler = scheduler;
    this.#random = random;
    this.#api = api;
  }

  /** One way. Most take a few milliseconds, and one in a hundred up to a tenth of a second. */
  readonly latencyMs = (): number => this.#random.between(0.5, this.#random.chance(0.01) ? 100 : 4);

  clientFor(peer: Peer): KubeClient {
    return {
      server,
      request: (request) => this.#exchange(peer, request, (mishap) => this.#answer(peer, request, mishap)),
      stream: (request) => this.#exchange(peer, request, () => Promise.resolve(this.#open(peer, request))),
      close: () => undefined,
    };
  }

  async #answer(peer: Peer, request: KubeRequest, mishap: Mishap | null): Promise<KubeResponse | KubeError> {
    const answer = await this.#api.handle(request, peer);
    if (mishap === 'stored but failed') return errorOf(etcdTimeout);
    if (answer.status >= 300) return errorOf(answer);
    const { status, body, warnings = [] } = answer;
    return { status, body, warnings, dateMs: Math.floor(this.#api.nowMs() / 1000) * 1000 };
  }

  #open(peer: Peer, request: KubeRequest): KubeStream | KubeError {
    const watch = this.#api.watch(request, peer);
    if ('status' in watch) return errorOf(watch);
    const { process } = peer;
    const { watches, latencyMs } = this;
    return new WatchConnection({ request, watch, process, watches, latencyMs, scheduler: this.#scheduler });
  }

  /** The caller's side of a request: it ends with the answer, the timeout or the signal. */
  #exchange<T>(
    peer: Peer,
    request: KubeRequest,
    serve: (mishap: Mishap | null) => Promise<T | KubeError>,
  ): Promise<T> {
    const { process } = peer;
    const { signal, timeoutMs = timeoutMsDefault } = request;
    this.requests += 1;
    return new Promise((resolve, reject) => {
      const settle = (result: T | KubeError): void => {
        timer.run = null;
        signal?.removeEventListener('abort', onAbort);
        if (result instanceof KubeError) reject(result);
        else resolve(result);
      };
      const onAbort = (): void => settle(new KubeError('aborted', 'the request was given up'));
      const timer = process.timer(timeoutMs, () =>
        settle(new KubeError('timeout', `the API server did not answer within ${timeoutMs} ms`)),
      );
      if (signal?.aborted === true) onAbort();
      else {
        signal?.addEventListener('abort', onAbort);
        const reply = (result: T | KubeError): void => {
          const isLost = process.isCutOff;
          process.receive(this.latencyMs(), () => {
            if (!isLost && timer.run !== null) settle(result);
            else if (result instanceof WatchConnection) result.close();
          });
        };
        this.#scheduler.after(this.latencyMs() + this.onSend(peer, request), () =>
          this.#arrive(peer, request, serve, reply),
        );
      }
    });
  }

  #arrive<T>(
    { process, isRevoked }: Peer,
    { path, timeoutMs = timeoutMsDefault }: KubeRequest,
    serve: (mishap: Mishap | null) => Promise<T | KubeError>,
    reply: (result: T | KubeError) => void,
  ): void {
    const { now } = this.#scheduler;
    const { mishaps } = this;
    const mishap =
      mishaps !== null && this.#random.chance(mishaps.probability) ? this.#random.pick(mishaps.kinds) : null;
    if (mishap !== null || process.isCutOff || isRevoked === true) process.troubledAt = now;
    if (this.isDown || now < this.stalledUntil) process.unansweredAt = Math.max(now, this.stalledUntil);
    if (process.isCutOff || mishap === 'lost') return;
    const proceed = (): void => {
      if (this.isDown) reply(unreachable());
      else void serve(mishap).then(reply);
    };
    if (isRevoked === true) reply(errorOf(failure(401, 'Unauthorized', 'Unauthorized')));
    else if (mishap === 'throttled')
      reply(errorOf({ ...failure(429, 'TooManyRequests', 'Too many requests'), retryAfterMs: 1_000 }));
    else if (mishap === 'server error') reply(errorOf(etcdTimeout));
    else if (now >= this.stalledUntil || path === '/version') proceed();
    // etcd may or may not carry out a request whose caller has given up.
    else if (this.stalledUntil - now < timeoutMs || this.#random.chance(0.3))
      this.#scheduler.after(this.stalledUntil - now + this.#random.between(0, 50), proceed);
  }
}

function errorOf({ status, body, retryAfterMs }: Answer): KubeError {
  return errorOfStatus(status, body, retryAfterMs);
}
