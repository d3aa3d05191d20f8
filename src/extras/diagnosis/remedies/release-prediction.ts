/** Predicts whether a policy would make lockwarden release a dead holder's lock early, as `lockwarden explain` does. Pure. */
import { parseLockRef, type LockRef } from '../../../core/lock.ts';
import { containsPodName } from '../../../core/holder/pod-names.ts';
import { lockRecordOf } from '../../../core/time/stamps.ts';
import { forecastFailover, neededTermination, type NeededTermination } from '../../failover/outlook.ts';
import { isControlPlaneLock } from '../../../policy/add-ons.ts';
import { isExcludedNamespace } from '../../../policy/built-in.ts';
import type { DeadHolderSettings, UnvalidatedPolicy } from '../../../policy/policy.ts';
import { PolicyStore } from '../../../policy/store.ts';
import { isLockNameIncomplete } from '../evidence/lock-names.ts';
import { isStaticPod } from './deployed.ts';
import type { CurrentLockInCluster, RemedyInputs } from './inputs.ts';
import { objectNameLengthMax } from '../../../core/names/object-name.ts';

/**
 * Whether a policy would release the lock early: never, perhaps, or after the `end` of the holder's container or pod. `isApplied` means
 * that such a policy is in force.
 */
export type ReleasePrediction =
  | { readonly kind: 'never'; readonly why: string }
  | { readonly kind: 'unknown'; readonly why: string; readonly isApplied: boolean }
  | { readonly kind: 'released'; readonly end: NeededTermination; readonly isApplied: boolean };

export function predictRelease(inputs: RemedyInputs): ReleasePrediction {
  const { around, live } = inputs;
  const lock = parseLockRef(around.loss.lock);
  const why = lastingObstacle(lock, inputs);
  if (why !== null) return { kind: 'never', why };
  return live === null
    ? { kind: 'unknown', why: 'the lock was not read from a cluster', isApplied: false }
    : predictFromCluster(lock, live, inputs);
}

/** A reason against an early release that holds whatever the lock's state; null if there is none. */
function lastingObstacle(lock: LockRef, { program, deployed, ownNamespace }: RemedyInputs): string | null {
  if (program?.noRelease !== undefined) return program.noRelease;
  if (lock.kind !== 'Lease') return 'lockwarden releases only Leases, so move the election to one';
  if (isControlPlaneLock(lock)) return 'a policy should not cover a lock of the control plane';
  if (lock.namespace === ownNamespace) return 'lockwarden releases no locks in its own namespace';
  return deployed !== null && isStaticPod(deployed) ? 'lockwarden releases no locks of static pods' : null;
}

/** Predicts the release from the lock, its holder and the policies, as they are in the cluster. */
function predictFromCluster(
  lock: LockRef,
  { state, olderKind, holder, setup }: CurrentLockInCluster,
  inputs: RemedyInputs,
): ReleasePrediction {
  const inForce = setup?.policies.resolve(lock)?.deadHolder;
  const isApplied = inForce !== undefined && releases(inForce);
  const unknown = (why: string): ReleasePrediction => ({ kind: 'unknown', why, isApplied });
  const never = (why: string): ReleasePrediction => ({
    kind: 'never',
    why: `the lock is not released early: ${why}`,
  });
  const identity = lockRecordOf(state)?.holder ?? null;
  if (identity === null) return unknown('nobody holds the lock now');
  if (holder === null) return unknown('the pod of its holder was not found');

  const container = isApplied ? inForce.container : (inputs.deployed?.container?.name ?? null);
  const { pod, report } = holder;
  const held = { kind: lock.kind, state, pod, report, olderKind, obstacle: setup?.obstacle ?? null };
  const outlook = forecastFailover({ ...held, deadHolder: { action: 'Release', container } });
  if (outlook?.action === 'Wait') return never(outlook.why);
  if (setup === null) return unknown('the policies were not read');
  const rival = isApplied ? null : overrulingPolicy(lock, setup.policies, inputs);
  if (rival !== null) return never(`${rival} says so, and would overrule a new policy`);
  if (!holder.isSeen && !containsPodName(identity, pod.name))
    return unknown('lockwarden has not seen a pod take it');
  if (container === null && report.containers.length > 1)
    return unknown('the policy must name the container that runs the election');
  const end = neededTermination(report, state);
  return end === null ? unknown('the clock of its holder is off') : { kind: 'released', end, isApplied };
}

function releases({ action }: DeadHolderSettings): boolean {
  return action === 'Release' || action === 'ReleaseSilent';
}

/** Names the existing policy that would override the proposed one; null if none would. */
function overrulingPolicy(lock: LockRef, policies: PolicyStore, inputs: RemedyInputs): string | null {
  const proposed = new PolicyStore(inputs.ownNamespace).put(proposeReleasePolicy(inputs).policy);
  const effective = proposed.ok ? policies.resolverWith(proposed.policy)(lock) : null;
  return effective === null || releases(effective.deadHolder)
    ? null
    : (effective.sources.get('deadHolder') ?? null);
}

interface ProposedPolicy {
  readonly policy: UnvalidatedPolicy;
  /** This and `name` are the lock's, or placeholders if they are unknown. */
  readonly namespace: string;
  readonly name: string;
  readonly hasBlanks: boolean;
}

/** Builds a policy for an early release that matches only the diagnosed lock. */
export function proposeReleasePolicy({ around, deployed }: RemedyInputs): ProposedPolicy {
  const lock = parseLockRef(around.loss.lock);
  // The API server rejects placeholders in capitals, so the policy cannot be applied before the user fills them in.
  const namespace = isLockNameIncomplete(lock.namespace) ? 'NAMESPACE' : lock.namespace;
  const name = isLockNameIncomplete(lock.name) ? 'NAME' : lock.name;
  const isAmbiguous = deployed !== null && deployed.container === null;
  const container = isAmbiguous ? 'CONTAINER' : (deployed?.container?.name ?? '');
  const isClusterWide = isExcludedNamespace(namespace);
  const ref = {
    kind: isClusterWide ? 'ClusterLockPolicy' : 'LockPolicy',
    namespace: isClusterWide ? '' : namespace,
    name: `failover-${isClusterWide ? `${namespace}.` : ''}${name}`.slice(0, objectNameLengthMax),
  } as const;
  const spec = {
    match: { kinds: ['Lease'], ...(isClusterWide && { namespaces: [namespace] }), names: [name] },
    deadHolder: { action: 'Release', ...(container !== '' && { container }) },
  };
  const hasBlanks = isAmbiguous || isLockNameIncomplete(lock.namespace + lock.name);
  return { policy: { ref, generation: 1, spec }, namespace, name, hasBlanks };
}
