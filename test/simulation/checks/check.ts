/** The events that a check can follow. */
import type { KubeRequest } from '../../../src/kube-client/client.ts';
import { canaryWarning } from '../../../src/core/names/canary.ts';
import { jsonValueAt, listAt, textAt } from '../../../src/general/json.ts';
import type { ApiNode } from '../api-node.ts';
import type { Verdict } from '../api-server/admission.ts';
import type { Attempt } from '../api-server/api-server.ts';
import type { Actor } from '../cluster.ts';
import type { Reading } from '../dialects.ts';
import type { Ledger } from '../ledger.ts';
import type { LogLine, Replica } from '../replica.ts';
import type { Workload } from '../workload.ts';

/** A write, with the verdict of lockwarden's webhooks and admission policies. */
export interface Write {
  readonly attempt: Attempt;
  readonly actor: Actor;
  /** The API server that it went through. */
  readonly node: ApiNode;
  readonly startedAt: number;
  readonly verdict: Verdict;
}

/** A write to the lock of a workload. It may be a dry run. */
export interface LockWrite extends Write {
  readonly workload: Workload;
  readonly ledger: Ledger;
  readonly before: Reading;
  readonly after: Reading;
}

export interface Check {
  sent?(actor: Actor, request: KubeRequest): void;
  judged?(write: Write): void;
  stored?(write: Write): void;
  lockJudged?(write: LockWrite): void;
  lockStored?(write: LockWrite): void;
  logged?(replica: Replica, line: LogLine): void;
  eachSecond?(): void;
  converged?(): void;
}

/** The resolution of stamps, and a second for the two writes that are compared. This much is open besides the tolerance. */
export const impreciseMs = 2_000;

export const standInWakesMs = 11_000;

export const garbageCollector = 'system:serviceaccount:kube-system:generic-garbage-collector';

export function isStamped({ attempt }: Write): boolean {
  return listAt(attempt.oldObject, 'metadata', 'managedFields').length > 0;
}

/** The time of a thief's own stamp. Empty if it has none, or shares the holder's field manager. */
export function stampOfThief({ manager }: Actor, object: unknown): string {
  const stamps = manager === 'controller' ? [] : listAt(object, 'metadata', 'managedFields');
  return textAt(
    stamps.find((each) => textAt(each, 'manager') === manager),
    'time',
  );
}

/** Whether the stand-in counts from the holder's own renew time, and that is behind. */
export function misleadsStandIn(lease: unknown, { latest }: Ledger): boolean {
  const ownsBoth = (entry: unknown): boolean =>
    jsonValueAt(entry, 'fieldsV1', 'f:metadata') !== undefined &&
    jsonValueAt(entry, 'fieldsV1', 'f:spec', 'f:renewTime') !== undefined;
  return (latest?.clockErrorMs ?? 0) < -1_000 && listAt(lease, 'metadata', 'managedFields').some(ownsBoth);
}

export function isLease({ attempt }: Write): boolean {
  return attempt.resource.kind === 'Lease';
}

export function isAnswered({ verdict }: Write): boolean {
  return verdict.calls.some((each) => typeof each !== 'string');
}

/** Whether a webhook has rejected the canary of a replica, or said that it would. */
export function isProof({ attempt, actor, verdict }: Write): boolean {
  const isCanary = attempt.dryRun && actor.role === 'lockwarden';
  return (
    isCanary &&
    verdict.calls.some(
      (each) => typeof each !== 'string' && (!each.allowed || each.warnings?.includes(canaryWarning)),
    )
  );
}

/** Whether no other write was stored during admission. */
export function isCurrent({ workload, attempt }: LockWrite): boolean {
  return workload.storedAs(attempt.resource.kind) === attempt.oldObject;
}

/** The rule that rejected the write, if any. */
export function reasonOf(write: Write): string | undefined {
  return /\[lockwarden \w+ (\w+)/.exec(rejectionOf(write))?.[1];
}

/** Empty if the write was admitted. */
export function rejectionOf({ verdict }: Write): string {
  return textAt(verdict.rejection?.body, 'message');
}
