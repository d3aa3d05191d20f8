/** Chooses the next step while no API server calls lockwarden. Pure. */
import { inlineStep } from '../../../text/print/advice.ts';
import { reinstallAdvice } from '../../../text/print/reinstall.ts';
import { blockedPathOf } from '../snapshot/health/failed-call.ts';
import { failedCallIn } from '../snapshot/health/health.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';

export const podsRemedy = (): string =>
  `Remove the cause that ${inlineStep`lockwarden status`} shows under "Pods", and ${reinstallAdvice()}.`;

const firewallRemedy =
  'Check that firewalls and NetworkPolicies let the API servers reach the webhook’s port (docs/platforms.md#managed-clusters). lockwarden needs no restart.';

/** Advises waiting for the replicas. `otherwise` is the step, as a clause, if they do not recover. */
export const recoveryRemedy = (otherwise: string): string =>
  `After an outage, replicas wait until calls have worked for up to a minute. Wait with ${inlineStep`lockwarden status --wait`}. If that does not help, ${otherwise}`;

/** The next step while lockwarden does not answer. It points to the pods only if there may be some. */
export function downRemedy({ objects, own, ownNamespace }: ClusterSnapshot, showPodsCommand: string): string {
  if (objects.noPods === 'is scaled to zero')
    return `Run ${inlineStep`kubectl -n ${ownNamespace} scale deployment lockwarden --current-replicas=0 --replicas=2`} (3 with the component ha). If a downscaler has stopped it, exclude ${ownNamespace} from that.`;
  if (objects.noPods !== undefined) return `To restore it, ${reinstallAdvice()}.`;
  const blocked = blockedPathOf(failedCallIn(objects));
  if (blocked !== null) return blocked.step;
  if (own.obstacle?.isCutOff) return firewallRemedy;
  if (objects.podFailure !== undefined) return podsRemedy();
  if (own.obstacle?.mayBeOver) return recoveryRemedy(`look at its pods and their logs: ${showPodsCommand}`);
  return `Look at its pods and their logs: ${showPodsCommand}`;
}
