/** Works out since when the holder of a lock has held it. Pure. */
import { listAt, objectAt, type JsonObject } from '../../general/json.ts';
import type { LockHistory } from '../../inspect/locks/lock-history.ts';
import type { LockLogEntry } from '../../inspect/logs/entry.ts';
import { withoutFailedCreations } from '../../inspect/logs/sightings.ts';

/**
 * The later of the takeover that was watched or logged, and the lock's `acquireTime`. Null if neither is known. A client may take a lock
 * without changing `acquireTime`, which is then the former holder's.
 */
export function heldSinceMs(
  holder: string,
  { record, last }: Pick<LockHistory, 'record' | 'last'>,
  entries: readonly LockLogEntry[],
): number | null {
  const isInherited = last !== null && isAcquireTimeInherited(last.object);
  const acquiredMs = isInherited ? null : record?.acquireTime?.at;
  const known = [acquiredMs, takenAtMs(holder, entries)].filter((ms) => ms != null);
  return known.length === 0 ? null : Math.max(...known);
}

/** When the holder last took the lock. Null if no entry shows that, or a later one shows that it lost the lock. */
function takenAtMs(holder: string, entries: readonly LockLogEntry[]): number | null {
  const change = withoutFailedCreations(entries)
    .filter((entry) => entry.kind === 'change')
    .toSorted((a, b) => a.atMs - b.atMs)
    .findLast(({ record }) => (record.holder === holder) !== (record.newHolder === holder));
  return change?.record.newHolder === holder ? change.atMs : null;
}

/** Whether managedFields show that the program which wrote a Lease's holder did not write its `acquireTime`. */
function isAcquireTimeInherited(lease: JsonObject): boolean {
  const owned = listAt(lease, 'metadata', 'managedFields').map((entry) =>
    objectAt(entry, 'fieldsV1', 'f:spec'),
  );
  const owners = owned.filter((fields) => 'f:acquireTime' in fields);
  return owners.length > 0 && !owners.some((fields) => 'f:holderIdentity' in fields);
}
