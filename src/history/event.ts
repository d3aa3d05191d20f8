/**
 * One write to a lock, with only what its source knows. history.ts decides whether it is a renewal, a release or a takeover.
 *
 * A write is "without content" if the audit log lacks its request body.
 */
import type { LockRecord } from '../core/lock.ts';

export interface PodBoundToToken {
  readonly namespace: string;
  readonly name: string;
  /** Identifies the pod. It includes the uid, because the pods of a StatefulSet reuse their names. */
  readonly id: string;
}

/** The sender of a request. `user` is empty if the API server did not accept the token. */
export interface AuditedClient {
  readonly user: string;
  readonly pod: PodBoundToToken | null;
  readonly address: string;
  readonly agent: string;
}

/**
 * Who released a lock. `person` is kubectl. `stranger` is another program or pod than the holder, and `deleter` is one that deleted the
 * lock.
 */
export type LockReleaserKind = 'holder' | 'lockwarden' | 'person' | 'stranger' | 'deleter';

export interface LockWriteEvent {
  /** What the write did. `stored`: it stored `record`. `wrote`: it is a write without content, so `record` is null. */
  readonly did: 'stored' | 'wrote' | 'deleted';
  readonly record: LockRecord | null;
  /** When the write was made, by the API server's clock, in Unix milliseconds. For an admission request, the time is monotonic. */
  readonly atMs: number;
  /** Whether this write directly follows the previous one; false if the source may have missed writes in between. */
  readonly isNext: boolean;
  /** The sender; null for a watch. */
  readonly client: AuditedClient | null;
  /** The holder's pod, as `NAMESPACE/NAME`; null if it is not known. */
  readonly pod: string | null;
  readonly isCreation?: boolean;
  readonly isPatch?: boolean;
  /**
   * What a replica infers about a watched write, from managedFields and its admission requests. A watch shows neither the client nor exact
   * times.
   */
  readonly watched?: {
    readonly by: LockReleaserKind;
    /** The user of a release or deletion by a stranger, if this replica has checked it. */
    readonly user?: string | undefined;
    readonly isClockOff: boolean;
    /** For a takeover, whether the old lease was unexpired; null otherwise, or if that is unknown. */
    readonly wasLive: boolean | null;
  };
}

/** Whether two requests come from the same client. It compares the pods in the tokens, or else the addresses and user agents. */
export function isSameClient(known: AuditedClient | null, client: AuditedClient | null): boolean {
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
 * Whether two clients have the same user. That tells candidates from other writers: candidates usually share a ServiceAccount, and tools
 * that set labels have their own.
 */
export function isSameUser(a: AuditedClient | null, b: AuditedClient | null): boolean {
  return a?.user === b?.user;
}

/**
 * Tells who is behind a field manager or user agent other than the holder's.
 * SOURCE: the field managers of failover/release.ts, `lockwarden release` and kubectl, which are also their user agents.
 */
export function classifyManager(manager: string): 'lockwarden' | 'person' | 'stranger' {
  if (/^lockwarden\b/.test(manager)) return 'lockwarden';
  return /^kubectl\b/.test(manager) ? 'person' : 'stranger';
}

export function isKubectlOrLockwarden(manager: string): boolean {
  return classifyManager(manager) !== 'stranger';
}
