/** Computes the `status` of a LockPolicy or ClusterLockPolicy, including its conditions, without sending requests. */
import type { deadHolderActions, PolicyStatus } from '../../policy/api.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import type { PolicyFieldConflict } from '../../policy/effective.ts';
import { mustReloadPolicyBackWithinQuota, type StoredPolicy } from '../../policy/group.ts';

export interface PolicyStatusInputs {
  readonly policy: StoredPolicy;
  readonly locksMatched: number;
  readonly rejections: number;
  /** The fields in which the policy disagrees with another, equally specific policy. */
  readonly conflicts: readonly PolicyFieldConflict[];
  /** Counts the policy's locks by what protects them while lockwarden is down, such as the stand-in or `Nothing`. */
  readonly whileDown: Readonly<Partial<Record<string, number>>>;
  /**
   * Whether the stand-in does not protect the policy's namespace, because that namespace's policies are too long to be included in the
   * stand-in.
   */
  readonly isTooLarge: boolean;
  /** A phrase for each reason why an early takeover of the policy's locks would be allowed while lockwarden is down. */
  readonly gapsWhileDown?: readonly string[];
  readonly ifHoldersDied: readonly LockCountPerDeadHolderAction[];
  readonly releaseDeniedIn?: readonly string[];
  /**
   * How well the policy's locks are protected at present, for the status condition `Enforcing`. `states` lists the locks' protection
   * states, such as `Enforcing`; `counts` says in words how many locks are in each state; and `gaps` has a phrase for each reason why an
   * early takeover would be allowed.
   */
  readonly protection?: {
    readonly states: readonly string[];
    readonly counts: string;
    readonly gaps: readonly string[];
    /**
     * Why the reported protection of the policy's locks may be wrong, such as a replica that has outdated policies. Null or absent if there
     * is no such reason.
     */
    readonly doubt?: string | null;
  };
  readonly isSuspended?: boolean;
  /** Whether the holders of the policy's locks could acquire them again. Absent if the policy does not restrict candidates. */
  readonly reelections?: HolderReelectionProblems | undefined;
  /** The messages of the policy's lint errors. They appear in the policy's status, in the condition of the type `Mistaken`. */
  readonly mistakes?: readonly string[] | undefined;
  /** The messages for the condition `HasWarnings`: values that a floor overrules, that drop inherited ones, or have no effect. */
  readonly warnings?: readonly string[] | undefined;
}

/** Counts the locks of a policy that would get the same `deadHolder` action, for the same reason, if their holders died now. */
export interface LockCountPerDeadHolderAction {
  readonly action: (typeof deadHolderActions)[number];
  readonly why: string;
  readonly locks: number;
}

interface HolderReelectionProblems {
  /** A message for each lock whose current holder would be rejected if it tried to acquire the lock again. */
  readonly refused: readonly string[];
  /**
   * The number of locks for which it is unknown whether the policy would let the holder acquire them again, because the holder's Kubernetes
   * user is not known.
   */
  readonly unknown: number;
  /** A message for each ServiceAccount in the policy's `candidates.serviceAccounts` that does not exist. */
  readonly missingAccounts: readonly string[];
}

type Condition = readonly [status: 'True' | 'False' | 'Unknown', reason: string, message: string];

/** LIMIT: a status condition lists only the first few conflicts or reasons, which show where to look and keep it short. */
const shownMax = 5;

/**
 * Computes the new `status` of a policy.
 *
 * @param before the current `status`; a condition keeps its `lastTransitionTime` until it changes between True, False and Unknown
 * @param now the current time in RFC 3339, in whole seconds
 */
export function policyStatusOf(facts: PolicyStatusInputs, before: PolicyStatus, now: string): PolicyStatus {
  const { policy, locksMatched, rejections, reelections, mistakes = [], warnings = [] } = facts;
  const observedGeneration = policy.generation;
  const byType = {
    Ready: ready(policy),
    Invalid: invalid(policy),
    Conflicted: conflicted(facts),
    StandIn: standIn(facts),
    ...(policy.inForce?.spec.deadHolder !== undefined && { EarlyRelease: earlyRelease(facts) }),
    ...(facts.protection !== undefined && { Enforcing: enforcing(facts.protection) }),
    ...(reelections !== undefined && { LocksOut: locksOut(reelections) }),
    ...(mistakes.length > 0 && { Mistaken: ['True', 'LintErrors', firstOf(mistakes)] as const }),
    ...(warnings.length > 0 && {
      HasWarnings: ['True', 'LintWarnings', firstOf(warnings, warningsMax)] as const,
    }),
  };
  const conditions = Object.entries(byType).map(([type, [status, reason, message]]) => {
    const known = before.conditions?.find((condition) => condition.type === type);
    const lastTransitionTime = known?.status === status ? known.lastTransitionTime : now;
    return { type, status, reason, message, observedGeneration, lastTransitionTime };
  });
  const releaseDeniedIn = facts.releaseDeniedIn?.toSorted() ?? [];
  const denied = releaseDeniedIn.length > 0 && { releaseDeniedIn };
  return { observedGeneration, locksMatched, rejections, conditions, ...denied };
}

/** Explains why the latest version of a policy is not in force, and which version applies instead. Null if it is in force. */
export function describeWhyPolicyNotInForce(policy: StoredPolicy): string | null {
  const [status, , message] = ready(policy);
  if (status === 'True') return null;
  return policy.faults.length === 0 ? message : `it is invalid (${invalid(policy)[2]}), so ${message}`;
}

function ready(policy: StoredPolicy): Condition {
  const { inForce, faults, overLimit } = policy;
  if (overLimit !== undefined) return ['False', 'OverLimit', `the policy has no effect: ${overLimit}`];
  if (mustReloadPolicyBackWithinQuota(policy))
    return [
      'False',
      'OverLimit',
      'the policy fits the limits again, and has no effect until it has been read',
    ];
  if (faults.length === 0) return ['True', 'InForce', 'the policy is in force'];
  if (inForce === null) return ['False', 'Invalid', 'the policy has no say until it is corrected'];
  const message = `generation ${inForce.generation} stays in force until the policy is corrected`;
  return ['False', 'LastGoodInForce', message];
}

function invalid({ inForce, faults }: StoredPolicy): Condition {
  if (inForce === null && faults.length === 0) return ['Unknown', 'OverLimit', 'it has not been checked'];
  if (faults.length === 0) return ['False', 'Valid', 'nothing is wrong with it'];
  return ['True', 'FieldInvalid', faults.map(({ field, why }) => `${field}: ${why}`).join('; ')];
}

function conflicted({ policy, conflicts }: PolicyStatusInputs): Condition {
  if (conflicts.length === 0) return ['False', 'Undisputed', 'no equally specific policy disagrees'];
  const messages = conflicts.slice(0, shownMax).map(({ field, between, winner }) => {
    const others = between.map(describePolicy).filter((name) => name !== describePolicy(policy.ref));
    return `${field}: ${others.slice(0, shownMax).join(', ')} is as specific and disagrees; what ${describePolicy(winner)} says holds`;
  });
  return ['True', 'EquallySpecific', messages.join('; ')];
}

const tooLarge =
  'while lockwarden is down, nothing protects its locks: the policies for them are too long to be included in the API server’s own. Shorten the lists of names, users and groups';

function enforcing({
  states,
  counts,
  gaps,
  doubt,
}: NonNullable<PolicyStatusInputs['protection']>): Condition {
  if (doubt != null) return ['Unknown', 'ReplicaFails', `protection is not known: ${doubt}`];
  if (states.length === 0) return ['Unknown', 'NoLocks', 'there is no lock that the policy covers'];
  const reason = commonReason(states);
  return [reason === 'Enforcing' ? 'True' : 'False', reason, firstOf([`its locks: ${counts}`, ...gaps])];
}

const protectorNames: Readonly<Partial<Record<string, string>>> = {
  Switch: 'the stand-in',
  Closed: 'failing closed',
  Nothing: 'nothing',
};

function standIn({
  whileDown,
  gapsWhileDown = [],
  isTooLarge,
  isSuspended = false,
}: PolicyStatusInputs): Condition {
  if (isSuspended) return ['False', 'Suspended', 'lockwarden is suspended, and its stand-in with it'];
  const protections = Object.keys(whileDown).sort();
  const hasGap = protections.includes('Nothing');
  if (isTooLarge && (protections.length === 0 || hasGap)) return ['False', 'TooLarge', tooLarge];
  if (protections.length === 0) return ['Unknown', 'NoLocks', 'there is no lock that the policy covers'];
  const counts = protections.map(
    (protection) => `${protectorNames[protection] ?? protection} for ${whileDown[protection] ?? 0}`,
  );
  const message = `while lockwarden is down, its locks are protected by: ${counts.join(', ')}`;
  if (!hasGap && gapsWhileDown.length > 0) return ['False', 'Milder', firstOf([message, ...gapsWhileDown])];
  return [hasGap ? 'False' : 'True', commonReason(protections), firstOf([message, ...gapsWhileDown])];
}

function earlyRelease({ ifHoldersDied }: PolicyStatusInputs): Condition {
  if (ifHoldersDied.length === 0) return ['Unknown', 'NoLocks', 'nobody holds a lock that the policy covers'];
  const counts = ifHoldersDied
    .map(({ action, why, locks }) => `${action}: ${why} (${locks} ${locks === 1 ? 'lock' : 'locks'})`)
    .sort()
    .slice(0, shownMax);
  const actions = ifHoldersDied.map(({ action }) => action);
  const status = actions.every((action) => action === 'Release' || action === 'ReleaseSilent')
    ? 'True'
    : 'False';
  return [status, commonReason(actions), `if the holders of its locks died now: ${counts.join('; ')}`];
}

function locksOut({ refused, unknown, missingAccounts }: HolderReelectionProblems): Condition {
  if (refused.length > 0)
    return ['True', 'HolderRefused', firstOf([...refused.toSorted(), ...missingAccounts])];
  if (missingAccounts.length > 0) return ['True', 'ServiceAccountMissing', firstOf(missingAccounts)];
  if (unknown > 0)
    return ['Unknown', 'HolderNotKnown', `lockwarden does not know who holds ${unknown} of its locks`];
  return [
    'False',
    'HoldersAllowed',
    'no present holder would be rejected when it takes its lock after a failover',
  ];
}

/**
 * LIMIT: a policy's status lists up to this many warnings, more than for other conditions. A floor may overrule every field of a policy,
 * and the status may be the only place where its author sees that.
 */
const warningsMax = 16;
/**
 * LIMIT: each item in the message of a status condition is cut to this length. The longest list of warnings then fills half of the 32 KiB
 * that a condition's message may have.
 */
const clauseMax = 1_024;

function firstOf(clauses: readonly string[], max = shownMax): string {
  const more = clauses.length > max ? [`and ${clauses.length - max} more`] : [];
  return [...clauses.slice(0, max).map((clause) => clause.slice(0, clauseMax)), ...more].join('; ');
}

function commonReason([first = '', ...others]: readonly string[]): string {
  return others.every((reason) => reason === first) ? first : 'Mixed';
}
