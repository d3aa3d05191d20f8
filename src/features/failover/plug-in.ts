import { defaultDeadHolderSettings } from '../../policy/policy.ts';
import type { Replica } from '../../webhook/feature.ts';
import { initCounterSeriesAtZero } from '../../webhook/metrics/registry.ts';
import { legacyLockKindAlsoHeld } from './dual-lock.ts';
import { EarlyReleaseController } from './failover.ts';

export function addFailover({ context, store, lockEvents, lead }: Replica): EarlyReleaseController {
  const { memories, clock, controls, metrics } = context;
  const outcomes = metrics.registry.counter(
    'lockwarden_dead_holders_total',
    'Holders that did not renew in time, of locks whose policy asks for an early release.',
    'outcome',
  );
  initCounterSeriesAtZero(outcomes, {
    outcome: ['released', 'recorded', 'unproven', 'conflict', 'prevented', 'wrong'],
  });
  const isOn = (): boolean => !controls.isTurnedOff && controls.suspension === null;
  const failover = new EarlyReleaseController({
    ...context,
    namespace: context.ownNamespace,
    deadHolderFor: (lock) =>
      (isOn() ? store.effectiveFor(lock)?.deadHolder : null) ?? defaultDeadHolderSettings,
    holderPodOf: (lock) => memories.holderPod(lock),
    olderKindOf: (lock) =>
      legacyLockKindAlsoHeld(lock, (it) => memories.shown(it, clock.monotonicMs())?.state ?? null),
    recordEvent: (event) => lockEvents.record(event),
    count: (outcome) => outcomes.inc({ outcome }),
  });
  memories.onShown((lock, before, after) => failover.shown(lock, before, after));
  return lead(failover);
}
