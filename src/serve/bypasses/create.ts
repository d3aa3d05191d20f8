/** Connects the check for bypasses to the other components of a replica. */
import type { EventRecorder } from '../../api-server/event-recorder.ts';
import { at } from '../../locks/json.ts';
import type { ProtectionReport } from '../canary/protection-report.ts';
import type { Roster } from '../certificates/roster.ts';
import type { Context } from '../context.ts';
import type { Policies } from '../policies/policies.ts';
import type { SummaryWriter } from '../summary/writer.ts';
import type { WebhookWriter } from '../webhook-writer.ts';
import { BypassCheck } from './bypass-check.ts';
import { bypassReporter } from './reporter.ts';

interface Components {
  readonly policies: Policies;
  readonly protection: ProtectionReport;
  readonly roster: Roster;
  readonly webhookWriter: WebhookWriter;
  readonly lockEvents: EventRecorder;
  readonly summary: SummaryWriter;
}

export function createBypassCheck(context: Context, components: Components): BypassCheck {
  const { policies, protection, roster, webhookWriter, lockEvents, summary } = components;
  const { controls, readiness } = context;
  return new BypassCheck(context, {
    covers: (lock) =>
      policies.store.effectiveFor(lock) !== null && protection.guard.failurePolicyFor(lock) !== null,
    coverage: () => {
      if (!readiness.ready || controls.suspension !== null) return null;
      const { configuration } = webhookWriter;
      return JSON.stringify(['uid', 'generation'].map((key) => at(configuration, 'metadata', key)));
    },
    // A replica that cannot reach the API server may still be called by it.
    replicas: () => [...roster.living(), ...roster.unheard()].map(({ name }) => name),
    report: bypassReporter(context, lockEvents, summary),
  });
}
