import type { Replica } from '../../../webhook/feature.ts';
import { lockFenceKind } from '../api.ts';
import { FenceLeaseReader } from './fence-leases.ts';
import { quotaExemptionLabel } from '../limits.ts';
import { FenceReconciler } from './reconciler.ts';
import { reviewFence } from './review.ts';
import { checkedFenceKind } from '../slips.ts';
import type { ProductFeatures } from '../../../commands/serve/seams.ts';

/** Plugs fences into a replica: always the check of each one that is written, and the reconciler if fences are turned on. */
export function plugIn({ context, store, lead }: Replica, { lint }: ProductFeatures): void {
  const { config, controls, ownNamespace } = context;
  lint.reviewer.kinds.set(lockFenceKind.kind, { fields: checkedFenceKind, review: reviewFence });
  if (!config.fences) return;
  const leases = new FenceLeaseReader(context, (namespace) => lint.locksIn(namespace));
  lead(
    new FenceReconciler({
      ...context,
      nowMs: () => context.serverTime.atLeastMs,
      leaseFactsOf: (fence, signal) => leases.of(fence, signal),
      isUnlimited: (namespace) =>
        store.labelsOf(ownNamespace)[quotaExemptionLabel(namespace)] === 'unlimited',
      lacksNamespace: (name) => !store.hasNamespace(name),
      stops: {
        namespace: ownNamespace,
        current: () => (controls.isTurnedOff ? 'TurnedOff' : controls.suspension && 'Suspended'),
        suspendedNamespaces: () => controls.suspendedNamespaces,
      },
      synced: context.sync.done,
    }),
  );
}
