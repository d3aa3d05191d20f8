/**
 * The defaults that apply without a policy: which objects are not election locks, and which clients take live locks on purpose.
 * They depend only on names, never on content that a writer can put into an object.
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
 * A label on lockwarden's own namespace that sets the default enforcement. A policy needs its CRD, which the API server serves only
 * seconds after it was applied. A label exists from the start, so an installation with `Audit` never rejects anything.
 */
export const enforcementLabel = 'lockwarden.dev/enforcement';

/**
 * The default enforcement that a namespace's labels set, or `unlabelled` without the label. An unknown value means `Audit`, because it must
 * not cause rejections.
 */
export function defaultEnforcementFromLabels(labels: Labels, unlabelled: Enforcement = 'Deny'): Enforcement {
  const value = labels[enforcementLabel] ?? unlabelled;
  return Object.hasOwn(enforcementSeverity, value) ? (value as Enforcement) : 'Audit';
}

export function isNodeLease({ kind, namespace }: LockRef): boolean {
  return kind === 'Lease' && namespace === nodeLeaseNamespace;
}

/** The namespaces that are excluded by default. A wrong rejection there could take down the control plane, the nodes or their volumes. */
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

/** Whether the locks of a namespace are judged only if a ClusterLockPolicy gives its full name. */
export function isExcludedNamespace(namespace: string): boolean {
  return excludedNamespaces.includes(namespace) || namespace.startsWith(openShiftNamespacePrefix);
}

/** Leases that elect nobody, in any namespace. `namespace` is where they usually are. */
export const nonElectionLeases: readonly { readonly namespace: string; readonly name: string }[] =
  knownProgramsWithBehavior('ElectsNobody').flatMap(({ namespace, locks }) =>
    locks.map((name) => ({ namespace, name })),
  );

/** The Istio locks that candidates take from each other by priority, but that are recognised only in Istio's usual namespace. */
export const istioPreemptibleLocks = {
  namespace: knownRuleBreakingPrograms.Istio.namespace,
  pattern: knownRuleBreakingPrograms.Istio.locksAtHome,
};

/** The locks that candidates take from each other by priority, in any namespace. */
const priorityLocks = knownProgramsWithBehavior('TakesByPriority').flatMap(({ locks }) => locks);

/** Patterns of the lock names whose takeovers are not rejected in any namespace, unless a policy names them. */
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

/** The settings of a lock without a policy; null: it is excluded. */
export function builtInSettings(lock: LockRef, ownNamespace: string): Settings | null {
  if (isExcludedOrOwnNamespace(lock.namespace, ownNamespace)) return null;
  if (nonElectionLeases.some(({ name }) => name === lock.name)) return null;
  return isIstioLock(lock) ? warnOnly : builtInDefaults;
}

/** Whether a namespace is excluded by default and never waits for lockwarden. */
export function isExcludedOrOwnNamespace(namespace: string, ownNamespace: string): boolean {
  return namespace === ownNamespace || isExcludedNamespace(namespace);
}

/** Why a lock without effective settings is excluded, as a clause for messages. */
export function whyExcluded(lock: LockRef, ownNamespace: string): string {
  const { namespace } = lock;
  if (isForeignLockInOwnNamespace(lock, ownNamespace)) return 'it is in lockwarden’s own namespace';
  if (namespace === ownNamespace) return 'it is lockwarden’s own';
  return isExcludedNamespace(namespace)
    ? `locks in ${namespace} are excluded unless a ClusterLockPolicy gives that name`
    : 'it is known to elect nobody';
}
