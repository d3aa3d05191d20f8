/**
 * Reports the stuck locks that only the lock object reveals: a leader annotation that nobody can parse, and a lock that never expires and
 * has no living leader. Pure.
 */
import { describeLock, hasRecordInAnnotation, type LockRef, type LockState } from '../../../core/lock.ts';
import type { JsonObject } from '../../../general/json.ts';
import {
  deadHolderReportsOf,
  type DeadHolderReport,
  type DurationlessLock,
} from '../../../core/locks/durationless-holders.ts';
import { storedRecordOf } from '../../../core/locks/lock-object.ts';
import { formatStep, inlineStep } from '../../../text/print/advice.ts';
import { printable } from '../../../text/print/text.ts';
import { capitalised } from '../../../text/print/words.ts';
import { brokenRecordAdvice } from '../../diagnosis/remedies/advice.ts';
import type { LockLossIncident } from '../../diagnosis/incidents/incident.ts';
import { evidenceLengthMax, type LockLossCause, type DiagnosisFact } from '../../../symptoms/loss.ts';

/** LIMIT: a lock with an ambiguous annotation is stuck after this long without a write. Slow leaders renew once a minute. */
const quietMs = 75_000;
/** LIMIT: candidates of Apache Camel and Spring learn at once that their ConfigMap or Endpoints is free, and take it within this time. */
const handoverMs = 10_000;

/**
 * The incident for a lock whose leader annotation cannot be read; otherwise null. lockwarden also calls an annotation unreadable if two
 * clients would read it differently. That is no incident as long as the lock is being renewed.
 */
export function brokenRecordIncident(
  lock: LockRef,
  { state, object }: { readonly state: LockState; readonly object: JsonObject },
  nowMs: number,
): LockLossIncident | null {
  if (state.reading.kind !== 'unreadable' || !hasRecordInAnnotation(lock.kind)) return null;
  const writtenMs = lastWriteOf(state);
  if (storedRecordOf(lock.kind, object) !== null && nowMs - (writtenMs ?? nowMs) < quietMs) return null;
  const evidence = `Its record cannot be read: ${printable(state.reading.why, evidenceLengthMax)}.`;
  const advice = brokenRecordAdvice(describeLock(lock));
  return ongoingIncident(lock, { cause: 'BrokenRecord', evidence: [evidence], advice }, writtenMs, nowMs);
}

/**
 * The incidents of a lock without a duration: it stays free, or its holder's pod has ended. Empty if it has a living holder. `facts` may
 * tell how and when the pod ended.
 */
export function durationlessIncidents(
  found: DurationlessLock,
  facts: readonly DiagnosisFact[],
  nowMs: number,
): readonly LockLossIncident[] {
  const { lock, program, holders, state } = found;
  const neverExpires = `This lock of ${program} has no lease, so it does not expire.`;
  const freedMs = lastWriteOf(state);
  // Leases without a duration are mutexes, which are free most of the time.
  if (holders.length === 0 && hasRecordInAnnotation(lock.kind) && nowMs - (freedMs ?? 0) >= handoverMs) {
    const advice = `A pod takes it only while it is ready: ${inlineStep`kubectl -n ${lock.namespace} get pods`}. If the program was removed, delete the ConfigMap.`;
    const evidence = [`This lock of ${program} names no leader.`];
    return [ongoingIncident(lock, { cause: 'NoCandidate', evidence, advice }, freedMs, nowMs)];
  }
  return deadHolderReportsOf(found, formatStep).map((dead) => {
    const pod = `${dead.pod.namespace}/${dead.pod.name}`;
    const factsOfPod = facts.filter((fact) => 'pod' in fact && fact.pod === pod);
    const { cause, atMs } = causeOfHoldersEnd(dead, factsOfPod);
    const evidence = [`${capitalised(dead.evidence)}.`, neverExpires];
    return { ...ongoingIncident(lock, { cause, evidence, advice: dead.remedy }, atMs, nowMs), pod };
  });
}

function causeOfHoldersEnd(
  { end }: DeadHolderReport,
  facts: readonly DiagnosisFact[],
): { readonly cause: LockLossCause; readonly atMs: number | null } {
  const deletion = facts.find((fact) => fact.kind === 'deleted');
  if (deletion !== undefined || end === 'deleted')
    return { cause: 'PodDeleted', atMs: deletion?.fromMs ?? null };
  const last = facts.filter((fact) => fact.kind === 'ended').sort((a, b) => b.atMs - a.atMs)[0];
  if (last === undefined || last.exitCode === 0) return { cause: 'NoCandidate', atMs: last?.atMs ?? null };
  return { cause: last.reason === 'OOMKilled' ? 'OutOfMemory' : 'Crashed', atMs: last.atMs };
}

function lastWriteOf({ stamps }: LockState): number | null {
  const latestMs = Math.max(0, ...stamps.entries.map(({ at }) => at ?? 0));
  return latestMs === 0 ? null : latestMs;
}

function ongoingIncident(
  ref: LockRef,
  words: Pick<LockLossIncident, 'cause' | 'evidence' | 'advice'>,
  sinceMs: number | null,
  nowMs: number,
): LockLossIncident {
  const lock = describeLock(ref);
  return {
    lock,
    time: new Date(sinceMs ?? nowMs).toISOString(),
    holder: null,
    pod: null,
    nextHolder: null,
    ledAgain: null,
    failedUntil: null,
    leaderlessMs: sinceMs === null ? null : Math.max(0, Math.round(nowMs - sinceMs)),
    ongoing: true,
    group: lock,
    ...words,
    remedy: null,
  };
}
