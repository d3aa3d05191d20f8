/**
 * Describes one write to a lock as a watch or a log shows it. The description has only what the source knows; history.ts decides whether
 * the write is a renewal, a release or a takeover.
 */
import type { LockRecord } from '../../core/lock.ts';

export interface PodBoundToToken {
  readonly namespace: string;
  readonly name: string;
  /** A unique key of the pod. The key includes the pod's uid, because the pods of a StatefulSet reuse their names. */
  readonly id: string;
}

/** The client that sent a request, as an audit log shows it. `user` is empty if the API server did not accept the client's token. */
export interface ClientInAuditLog {
  readonly user: string;
  readonly pod: PodBoundToToken | null;
  readonly address: string;
  readonly agent: string;
}

/**
 * The kind of client that released or deleted a lock. `person` is kubectl, `stranger` is a program or pod other than the holder, and
 * `deleter` is a client other than the holder that deleted the lock.
 */
export type LockReleaserKind = 'holder' | 'lockwarden' | 'person' | 'stranger' | 'deleter';

export interface LockWriteEvent {
  /** The kind of write: `stored` if the new lock `record` is known, `wrote` if the audit log lacks the request body. */
  readonly did: 'stored' | 'wrote' | 'deleted';
  readonly record: LockRecord | null;
  /** The time of the write to the lock by the API server's clock, in Unix milliseconds. */
  readonly atMs: number;
  /** False if the watch or log may have missed writes to the lock just before this one. */
  readonly isNext: boolean;
  /** The client that made the write. Null if the write was seen through a watch, which shows only the resulting object. */
  readonly client: ClientInAuditLog | null;
  /** The pod that the holder identity in the written lock belongs to, as `NAMESPACE/NAME`; null if it is not known. */
  readonly pod: string | null;
  readonly isCreation?: boolean;
  readonly isPatch?: boolean;
  /**
   * Set for a write that was seen through a watch, which shows neither the client nor exact times. It holds what the replica inferred
   * instead from managedFields and from the admission requests that it handled.
   */
  readonly watched?: {
    readonly by: LockReleaserKind;
    readonly isClockOff: boolean;
    /** If the write is a takeover, whether the previous holder's lease was still unexpired; null otherwise, or if that is unknown. */
    readonly wasLive: boolean | null;
  };
}

/** Whether two audited requests come from one client, by the pods in their tokens, or else by address and user agent. */
export function isSameClient(known: ClientInAuditLog | null, client: ClientInAuditLog | null): boolean {
  if (known === null || client === null) return false;
  if (client.pod !== null || (known.pod !== null && client.user !== ''))
    return client.pod?.id === known.pod?.id;
  return (
    client.address === known.address &&
    client.agent === known.agent &&
    (client.user === '' || client.user === known.user)
  );
}

/**
 * Whether two clients authenticate as the same Kubernetes user. That tells candidates from other writers: the candidates of a lock usually
 * share a ServiceAccount, and tools that set labels have their own.
 */
export function isSameUser(a: ClientInAuditLog | null, b: ClientInAuditLog | null): boolean {
  return a?.user === b?.user;
}

/**
 * Classifies a field manager or user agent other than the holder's as lockwarden, kubectl (`person`) or another program (`stranger`).
 * SOURCE: the field managers of failover/release.ts, `lockwarden release` and kubectl, which are also their user agents.
 */
export function classifyNonHolderFieldManager(manager: string): 'lockwarden' | 'person' | 'stranger' {
  return /^lockwarden\b/.test(manager) ? 'lockwarden' : /^kubectl\b/.test(manager) ? 'person' : 'stranger';
}

export function isKubectlOrLockwarden(manager: string): boolean {
  return classifyNonHolderFieldManager(manager) !== 'stranger';
}
