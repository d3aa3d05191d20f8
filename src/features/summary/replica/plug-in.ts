import type { Decision } from '../../../core/decision.ts';
import { builtInDefaults } from '../../../core/settings.ts';
import type { Replica } from '../../../webhook/feature.ts';
import { SummaryWriter } from './writer.ts';
import { isLegitimateEnd } from '../../../core/memory/tombstone.ts';

/** Plugs the summary's writer into a replica, and feeds it the replica's records, decisions and failed features. */
export function addSummary(replica: Replica): SummaryWriter {
  const { context, canary, heartbeat, roster, store, guard } = replica;
  const summary = replica.add(
    'background',
    new SummaryWriter({ ...context, canary, heartbeat, roster, store, guard }),
  );
  replica.add('checks', { stop: () => summary.leave() });
  replica.onRecord(summary);
  replica.onShown(({ namespace }, before) => {
    if (before === null) summary.lockAppeared(namespace);
  });
  replica.onFeatureFailure((feature, period) => summary.featureFailed(feature, period));
  replica.onDecision(({ lock, dryRun }, decision) => {
    if (!dryRun && needsTolerance(decision)) summary.tolerated(lock.namespace);
  });
  return summary;
}

/** Whether a write ended or replaced another holder's lease, and passed as on time only because a policy has lengthened the tolerance. */
export function needsTolerance({ transition, expiry, effect }: Decision): boolean {
  if (expiry.verdict !== 'expired' && expiry.verdict !== 'doubt') return false;
  if (['renew', 'unchanged', 'unheld', 'create-free'].includes(transition)) return false;
  if (effect?.kind === 'ended' && isLegitimateEnd(effect.attribution)) return false;
  return expiry.ageMs.max + builtInDefaults.toleranceMs < expiry.leaseDurationMs;
}
