import type { Replica } from '../../../webhook/feature.ts';
import type { ProtectionReporter } from '../../protection/replica/protection-report.ts';
import type { SummaryWriter } from '../../summary/replica/writer.ts';
import { BypassMonitor } from './bypass-check.ts';
import { createBypassReporter } from './reporter.ts';

export function addBypasses(
  replica: Replica,
  protection: ProtectionReporter,
  summary: SummaryWriter,
): BypassMonitor {
  const { context, store, webhookWatch, roster, tested, guard } = replica;
  const report = createBypassReporter(context, replica.lockEvents, summary);
  const bypasses = new BypassMonitor({ ...context, store, protection, webhookWatch, roster, report, guard });
  replica.locks.onEvent((lock, before, stored, isDeleted) => {
    if (!tested.has(lock)) bypasses.event(lock, before, stored, isDeleted);
  });
  // Another replica may not know yet that `lockwarden test` uses the lock, and would report a write that this one has allowed.
  replica.onDecision((write, decision) => bypasses.decided(write, decision), { withTests: true });
  return replica.add('background', bypasses);
}
