/**
 * Factory functions for the components that live outside src/replica. Those components do not know a replica's shared dependencies, so each
 * function translates the dependencies into the component's own options.
 */
import { EventRecorder } from '../kube-client/event-recorder.ts';
import type { LockRef } from '../core/lock.ts';
import { legacyLockKindAlsoHeld } from '../features/failover/dual-lock.ts';
import { EarlyReleaseController } from '../features/failover/failover.ts';
import { FenceReconciler, type FencesDisabledReason } from '../features/fences/reconciler.ts';
import { fenceQuotaExemptionLabel } from '../features/fences/limits.ts';
import { lockDisplayStateOf } from './judge/lock-view.ts';
import { defaultDeadHolderSettings } from '../policy/policy.ts';
import type { PolicyStore } from '../policy/store.ts';
import { ReadApi } from '../features/read-api/read-api.ts';
import { AdmissionDecisionReporter, type AdmissionDecisionReporterOptions } from './log/decision-reporter.ts';
import type { RecentRejectionsStore } from './log/recent-rejections.ts';
import type { ReplicaDependencies } from './replica/context.ts';
import { FenceLeaseStateReader } from '../features/fences/fence-leases.ts';
import type { PolicyMistakeChecker } from '../features/lint/policy-checks.ts';
import type { LocksUnderPolicyTest } from './policies/tested-locks.ts';
import { RenewalTracker } from '../features/diagnosis/incidents/renewal-tracker.ts';

export function createEventRecorder(context: ReplicaDependencies): EventRecorder {
  return new EventRecorder(context.client, {
    ...context,
    instance: context.config.replicaName,
    onDrop: (cause) => context.metrics.eventsDropped.inc({ cause }),
  });
}

function stopOf({ controls }: ReplicaDependencies): FencesDisabledReason | null {
  if (controls.isTurnedOff) return 'TurnedOff';
  return controls.suspension === null ? null : 'Suspended';
}

/**
 * Creates the failover component, which releases the lock of a dead holder before the lease expires, together with the renewal tracker.
 * They are created together because they must agree on which locks may be released early.
 */
export function createFailoverAndRenewalTracker(
  context: ReplicaDependencies,
  store: PolicyStore,
  events: EventRecorder,
  tested: LocksUnderPolicyTest,
): { renewals: RenewalTracker; failover: EarlyReleaseController } {
  const { memories, clock, metrics } = context;
  const deadHolderFor = (lock: LockRef) =>
    (stopOf(context) === null ? store.effectiveFor(lock)?.deadHolder : null) ?? defaultDeadHolderSettings;
  const renewals = new RenewalTracker({ ...context, isTested: (lock) => tested.has(lock) });
  const failover = new EarlyReleaseController({
    ...context,
    namespace: context.ownNamespace,
    deadHolderFor,
    holderPodOf: (lock) => memories.holderPod(lock),
    olderKindOf: (lock) =>
      legacyLockKindAlsoHeld(lock, (it) => memories.shown(it, clock.monotonicMs())?.state ?? null),
    recordEvent: (event) => events.record(event),
    count: (outcome) => metrics.deadHolders.inc({ outcome }),
  });
  memories.onShown((lock, before, after) => renewals.shown(lock, before, after));
  memories.onShown((lock, before, after) => failover.shown(lock, before, after));
  return { renewals, failover };
}

export function createFenceReconciler(
  context: ReplicaDependencies,
  store: PolicyStore,
  checks: PolicyMistakeChecker,
): FenceReconciler {
  const leases = new FenceLeaseStateReader(context, (namespace) => checks.locksIn(namespace));
  return new FenceReconciler({
    ...context,
    nowMs: () => context.serverTime.atLeastMs,
    leaseFactsOf: (fence, signal) => leases.of(fence, signal),
    isUnlimited: (namespace) =>
      store.labelsOf(context.ownNamespace)[fenceQuotaExemptionLabel(namespace)] === 'unlimited',
    lacksNamespace: (name) => !store.hasNamespace(name),
    stops: { namespace: context.ownNamespace, current: () => stopOf(context) },
    synced: context.sync.done,
  });
}

type Outputs = Pick<AdmissionDecisionReporterOptions, 'policies' | 'recent' | 'events' | 'summary'>;

export function createDecisionReporter(
  context: ReplicaDependencies,
  outputs: Outputs,
): AdmissionDecisionReporter {
  const [instance, dropped] = [context.config.replicaName, context.metrics.reviewsDropped];
  return new AdmissionDecisionReporter({ ...context, ...outputs, instance, dropped, log: context.logger });
}

export function createReadApi(
  context: ReplicaDependencies,
  store: PolicyStore,
  recent: RecentRejectionsStore,
): ReadApi {
  const { config, memories, clock, logger: log } = context;
  const viewOf = (lock: LockRef) => {
    const at = clock.monotonicMs();
    const [stored, now] = [memories.shown(lock, at), memories.serverTimeAt(at)];
    return stored && lockDisplayStateOf({ lock, ...stored, effective: store.effectiveFor(lock) }, now);
  };
  const sources = { replica: config.replicaName, locks: () => memories.locks(), viewOf };
  return new ReadApi({ ...context, recent, sources, log });
}
