/** What a source has seen of one write to a lock. The source says what is known, and `next` decides what that means. */
import type { LockRecord } from '../../core/lock.ts';

export interface PodBoundToToken {
  readonly namespace: string;
  readonly name: string;
  /** Identifies the pod. It includes the uid, because the pods of a StatefulSet reuse their names. */
  readonly id: string;
}

/** The client that sent a request. The user is empty if its token was not accepted. */
export interface ClientInAuditLog {
  readonly user: string;
  readonly pod: PodBoundToToken | null;
  readonly address: string;
  readonly agent: string;
}

/** Who has freed a lock. `person`: kubectl. `stranger`: another program or pod than the holder's. `deleter`: one that deleted the lock. */
export type LockReleaserKind = 'holder' | 'lockwarden' | 'person' | 'stranger' | 'deleter';

export interface LockWriteEvent {
  /** `wrote` is a write whose content the source lacks. Only `stored` has a record. */
  readonly did: 'stored' | 'wrote' | 'deleted';
  readonly record: LockRecord | null;
  /** The time of the write by the API server's clock, in Unix milliseconds. */
  readonly atMs: number;
  /** False if other writes may have been missed since the last event. */
  readonly isNext: boolean;
  /** The client that made the write. Null for a watch, which shows only results. */
  readonly client: ClientInAuditLog | null;
  /** `NAMESPACE/NAME` of the pod that the holder's identity belongs to, if that is known. */
  readonly pod: string | null;
  readonly isCreation?: boolean;
  readonly isPatch?: boolean;
  /** What a watch concludes from managedFields and from its replica's admission reviews, because it has no client and no exact times. */
  readonly watched?: {
    readonly by: LockReleaserKind;
    readonly isClockOff: boolean;
    /** For a takeover: whether the lease before it was live. */
    readonly wasLive: boolean | null;
  };
}

/** Whether two requests come from one client. Tokens tell pods apart. Without them, the address and the user agent must do. */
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

/** The candidates of a lock usually share a ServiceAccount, and the tools that set labels have their own. */
export function isSameUser(a: ClientInAuditLog | null, b: ClientInAuditLog | null): boolean {
  return a?.user === b?.user;
}

/** SOURCE: the field managers of failover/release.ts, `lockwarden release` and kubectl, which are also their user agents. */
export function classifyNonHolderFieldManager(manager: string): 'lockwarden' | 'person' | 'stranger' {
  return /^lockwarden\b/.test(manager) ? 'lockwarden' : /^kubectl\b/.test(manager) ? 'person' : 'stranger';
}

export function isKubectlOrLockwarden(manager: string): boolean {
  return classifyNonHolderFieldManager(manager) !== 'stranger';
}
