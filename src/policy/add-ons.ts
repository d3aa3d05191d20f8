/**
 * Tells the locks of add-ons in `kube-system` from the locks of the control plane. lockwarden excludes both kinds from protection by
 * default. The component `add-ons`, the chart and the advice of commands all take the distinction from here.
 */
import type { LockRef } from '../core/lock.ts';
import { unenforcedLockNames } from './built-in.ts';
import { matchesPattern } from './pattern.ts';

export const addOnNamespace = 'kube-system';
export const addOnsManual = 'docs/policies.md#add-ons-in-kube-system';

/** The name patterns of Kubernetes' own locks, and of those named after a distribution or cloud provider. */
const controlPlaneNames: readonly string[] = [
  'kube-scheduler',
  'kube-controller-manager',
  '*cloud-controller-manager*',
  'leader-election-controller',
  'apiserver-*',
  'kube-apiserver-*',
  'konnectivity-*',
  'cloud-provider-extraction-migration*',
  'k3s*',
  'rke2*',
  'k0s-*',
  'eks-*',
  'gke-*',
];

/**
 * The locks that the add-ons' policy skips. In `kube-system`, it would otherwise also cover those that are taken early by design, and break
 * their programs.
 */
const excludeNames = [...controlPlaneNames, ...unenforcedLockNames];

/** The policy of the component `add-ons`. It sets no enforcement, so an audit-only installation only records. */
export const addOnPolicy = {
  ref: { kind: 'ClusterLockPolicy', namespace: '', name: 'add-ons' } as const,
  spec: { match: { namespaces: [addOnNamespace], excludeNames } },
};

type Named = Pick<LockRef, 'namespace' | 'name'>;

export function isControlPlaneLock({ namespace, name }: Named): boolean {
  return namespace === addOnNamespace && controlPlaneNames.some((each) => matchesPattern(each, name));
}

export function isAddOnLock({ namespace, name }: Named): boolean {
  return namespace === addOnNamespace && !excludeNames.some((each) => matchesPattern(each, name));
}

/**
 * The warning about policies for `kube-system`. A webhook configuration selects namespaces and not names, so even a policy for one lock
 * makes the API server call lockwarden for the whole namespace.
 */
export const kubeSystemWebhookWarning =
  'A policy for any lock in kube-system adds that whole namespace to the webhook’s selector. Some providers, such as Google for GKE, call that unsafe, so check the rules of yours. Renewals are not sent, and other writes to its locks wait at most 2 s for lockwarden.';
