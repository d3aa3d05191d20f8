/**
 * Computes the `status` of a policy, without sending requests. The *stand-in* is the admission policy with which the API server itself
 * rejects early takeovers while lockwarden is down.
 */
import type { PolicyStatus } from '../../policy/api.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import type { PolicyFieldConflict } from '../../policy/effective.ts';
import { needsReload, type StoredPolicy } from '../../policy/group.ts';
import { hasRecordInAnnotation } from '../../core/lock.ts';
import { leasesOnlyReason } from '../../policy/leases-only.ts';
import { describeFault } from '../../policy/policy.ts';
import type { FailoverForecast } from '../../policy/dead-holder.ts';

export interface PolicyStatusInputs {
  readonly policy: StoredPolicy;
  readonly locksMatched: number;
  readonly rejections: number;
  readonly conflicts: readonly PolicyFieldConflict[];
  /** Counts the locks by what protects them while lockwarden is down. */
  readonly whileDown: Readonly<Partial<Record<string, number>>>;
  readonly releasesChecked?: number;
  /** The namespace's policies are too long for the stand-in, which therefore leaves it out. */
  readonly isTooLarge: boolean;
  /** A phrase for each reason why a theft would pass while lockwarden is down. */
  readonly gapsWhileDown?: readonly string[];
  readonly ifHoldersDied: readonly DeadHolderCount[];
  /** The namespaces in which lockwarden lacks the permission to release Leases early. */
  readonly releaseDeniedIn?: readonly string[];
  /**
   * For the condition `Enforcing`. `counts` says in words how many locks are in each of `states`, and `gaps` has a phrase for each reason
   * why a theft would pass.
   */
  readonly protection?: {
    readonly states: readonly string[];
    readonly counts: string;
    readonly gaps: readonly string[];
    /** Why this may be wrong, such as a replica with outdated policies. */
    readonly doubt?: string | null;
  };
  readonly isSuspended?: boolean;
  /** Whether replicas run with `--leases-only`. They then see no ConfigMap or Endpoints locks, so no count includes them. */
  readonly isLeasesOnly?: boolean;
  /** The namespaces in which only the stand-in rejects thefts without a replica. */
  readonly leftOutIn?: readonly string[];
  /** What stands in the way of the holders' reelection. Absent if the policy does not restrict candidates. */
  readonly reelections?: ReelectionProblems | undefined;
  /** Lint errors, for the condition `Mistaken`. */
  readonly mistakes?: readonly string[] | undefined;
  /** Lint warnings, for the condition `HasWarnings`. */
  readonly warnings?: readonly string[] | undefined;
}

/** How many locks would meet the same action, for the same reason, if their holders died now. */
export interface DeadHolderCount extends FailoverForecast {
  readonly locks: number;
}

interface ReelectionProblems {
  /** A message for each lock whose holder could not acquire it again. */
  readonly refused: readonly string[];
  /** The number of locks for which that is unknown, because the holder's user is. */
  readonly unknown: number;
  readonly missingAccounts: readonly string[];
}

type Condition = readonly [status: 'True' | 'False' | 'Unknown', reason: string, message: string];

/** LIMIT: the first few conflicts or reasons show where to look, and keep a condition short. */
const shownMax = 5;

/**
 * Builds a policy's status, with all its conditions.
 * @param before a condition keeps its `lastTransitionTime` until it changes between True, False and Unknown
 * @param now in RFC 3339, in whole seconds
 */
export function policyStatusOf(facts: PolicyStatusInputs, before: PolicyStatus, now: string): PolicyStatus {
  const { policy, locksMatched, rejections, reelections, mistakes = [], warnings = [] } = facts;
  const observedGeneration = policy.generation;
  const byType = {
    Ready: ready(policy),
    Invalid: invalid(policy),
    Conflicted: conflicted(facts),
    StandIn: withLeasesOnlyNote(withLeftOutNote(standIn(facts), facts), facts),
    ...(policy.inForce?.layer.deadHolder !== undefined && { EarlyRelease: earlyRelease(facts) }),
    ...(facts.protection !== undefined && {
      Enforcing: withLeasesOnlyNote(enforcing(facts.protection), facts),
    }),
    ...(reelections !== undefined && { LocksOut: locksOut(reelections) }),
    ...(mistakes.length > 0 && { Mistaken: ['True', 'LintErrors', joinFirst(mistakes)] as const }),
    ...(warnings.length > 0 && {
      HasWarnings: ['True', 'LintWarnings', joinFirst(warnings, warningsMax)] as const,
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

/** Why the latest version of a policy is not in force, and which version applies instead. Null if it is in force. */
export function whyNotInForce(policy: StoredPolicy): string | null {
  const [status, , message] = ready(policy);
  if (status === 'True') return null;
  return policy.faults.length === 0 ? message : `it is invalid (${invalid(policy)[2]}), so ${message}`;
}

function ready(policy: StoredPolicy): Condition {
  const { inForce, faults, overLimit } = policy;
  if (overLimit !== undefined) return ['False', 'OverLimit', `the policy has no effect: ${overLimit}`];
  if (needsReload(policy))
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
  return ['True', 'FieldInvalid', faults.map(describeFault).join('; ')];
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
  return [reason === 'Enforcing' ? 'True' : 'False', reason, joinFirst([`its locks: ${counts}`, ...gaps])];
}

const protectorNames: Readonly<Partial<Record<string, string>>> = {
  Switch: 'the stand-in',
  Closed: 'failing closed',
  Nothing: 'nothing',
};

function standIn({
  whileDown,
  gapsWhileDown = [],
  releasesChecked = 0,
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
  const releases =
    releasesChecked > 0
      ? `; for ${releasesChecked}, it also rejects a release that is provably a stranger’s`
      : '';
  const message = `while lockwarden is down, its locks are protected by: ${counts.join(', ')}${releases}`;
  if (!hasGap && gapsWhileDown.length > 0) return ['False', 'Milder', joinFirst([message, ...gapsWhileDown])];
  return [hasGap ? 'False' : 'True', commonReason(protections), joinFirst([message, ...gapsWhileDown])];
}

/** Adds that the webhook that fails closed skips some of the policy's namespaces, so thefts pass there until the stand-in wakes. */
function withLeftOutNote(
  [status, reason, message]: Condition,
  { leftOutIn: [first, ...others] = [] }: PolicyStatusInputs,
): Condition {
  if (first === undefined || reason === 'Suspended') return [status, reason, message];
  const where =
    others.length === 0
      ? `the namespace ${first} is`
      : `the namespace ${first} and ${others.length} more are`;
  const note = `${where} left out of the webhook that fails closed, so thefts pass in the first seconds of an outage (docs/reference/outages.md#provable-thefts)`;
  return [status, reason, `${message}; ${note}`];
}

/** Says that the condition counts only Leases, if the policy may match other locks that nothing protects. */
function withLeasesOnlyNote(
  [status, reason, message]: Condition,
  { policy, isLeasesOnly }: PolicyStatusInputs,
): Condition {
  const isPartial = isLeasesOnly === true && policy.inForce?.scope.kinds.some(hasRecordInAnnotation) === true;
  if (!isPartial) return [status, reason, message];
  const note = `ConfigMap and Endpoints locks are not counted, because ${leasesOnlyReason}`;
  return [status, reason, `${message}; ${note}`];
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

function locksOut({ refused, unknown, missingAccounts }: ReelectionProblems): Condition {
  if (refused.length > 0)
    return ['True', 'HolderRefused', joinFirst([...refused.toSorted(), ...missingAccounts])];
  if (missingAccounts.length > 0) return ['True', 'ServiceAccountMissing', joinFirst(missingAccounts)];
  if (unknown > 0)
    return ['Unknown', 'HolderNotKnown', `lockwarden does not know who holds ${unknown} of its locks`];
  return [
    'False',
    'HoldersAllowed',
    'no present holder would be rejected when it takes its lock after a failover',
  ];
}

/**
 * The most warnings in a condition.
 * LIMIT: more than for other conditions. A floor may overrule every field of a policy, and the status may be the only place where its
 * author sees that.
 */
const warningsMax = 16;
/**
 * The longest clause of a condition's message.
 * LIMIT: the longest list of warnings then fills half of the 32 KiB that a condition's message may have.
 */
const clauseMax = 1_024;

function joinFirst(clauses: readonly string[], max = shownMax): string {
  const more = clauses.length > max ? [`and ${clauses.length - max} more`] : [];
  return [...clauses.slice(0, max).map((clause) => clause.slice(0, clauseMax)), ...more].join('; ');
}

function commonReason([first = '', ...others]: readonly string[]): string {
  return others.every((reason) => reason === first) ? first : 'Mixed';
}
