/** Collects what the log and the stored locks say about the clients of each lock. */
import type { LockRecord, LockRef, Requester } from '../../core/lock.ts';
import { builtInDefaults } from '../../core/settings.ts';
import { isAppointment, mayNameAnother, type HolderWrite } from '../../inspect/locks/candidacy.ts';
import {
  loggedLockKey,
  type LoggedHolderChange,
  type LoggedLockName,
  type LoggedViolation,
} from '../../inspect/logs/entry.ts';
import { keptEntriesMax } from '../../inspect/logs/newest.ts';
import { setInLruMap } from '../../general/lru.ts';
import { isProvenExempt } from '../../enforcing/rejections.ts';
import { loggedRequesterOf, type EnforcedLock } from '../../enforcing/requirements.ts';

export class SeenClients {
  readonly #lastByUser = new Map<string, LoggedHolderChange>();
  readonly #takenByIdentity = new Map<string, LoggedHolderChange>();
  readonly #takersByLock = new Map<string, Map<string, HolderWrite>>();
  readonly #lastEndByLock = new Map<string, LoggedHolderChange>();
  readonly #lastExemptByUser = new Map<string, LoggedViolation>();
  readonly #durations = new Map<string, { readonly atMs: number; readonly ms: number | null }>();

  /** How each user last took each lock, and last freed it. Earlier writes may come from a version that has been replaced. */
  get lastChanges(): readonly LoggedHolderChange[] {
    return [...this.#lastByUser.values()];
  }

  /** Whether `lastChanges` may have lost its oldest entries. */
  get isFull(): boolean {
    return this.#lastByUser.size >= keptEntriesMax;
  }

  addChange(change: LoggedHolderChange): void {
    const { record, atMs } = change;
    const { holder, newHolder, requester, leaseDurationMs } = record;
    keepNewest(this.#lastByUser, keyOf(record, requester, newHolder === null), change);
    if (newHolder !== null) keepNewest(this.#takenByIdentity, keyOf(record, newHolder), change);
    if (newHolder !== null && !isEarlyTakeover(change)) {
      const byUser = this.#takersByLock.get(keyOf(record)) ?? new Map<string, HolderWrite>();
      const write = {
        requester,
        pod: record.pod,
        fieldManager: record.fieldManager,
        wouldBeHolder: newHolder,
      };
      // A user stays elected, even if it later writes another's identity.
      byUser.set(JSON.stringify([requester, mayNameAnother(write)]), write);
      setInLruMap(this.#takersByLock, keyOf(record), byUser, keptEntriesMax);
    }
    if (holder !== null) keepNewest(this.#lastEndByLock, keyOf(record), change);
    // The lease duration in a logged change is that of the previous holder.
    if (holder !== null) keepNewest(this.#durations, keyOf(record, holder), { atMs, ms: leaseDurationMs });
  }

  /** Notes a write of an exempt user, because only its record shows any of a person's groups. */
  addExemptWrite(write: LoggedViolation): void {
    keepNewest(this.#lastExemptByUser, keyOf(write.record, write.record.requester), write);
  }

  /** Whether a user has written to the lock under an exemption that still applies. */
  isStillExempt(username: string, enforced: EnforcedLock): boolean {
    const { lock } = enforced;
    const write = this.#lastExemptByUser.get(keyOf({ ...lock, lockKind: lock.kind }, username));
    return write !== undefined && isProvenExempt(write.record, enforced);
  }

  /** Notes the lease duration of a present holder. It counts as newer than any logged one. */
  addHolder(lock: LockRef, { holder, leaseDurationMs }: LockRecord): void {
    const key = keyOf({ ...lock, lockKind: lock.kind }, holder);
    keepNewest(this.#durations, key, { atMs: Infinity, ms: leaseDurationMs });
  }

  /** How users last wrote a holder into the lock when it was free or expired. */
  takersOf(lock: LoggedLockName): readonly HolderWrite[] {
    return [...(this.#takersByLock.get(keyOf(lock))?.values() ?? [])];
  }

  /** The users that took the lock for themselves when it was free or expired. `pods` are known to have held it, perhaps before the log. */
  electedTo(lock: LoggedLockName, pods: readonly string[] = []): readonly HolderWrite[] {
    const writes = this.takersOf(lock);
    const all = [...pods, ...writes.flatMap(({ pod }) => pod ?? [])];
    return writes.filter((write) => !isAppointment(write, all));
  }

  hasChangedHands(lock: LockRef): boolean {
    return this.#lastEndByLock.has(keyOf({ ...lock, lockKind: lock.kind }));
  }

  durationMsOf(lock: LoggedLockName, identity: string | null): number | null {
    return this.#durations.get(keyOf(lock, identity))?.ms ?? null;
  }

  /** The user that last took the lock as `identity`. Null if the log has no such write, or if that user appointed somebody else. */
  loggedRequesterOf(lock: LockRef, identity: string): Requester | null {
    const change = this.#takenByIdentity.get(keyOf({ ...lock, lockKind: lock.kind }, identity));
    if (change === undefined) return null;
    const { record } = change;
    const pods = this.electedTo(record).flatMap(({ pod }) => pod ?? []);
    return isAppointment({ ...record, wouldBeHolder: identity }, pods) ? null : loggedRequesterOf(record);
  }
}

function isEarlyTakeover({
  record: { transition, elapsedMaxMs, leaseDurationMs },
}: LoggedHolderChange): boolean {
  const leftMs = (leaseDurationMs ?? 0) - (elapsedMaxMs ?? Infinity);
  return transition === 'takeover' && leftMs > builtInDefaults.toleranceMs;
}

function keyOf(lock: LoggedLockName, ...more: readonly unknown[]): string {
  return JSON.stringify([loggedLockKey(lock), ...more]);
}

function keepNewest<T extends { readonly atMs: number }>(map: Map<string, T>, key: string, value: T): void {
  if (value.atMs >= (map.get(key)?.atMs ?? 0)) setInLruMap(map, key, value, keptEntriesMax);
}
