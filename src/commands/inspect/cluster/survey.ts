/** Counts the locks by their protection. A lock whose protection is not known is in no count. Pure. */
import { emptyLockMemory } from '../../../core/lock-memory.ts';
import { describeLock } from '../../../core/lock.ts';
import { builtInDefaults } from '../../../core/settings.ts';
import {
  describeProtectionGap,
  protectionGapGroupingKey,
  type ProtectionGapDescription,
  type ProtectionGap,
} from '../../../enforcement/claims/gaps.ts';
import {
  emptyProtectionCounts,
  protectionOf,
  type ProtectionCounts,
  type ProtectionState,
} from '../../../enforcement/claims/protection.ts';
import { builtInSettings } from '../../../policy/built-in.ts';
import type { LockRow } from './rows/lock-rows.ts';
import type { ClusterSnapshot } from './snapshot.ts';

/** The locks that can be stolen for one cause. The text is about the first of them. */
export interface StealableLockGroup extends ProtectionGapDescription {
  readonly cause: ProtectionGap['cause'];
  readonly locks: readonly string[];
}

export interface LockCountsByProtection {
  /** The state of a Lease that no policy singles out by its name or namespace. */
  readonly byDefault: ProtectionState;
  readonly locks: ProtectionCounts;
  /** Of `locks`, those that the built-in defaults exclude on purpose. */
  readonly leftOut: ProtectionCounts;
  /** Of `leftOut`, the locks of add-ons in `kube-system`, which a policy could protect. */
  readonly addOns: readonly string[];
  /** Of `locks`, those without a lease duration or renew time, so that there is nothing to enforce. */
  readonly leaseless: ProtectionCounts;
  /** The locks that can be stolen, by cause. Empty while lockwarden is suspended or not called, because that is then the one cause. */
  readonly exposed: readonly StealableLockGroup[];
}

export function countLocksByProtection(
  snapshot: ClusterSnapshot,
  rows: readonly LockRow[],
): LockCountsByProtection {
  const { installation } = snapshot.own;
  const [locks, leftOut, leaseless] = [
    emptyProtectionCounts(),
    emptyProtectionCounts(),
    emptyProtectionCounts(),
  ];
  const addOns: string[] = [];
  const exposed = new Map<string, StealableLockGroup & { readonly locks: string[] }>();
  for (const row of rows) {
    const { protection: state, gaps } = row;
    if (state === null) continue;
    locks[state] += 1;
    if (!row.hasLease) leaseless[state] += 1;
    else if (builtInSettings(row, snapshot.ownNamespace) !== builtInDefaults && row.enforcement !== 'Deny') {
      leftOut[state] += 1;
      if (row.isAddOn === true) addOns.push(describeLock(row));
    } else if (installation.webhook === 'called' && !installation.isSuspended)
      for (const gap of gaps ?? []) {
        const exposure = exposed.get(protectionGapGroupingKey(gap)) ?? {
          cause: gap.cause,
          ...describeProtectionGap(gap),
          locks: [],
        };
        exposed.set(protectionGapGroupingKey(gap), exposure);
        exposure.locks.push(describeLock(row));
      }
  }
  return {
    byDefault: defaultIn(snapshot),
    locks,
    leftOut,
    addOns,
    leaseless,
    exposed: [...exposed.values()],
  };
}

/** An ordinary lock. No namespace can have this name, so only policies for all namespaces cover it. */
const anyLock = { kind: 'Lease', namespace: '-', name: '-' } as const;

function defaultIn({ own: { installation }, context }: ClusterSnapshot): ProtectionState {
  // A provider may restrict the webhook to namespaces with some label, which the made-up one lacks. Failures say nothing about the default.
  const selectsAll = {
    ...installation,
    failures: [],
    isViewStale: false,
    failurePolicyFor: () => installation.failurePolicyFor(anyLock) ?? 'Ignore',
  };
  const target = { lock: anyLock, memory: emptyLockMemory, now: null };
  return protectionOf(selectsAll, target, context.policies.store.resolve(anyLock)?.settings ?? null).state;
}
