/**
 * The reasons and annotations of the Events that replicas record when a lock changes holder too often, or passes between two workloads. The
 * CLI reads these Events, because the lock object shows only its current holder.
 */
import type { LockRef } from '../core/lock.ts';
import { flappingSentence } from '../core/memory/flapping.ts';
import { inlineStep } from '../text/print/advice.ts';

export const flappingReason = 'LockFlapping';

export function flappingNote({ namespace }: LockRef): string {
  return `${flappingSentence}; ${inlineStep`lockwarden diagnose -n ${namespace}`} says why`;
}

export const twoWorkloadsReason = 'TwoWorkloads';
/** The annotation with the `NAMESPACE/NAME` of the pod that held the lock before another workload took it. */
export const formerPodAnnotation = 'lockwarden.dev/former-pod';

export const twoWorkloadsAdvice =
  'If they manage different objects, give each a lock name or a lock namespace of its own; the setting is often called election id. If they manage the same objects, keep the one lock, because two would mean two leaders, and stop the one that you do not need.';
