/** Reports a bypass in the log, an Event, the metrics and the summary. */
import { lockKinds, parseLockRef } from '../../../core/lock.ts';
import { lockWarning } from '../../../webhook/log/lock-warning.ts';
import {
  bypassAnnotation,
  bypassMessage,
  bypassEventReason,
  bypassAdvice,
  describeBypass,
} from '../bypass.ts';
import type { KubernetesEventSink, PickDependencies } from '../../../webhook/replica/context.ts';
import type { SummaryWriter } from '../../summary/replica/writer.ts';
import type { BypassCallback } from './bypass-check.ts';
import { initAtZero } from '../../../webhook/metrics/registry.ts';

export function createBypassReporter(
  { logger, metrics }: PickDependencies<'logger' | 'metrics'>,
  events: KubernetesEventSink,
  summary: Pick<SummaryWriter, 'bypassed'>,
): BypassCallback {
  const count = metrics.registry.counter(
    'lockwarden_bypasses_total',
    'Stored writes that ended a live lease, and that no replica had allowed. One replica counts each.',
    'kind',
  );
  initAtZero(count, { kind: lockKinds });
  return (bypass, { uid, id }) => {
    const lock = parseLockRef(bypass.lock);
    count.inc({ kind: lock.kind });
    // Listed one by one, so that the test of the public log fields finds the keys in the source.
    const { change, holder, newHolder, atMs, unconfirmedBy, mayBeHolder } = bypass;
    const fields = { lock: bypass.lock, change, holder, newHolder, atMs, unconfirmedBy, mayBeHolder };
    logger.warn({ ...fields, remedy: bypassAdvice }, bypassMessage);
    summary.bypassed(bypass);
    events.record({
      ...lockWarning(lock, uid, `${id} bypass`),
      reason: bypassEventReason,
      action: 'Update',
      note: describeBypass(bypass),
      annotations: { [bypassAnnotation]: JSON.stringify(bypass) },
    });
  };
}
