/**
 * Recognises the failures of replicas that still ask for the permissions that leases-only has removed. The role is narrowed at once, so they
 * fail even if the Deployment is not changed yet, was rolled back, or cannot be read.
 */
import { hasRecordInAnnotation } from '../../../../core/lock.ts';
import { leasesOnlyComponent } from '../../../../policy/leases-only.ts';
import { taskTraitsOf, type ReplicaTaskFailure } from '../../../../webhook/replica/tasks.ts';
import { withoutGrantAdvice } from './outdated-replicas.ts';

/** Whether the failure concerns only ConfigMap or Endpoints locks. */
export function isAboutOlderLocks(failure: ReplicaTaskFailure): boolean {
  return taskTraitsOf(failure).opens?.every(hasRecordInAnnotation) === true;
}

const note = `the component ${leasesOnlyComponent} removes that permission`;

/**
 * Replaces the advice to grant a permission that leases-only removes, unless the installation is known not to have that component.
 * @param components null if they are not known
 */
export function withoutWideningAdvice(
  failure: ReplicaTaskFailure,
  components: readonly string[] | null,
): ReplicaTaskFailure {
  if (failure.cause !== 'PermissionMissing') return failure;
  if (!isAboutOlderLocks(failure) || components?.includes(leasesOnlyComponent) === false) return failure;
  const doubt = components === null ? ', and may be installed' : '';
  return withoutGrantAdvice(failure, 'PermissionRemoved', `${note}${doubt}`);
}
