/**
 * The defaults that apply to a lock without a policy: which namespaces and Leases are excluded from protection, and which locks only get
 * warnings because their clients take them over early by design. The defaults depend only on names, never on content that a writer can put
 * into an object.
 */
import {
  matchesAnyName,
  knownRuleBreakingPrograms,
  knownProgramsWithBehavior,
} from '../core/known-programs.ts';
import type { LockRef } from '../core/lock.ts';
import { isForeignLockInOwnNamespace } from '../core/neighbours.ts';
import { enforcementSeverity, type Enforcement } from '../core/reasons.ts';
import { builtInDefaults, type Settings } from '../core/settings.ts';
import type { Labels } from './selector.ts';

/**
 * The namespace of the node heartbeat Leases. Each node renews its Lease every ten seconds. They elect nobody, and in a large cluster no
 * other object is written as often.
 * SOURCE: https://kubernetes.io/docs/concepts/architecture/leases/#node-heart-beats
 */
export const nodeLeaseNamespace = 'kube-node-lease';

/**
 * The label on lockwarden's own namespace that sets the cluster's default enforcement (Deny, Warn or Audit). A policy could not do that
 * from the first moment, because the API server serves a new CRD only after some seconds. With the label, an installation with `Audit`
 * never rejects anything.
 */
export const enforcementLabel = 'lockwarden.dev/enforcement';

/**
 * Reads the default enforcement from the labels of lockwarden's namespace, or returns `unlabelled` without the label. An unknown value
 * counts as `Audit`, so that a typo causes no rejections.
 */
export function defaultEnforcementFromLabels(labels: Labels, unlabelled: Enforcement = 'Deny'): Enforcement {
  const value = labels[enforcementLabel] ?? unlabelled;
  return Object.hasOwn(enforcementSeverity, value) ? (value as Enforcement) : 'Audit';
}

export function isNodeLease({ kind, namespace }: LockRef): boolean {
  return kind === 'Lease' && namespace === nodeLeaseNamespace;
}

/** The namespaces that are excluded by default. A wrong rejection there could take down the control plane, nodes or volumes. */
export const excludedNamespaces: readonly string[] = [
  'kube-system',
  'kube-public',
  nodeLeaseNamespace,
  ...knownProgramsWithBehavior('KeepsForNodes').map(({ namespace }) => namespace),
];

/**
 * OpenShift keeps the locks of its control plane in namespaces with this prefix, and does not let users create such projects.
 * SOURCE: https://github.com/openshift/cluster-kube-scheduler-operator/blob/master/bindata/assets/config/defaultconfig.yaml
 */
export const openShiftNamespacePrefix = 'openshift-';

/** Whether a namespace, such as `kube-system`, is excluded unless a ClusterLockPolicy lists it by its exact name. */
export function isExcludedNamespace(namespace: string): boolean {
  return excludedNamespaces.includes(namespace) || namespace.startsWith(openShiftNamespacePrefix);
}

/**
 * The names of Leases that known programs use for something other than leader election. lockwarden ignores these names in every namespace
 * by default; `namespace` is where the program is usually installed.
 */
export const nonElectionLeases: readonly { readonly namespace: string; readonly name: string }[] =
  knownProgramsWithBehavior('ElectsNobody').flatMap(({ namespace, locks }) =>
    locks.map((name) => ({ namespace, name })),
  );

/** The locks that Istio's candidates deliberately take over by priority, but that are recognised only in its usual namespace. */
export const istioPreemptibleLocks = {
  namespace: knownRuleBreakingPrograms.Istio.namespace,
  pattern: knownRuleBreakingPrograms.Istio.locksAtHome,
};

/** The name patterns of locks that candidates deliberately take from a live holder of lower priority, in any namespace. */
const priorityLocks = knownProgramsWithBehavior('TakesByPriority').flatMap(({ locks }) => locks);

/**
 * The name patterns of locks whose takeovers lockwarden does not reject in any namespace, unless a policy selects them by name: locks that
 * are taken by priority, and Leases that are not used for elections.
 */
export const unenforcedLockNames: readonly string[] = [
  ...priorityLocks,
  ...nonElectionLeases.map(({ name }) => name),
];

export function isIstioLock({ namespace, name }: LockRef): boolean {
  const isAtHome =
    namespace === istioPreemptibleLocks.namespace && matchesAnyName([istioPreemptibleLocks.pattern], name);
  return isAtHome || matchesAnyName(priorityLocks, name);
}

const warnOnly: Settings = {
  ...builtInDefaults,
  policy: 'built-in defaults for Istio',
  enforcement: {
    ...builtInDefaults.enforcement,
    PrematureTakeover: 'Warn',
    ForeignRelease: 'Warn',
    PrematureRecreation: 'Warn',
  },
};

/** The settings for a lock that no policy covers. Null if the lock is excluded by default. */
export function builtInSettings(lock: LockRef, ownNamespace: string): Settings | null {
  if (isExcludedOrOwnNamespace(lock.namespace, ownNamespace)) return null;
  if (nonElectionLeases.some(({ name }) => name === lock.name)) return null;
  return isIstioLock(lock) ? warnOnly : builtInDefaults;
}

/** The webhook never fails closed in lockwarden's own namespace, or in one that is excluded by default, like `kube-system`. */
export function isExcludedOrOwnNamespace(namespace: string, ownNamespace: string): boolean {
  return namespace === ownNamespace || isExcludedNamespace(namespace);
}

/** Explains why lockwarden does not check writes to an excluded lock, as a phrase for use in a message. */
export function describeWhyLockIsExcluded(lock: LockRef, ownNamespace: string): string {
  const { namespace } = lock;
  if (isForeignLockInOwnNamespace(lock, ownNamespace)) return 'it is in lockwarden’s own namespace';
  if (namespace === ownNamespace) return 'it is lockwarden’s own';
  return isExcludedNamespace(namespace)
    ? `locks in ${namespace} are excluded unless a ClusterLockPolicy gives that name`
    : 'it is known to elect nobody';
}
