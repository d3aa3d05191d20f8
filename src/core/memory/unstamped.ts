/**
 * Dates a renewal of a lock without managedFields, for the replicas that did not check it. The API server never stamps the writes to a lock
 * that was created empty. The arrival of the watch event does not date the renewal either, because a watch can be late.
 */
import type { LockState } from '../lock.ts';
import { lockRecordOf } from '../time/stamps.ts';
import { stampResolutionMs, type Interval, type MonotonicMs, type ServerMs } from '../time/time.ts';
import type { ResourceVersion } from './resource-version.ts';
import type { LockStateSource, ObservedStoredLock } from './stored.ts';

/**
 * The latest stamped renewals of any lock, oldest first. Resource versions order all writes, so these date the writes to other locks,
 * whatever their holders' clocks say. lockwarden's own Leases give one every few seconds.
 */
export type Landmarks = readonly { readonly version: ResourceVersion; readonly stampedAt: ServerMs }[];

/** LIMIT: each is from another second, and two working watches are only milliseconds apart. */
const landmarksMax = 4;

/** Adds a renewal that the watch has just shown. Returns `known` itself if it has no stamp, or one of the same second as the last. */
export function withLandmark(
  known: Landmarks,
  { version, stampedAt }: Pick<ObservedStoredLock, 'version' | 'stampedAt'>,
): Landmarks {
  if (stampedAt === null || stampedAt === known.at(-1)?.stampedAt) return known;
  return [...known.slice(1 - landmarksMax), { version, stampedAt }];
}

/** A stored state of a lock, and when and how a replica saw it. */
export interface Sighting {
  readonly state: LockState;
  readonly source: LockStateSource;
  readonly at: MonotonicMs;
  readonly serverNow: Interval | null;
  readonly landmarks?: Landmarks;
}

/**
 * The earliest moment at which a new renewal without stamps was stored, on the monotonic clock. -Infinity if nothing dates it. It is never
 * before the previous renewal, so setting the renew time back does not age the lease.
 */
export function unstampedRenewalSince(
  sighting: Sighting,
  previous: ObservedStoredLock | null = null,
): number {
  const { state, at, serverNow } = sighting;
  if (state.stamps.count > 0 || serverNow === null) return -Infinity;
  const momentOf = (serverMs: number): number => at - Math.max(0, serverNow.max - serverMs);
  const byLandmark = momentOf(lastLandmarkBefore(sighting));
  const byRenewTime = momentOf(believedRenewTime(sighting, serverNow));
  const byHolder = Math.min(byRenewTime, momentByInterval(state, previous));
  return Math.max(previous?.since.min ?? -Infinity, byLandmark, byHolder);
}

/** A list gets no landmark, because its version may be that of a later write, such as a new label. */
function lastLandmarkBefore({ state, source, landmarks = [] }: Sighting): number {
  if (source !== 'watch') return -Infinity;
  return landmarks.findLast(({ version }) => version < (state.version ?? 0))?.stampedAt ?? -Infinity;
}

/**
 * The holder's own renew time. A clock that is ahead cannot lengthen the lease by more than the delay of the watch. But a list may come at
 * any time after the renewal, so there such a clock is not believed.
 */
function believedRenewTime({ state, source }: Sighting, serverNow: Interval): number {
  const recorded = lockRecordOf(state)?.renewTime?.at ?? -Infinity;
  const isAhead = recorded > serverNow.max + stampResolutionMs;
  return isAhead && source !== 'watch' ? -Infinity : recorded;
}

/**
 * Dates a renewal by how far the holder has moved its renew time, which does not depend on how far its clock is ahead. Infinity without a
 * dated renewal of the same holder.
 */
function momentByInterval(state: LockState, previous: ObservedStoredLock | null): number {
  const now = lockRecordOf(state);
  if (previous === null || previous.holder !== now?.holder) return Infinity;
  const then = lockRecordOf(previous.state);
  const intervalMs = (now.renewTime?.at ?? Infinity) - (then?.renewTime?.at ?? -Infinity);
  return previous.since.min === -Infinity ? Infinity : previous.since.min + intervalMs;
}
