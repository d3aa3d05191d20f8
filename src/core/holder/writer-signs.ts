/**
 * The signs that a writer is, or is not, the lock's holder. `relation.ts` tries the exported ones in the order of this file, so each may
 * assume that none before it applies. docs/development/identity.md gives examples.
 */
import type { KnownHolderPods, PodRef } from '../facts.ts';
import { releasedLeaseDurationMs, type LockWrite } from '../lock.ts';
import { isByAnotherManager, lockRecordOf } from '../time/stamps.ts';
import { lockWriteKindOf } from '../transition.ts';
import { guessPodNames } from './holder-pod.ts';
import {
  identityRefersToPod,
  isControlPlaneDeleter,
  mayBeGarbageCollector,
  serviceAccountOf,
} from './identity.ts';
import {
  containsNodeName,
  containsPodName,
  hostInIdentity,
  hostNameOf,
  isSameWorkload,
  workloadOf,
} from './pod-names.ts';
import { electionLeaseMsOf, hasElectionLease, isKubectl, isRunningElection } from './running-election.ts';

export interface WriterAndHolder {
  readonly holder: string;
  readonly write: LockWrite;
  readonly holderPods: KnownHolderPods;
  /** The pod that the writer's token is bound to. */
  readonly writer: PodRef | null;
  /** The holder's pod, if it is known and no other pod may use the identity. */
  readonly solePod: PodRef | null;
}

/** Whether the writer's pod took or renewed the lock, or wrote the identity of another pod that has renewed since. */
export function wroteIdentity({
  holder,
  writer,
  holderPods: { holderPod, takenBy },
}: WriterAndHolder): boolean {
  if (writer === null || holderPod === null) return false;
  if (writer.uid === holderPod.uid) return true;
  const tookLock = writer.uid === takenBy?.uid;
  return tookLock && containsPodName(holder, holderPod.name) && !containsPodName(holder, writer.name);
}

/**
 * Whether the holder's identity names the writer's pod. A holder may restart under its identity, as a StatefulSet's pod does, and renew
 * unnoticed.
 */
export function isNamedByIdentity({ holder, writer, holderPods }: WriterAndHolder): boolean {
  const { holderPod, requesterSuperseded } = holderPods;
  if (writer === null || !containsPodName(holder, writer.name)) return false;
  if (holderPod === null) return guessPodNames(holder)[0] === writer.name;
  // Once the new pod of that name has written the identity, the old pod is no longer the holder.
  const isOlder = requesterSuperseded && containsPodName(holder, holderPod.name);
  return identityRefersToPod(holder, writer, holderPod) && !isOlder;
}

/** Whether a token has proved that the identity belongs to one pod. The evidence before this has ruled out that it is the writer's. */
export function wasAnotherPodSeen({ solePod }: WriterAndHolder): boolean {
  return solePod !== null && solePod.isFound !== true;
}

/**
 * Whether a write ends the lease of a running election in a way that its election library would not. A library releases its lock as it
 * renews it: by an update, under the same field manager. Clients choose that name, so this stops people and tools, but not a thief who
 * imitates the holder.
 */
export function isUnlikeElector(given: WriterAndHolder): boolean {
  const { holder, write, holderPods } = given;
  const { before, after, requester } = write;
  if (before === null || !endsLease(write) || isControlPlaneDeleter(requester)) return false;
  if (electionLeaseOf(given) === null) return false;
  // A workload may act for a node, a component or another pod, but not for a process on another host.
  const isOfOneProcess = hostInIdentity(holder) !== null;
  if (serviceAccountOf(requester) !== null && !isOfOneProcess) return false;
  if (namesPodOrNodeOfWriter(given)) return false;
  // A deletion has no field manager, and tools that run with a kubeconfig unlock in that way.
  if (after === null) return isOfOneProcess || holderPods.holderPod !== null;
  if (isKubectl(write.manager)) return true;
  // A holder may return under another field manager, and renew with a shorter lease.
  if (renewsShorter(write)) return false;
  // After an edit, the stamps may name the editor's field manager instead of the holder's.
  return isRunningElection(before) && isByAnotherManager(before, after, write.manager);
}

/**
 * Whether the identity names a pod other than the writer's, and the writer cannot be the real holder. No token has tied the identity to
 * that pod: it was only found by its name.
 */
export function wasAnotherPodFound(given: WriterAndHolder): boolean {
  const { write, solePod: found } = given;
  if (found === null || restoresElectionLease(given)) return false;
  if (mayBeGarbageCollector(write.requester) || usesAnotherManager(given)) return true;
  // A wrong guess about an election costs its successor one lease at most, while a mutex might never be freed.
  return endsRunningElection(given) || !(isNamesakeOf(found, given) || mayActFor(found, given));
}

/**
 * Whether the writer's field manager is not the holder's. That is not known if somebody has emptied the lock or created it again, because
 * `managedFields` then names that writer.
 */
function usesAnotherManager({ holder, write: { before, after, manager } }: WriterAndHolder): boolean {
  return lockRecordOf(before)?.holder === holder && isByAnotherManager(before, after, manager);
}

/** Whether the writer may hold the lock under an identity that names the found pod. */
function mayActFor(found: PodRef, { holder, writer }: WriterAndHolder): boolean {
  // The holder's pod may write with a kubeconfig, or the holder may run in another cluster.
  if (writer === null) return true;
  // The identity contains the names of both pods.
  if (containsPodName(holder, writer.name) && !found.name.includes(writer.name)) return true;
  // An operator may hold the lock in the name of the found pod. A replica of that pod does not, and nobody uses another's `HOST_UUID`,
  // which a process generates for itself.
  return hostInIdentity(holder) === null && !isSameWorkload(writer, found);
}

/**
 * Whether the found pod only shares its name with the writer: with its pod in another namespace, or with its node, whose name is the
 * identity of a pod with `hostNetwork`.
 */
function isNamesakeOf(found: PodRef, { holder, write }: WriterAndHolder): boolean {
  const { name = '', node = '' } = write.requester.pod ?? {};
  const foundName = hostNameOf(found.name);
  const isOfPod = containsPodName(holder, name) && name.includes(foundName);
  return isOfPod || (containsNodeName(holder, node) && node.includes(foundName));
}

/**
 * Whether the writer ends a lease whose identity is `HOST_UUID` of another pod of its workload. The names alone show that, so it also works
 * before this replica has learnt the holder's pod from the others.
 */
export function isSiblingOfHost(given: WriterAndHolder): boolean {
  const { holder, write, writer, holderPods } = given;
  const host = hostInIdentity(holder);
  if (writer === null || host === null || holderPods.holderPod !== null) return false;
  if (!endsLease(write) || !hasElectionLease(lockRecordOf(write.before))) return false;
  return !namesPodOrNodeOfWriter(given) && isSameWorkload(writer, { ...writer, name: host });
}

/**
 * Whether one pod took the lock, and another pod of its workload releases it as client-go does. Whatever the identity, that is a rival while
 * the first pod runs. An operator's replicas also free each other's locks, but without touching the duration. The pods of a DaemonSet do
 * not, so among those any end of a running election counts.
 */
export function isRivalOfTaker(given: WriterAndHolder): boolean {
  const { holder, write, writer, holderPods } = given;
  const taker = takerThatMayLead(holderPods);
  if (writer === null || taker === null) return false;
  const isAmongDaemons = workloadOf(taker.name)?.kind === 'Generated' && endsRunningElection(given);
  if (!isAmongDaemons && !releasesLikeClientGo(write)) return false;
  // The next pod with the taker's name, or on the holder's node, goes on under the same identity.
  if (writer.name === taker.name || containsNodeName(holder, write.requester.pod?.node ?? '')) return false;
  return isSameWorkload(writer, taker);
}

/** The pod that took the lock. Null if anything suggests that another pod uses the identity by now. */
function takerThatMayLead(pods: KnownHolderPods): PodRef | null {
  const isRenewedByAnother = pods.takenBy?.uid !== pods.holderPod?.uid;
  if (pods.isHolderPodOutdated || pods.isHandedOn || isRenewedByAnother) return null;
  return pods.holderProcess === 'unasked' || pods.holderProcess === 'running' ? pods.takenBy : null;
}

/** Whether a write sets the lease to one second, and names no new holder. */
function releasesLikeClientGo({ before, after }: LockWrite): boolean {
  const then = lockRecordOf(before);
  const now = lockRecordOf(after);
  if (now?.leaseDurationMs !== releasedLeaseDurationMs || !hasElectionLease(then)) return false;
  const changesDuration = then?.leaseDurationMs !== now.leaseDurationMs;
  const namesNewHolder = now.holder !== null && now.holder !== then?.holder;
  return changesDuration && !namesNewHolder;
}

function namesPodOrNodeOfWriter({ holder, write }: WriterAndHolder): boolean {
  const { name = '', node = '' } = write.requester.pod ?? {};
  return containsPodName(holder, name) || containsNodeName(holder, node);
}

function endsLease(write: LockWrite): boolean {
  return ['release', 'shorten', 'strip-timing', 'delete'].includes(lockWriteKindOf(write));
}

function endsRunningElection(given: WriterAndHolder): boolean {
  return endsLease(given.write) && electionLeaseOf(given) !== null && !restoresElectionLease(given);
}

/** Whether a renewal undoes somebody's longer lease. The holder does that, and would lose its lock if it were rejected. */
function restoresElectionLease(given: WriterAndHolder): boolean {
  if (!renewsShorter(given.write)) return false;
  const electionLeaseMs = electionLeaseOf(given);
  const writtenMs = lockRecordOf(given.write.after)?.leaseDurationMs ?? 0;
  return electionLeaseMs !== null && writtenMs >= electionLeaseMs;
}

/** The lease of the running election that the holder leads. Null if the lock is no such election. */
function electionLeaseOf({ write, holderPods }: WriterAndHolder): number | null {
  return electionLeaseMsOf(write.before, holderPods.electionLeaseMs);
}

/** Whether a write shortens the lease, and also moves the renew time forward. */
function renewsShorter(write: LockWrite): boolean {
  if (lockWriteKindOf(write) !== 'shorten') return false;
  const oldMs = lockRecordOf(write.before)?.renewTime?.at ?? null;
  const newMs = lockRecordOf(write.after)?.renewTime?.at ?? null;
  return newMs !== null && (oldMs === null || newMs > oldMs);
}
