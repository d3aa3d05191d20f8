import type { LockRef } from '../../../core/lock.ts';
import type { Replica } from '../../../webhook/feature.ts';
import { createEventRecorder } from '../../../webhook/replica/events.ts';
import { LockLossInvestigator } from './investigator.ts';
import { RenewalTracker } from './renewal-tracker.ts';
import { LockLossReporter } from './reporter.ts';
import { FlappingLockReporter } from './warnings/flapping-locks.ts';
import { LockStatistics } from './warnings/lock-statistics.ts';
import { NearMissReporter } from './warnings/near-misses.ts';
import { SharedIdentityReporter } from './warnings/shared-identities.ts';
import { RivalWorkloadReporter } from './warnings/two-workloads.ts';
import type { TrackedLock } from './tracked-lock.ts';
import type { LockLoss } from '../../../symptoms/loss.ts';
import type { ProductFeatures } from '../../../commands/serve/seams.ts';

/** Adds the diagnosis to a replica: the investigation of lost locks, the warnings about unhealthy ones, and their metrics. */
export function plugIn(replica: Replica, { bypasses, summary }: ProductFeatures): void {
  const { context, lockEvents, add } = replica;
  const isTested = (lock: LockRef): boolean => replica.tested.has(lock);
  const renewals = new RenewalTracker({ ...context, isTested });
  const statistics = new LockStatistics(context);
  replica.onShown((lock, before, after) => {
    renewals.shown(lock, before, after);
    statistics.measureLag(lock, before, after);
  });
  renewals.onChange(({ lock, before, after }) => statistics.record(lock, before, after));

  const nearMisses = new NearMissReporter({ ...context, events: lockEvents });
  // The commands read these Events, so a flood of rejections must not displace them.
  const events = add('background', createEventRecorder(context));
  const flapping = new FlappingLockReporter({ ...context, events });
  const rivals = add('background', new RivalWorkloadReporter({ ...context, renewals, events }));
  renewals.onChange((change) => {
    if (!isTested(change.lock)) for (const each of [nearMisses, flapping, rivals]) each.changed(change);
  });
  const sharing = new SharedIdentityReporter({ ...context, events });
  renewals.onWrite((tracked, before, after) => sharing.stored(tracked, before, after));

  const reporter = new LockLossReporter({ ...context, events: lockEvents, summary });
  const onOrderlyEnd = (tracked: TrackedLock, { atMs, ending }: LockLoss): void => {
    if (ending === 'paused') tracked.longGap = null;
    else if (ending !== 'released') flapping.endedInOrder(tracked.lock, atMs);
  };
  const incidents = add(
    'background',
    new LockLossInvestigator({ ...context, renewals, bypasses, reporter, onOrderlyEnd }),
  );
  renewals.onChange((change) => incidents.changed(change));
  replica.recent.subscribe(({ record }) => incidents.refused(record));
  for (const each of [sharing, incidents])
    replica.onDecision((write, decision) => each.decided(write, decision));
  context.metrics.registry
    .computed(
      'lockwarden_leaderless_locks',
      'Locks that have lost their leader, and that no candidate has taken in time.',
    )
    .follow(() => incidents.leaderless);
}
