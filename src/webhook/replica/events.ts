import { EventRecorder } from '../../kube-client/event-recorder.ts';
import type { CommonDependencyKeys, PickDependencies } from './context.ts';

/**
 * Creates a recorder of this replica's Events. Each recorder has a queue of its own, so a flood of Events in one cannot displace those of
 * another.
 */
export function createEventRecorder(
  options: PickDependencies<CommonDependencyKeys | 'metrics' | 'nowMs', 'replicaName'>,
  limits: { readonly seriesMax?: number } = {},
): EventRecorder {
  return new EventRecorder(options.client, {
    ...options,
    ...limits,
    instance: options.config.replicaName,
    onDrop: (cause) => options.metrics.eventsDropped.inc({ cause }),
  });
}
