/** Tells the locks of add-ons in `kube-system` from those of the control plane. The defaults exclude both, so this only shapes advice. */
import { matchesAnyName } from '../core/known-programs.ts';
import type { LockRef } from '../core/lock.ts';
import { unenforcedLockNames } from './built-in.ts';

export const addOnNamespace = 'kube-system';
/** The command that prints a policy for the locks of add-ons. */
export const listAddOnLocksCommand = `lockwarden locks -n ${addOnNamespace}`;

/** The elections and heartbeats of Kubernetes itself, and those that distributions and providers name after themselves. */
const controlPlaneNames: readonly string[] = [
  'kube-scheduler',
  'kube-controller-manager',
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

/**
 * Whether a lock in `kube-system` belongs to an add-on. Locks that are taken early by design do not count, because a policy with their
 * names would reject their programs.
 */
export function isAddOnLock(lock: Named): boolean {
  return (
    lock.namespace === addOnNamespace &&
    !isControlPlaneLock(lock) &&
    !matchesAnyName(unenforcedLockNames, lock.name)
  );
}

/**
 * A warning for every policy in `kube-system`. The webhook selects namespaces and not names, so it holds for a policy about a single lock
 * too.
 */
export const kubeSystemWebhookWarning =
  'A policy for any lock in kube-system adds that whole namespace to the webhook’s selector. Some providers, such as Google for GKE, call that unsafe, so check the rules of yours. Renewals are not sent, and other writes to its locks wait at most 2 s for lockwarden.';
