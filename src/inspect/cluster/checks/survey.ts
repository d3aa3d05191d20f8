/** Counts a cluster's locks by their protection against theft. Locks whose protection is not known are not counted. Pure. */
import { emptyLockMemory } from '../../../core/memory/lock-memory.ts';
import { describeLock } from '../../../core/lock.ts';
import { builtInDefaults } from '../../../core/settings.ts';
import {
  describeGap,
  gapKey,
  type GapDescription,
  type ProtectionGap,
} from '../../../features/protection/gaps.ts';
import {
  emptyProtectionCounts,
  protectionOf,
  type ProtectionCounts,
  type ProtectionState,
} from '../../../features/protection/protection.ts';
import { builtInSettings } from '../../../policy/built-in.ts';
import { anyLock } from '../../../policy/weakening.ts';
import { exposingGapsOf, type LockRow } from '../rows/lock-rows.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';
import { setByRemark, type LockGaps } from './weakening-policies.ts';

/** Locks that can be stolen for the same reason. The text is worded for the first. */
interface StealableLockGroup extends GapDescription {
  readonly cause: ProtectionGap['cause'];
  readonly locks: readonly string[];
}

export interface LockSurvey {
  /** The protection of a Lease that no policy selects by name or namespace. For a team, that of a new Lease in its namespace. */
  readonly byDefault: ProtectionState;
  readonly locks: ProtectionCounts;
  /**
   * The locks that are excluded on purpose by the built-in defaults or the component leases-only, or only observed. `locks` counts them
   * too.
   */
  readonly leftOut: ProtectionCounts;
  /** The excluded locks of add-ons in `kube-system` that a policy could protect. */
  readonly addOns: readonly string[];
  /** The ConfigMap and Endpoints locks that are in use, and that the component leases-only excludes. Absent without it. */
  readonly olderLocks?: readonly string[];
  /** The locks without a lease to enforce: unlike `leaseless` of a row, untimed ones as well as durationless ones. `locks` counts them too. */
  readonly leaseless: ProtectionCounts;
  /**
   * The locks that can be stolen, by reason. Suspended locks are left out, and all locks while lockwarden is not called, because those
   * reasons are reported by themselves.
   */
  readonly exposed: readonly StealableLockGroup[];
}

export function surveyLocks(snapshot: ClusterSnapshot, rows: readonly LockRow[]): LockSurvey {
  const { installation } = snapshot.own;
  const isChecking = installation.webhook === 'called';
  const locks = emptyProtectionCounts();
  const leftOut = emptyProtectionCounts();
  const leaseless = emptyProtectionCounts();
  const addOns: string[] = [];
  const exposed = new Map<string, StealableLockGroup & { readonly locks: string[] }>();
  for (const row of rows) {
    const { protection: state } = row;
    if (state === null) continue;
    locks[state] += 1;
    if (!row.hasLease) leaseless[state] += 1;
    else if (isLeftOut(row, snapshot)) {
      leftOut[state] += 1;
      if (row.isAddOn === true && row.enforcement === null) addOns.push(describeLock(row));
    } else if (isChecking && state !== 'Suspended')
      for (const gap of exposingGapsOf(row)) {
        const setBy = setByRemark(snapshot.context.policies, { lock: row, gaps: [gap] });
        const group = exposed.getOrInsertComputed(gapKey(gap) + setBy, () => {
          const words = describeGap(gap);
          return { cause: gap.cause, ...words, why: words.why + setBy, locks: [] };
        });
        group.locks.push(describeLock(row));
      }
  }
  const olderLocks = rows.filter(({ isOlderInUse }) => isOlderInUse).map(describeLock);
  return {
    byDefault: defaultIn(snapshot).state,
    locks,
    leftOut,
    addOns,
    ...(snapshot.context.policies.store.isLeasesOnly && { olderLocks }),
    leaseless,
    exposed: [...exposed.values()],
  };
}

/** Whether a lock is unprotected on purpose: by the component leases-only, or by built-in settings that no policy raises to `Deny`. */
export function isLeftOut(row: LockRow, { context, ownNamespace }: ClusterSnapshot): boolean {
  if (context.policies.store.excludesKind(row)) return true;
  return builtInSettings(row, ownNamespace) !== builtInDefaults && row.enforcement !== 'Deny';
}

/** The protection of a made-up lock that shows the default of the cluster, or of a team's namespace. */
export function defaultIn({
  own: { installation },
  context,
  team,
}: ClusterSnapshot): LockGaps & { readonly state: ProtectionState } {
  const lock = { ...anyLock, ...(team && { namespace: team.namespace }) };
  // Pretend that the webhook matches, and that no replica fails. A provider may restrict webhooks to namespaces with a label that the
  // made-up one lacks. A team's namespace has its real labels.
  const selectsAll = {
    ...installation,
    failures: [],
    isViewStale: false,
    failurePolicyFor: () => installation.failurePolicyFor(lock) ?? (team ? null : 'Ignore'),
  };
  const target = { lock, memory: emptyLockMemory, now: null };
  const { state, gaps } = protectionOf(
    selectsAll,
    target,
    context.policies.store.resolve(lock)?.settings ?? null,
  );
  return { lock, state, gaps };
}

/** Whether at least some thefts of some lock are rejected. */
export function rejectsAny({ locks }: LockSurvey): boolean {
  return locks.Enforcing + locks.Partial > 0;
}

/**
 * Answers `partly`, or `no` if nothing rejects thefts. A problem that ranks above a mild default must not claim more protection than that
 * would.
 */
export function partlyAtBest(survey: LockSurvey): 'partly' | 'no' {
  return rejectsAny(survey) || ['Enforcing', 'Partial'].includes(survey.byDefault) ? 'partly' : 'no';
}
