/** Reads one lock, what the replicas have recorded about it (the *shared facts*), and the API server's time. */
import type { KubeClient } from '../../../kube-client/client.ts';
import { HolderProcessChecker } from '../../../kube-client/holder-processes.ts';
import { lockLocation, type LockObject } from '../../../kube-client/lock-resources.ts';
import { get } from '../../../kube-client/requests.ts';
import { sampleServerTime } from '../../../kube-client/server-time.ts';
import { processLookupFor } from '../../../core/lookup.ts';
import type { PodRef, LeaseTombstone } from '../../../core/facts.ts';
import type { LockMemory } from '../../../core/memory/lock-memory.ts';
import {
  annotationLockKinds,
  type LockKind,
  type LockRef,
  type LockState,
  type LockWrite,
} from '../../../core/lock.ts';
import { readLock } from '../../../core/locks/registry.ts';
import {
  holderProcessStateOf,
  type PodProcessStatus,
  type HolderProcessState,
} from '../../../core/holder/process.ts';
import type { Interval, MonotonicMs } from '../../../core/time/time.ts';
import { LockHistoryStore } from '../../locks/lock-store.ts';
import { unknownRequester } from '../../locks/seen-write.ts';
import { recordClockSkew } from '../snapshot/clocks.ts';
import { heartbeatLocation, missingDateHeaderError, readIfPermitted } from './installation.ts';
import { readSharedFacts } from './lock-loader.ts';
import { warningIfForbidden, type ReadScope } from './read.ts';
import { foundOrNull } from '../snapshot/object-read.ts';
import { dualLockKindOf } from '../../../core/locks/dual-lock.ts';

export interface FetchedLock {
  /** Null if it does not exist. */
  readonly object: LockObject | null;
  readonly state: LockState | null;
  /** The lock as a replica would know it right after starting, without having watched a renewal. */
  readonly memory: LockMemory;
  /** The pod that lockwarden saw acquire the lock, even if the lock was deleted since. Null if unknown. */
  readonly holderPod: PodRef | null;
  readonly holderProcess: HolderProcessState;
  /** What the holder's pod reports about its process. Null if unknown. */
  readonly holderReport?: PodProcessStatus | null;
  /** The last holder of a deleted or released lock, whose lease is still protected. */
  readonly tombstone: LeaseTombstone | null;
  /** The API server's time when the lock was read. */
  readonly now: Interval;
  /** A warning if the user may not read the shared facts. */
  readonly caveat: string | null;
}

/**
 * Reads one lock and the state of its holder.
 *
 * @throws KubeError
 */
export async function fetchLock(scope: ReadScope, lock: LockRef): Promise<FetchedLock> {
  const { client, clock } = scope;
  const locks = new LockHistoryStore();
  // All reads go at once, because each round trip gives the holder time for a renewal that makes the write of `release` conflict.
  const readingFacts = readSharedFacts(scope, lock);
  const [object, [caveat = null], sample, heartbeat] = await Promise.all([
    get(client, lockLocation(lock)),
    warningIfForbidden('what lockwarden has seen of this lock is not known', readingFacts),
    sampleServerTime(client, clock),
    readIfPermitted(client, heartbeatLocation(scope.ownNamespace)),
  ]);
  if (sample === null) throw missingDateHeaderError();
  locks.addClockSample(sample);
  recordClockSkew(locks, foundOrNull(heartbeat), sample);
  const shard = caveat === null ? await readingFacts : [];

  const at = clock.monotonicMs();
  locks.open(lock);
  if (object !== null) locks.found(lock, object, at);
  for (const entry of shard) locks.applyFacts(entry.lock, entry.facts, at);
  const now = locks.serverTimeAt(at);
  if (now === null) throw missingDateHeaderError();
  return { ...(await lookUpHolderProcess(client, locks, lock, at)), object, now, caveat };
}

export type LockWithHolderProcess = Omit<FetchedLock, 'object' | 'now' | 'caveat'>;

/** Finds the pod of a lock's holder, and reads whether its process runs. For a deleted lock, it uses the pod that held it last. */
export async function lookUpHolderProcess(
  client: KubeClient,
  locks: LockHistoryStore,
  lock: LockRef,
  at: MonotonicMs,
): Promise<LockWithHolderProcess> {
  const history = locks.open(lock);
  const state = history.last?.state ?? null;
  // The store gives the last holder of a deleted lock only for a write, so make up one that changes nothing.
  const operation = state === null ? 'CREATE' : 'UPDATE';
  const write: LockWrite = {
    operation,
    lock,
    before: state,
    after: state,
    requester: unknownRequester,
    dryRun: true,
  };
  const { tombstone } = locks.factsFor(write, at);
  const currentPod = history.holderPod();
  const holderPod = currentPod ?? tombstone?.holderPod ?? null;
  const question = processLookupFor(holderPod, currentPod === null ? (tombstone?.state ?? null) : state);
  const holderReport = question && (await new HolderProcessChecker(client).report(question));
  const holderProcess =
    question === null ? 'unknown' : holderProcessStateOf(holderReport, question.holderTerm);
  return { state, memory: history.memory, holderPod, holderProcess, holderReport, tombstone };
}

/**
 * The kind of the ConfigMap or Endpoints lock of the same name that a Lease's holder also holds, as with client-go's multi-locks. A lock
 * that cannot be read counts as absent.
 */
export async function findLegacyKind(
  client: KubeClient,
  lock: LockRef,
  state: LockState | null,
): Promise<LockKind | null> {
  const states = new Map<LockKind, LockState | null>([[lock.kind, state]]);
  for (const kind of lock.kind === 'Lease' ? annotationLockKinds : []) {
    const object = await get(client, lockLocation({ ...lock, kind })).catch(() => null);
    states.set(kind, object && readLock(kind, object));
  }
  return dualLockKindOf(lock, ({ kind }) => states.get(kind) ?? null);
}
