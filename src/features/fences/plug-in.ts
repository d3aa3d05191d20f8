import type { Replica } from '../../webhook/feature.ts';
import type { PolicyMistakeChecker } from '../lint/policy-checks.ts';
import { lockFenceKindDefinition } from './api.ts';
import { FenceLeaseStateReader } from './fence-leases.ts';
import { fenceQuotaExemptionLabel } from './limits.ts';
import { FenceReconciler } from './reconciler.ts';
import { reviewFence } from './review.ts';

export function addFences({ context, store, lead }: Replica, lint: PolicyMistakeChecker): void {
  const { config, controls, ownNamespace } = context;
  lint.reviewer.otherKinds.set(lockFenceKindDefinition.kind, reviewFence);
  if (!config.fences) return;
  const leases = new FenceLeaseStateReader(context, (namespace) => lint.locksIn(namespace));
  lead(
    new FenceReconciler({
      ...context,
      nowMs: () => context.serverTime.atLeastMs,
      leaseFactsOf: (fence, signal) => leases.of(fence, signal),
      isUnlimited: (namespace) =>
        store.labelsOf(ownNamespace)[fenceQuotaExemptionLabel(namespace)] === 'unlimited',
      lacksNamespace: (name) => !store.hasNamespace(name),
      stops: {
        namespace: ownNamespace,
        current: () => (controls.isTurnedOff ? 'TurnedOff' : controls.suspension && 'Suspended'),
      },
      synced: context.sync.done,
    }),
  );
}
