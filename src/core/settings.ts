/**
 * How strictly the writes to a lock are checked: the effective policy, as far as a decision needs it. A policy resolver fills it in;
 * without any policy `builtInDefaults` holds.
 */
import {
  allViolationReasons,
  compatibleEnforcementProfile,
  milderEnforcement,
  type Enforcement,
  type ViolationReason,
} from './reasons.ts';
import type { LockWriteForCel } from './view.ts';

/** A policy expression that a write must satisfy, compiled to a pure function. `holds` returns null if the evaluation fails. */
export interface CompiledPolicyCondition {
  readonly name: string;
  /** The policy that has the expression. */
  readonly policy?: string;
  /** The text for a denial, as a lower-case phrase. */
  readonly message: string;
  readonly holds: (view: LockWriteForCel) => boolean | null;
}

/** The requesters that may take a lock. */
export interface AllowedCandidates {
  /** User names of ServiceAccounts (`system:serviceaccount:<namespace>:<name>`); null: anybody. */
  readonly usernames: readonly string[] | null;
  /** How the holder must agree with the name of the requester's pod. */
  readonly holder: 'Any' | 'PodName' | 'PodNamePrefix';
  readonly holderCondition: CompiledPolicyCondition | null;
}

/**
 * The settings that the check against a floor takes from the team's LockPolicy. Any other setting, also a new one, must have the
 * ClusterLockPolicy's value there.
 */
type UncheckedSetting =
  | 'policy'
  | 'floors'
  | 'tightened'
  | 'sparesHolder'
  | 'onePodPerIdentity'
  | 'enforcement'
  | 'exempt'
  | 'note';

/** The values of the ClusterLockPolicies that a LockPolicy has replaced under a floor. A write is checked against them too. */
export interface PolicyFloorSettings {
  readonly values: Required<Omit<Settings, UncheckedSetting | 'origins'>> & Pick<Settings, 'origins'>;
  /** For each rule, the strictest enforcement that this check may cause. */
  readonly atMost: Settings['enforcement'];
}

/** The milder values that a policy has replaced. If a rejected write would pass with them, that policy is responsible. */
export interface SettingsBeforeStricterPolicy {
  readonly policy: string;
  readonly values: Partial<Pick<Settings, 'toleranceMs' | 'exempt'>>;
}

/** The settings of one decision. */
export interface Settings {
  /** The name of the most specific policy, or `built-in defaults`. */
  readonly policy: string;
  /** The policy that is responsible for a rule, if that is not `policy`. */
  readonly origins?: Readonly<Partial<Record<ViolationReason, string>>>;
  readonly floors?: readonly PolicyFloorSettings[];
  readonly tightened?: readonly SettingsBeforeStricterPolicy[];
  /** The rules that never reject the holder's own renewals, and only warn of them. */
  readonly sparesHolder?: readonly ViolationReason[];
  /**
   * Only one pod may renew under an identity (P5). That holds if renewals are inspected, and a policy itself sets `DuplicateIdentity` to
   * `Deny`.
   */
  readonly onePodPerIdentity?: true;
  /** How much before its end a lease may be taken without being rejected, in milliseconds, at least 0. */
  readonly toleranceMs: number;
  readonly enforcement: Readonly<Record<ViolationReason, Enforcement>>;
  /**
   * What happens when a live lock is deleted. `Tombstone`: the deletion passes, but no other candidate may recreate the lock until its
   * lease has expired. `Deny`: it is rejected.
   */
  readonly deletion: 'Tombstone' | 'Deny';
  /** Requesters whose violations only warn (break-glass). */
  readonly exempt: { readonly usernames: readonly string[]; readonly groups: readonly string[] };
  /** Bounds on the duration of a lease that is taken or lengthened, in milliseconds; null: none. */
  readonly leaseDurationMs: { readonly min: number | null; readonly max: number | null };
  readonly candidates: AllowedCandidates;
  /** Extra conditions for writes other than renewals. */
  readonly conditions: readonly CompiledPolicyCondition[];
  /** Text added to each violation message. May be empty. */
  readonly note: string;
}

/** The policy that somebody must change to let a violation of a rule pass. */
export function responsiblePolicyFor({ origins, policy }: Settings, reason: ViolationReason): string {
  return origins?.[reason] ?? policy;
}

/** The settings with some values replaced, also in the checks against floors. */
export function overriddenSettings(
  settings: Settings,
  values: Partial<PolicyFloorSettings['values']>,
): Settings {
  const floors = settings.floors?.map((floor) => ({ ...floor, values: { ...floor.values, ...values } }));
  return { ...settings, ...values, ...(floors && { floors }) };
}

/** The settings of a floor's check, with the enforcement that results for it. */
function settingsOfFloor(settings: Settings, { values, atMost }: PolicyFloorSettings): Settings {
  const enforcement = { ...settings.enforcement };
  for (const reason of allViolationReasons)
    enforcement[reason] = milderEnforcement(enforcement[reason], atMost[reason]);
  return { ...settings, ...values, enforcement, floors: [] };
}

/** The settings themselves, preceded by those of the floors. A write must satisfy each of them. */
export function floorAndOwnSettings(settings: Settings): readonly Settings[] {
  return [...(settings.floors ?? []).map((floor) => settingsOfFloor(settings, floor)), settings];
}

/**
 * LIMIT: the tolerance covers a request's latency on both sides, the skew between the API servers of one cluster and
 * the clock error of candidates that compare the recorded renew time with their own clock (margins down to -49 ms
 * were recorded with all clocks in sync). A larger tolerance would allow takeovers that much earlier.
 */
export const builtInDefaults: Settings = {
  policy: 'built-in defaults',
  toleranceMs: 1000,
  enforcement: compatibleEnforcementProfile,
  deletion: 'Tombstone',
  exempt: { usernames: [], groups: [] },
  leaseDurationMs: { min: null, max: null },
  candidates: { usernames: null, holder: 'Any', holderCondition: null },
  conditions: [],
  note: '',
};
