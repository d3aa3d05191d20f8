/**
 * Says for `locks` and `explain` how failover would go if a lock's holder died.
 *
 * INVARIANT: an answer is null if it depends on something that could not be read.
 */
import { describeLock, type LockRef, type LockState } from '../../core/lock.ts';
import { stampResolutionMs } from '../../core/time/time.ts';
import { mayNotPatchMessage } from './blockers.ts';
import { lastRenewalStamp } from '../../core/time/stamps.ts';
import { forecastFailover } from './outlook.ts';
import { isSuspendedIn } from '../../features/protection/protection.ts';
import { releasesEarly } from '../../policy/effective.ts';
import { defaultDeadHolder } from '../../policy/policy.ts';
import type {
  ClusterSnapshot,
  FailoverForecasts,
  HolderDetails,
} from '../../inspect/cluster/snapshot/snapshot.ts';
import { isReleaseDenied } from '../../inspect/cluster/snapshot/loaded-policies.ts';
import type { FailoverForecast } from '../../policy/dead-holder.ts';
import { dualLockKindOf } from '../../core/locks/dual-lock.ts';
import { readReleaseStop } from './stop.ts';
import type { PolicyStore } from '../../policy/store.ts';
import type { LockLoader } from '../../inspect/cluster/reading/lock-loader.ts';
import type { ClusterReader } from '../../inspect/cluster/reading/cluster-reader.ts';
import { HolderFenceChecker } from './fences.ts';
import type { FenceCheckResult } from './plan.ts';
import { nullOnKubeError } from '../../kube-client/errors.ts';

/** What an early release depends on, beyond a snapshot. */
export interface ReleaseFacts {
  /** Why early releases have been stopped in a namespace, or null if they have not. Absent if that was not read. */
  readonly stops: ReadonlyMap<string, string | null>;
  /** Whether a fence rejects the late writes of each lock's holder. Read only for `ReleaseSilent`. */
  readonly fencing: ReadonlyMap<string, FenceCheckResult | null>;
}

export async function readForecasts(
  reading: ClusterReader,
  loader: LockLoader,
  store: PolicyStore,
  holders: ReadonlyMap<string, HolderDetails>,
): Promise<FailoverForecasts> {
  const stops = await reading.attempt(stopsUnread, readReleaseStops(reading, loader, store));
  const silent = loader.holders().filter(({ lock }) => {
    const wasRead = holders.get(describeLock(lock))?.report !== undefined;
    return wasRead && store.effectiveFor(lock)?.deadHolder.action === 'ReleaseSilent';
  });
  const checks = silent.map(
    async ({ lock }) => [describeLock(lock), await checkFences(reading, loader, lock)] as const,
  );
  const facts = { stops: stops ?? new Map(), fencing: new Map(await Promise.all(checks)) };
  return (snapshot, lock) => failoverIn(snapshot, lock, facts);
}

async function checkFences(
  reading: ClusterReader,
  { locks }: LockLoader,
  lock: LockRef,
): Promise<FenceCheckResult | null> {
  const holder = locks.get(lock)?.record?.holder ?? null;
  const pod = locks.holderPod(lock);
  if (holder === null || pod === null) return null;
  const { signal } = new AbortController();
  return nullOnKubeError(new HolderFenceChecker(reading).of({ lock, holder, pod }, signal));
}

/** Forecasts the failover if a lock's holder died. Null if that is not known, or if nobody holds the lock. */
export function failoverIn(
  snapshot: ClusterSnapshot,
  lock: LockRef,
  { stops, fencing }: ReleaseFacts,
): FailoverForecast | null {
  const { locks, context } = snapshot;
  const stateOf = (each: LockRef): LockState | null => locks.get(each)?.last?.state ?? null;
  const state = stateOf(lock);
  if (state === null || context.policies.errors.length > 0) return null;
  const effective = context.policies.store.effectiveFor(lock);
  const release = releasesEarly(effective)
    ? earlyReleaseIn(snapshot, lock.namespace, stops)
    : { obstacle: null };
  if (release === 'unknown') return null;
  const { obstacle } = release;
  const needsFacts = (effective?.deadHolder.action ?? 'Wait') !== 'Wait' && obstacle === null;
  if (needsFacts && !context.hasFacts) return null;
  // A release depends on the holder's containers and fences.
  const areHolderDetailsUnread =
    context.holderDetails !== undefined &&
    context.holderDetails.get(describeLock(lock))?.report === undefined;
  if (needsFacts && releasesEarly(effective) && areHolderDetailsUnread) return null;
  // If the holder is alive, the gap until its next renewal is at least the age of its last one.
  const ageMs = snapshot.objects.nowMs - (lastRenewalStamp(state) ?? Infinity) - stampResolutionMs;
  return forecastFailover({
    kind: lock.kind,
    state,
    pod: locks.holderPod(lock),
    deadHolder: effective?.deadHolder ?? defaultDeadHolder,
    obstacle,
    gapMs: Math.max(0, ageMs, ...(locks.get(lock)?.term?.gapsMs ?? [])),
    olderKind: dualLockKindOf(lock, stateOf),
    fencing: fencing.get(describeLock(lock)) ?? null,
    ...context.holderDetails?.get(describeLock(lock)),
  });
}

/**
 * Whether a dead holder's lock would be released early. The `obstacle` says why not, and is null if it would. A namespace whose stop
 * was not read is `unknown`.
 */
function earlyReleaseIn(
  { own, objects, context }: ClusterSnapshot,
  namespace: string,
  stops: ReleaseFacts['stops'],
): { readonly obstacle: string | null } | 'unknown' {
  if (own.state === 'Suspended') return { obstacle: 'lockwarden is suspended' };
  if (isSuspendedIn(own.installation, namespace)) return { obstacle: 'its namespace is suspended' };
  if (objects.configuration.kind === 'missing')
    return { obstacle: 'lockwarden is not installed, or is turned off' };
  if (own.doubt !== null || own.state === 'Elsewhere') return 'unknown';
  if (own.state === 'Down') return { obstacle: 'lockwarden does not answer' };
  const stop = stops.get(namespace) ?? null;
  if (stop !== null) return { obstacle: stop };
  if (isReleaseDenied(context.policies, namespace)) return { obstacle: mayNotPatchMessage(namespace) };
  return stops.has(namespace) ? { obstacle: null } : 'unknown';
}

/** LIMIT: each namespace takes a request. For further ones, no early release is predicted. */
const releaseStopsMax = 100;

const stopsUnread = 'whether early releases are stopped is not known';

/** Reads why early releases have been stopped, in each namespace where a policy turns them on. @throws KubeError */
async function readReleaseStops(
  { client, ownNamespace }: ClusterReader,
  loader: LockLoader,
  store: PolicyStore,
) {
  const released = loader.holders().filter(({ lock }) => releasesEarly(store.effectiveFor(lock)));
  const namespaces = [...new Set(released.map(({ lock }) => lock.namespace))].slice(0, releaseStopsMax);
  const stops = new Map<string, string | null>();
  for (const each of namespaces) stops.set(each, await readReleaseStop(client, ownNamespace, each));
  return stops;
}
