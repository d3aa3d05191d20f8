/**
 * Notices that the watch of Leases is behind, and moves all watches to new connections.
 *
 * An API server without etcd still sends bookmarks, so a watch cannot tell by itself. But lockwarden renews a Lease of its own every few
 * seconds. If the watch shows no renewal, the Lease is read on a new connection. That costs no request while all is well.
 */
import type { KubeClient } from '../../api-server/client.ts';
import { KubeError, nullIf } from '../../api-server/errors.ts';
import { Loop } from '../../api-server/loop.ts';
import { parseVersion, type ResourceVersion } from '../../core/resource-version.ts';
import { textAt } from '../../locks/json.ts';
import { heartbeatLeaseName } from '../../stand-in/policies.ts';
import { electionName } from '../../stored/names.ts';
import type { Context } from '../context.ts';

const lookMs = 1_000;
/** LIMIT: the heartbeat is renewed every three seconds, so one renewal is two seconds late. */
const quietMs = 5_000;
const readEveryMs = 4_000;
const timeoutMs = 2_000;
/** LIMIT: the event of a write that was read may still be on its way. */
const graceMs = 2_000;
/** LIMIT: a move costs two requests for each watch. If it does not help, all API servers may be in trouble, so the gap doubles. */
const moveGapMs = { first: 10_000, max: 80_000 };

export class StaleView {
  readonly #context: Context;
  readonly #connect: () => KubeClient;
  /** The name of the Lease; null if this process renews none. */
  readonly #witness: string | null;
  readonly #loop: Loop;
  #shown = { version: -1 as ResourceVersion, since: 0 };
  #readAt = -Infinity;
  /** A stored version that the watch has not shown yet. */
  #awaited: { readonly version: ResourceVersion; readonly since: number } | null = null;
  #lastMove = { at: -Infinity, gapMs: 0 };

  constructor(context: Context, connect: () => KubeClient) {
    const { config, metrics, logger, sleep } = context;
    this.#context = context;
    this.#connect = connect;
    this.#witness = config.standIn ? heartbeatLeaseName : config.election && electionName;
    this.#loop = new Loop({
      check: (signal) => this.#check(signal).then(() => lookMs),
      onError: (error) => {
        // The canary logs why an API server does not answer.
        if (!(error instanceof KubeError)) logger.error({ err: error }, 'watches not checked');
      },
      retryMs: lookMs,
      sleep,
    });
    metrics.watch.stale.follow(() => Number(this.#behindForMs >= graceMs), { kind: 'Lease' });
  }

  /** Whether the watch is still behind, although it has had the time to move. */
  get staysStale(): boolean {
    return this.#behindForMs >= 3 * graceMs;
  }

  start(): void {
    void this.#context.sync.done.then(() => this.#loop.start());
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /** Moves all watches to new connections, unless that has just been done. */
  move(reason: string): void {
    const { client, clock, metrics, logger } = this.#context;
    const now = clock.monotonicMs();
    const { at, gapMs } = this.#lastMove;
    if (now - at < gapMs) return;
    const isAgain = now - at < 2 * gapMs + quietMs;
    this.#lastMove = { at: now, gapMs: isAgain ? Math.min(2 * gapMs, moveGapMs.max) : moveGapMs.first };
    metrics.watch.moves.inc();
    logger.warn({ reason }, 'watches moved to new connections');
    // After a timeout, the memory of locks is not used until its watch is back. A mere suspicion should not cost that.
    client.reconnect?.(new KubeError(this.#behindForMs >= graceMs ? 'timeout' : 'unreachable', reason));
  }

  get #behindForMs(): number {
    return this.#awaited === null ? -1 : this.#context.clock.monotonicMs() - this.#awaited.since;
  }

  async #check(signal: AbortSignal): Promise<void> {
    const { config, memories, clock } = this.#context;
    const name = this.#witness;
    if (name === null) return;
    const now = clock.monotonicMs();
    const version =
      memories.shown({ kind: 'Lease', namespace: config.namespace, name }, now)?.state.version ?? 0;
    if (version !== this.#shown.version) this.#shown = { version, since: now };
    if (version >= (this.#awaited?.version ?? 0)) this.#awaited = null;
    if (this.#behindForMs >= graceMs) this.move('the watch of Leases is behind what is stored');
    if (now - this.#shown.since < quietMs || now - this.#readAt < readEveryMs) return;
    this.#readAt = now;
    const stored = await this.#storedVersion(name, signal);
    // The awaited version is never shown if the Lease was deleted, or etcd was restored.
    if (stored <= version || stored < (this.#awaited?.version ?? 0)) this.#awaited = null;
    if (stored > version) this.#awaited ??= { version: stored, since: clock.monotonicMs() };
  }

  /** Reads from etcd; 0 if the Lease does not exist. @throws KubeError */
  async #storedVersion(name: string, signal: AbortSignal): Promise<ResourceVersion> {
    const path = `/apis/coordination.k8s.io/v1/namespaces/${this.#context.config.namespace}/leases/${name}`;
    const client = this.#connect();
    try {
      const request = client.request({ method: 'GET', path, timeoutMs, isRepeated: false, signal });
      const response = await request.catch(nullIf('not-found'));
      return parseVersion(textAt(response?.body, 'metadata', 'resourceVersion')) ?? 0;
    } finally {
      client.close();
    }
  }
}
