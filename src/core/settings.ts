/**
 * The settings that say how strictly the writes to a lock are checked: the effective policy, as far as an admission decision needs it. The
 * code in `src/policy` computes them, and the built-in defaults apply if no policy matches.
 */
import {
  allViolationReasons,
  compatibleEnforcementProfile,
  milderEnforcement,
  type Enforcement,
  type ViolationReason,
} from './reasons.ts';
import type { LockWriteForCel } from './view.ts';

/** A policy's CEL expression that a write must satisfy, compiled to a pure function. `holds` returns null if evaluation fails. */
export interface CompiledPolicyCondition {
  readonly name: string;
  /** The name of the policy that defines this condition, for violation messages. */
  readonly policy?: string;
  /** The text for the violation message if a write does not meet the condition, as a lower-case phrase. */
  readonly message: string;
  readonly holds: (view: LockWriteForCel) => boolean | null;
}

export interface AllowedCandidates {
  /** The ServiceAccounts that may take the lock, as user names (`system:serviceaccount:NAMESPACE:NAME`). Null means anybody. */
  readonly usernames: readonly string[] | null;
  /** Whether a new holder identity may be anything, must equal the name of the requester's pod, or must begin with that name. */
  readonly holder: 'Any' | 'PodName' | 'PodNamePrefix';
  readonly holderCondition: CompiledPolicyCondition | null;
}

/**
 * The settings that keep the value from the team's LockPolicy when a write is checked against a floor. Every other setting, including any
 * that is added later, must take the ClusterLockPolicy's value in that check.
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

/**
 * The settings of a floor: the ClusterLockPolicy's values that a team's LockPolicy has overridden. Each write is checked against these
 * values too, so that the team cannot weaken them.
 */
export interface PolicyFloorSettings {
  readonly values: Required<Omit<Settings, UncheckedSetting | 'origins'>> & Pick<Settings, 'origins'>;
  /** For each admission rule, the strictest action (`Deny`, `Warn` or `Audit`) that a violation of the floor's settings may cause. */
  readonly atMost: Settings['enforcement'];
}

/**
 * The earlier, milder values of the takeover tolerance or the exempt users, with the name of the policy that made them stricter. If a
 * rejected write would pass with the milder values, the rejection names that policy.
 */
export interface SettingsBeforeStricterPolicy {
  readonly policy: string;
  readonly values: Partial<Pick<Settings, 'toleranceMs' | 'exempt'>>;
}

export interface Settings {
  /** The name of the most specific policy that applies to the lock, or `built-in defaults`. */
  readonly policy: string;
  /**
   * For each admission rule, the name of the policy that set it, unless that is the lock's most specific policy. Violation messages name
   * the policy that set the violated rule.
   */
  readonly origins?: Readonly<Partial<Record<ViolationReason, string>>>;
  readonly floors?: readonly PolicyFloorSettings[];
  readonly tightened?: readonly SettingsBeforeStricterPolicy[];
  /** The rules that only cause a warning, and never a rejection, when the holder's own renewal violates them. */
  readonly sparesHolder?: readonly ViolationReason[];
  /**
   * Set if only one pod may renew under a holder identity (P5). That requires that renewals are sent to the webhook, and that a policy
   * explicitly sets `DuplicateIdentity` to `Deny`.
   */
  readonly onePodPerIdentity?: true;
  /** How long before a lease expires a takeover is already allowed, in milliseconds, at least 0. */
  readonly toleranceMs: number;
  readonly enforcement: Readonly<Record<ViolationReason, Enforcement>>;
  /**
   * How the deletion of a live lock by somebody other than its holder is handled. By default the deletion is allowed, but no other
   * candidate may recreate the lock until the lease has expired. With `Deny`, the deletion is rejected.
   */
  readonly deletion: 'Tombstone' | 'Deny';
  /** The users and groups whose rule violations only cause warnings, for emergency access. */
  readonly exempt: { readonly usernames: readonly string[]; readonly groups: readonly string[] };
  /** The policy's bounds on the duration of a lease that is taken or lengthened, in milliseconds. Null means no bound. */
  readonly leaseDurationMs: { readonly min: number | null; readonly max: number | null };
  readonly candidates: AllowedCandidates;
  /** The policies' custom CEL conditions, which writes other than renewals must meet. */
  readonly conditions: readonly CompiledPolicyCondition[];
  /** The policy's custom text, which is appended to each violation message. May be empty. */
  readonly note: string;
}

/** The name of the policy that set the given rule, and so must be changed to allow a write that violates the rule. */
export function responsiblePolicyFor({ origins, policy }: Settings, reason: ViolationReason): string {
  return origins?.[reason] ?? policy;
}

/** Returns the settings with some values overridden, also in every floor, so that no floor restores the old values. */
export function overrideSettingsAndFloors(
  settings: Settings,
  values: Partial<PolicyFloorSettings['values']>,
): Settings {
  const floors = settings.floors?.map((floor) => ({ ...floor, values: { ...floor.values, ...values } }));
  return { ...settings, ...values, ...(floors && { floors }) };
}

/** The complete settings for checking a write against one floor, with each rule's action limited to what the floor enforces. */
function settingsOfFloor(settings: Settings, { values, atMost }: PolicyFloorSettings): Settings {
  const enforcement = { ...settings.enforcement };
  for (const reason of allViolationReasons)
    enforcement[reason] = milderEnforcement(enforcement[reason], atMost[reason]);
  return { ...settings, ...values, enforcement, floors: [] };
}

/** All sets of settings that a write to the lock must satisfy: one set for each floor, followed by the lock's own settings. */
export function floorAndOwnSettings(settings: Settings): readonly Settings[] {
  return [...(settings.floors ?? []).map((floor) => settingsOfFloor(settings, floor)), settings];
}

/**
 * The settings for a lock to which no policy applies.
 *
 * LIMIT: the tolerance is how long before a lease expires a takeover is allowed. It covers a request's latency on both sides, the skew
 * between the API servers of one cluster, and the clock error of candidates that compare the renew time with their own clock (margins down
 * to -49 ms were recorded with all clocks in sync).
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
