/** Reports near misses (see symptoms/near-miss.ts) in a metric, in the log and in Events. */
import type { Counter } from '@prometheus-io/client';
import { describeLock, lockKinds, type LockRef } from '../../../../core/lock.ts';
import { isSameRenewal } from '../../../../core/memory/stored.ts';
import { dueRenewalWarning } from '../../evidence/slow-renewals.ts';
import { lockWarning } from '../../../../webhook/log/lock-warning.ts';
import {
  describeNearMiss,
  measureRenewalGap,
  isUnusualGap,
  nearMissReason,
  tookMostOfLease,
  usualGapSamplesMin,
} from '../../../../symptoms/near-miss.ts';
import { TokenBucket, type RateLimit } from '../../../../runtime/token-bucket.ts';
import type { KubernetesEventSink, PickDependencies } from '../../../../webhook/replica/context.ts';
import type { TrackedLockChange, LongRenewalGap } from '../tracked-lock.ts';
import { initAtZero } from '../../../../webhook/metrics/registry.ts';
import { mayBeElectionLock } from '../../../../policy/election-locks.ts';

/** LIMIT: one stall of etcd delays every lock. A few reports show that, and leave room for Events about rejections. */
const reports: RateLimit = { burst: 20, perSecond: 1 / 30 };

interface Options extends PickDependencies<'clock' | 'logger' | 'metrics', 'namespace'> {
  readonly events: KubernetesEventSink;
}

export class NearMissReporter {
  readonly #options: Options;
  readonly #count: Counter<'kind'>;
  readonly #reports = new TokenBucket(reports);

  constructor(options: Options) {
    this.#options = options;
    this.#count = options.metrics.registry.counter(
      'lockwarden_near_misses_total',
      'Times that a leader kept its lock after a gap of more than half its lease.',
      'kind',
    );
    initAtZero(this.#count, { kind: lockKinds });
  }

  /**
   * Measures a renewal's interval. A long one is reported once the next renewals show that it was unusual. A holder that always renews late
   * gets a warning too.
   */
  changed({ lock, before, after, tracked }: TrackedLockChange): void {
    if (before !== null && after !== null && isSameRenewal(before, after)) return;
    // Only a watch event sets `stampedAt`. A relist may have missed renewals in between.
    const gap =
      before !== null && after?.stampedAt != null ? measureRenewalGap(before.state, after.state) : null;
    const { longGap } = tracked;
    tracked.longGap = null;
    if (gap === null || after === null) return;
    const slowRenewals = dueRenewalWarning(tracked.term);
    if (slowRenewals && this.#reports.take(this.#options.clock.monotonicMs()))
      this.#options.events.record({
        ...lockWarning(lock, after.state.uid, `${after.version} slow renewals`),
        ...slowRenewals,
        reason: nearMissReason,
      });
    if (longGap !== null && isUnusualGap(longGap.gap, gap.gapMs)) {
      const next = { ...longGap, laterGapsMs: [...longGap.laterGapsMs, gap.gapMs] };
      if (next.laterGapsMs.length < usualGapSamplesMin) tracked.longGap = next;
      else this.#report(lock, after.state.uid, next);
    } else if (tookMostOfLease(gap) && mayBeElectionLock(lock, this.#options.config.namespace))
      tracked.longGap = { gap, version: after.version, laterGapsMs: [] };
  }

  #report(lock: LockRef, uid: string, { gap, version, laterGapsMs }: LongRenewalGap): void {
    const { clock, logger } = this.#options;
    this.#count.inc({ kind: lock.kind });
    if (!this.#reports.take(clock.monotonicMs())) return;
    logger.info({ lock: describeLock(lock), ...gap }, 'lock nearly lost');
    this.#options.events.record({
      ...lockWarning(lock, uid, `${uid} ${version} near miss`),
      reason: nearMissReason,
      action: 'Renew',
      note: describeNearMiss(gap, Math.max(...laterGapsMs)),
    });
  }
}
