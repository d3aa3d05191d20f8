/** The next step if tasks of replicas fail. Pure. */
import { leasesOnlyComponent } from '../../../policy/leases-only.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { reinstallAdvice } from '../../../text/print/reinstall.ts';
import { printable } from '../../../text/print/text.ts';
import { replicaVersionsIn } from '../snapshot/health/health.ts';
import { isEarlierRelease, isOutdated } from '../snapshot/health/outdated-replicas.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';

/**
 * The advice for failing replicas. If only outdated ones fail, it is to wait for the rollout, because the new manifests may have taken away
 * on purpose what they lack.
 */
export function failureRemedy({ own, objects }: ClusterSnapshot): string {
  const versions = replicaVersionsIn(objects);
  const { installed, reports } = versions;
  const current = own.failures.filter((each) => !isOutdated(each, versions));
  if (current.length === 0) {
    const wait = `Wait until the old replicas are replaced: ${inlineStep`kubectl -n ${objects.namespace} rollout status deployment lockwarden`}.`;
    const hasOldImage = reports.some(({ version }) => isEarlierRelease(version, installed));
    return hasOldImage
      ? `${wait} If they stay, give the Deployment the image of ${printable(installed)}.`
      : wait;
  }
  return current.every(({ cause }) => cause === 'PermissionRemoved')
    ? `The role and the replicas must agree on the component ${leasesOnlyComponent}. Wait with ${inlineStep`lockwarden status --wait`}. If no rollout is under way, ${reinstallAdvice()}.`
    : `Remove the cause that ${inlineStep`lockwarden status`} shows under "Failing". lockwarden then recovers by itself.`;
}
