/**
 * Rebuilds a free or expired lock as its last holder had it, because thefts can only be tried against a live holder. Pure.
 *
 * INVARIANT: a lock does not look safer because its leader is down. Only if no holder is known do the settings alone decide.
 */
import { expiryOf } from '../../core/time/expiry.ts';
import type { PodRef } from '../../core/facts.ts';
import { emptyLockMemory, memoryOfListed, type LockMemory } from '../../core/memory/lock-memory.ts';
import {
  emptyLockRecord,
  releasedLeaseDurationMs,
  renewalStampsAt,
  type LockRecord,
  type LockState,
} from '../../core/lock.ts';
import { isRunningElection } from '../../core/holder/running-election.ts';
import { termMarksOf } from '../../core/memory/shared-facts.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import { holderPodsOf, type ObservedStoredLock } from '../../core/memory/stored.ts';
import { wasLockNeverHeld } from '../../core/memory/tombstone.ts';
import { monotonicMs, serverMs } from '../../core/time/time.ts';
import { isTheftTargetHeld, lacksManagedFields, timeAt, type TheftTarget } from './thefts.ts';

/**
 * The duration that is assumed for a released lock.
 * LIMIT: a release erases the duration of the lease. This is client-go's default.
 */
const usualLeaseMs = 15_000;

/** Stands for an unknown holder. Its pod is known, so any theft that passes is due to the settings. */
const placeholderHolder: Holder = { identity: 'any-0', pods: [{ namespace: '', name: 'any-0', uid: 'any' }] };

interface Holder {
  readonly identity: string;
  /** The pods that wrote for it, oldest first. Empty if none is known. */
  readonly pods: readonly PodRef[];
}

/** The last state that showed a holder. After a release or deletion, only a replica that watched it has one. */
export function lastHeldOf({ stored, tombstone }: LockMemory): ObservedStoredLock | null {
  return stored?.holder == null ? (tombstone?.promise ?? null) : stored;
}

/** The present holder, or else the last one that is known. */
export function lastHolderOf(memory: LockMemory): Holder | null {
  const held = lastHeldOf(memory);
  const { holderPodFacts } = memory.known;
  if (held?.holder != null)
    return { identity: held.holder, pods: holderPodsOf(held, holderPodFacts).filter((pod) => pod !== null) };
  const last = holderPodFacts.at(-1);
  return last === undefined ? null : { identity: last.holder, pods: last.pod === null ? [] : [last.pod] };
}

/** Whether the lock has never had a holder or a duration. Some programs lock by creating such an object, and unlock by deleting it. */
export function isBlankLock({ memory }: TheftTarget): boolean {
  const record = lockRecordOf(memory.stored?.state ?? null);
  return record?.leaseDurationMs === null && wasLockNeverHeld(record) && lastHolderOf(memory) === null;
}

/** The record that the holder writes, or that the last holder wrote. */
export function victimRecordOf(target: TheftTarget): LockRecord {
  const { memory } = target;
  const record = lockRecordOf((lastHeldOf(memory) ?? memory.stored)?.state ?? null) ?? emptyLockRecord;
  if (isTheftTargetHeld(target)) return record;
  // Some clients leave their identity in a lock that they release.
  if (record.holder !== null && record.leaseDurationMs !== releasedLeaseDurationMs) return record;
  const held = { ...record, holder: (lastHolderOf(memory) ?? placeholderHolder).identity };
  // A program that leaves an acquire time without a duration, as Pekko does, writes none while it holds the lock either.
  if (record.acquireTime !== null && record.leaseDurationMs === null && record.renewTime === null)
    return held;
  return { ...held, leaseDurationMs: usualLeaseMs, renewTime: timeAt(0) };
}

/** The lock as it would be if its last holder had just renewed it. A held or blank lock is returned as it is. */
export function withLastHolder(target: TheftTarget): TheftTarget {
  if (isTheftTargetHeld(target) || isBlankLock(target)) return target;
  const { identity: holder, pods } = lastHolderOf(target.memory) ?? placeholderHolder;
  const victim = victimRecordOf(target);
  const atMs = target.now?.max ?? 0;
  const last = lastHeldOf(target.memory)?.state ?? null;
  const wasRunning = last === null ? victim.renewTime !== null : isRunningElection(last);
  const takenAtMs = wasRunning ? atMs - usualLeaseMs : atMs;
  const renewTime = victim.renewTime && timeAt(atMs);
  const acquireTime = victim.acquireTime && timeAt(takenAtMs);
  const record = { ...victim, renewTime, acquireTime };
  const state: LockState = {
    uid: 'held again',
    version: pods.length + 1,
    reading: { kind: 'record', record },
    stamps: renewalStampsAt(lacksManagedFields(target) ? null : serverMs(atMs)),
    createdAt: wasRunning ? serverMs(takenAtMs) : null,
    terminating: target.memory.stored?.state.terminating ?? false,
  };
  const holderPodFacts = pods.map((pod, index) => ({
    ...termMarksOf(record),
    uid: state.uid,
    version: index + 1,
    holder,
    pod: { ...pod, namespace: pod.namespace || target.lock.namespace },
  }));
  const memory = { ...memoryOfListed(state, monotonicMs(atMs)), known: { holderPodFacts, deleted: null } };
  return { ...target, memory, now: { min: atMs, max: atMs }, holderProcess: 'running' };
}

/** Ignores a lease that expired before the installation, because its holder's pod was never looked up. */
export function withoutPreInstallLease(target: TheftTarget, installedAtMs = 0): TheftTarget {
  const { stored, known } = target.memory;
  if (known.holderPodFacts.length > 0) return target;
  const { verdict } = expiryOf(stored?.state ?? null, null, { min: installedAtMs, max: installedAtMs }, 0);
  return verdict === 'expired' && !isTheftTargetHeld(target)
    ? { ...target, memory: emptyLockMemory }
    : target;
}
