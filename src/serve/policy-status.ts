/**
 * Writes the status of policies: their conditions, how many locks they cover, and how many writes they refused. This runs outside the
 * admission path, and a late status does no harm.
 *
 * The leader writes the whole status. Only the refusing replica knows about a refusal, so each replica adds its own to the stored count.
 * Every write is a compare-and-swap, so no refusal is lost or counted twice.
 */
import { isDeepStrictEqual } from 'node:util';
import { isKind } from '../api-server/errors.ts';
import { objectAt } from '../api-server/json.ts';
import { secondTime } from '../api-server/times.ts';
import { protectionOf } from '../cel/switch-protection.ts';
import type { LockRef } from '../core/lock.ts';
import { messageOf } from '../errors.ts';
import type { Failover } from '../failover/failover.ts';
import { clusterLockPolicy, type PolicyStatus } from '../policy/api.ts';
import type { Conflict } from '../policy/effective.ts';
import { describePolicy } from '../policy/policy-ref.ts';
import { statusOf, statusPath } from '../policy/status.ts';
import type { StoredPolicy } from '../policy/store.ts';
import type { Context } from './context.ts';
import type { Leadership } from './leadership.ts';
import type { Policies } from './policies.ts';
import type { SwitchKeeper } from './switch-keeper.ts';

interface Sources {
  readonly policies: Policies;
  readonly leadership: Pick<Leadership, 'leads'>;
  readonly failover: Pick<Failover, 'outlook'>;
  readonly switchKeeper: Pick<SwitchKeeper, 'activeScope'>;
}

/** Totals over the locks that a policy covers. */
class Coverage {
  locksMatched = 0;
  readonly conflicts = new Map<string, Conflict>();
  readonly whileDown: Record<string, number> = {};
  readonly ifHoldersDied: Record<string, number> = {};
}

/** LIMIT: resolving one lock takes about 10 us, so a batch blocks the event loop for only a few milliseconds. */
const batchSize = 500;

export class PolicyStatusWriter {
  readonly #context: Context;
  readonly #sources: Sources;
  #running: Promise<void> | null = null;
  #isStopped = false;

  constructor(context: Context, sources: Sources) {
    this.#context = context;
    this.#sources = sources;
  }

  /** Writes what has changed; one run at a time. Never rejects. */
  refresh(): Promise<void> {
    this.#running ??= this.#writeAll().finally(() => {
      this.#running = null;
    });
    return this.#running;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #writeAll(): Promise<void> {
    const { policies, leadership } = this.#sources;
    if (policies.watched.size === 0) return;
    const coverages = leadership.leads ? await this.#countLocks() : null;
    for (const policy of [...policies.store.policies]) {
      // Thousands of writes take a while. If leadership is lost meanwhile, the next leader writes the rest.
      if (this.#isStopped || (coverages !== null && !leadership.leads)) return;
      await this.#write(policy, coverages && (coverages.get(describePolicy(policy.ref)) ?? new Coverage()));
    }
  }

  async #countLocks(): Promise<ReadonlyMap<string, Coverage>> {
    const coverages = new Map<string, Coverage>();
    // Iterates over a copy: a lock that is renewed between two batches moves to the end, and would be counted twice.
    for (const [index, lock] of [...this.#context.memories.locks()].entries()) {
      this.#countLock(lock, coverages);
      if ((index + 1) % batchSize === 0) await new Promise(setImmediate);
    }
    return coverages;
  }

  #countLock(lock: LockRef, coverages: Map<string, Coverage>): void {
    const { policies, failover, switchKeeper } = this.#sources;
    const effective = policies.store.effectiveFor(lock);
    if (effective === null) return;
    const protection = protectionOf(lock, effective, switchKeeper.activeScope);
    const outlook = failover.outlook(lock);
    for (const ref of effective.policies) {
      const coverage = coverages.get(describePolicy(ref)) ?? new Coverage();
      coverages.set(describePolicy(ref), coverage);
      coverage.locksMatched += 1;
      increment(coverage.whileDown, protection);
      if (outlook !== null) increment(coverage.ifHoldersDied, `${outlook.action}: ${outlook.why}`);
      for (const conflict of effective.conflicts)
        if (conflict.between.includes(ref)) coverage.conflicts.set(conflict.field, conflict);
    }
  }

  /** @param coverage null on a follower, which writes only the count of refusals */
  async #write(policy: StoredPolicy, coverage: Coverage | null): Promise<void> {
    const { client, logger } = this.#context;
    const name = describePolicy(policy.ref);
    const watched = this.#sources.policies.watched.get(name);
    if (watched === undefined || (coverage === null && watched.unwrittenRejections === 0)) return;
    const { latest, unwrittenRejections } = watched;
    const before = clusterLockPolicy.status.safeParse(objectAt(latest.object, 'status')).data ?? {};
    const rejections = (before.rejections ?? 0) + unwrittenRejections;
    const status = coverage === null ? { rejections } : this.#status(policy, coverage, rejections, before);
    if (isDeepStrictEqual(status, before)) return;
    try {
      await client.request({
        method: 'PATCH',
        path: statusPath(policy),
        contentType: 'application/merge-patch+json',
        body: { metadata: { resourceVersion: latest.resourceVersion }, status },
      });
      // Refusals that came during the write remain for the next one.
      watched.unwrittenRejections -= unwrittenRejections;
    } catch (error) {
      // The policy was changed or deleted meanwhile. The watch delivers the new state, and the next run tries again.
      if (isKind(error, 'conflict') || isKind(error, 'not-found')) return;
      logger.warn({ policy: name, reason: messageOf(error) }, 'status of lock policy not written');
    }
  }

  #status(policy: StoredPolicy, coverage: Coverage, rejections: number, before: PolicyStatus): PolicyStatus {
    const { locksMatched, whileDown, ifHoldersDied } = coverage;
    const conflicts = [...coverage.conflicts.values()];
    const isTooLarge =
      this.#sources.switchKeeper.activeScope?.leftOut.includes(policy.ref.namespace) ?? false;
    const facts = { policy, locksMatched, rejections, conflicts, whileDown, isTooLarge, ifHoldersDied };
    return statusOf(facts, before, secondTime(this.#context.serverTime.estimateMs));
  }
}

function increment(counts: Record<string, number>, key: string): void {
  counts[key] = (counts[key] ?? 0) + 1;
}
