/**
 * A write as the expressions of policies see it: plain values without null, so that no expression fails for an absent
 * field. Text that is absent is empty, a number that is absent 0.
 */
import { isLeaseWithDurationAndTime, type Expiry } from './expiry.ts';
import { serviceAccountOf } from './identity.ts';
import type { LockKind, LockRecord, LockWrite } from './lock.ts';
import type { LockWriteKind } from './transition.ts';

/** The election record before or after a write. Durations are in seconds. */
export interface LockRecordForCel {
  readonly held: boolean;
  readonly holder: string;
  readonly leaseDurationSeconds: number;
  readonly transitions: number;
}

/** The write, its transition, and the state of the lease before it. */
export interface LockWriteForCel {
  readonly operation: LockWrite['operation'];
  readonly transition: LockWriteKind;
  readonly lock: { readonly kind: LockKind; readonly namespace: string; readonly name: string };
  readonly before: LockRecordForCel;
  readonly after: LockRecordForCel;
  /** `elapsedSeconds` is a lower bound on the time since the last renewal. `remainingSeconds` is an upper bound on the time left. */
  readonly lease: {
    readonly state: Expiry['verdict'];
    readonly elapsedSeconds: number;
    readonly remainingSeconds: number;
  };
  /** `serviceAccount` is `namespace/name`, empty for other users; `pod` the name in a bound token. */
  readonly requester: {
    readonly username: string;
    readonly groups: readonly string[];
    readonly serviceAccount: string;
    readonly pod: string;
  };
}

export interface CelVariablesSource {
  readonly write: LockWrite;
  readonly transition: LockWriteKind;
  readonly before: LockRecord | null;
  readonly after: LockRecord | null;
  readonly expiry: Expiry;
}

/** LIMIT: users are in only a few groups. Expressions do not see groups beyond this number. */
const groupsMax = 64;
/** LIMIT: four times the longest pod name. Expressions see no more, so a writer cannot make them fail with a long identity. */
const holderLengthMax = 1_024;

export function lockWriteForCelOf({
  write,
  transition,
  before,
  after,
  expiry,
}: CelVariablesSource): LockWriteForCel {
  const { requester, lock, operation } = write;
  const account = serviceAccountOf(requester);
  return {
    operation,
    transition,
    lock: { kind: lock.kind, namespace: lock.namespace, name: lock.name },
    before: recordView(before),
    after: recordView(after),
    lease: leaseView(expiry),
    requester: {
      username: requester.username,
      groups: requester.groups.slice(0, groupsMax),
      serviceAccount: account === null ? '' : `${account.namespace}/${account.name}`,
      pod: requester.pod?.name ?? '',
    },
  };
}

function recordView(record: LockRecord | null): LockRecordForCel {
  return {
    held: record?.holder != null,
    holder: record?.holder?.slice(0, holderLengthMax) ?? '',
    leaseDurationSeconds: (record?.leaseDurationMs ?? 0) / 1_000,
    transitions: record?.transitions ?? 0,
  };
}

function leaseView(expiry: Expiry): LockWriteForCel['lease'] {
  if (!isLeaseWithDurationAndTime(expiry))
    return { state: expiry.verdict, elapsedSeconds: 0, remainingSeconds: 0 };
  const elapsedMs = Math.max(0, expiry.ageMs.min);
  return {
    state: expiry.verdict,
    elapsedSeconds: elapsedMs / 1_000,
    remainingSeconds: Math.max(0, expiry.leaseDurationMs - elapsedMs) / 1_000,
  };
}
