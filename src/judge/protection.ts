/**
 * The protection that a lock has against theft right now. Pure.
 *
 * INVARIANT: every report of protection comes from here: `status`, `explain`, `locks`, the page, the metrics and the conditions of policies.
 */
import type { LockRef, LockState } from '../core/lock.ts';
import type { Enforcement } from '../core/reasons.ts';
import type { Settings } from '../core/settings.ts';
import { recordOf } from '../core/stamps.ts';
import { builtInSettings } from '../policy/built-in.ts';
import type { Effective } from '../policy/effective.ts';
import type { PolicyStore } from '../policy/store.ts';

/** Each state with its name and meaning for people. The keys are public: JSON, metric labels and reasons of conditions have them. */
export const protectionStates = {
  Enforcing: ['enforcing', 'a theft is refused'],
  WarningOnly: ['warning only', 'a theft passes with a warning'],
  AuditOnly: ['audit only', 'a theft passes, and is recorded'],
  Suspended: ['suspended', 'a theft passes until lockwarden is resumed'],
  StandInOnly: [
    'stand-in only',
    'the API server refuses an early takeover by itself, but not a release or a deletion',
  ],
  FailingClosed: [
    'failing closed',
    'every takeover is refused, also an honest one, until lockwarden answers',
  ],
  Nothing: ['nothing', 'a theft passes'],
} as const;

export type ProtectionState = keyof typeof protectionStates;

/** The number of locks in each state. */
export type ProtectionCounts = Record<ProtectionState, number>;

export const protectionOrder = Object.keys(protectionStates) as readonly ProtectionState[];

/** The state of an installation, as far as it decides about protection. */
export interface Guard {
  /** `called`: a canary has just proven it. `silent`: it is registered, but there is no such proof. `absent`: it is not registered. */
  readonly webhook: 'called' | 'silent' | 'absent';
  readonly isSuspended: boolean;
  /** Whether the stand-in is in place and awake, and covers this lock. */
  readonly standsInFor: (lock: LockRef) => boolean;
}

const byEnforcement: Readonly<Record<Enforcement, ProtectionState>> = {
  Deny: 'Enforcing',
  Warn: 'WarningOnly',
  Audit: 'AuditOnly',
};

/** @param stored null if the lock does not exist */
export function protectionStateOf(
  guard: Guard,
  lock: LockRef,
  effective: Pick<Effective, 'settings' | 'failurePolicy'> | null,
  stored: LockState | null,
): ProtectionState {
  if (effective === null) return 'Nothing';
  if (guard.isSuspended) return 'Suspended';
  if (guard.webhook === 'silent' && effective.failurePolicy === 'Fail') return 'FailingClosed';
  const state = stateWhileCalled(lock, effective.settings, stored);
  if (guard.webhook === 'called') return state;
  return state === 'Enforcing' && guard.standsInFor(lock) ? 'StandInOnly' : 'Nothing';
}

function stateWhileCalled(lock: LockRef, settings: Settings, stored: LockState | null): ProtectionState {
  const record = recordOf(stored);
  // No takeover is too early for a lease that is not longer than the tolerance, or that has no times.
  const promisedMs = record?.renewTime == null ? 0 : (record.leaseDurationMs ?? 0);
  if (record?.holder != null && promisedMs <= settings.toleranceMs) return 'Nothing';
  const state = byEnforcement[settings.enforcement.PrematureTakeover];
  const everybody = [
    'system:authenticated',
    'system:serviceaccounts',
    `system:serviceaccounts:${lock.namespace}`,
  ];
  const exemptsAll = settings.exempt.groups.some((group) => everybody.includes(group));
  // Without stamps, only the replica that has judged the last renewal knows its age. The others must doubt.
  const isUntracked = record?.holder != null && stored?.stamps.count === 0;
  return state === 'Enforcing' && (exemptsAll || isUntracked) ? 'WarningOnly' : state;
}

export function noLocks(): ProtectionCounts {
  return Object.fromEntries(protectionOrder.map((state) => [state, 0])) as ProtectionCounts;
}

/** `enforcing for 12, audit only for 1`. Empty if there are no locks. */
export function describeCounts(counts: ProtectionCounts): string {
  return protectionOrder
    .filter((state) => counts[state] > 0)
    .map((state) => `${protectionStates[state][0]} for ${counts[state]}`)
    .join(', ');
}

export interface ClusterProtection {
  /** The state of a Lease that no policy singles out by its name or namespace. */
  readonly byDefault: ProtectionState;
  readonly locks: ProtectionCounts;
  /** The locks that the built-in defaults would protect, but whose theft passes or meets only the stand-in. */
  readonly weakened: readonly LockRef[];
}

/** An ordinary lock. No namespace can have this name, so only policies for all namespaces cover it. */
const anyLock: LockRef = { kind: 'Lease', namespace: '-', name: '-' };

export function clusterProtection(
  guard: Guard,
  store: PolicyStore,
  ownNamespace: string,
  locks: Iterable<readonly [LockRef, LockState | null]>,
): ClusterProtection {
  const counts = noLocks();
  const weakened: LockRef[] = [];
  for (const [lock, stored] of locks) {
    const state = protectionStateOf(guard, lock, store.effectiveFor(lock), stored);
    counts[state] += 1;
    const builtIn = state === 'Enforcing' ? null : builtInSettings(lock, ownNamespace);
    if (builtIn !== null && stateWhileCalled(lock, builtIn, stored) === 'Enforcing') weakened.push(lock);
  }
  return {
    byDefault: protectionStateOf(guard, anyLock, store.resolve(anyLock), null),
    locks: counts,
    weakened,
  };
}
