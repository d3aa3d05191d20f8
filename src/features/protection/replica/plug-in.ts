import type { Replica } from '../../../webhook/feature.ts';
import type { StandInReconciler } from '../../stand-in/replica/reconciler.ts';
import { HolderRounds } from './holder-rounds.ts';
import { ProtectionReporter } from './protection-report.ts';

/** Plugs the reports of protection into a replica, with the rounds that look for missing holders. */
export function addProtection(replica: Replica, standInReconciler: StandInReconciler): ProtectionReporter {
  const { context, store, holders, roster, webhookWatch, heartbeat, canary } = replica;
  const protection = new ProtectionReporter({
    ...context,
    store,
    holders,
    rounds: replica.lead(new HolderRounds(context)),
    roster,
    webhookWatch,
    standInReconciler,
    heartbeat,
    canary,
  });
  replica.onShown((_, before, after) => protection.shown(before, after));
  return replica.lead(protection);
}
