/**
 * Tells the locks of add-ons in `kube-system` from the locks of the control plane. lockwarden excludes both kinds from protection by
 * default, so the distinction affects only the advice that commands print.
 */
import { matchesAnyName } from '../core/names/known-programs.ts';
import type { LockRef } from '../core/lock.ts';
import { unenforcedLockNames } from './built-in.ts';

export const addOnNamespace = 'kube-system';
/** Prints a policy that protects the add-ons' locks. */
export const addOnLocksCommand = `lockwarden locks -n ${addOnNamespace}`;

/** Kubernetes' own locks, and those named after a distribution or cloud provider. */
const controlPlaneNames: readonly string[] = [
  'kube-scheduler',
  'kube-controller-manager',
  'leader-election-controller',
  'apiserver-*',
  'kube-apiserver-*',
  'cloud-provider-extraction-migration*',
  'k3s*',
  'rke2*',
  'k0s-*',
  'eks-*',
  'gke-*',
];

type Named = Pick<LockRef, 'namespace' | 'name'>;

export function isControlPlaneLock({ namespace, name }: Named): boolean {
  return (
    namespace === addOnNamespace &&
    (matchesAnyName(controlPlaneNames, name) || name.includes('cloud-controller-manager'))
  );
}

/** Locks that are taken over early by design do not count, because a policy that named one would break its program. */
export function isAddOnLock(lock: Named): boolean {
  return (
    lock.namespace === addOnNamespace &&
    !isControlPlaneLock(lock) &&
    !matchesAnyName(unenforcedLockNames, lock.name)
  );
}

/**
 * A webhook configuration selects namespaces and not names, so even a policy for one lock makes the API server call lockwarden for the
 * whole namespace.
 */
export const kubeSystemWebhookWarning =
  'A policy for any lock in kube-system adds that whole namespace to the webhook’s selector. Some providers, such as Google for GKE, call that unsafe, so check the rules of yours. Renewals are not sent, and other writes to its locks wait at most 2 s for lockwarden.';
