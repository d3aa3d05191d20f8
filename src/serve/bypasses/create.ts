/** Connects the check for bypasses to the other components of a replica. */
import type { EventRecorder } from '../../api-server/event-recorder.ts';
import type { ProtectionReport } from '../canary/protection-report.ts';
import type { Roster } from '../certificates/roster.ts';
import type { Context } from '../context.ts';
import type { Policies } from '../policies/policies.ts';
import type { SummaryWriter } from '../summary/writer.ts';
import { BypassCheck } from './bypass-check.ts';
import { bypassReporter } from './reporter.ts';

interface Components {
  readonly policies: Policies;
  readonly protection: ProtectionReport;
  readonly roster: Roster;
  readonly lockEvents: EventRecorder;
  readonly summary: SummaryWriter;
}

export function createBypassCheck(context: Context, components: Components): BypassCheck {
  const { policies, protection, roster, lockEvents, summary } = components;
  return new BypassCheck(context, {
    store: policies.store,
    coverage: () => {
      const { isSuspended, failurePolicyFor } = protection.guard;
      return (lock) => !isSuspended && failurePolicyFor(lock) !== null;
    },
    // A replica that cannot reach the API server may still be called by it.
    replicas: () => [...roster.living(), ...roster.unheard()].map(({ name }) => name),
    report: bypassReporter(context, lockEvents, summary),
  });
}
