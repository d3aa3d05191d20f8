/**
 * The leader's task that detects API servers whose admission policies read Leases from a frozen cache. It asks each server which renewal of
 * the heartbeat it sees, and notes the outdated answers on the heartbeat.
 */
import { isDeepStrictEqual } from 'node:util';
import type { LeaderTask } from '../../../election/leader-task.ts';
import type { Term } from '../../../election/term.ts';
import { frozenViewRepair, type SeenHeartbeat } from '../../../webhook/heartbeat/frozen-view.ts';
import { isHeartbeatLive } from '../../../webhook/heartbeat/heartbeat-record.ts';
import type { HeartbeatRenewer } from '../../../webhook/heartbeat/heartbeat.ts';
import type { StandInReconciler } from './reconciler.ts';
import { messageOf } from '../../../runtime/errors.ts';
import { Loop } from '../../../runtime/loop.ts';
import { fetchSeenHeartbeats } from '../../../webhook/canary/probe-connection.ts';
import type { CommonDependencyKeys, PickDependencies } from '../../../webhook/replica/context.ts';
import type { ApiServerProber } from '../../../webhook/canary/prober.ts';
import {
  nextCacheEvidence,
  frozenViewsIn,
  inheritedEvidenceOf,
  isEvidenceStable,
  type CacheEvidence,
} from './cache-evidence.ts';

interface Options extends PickDependencies<CommonDependencyKeys | 'nowMs', 'namespace'> {
  readonly heartbeat: Pick<HeartbeatRenewer, 'record' | 'frozenViews' | 'foundFrozen'>;
  readonly standInReconciler: Pick<StandInReconciler, 'supportsCacheProbe' | 'wake'>;
  readonly canary: Pick<ApiServerProber, 'addresses'>;
}

/**
 * The pause between two checks.
 * LIMIT: each check is a rejected dry run, which shows in the API servers' rejection metrics. So checks are frequent only while the result
 * is uncertain.
 */
const gapMs = { inDoubt: 2_500, settled: 60_000 };
/** LIMIT: a tick sends requests only when a check is due. */
const tickMs = 500;
/** How many connections a check opens through the load balancer, besides those to known addresses. `quiet`: no cache is suspected. */
const connections = { usual: 4, quiet: 2 };

export class FrozenViewDetector implements LeaderTask {
  readonly #options: Options;
  /** The evidence so far. Null unless this replica leads and the stand-in, which answers the checks, is installed. */
  #evidence: CacheEvidence | null = null;
  #dueAt = -Infinity;
  /** The frozen views that were noted on the heartbeat at the last tick. */
  #noted: readonly SeenHeartbeat[] = [];

  constructor(options: Options) {
    this.#options = options;
  }

  /** Whether some API server's cache is frozen. Null unless this replica is checking. */
  get isFrozen(): boolean | null {
    return this.#evidence && frozenViewsIn(this.#evidence).length > 0;
  }

  async run(term: Term): Promise<void> {
    const { logger, sleep } = this.#options;
    const onError = (error: unknown) =>
      logger.warn({ reason: messageOf(error) }, 'view of Leases not checked');
    await new Loop({ check: () => this.#tick(term.signal), onError, sleep }).run(term.signal);
    this.#forget();
  }

  async #tick(signal: AbortSignal): Promise<number> {
    const { heartbeat, standInReconciler, clock, nowMs } = this.#options;
    if (!isDeepStrictEqual(heartbeat.frozenViews, this.#noted)) standInReconciler.wake();
    this.#noted = heartbeat.frozenViews;
    const { record } = heartbeat;
    if (!standInReconciler.supportsCacheProbe || record === null) {
      this.#forget();
      return tickMs;
    }
    const before = (this.#evidence ??= inheritedEvidenceOf(this.#noted));
    const at = clock.monotonicMs();
    // While the heartbeat is not renewed, a frozen cache shows the same renewTime as a healthy one.
    if (at < this.#dueAt || !isHeartbeatLive(record, nowMs())) return tickMs;
    const isQuiet = isEvidenceStable(before) && before.suspects.length === 0;
    const seen = await this.#ask(isQuiet ? connections.quiet : connections.usual, signal);
    const after = nextCacheEvidence(before, { at, stored: record.renewTime, seen });
    this.#evidence = after;
    this.#log(frozenViewsIn(before), frozenViewsIn(after));
    heartbeat.foundFrozen(frozenViewsIn(after));
    this.#dueAt = at + (isEvidenceStable(after) ? gapMs.settled : gapMs.inDoubt);
    return tickMs;
  }

  #forget(): void {
    this.#evidence = null;
    this.#dueAt = -Infinity;
    this.#options.heartbeat.foundFrozen(null);
  }

  #ask(balanced: number, signal: AbortSignal): Promise<readonly SeenHeartbeat[]> {
    const { client, clock, config, canary } = this.#options;
    const addresses = [...canary.addresses, ...Array.from({ length: balanced }, () => null)];
    return fetchSeenHeartbeats(client, addresses, { clock, namespace: config.namespace, signal });
  }

  #log(before: readonly SeenHeartbeat[], after: readonly SeenHeartbeat[]): void {
    const { logger } = this.#options;
    const remedy = `${frozenViewRepair(after)}; until then, neither the stand-in nor fences work at such a server`;
    if (after.some((each) => !before.includes(each)))
      logger.warn({ seenHeartbeats: after, remedy }, 'an API server has a frozen view of Leases');
    if (before.length > 0 && after.length === 0) logger.info({}, 'no API server has a frozen view of Leases');
  }
}
