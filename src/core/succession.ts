/**
 * Two early takeovers are allowed, because rejecting them would protect nobody: a pod that keeps a lock for others names the next holder
 * (U20), or the holder's process has ended (U21). Both depend on the pod that took the lock. A renewal never changes that pod, so a thief
 * cannot prepare them with a harmless write. If the settings deny them, they are early takeovers like any other.
 */
import type { RuleContext } from './context.ts';
import type { PodRef } from './facts.ts';
import { isIdentityOfOnePod, requesterPodOf } from './identity.ts';
import { matchesAnyName, knownRuleBreakingPrograms, knownProgramsWithBehavior } from './known-programs.ts';
import {
  arePodsOfSameWorkload,
  identityContainsNodeName,
  identityContainsPodName,
  hostInIdentity,
  uuidsIn,
  workloadOf,
} from './pod-names.ts';

export const longhornServiceAccountName = knownRuleBreakingPrograms.Longhorn.account;

const keepersForNodes = knownProgramsWithBehavior('KeepsForNodes');

/** Whether a known program writes a Lease that it keeps for a node. Anybody can create its ServiceAccount elsewhere, so it counts only in the Lease's namespace. */
export function isLeaseManagedForNode({ write, before, facts, settings }: RuleContext): boolean {
  const { lock, requester } = write;
  if (settings.enforcement.HandedOn === 'Deny' || lock.kind !== 'Lease') return false;
  const program = keepersForNodes.find(
    ({ account }) => requester.username === `system:serviceaccount:${lock.namespace}:${account}`,
  );
  if (program === undefined || matchesAnyName(program.elections, lock.name)) return false;
  // An election that the table of known programs does not list is recognised by its holder, which names a host or a pod, or by its
  // candidates, which are replicas of one workload.
  const [holder, pod, { holderPod }] = [before?.holder ?? '', requesterPodOf(requester), facts.bindings];
  if (hostInIdentity(holder) !== null || identityContainsPodName(holder, holderPod?.name ?? '')) return false;
  return (
    pod === null || holderPod === null || pod.uid === holderPod.uid || !arePodsOfSameWorkload(pod, holderPod)
  );
}

/** Whether the requester's pod keeps the lock for others, and replaces the holder that it stored itself. */
export function isHandoverByManagingPod(context: RuleContext): boolean {
  const { write, before, after, facts, settings } = context;
  if (settings.enforcement.HandedOn === 'Deny') return false;
  if (isLeaseManagedForNode(context)) return true;
  if (facts.bindings.holderProcess === 'outlived' && mayBeSuccessorOfManagingPod(context)) return true;
  const pod = requesterPodOf(write.requester);
  if (pod === null || pod.uid !== facts.bindings.takenBy?.uid) return false;
  return !mayBeItself(before?.holder ?? '', after?.holder ?? '', pod, write.requester.pod?.node ?? '');
}

/** Matches an IP address, or a host name that is made of one. */
const address = /\d[-.]\d{1,3}[-.]\d{1,3}[-.]\d|:[0-9a-f]{0,4}:/;

/**
 * Whether the requester may be the successor of the pod that kept the lock. An example is an operator that names a database's primary in a
 * Lease: after the operator's own rollout, its new pod must be able to name another one. The caller still has to find out that the old pod
 * has ended, and that somebody has renewed since.
 *
 * Candidates of an election do not look like that. The pods of a Deployment share one configuration, so a new pod goes on under an old pod's
 * identity only if that identity names a machine. Such identities are left out.
 */
export function mayBeSuccessorOfManagingPod({ write, before, after, facts, settings }: RuleContext): boolean {
  const [pod, { takenBy, holderPod }] = [requesterPodOf(write.requester), facts.bindings];
  if (settings.enforcement.HandedOn === 'Deny' || facts.tombstone !== null) return false;
  if (pod === null || takenBy === null || pod.uid === takenBy.uid) return false;
  if (workloadOf(pod.name)?.kind !== 'Deployment' || !arePodsOfSameWorkload(pod, takenBy)) return false;
  const [holder, next, node] = [before?.holder ?? '', after?.holder ?? '', write.requester.pod?.node ?? ''];
  if (isIdentityOfOnePod(holder, takenBy) || isIdentityOfOnePod(holder, holderPod ?? takenBy)) return false;
  return (
    !identityContainsNodeName(next, node) && !address.test(next) && !mayBeItself(holder, next, pod, node)
  );
}

/** Whether the pod that replaces `holder` by `next` may be an ordinary candidate whose process has restarted under a new identity. */
function mayBeItself(holder: string, next: string, pod: PodRef, node: string): boolean {
  if (identityContainsPodName(holder, pod.name) || identityContainsPodName(next, pod.name)) return true;
  // On the host's network, a process goes by the name of its node.
  if (uuidsIn(holder).length === 0)
    return identityContainsPodName(holder, node) && identityContainsPodName(next, node);
  // A process that starts again makes a new UUID, but keeps its host name.
  const [host, nextHost] = [hostInIdentity(holder), hostInIdentity(next)];
  return host === null || nextHost === null || host === nextHost || host === node;
}

/** Whether a takeover would pass if the process in the holder's pod had ended. That process must be the holder itself. */
export function isTakeoverAllowedIfHolderDead({ before, facts, settings }: RuleContext): boolean {
  const { holderPod, takenBy } = facts.bindings;
  if (settings.enforcement.DeadHolderTakeover === 'Deny') return false;
  if (holderPod === null || before?.holder == null) return false;
  // A decision can look up only one process, so the tombstone and the lock must name the same pod.
  if (facts.tombstone !== null && facts.tombstone.holderPod?.uid !== holderPod.uid) return false;
  if (identityContainsPodName(before.holder, holderPod.name)) return true;
  return isIdentityOfOnePod(before.holder, holderPod) && takenBy?.uid === holderPod.uid;
}
