import type { Replica } from '../../webhook/feature.ts';
import type { LockProtectionReporter } from '../protection/protection-report.ts';
import type { ActivitySummaryConfigMapWriter } from '../summary/writer.ts';
import { WebhookBypassMonitor } from './bypass-check.ts';
import { createWebhookBypassReporter } from './reporter.ts';

export function addBypasses(
  replica: Replica,
  protection: LockProtectionReporter,
  summary: ActivitySummaryConfigMapWriter,
): WebhookBypassMonitor {
  const { context, store, webhookWriter, roster, tested } = replica;
  const report = createWebhookBypassReporter(context, replica.lockEvents, summary);
  const bypasses = new WebhookBypassMonitor({ ...context, store, protection, webhookWriter, roster, report });
  replica.locks.onEvent((lock, before, stored, isDeleted) => {
    if (!tested.has(lock)) bypasses.event(lock, before, stored, isDeleted);
  });
  // Another replica may not know of a test yet, and would report a write that this one has allowed.
  replica.onDecision((write, decision) => bypasses.decided(write, decision), { withTests: true });
  return replica.add('background', bypasses);
}
