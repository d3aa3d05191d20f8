import type { LockRef } from '../../../core/lock.ts';
import { defaultDeadHolder } from '../../../policy/policy.ts';
import type { Replica } from '../../../webhook/feature.ts';
import { suspensionIn } from '../../../webhook/judge/suspension.ts';
import { initAtZero } from '../../../webhook/metrics/registry.ts';
import { FailoverController } from './failover.ts';
import type { ProductFeatures } from '../../../commands/serve/seams.ts';
import { dualLockKindOf } from '../../../core/locks/dual-lock.ts';

export function plugIn(
  { context, store, lockEvents, lead, onShown }: Replica,
  { conditions }: ProductFeatures,
): void {
  const { memories, clock, controls, metrics } = context;
  const outcomes = metrics.registry.counter(
    'lockwarden_dead_holders_total',
    'Holders that did not renew in time, of locks whose policy asks for an early release.',
    'outcome',
  );
  initAtZero(outcomes, {
    outcome: ['released', 'recorded', 'unproven', 'conflict', 'prevented', 'wrong'],
  });
  // This runs for each renewal, so the lock's own settings are looked up only in namespaces where a policy sets `deadHolder`.
  const mayReleaseEarly = ({ namespace }: LockRef): boolean =>
    store.policiesFor(namespace).some(({ layer }) => layer.deadHolder !== undefined) &&
    !controls.isTurnedOff &&
    suspensionIn(controls, namespace) === null;
  const failover = new FailoverController({
    ...context,
    namespace: context.ownNamespace,
    deadHolderFor: (lock) =>
      (mayReleaseEarly(lock) ? store.effectiveFor(lock)?.deadHolder : null) ?? defaultDeadHolder,
    holderPodOf: (lock) => memories.holderPod(lock),
    olderKindOf: (lock) =>
      dualLockKindOf(lock, (it) => memories.shown(it, clock.monotonicMs())?.state ?? null),
    recordEvent: (event) => lockEvents.record(event),
    count: (outcome) => outcomes.inc({ outcome }),
  });
  onShown((lock, before, after) => failover.shown(lock, before, after));
  conditions.forecastWith(lead(failover));
}
