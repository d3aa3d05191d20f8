/**
 * Suggests initial policies: exceptions for locks whose clients would have been denied, and the Strict profile for locks whose clients
 * behave like client-go. Each policy has a comment with its reason, and `lockwarden lint` accepts it.
 */
import { hasRecordInAnnotation } from '../../core/lock.ts';
import { enforcementSeverity } from '../../core/reasons.ts';
import type { ClusterLockPolicySpec } from '../../policy/api.ts';
import { isSecondPodWithIdentityViolation } from '../../reports/records/shared-identity.ts';
import {
  apacheCamelTakeoverExplanation,
  describeExceptionRisks,
  settingsToAllowRejectedWriters,
  auditOnlyTakeoverSettings,
  unknownServiceAccountPolicyHint,
  formatPolicyAsYaml,
} from './exception.ts';
import type { PreflightLockReport } from './lock-report.ts';
import type { RuleViolations } from './verdicts.ts';

interface Proposal {
  readonly comments: readonly string[];
  readonly settings: ClusterLockPolicySpec;
}

/** LIMIT: the maximum number of names in a policy. */
const namesMax = 64;
/** LIMIT: a client that is earlier than this has a bug, not bad luck. The policy API itself allows 10 s. */
const toleranceMaxMs = 3_000;
/** LIMIT: a tolerance of a quarter of the lease leaves three quarters protected. */
const toleranceShareMax = 0.25;
const toleranceStepMs = 500;

const strictProfile: Proposal = {
  comments: ['These locks always changed hands as client-go does it, so the profile Strict fits.'],
  settings: { profile: 'Strict' },
};

/** Exceptions for the locks whose clients would be denied, as YAML; empty if none is needed. */
export function suggestExceptionPoliciesYaml(locks: readonly PreflightLockReport[]): string {
  const denied = locks.filter((lock) => lock.guarded && (lock.denied > 0 || lock.needsPolicy));
  return policiesFor(denied, 'preflight', exceptionFor);
}

/** Policies that set the Strict profile for the locks that it fits, as YAML; empty if there are none. */
export function suggestStrictPoliciesYaml(locks: readonly PreflightLockReport[]): string {
  // A dual lock copies its count of transitions from the older lock. Strict would reject every takeover once the two counts differ.
  const nameOf = ({ namespace, name }: PreflightLockReport): string => `${namespace}/${name}`;
  const older = new Set(locks.filter(({ kind }) => hasRecordInAnnotation(kind)).map(nameOf));
  const suitable = locks.filter((lock) => suitsStrict(lock) && !older.has(nameOf(lock)));
  return policiesFor(suitable, 'preflight-strict', () => strictProfile);
}

function exceptionFor(lock: PreflightLockReport): Proposal {
  const denials = lock.offences.filter(
    (each) => each.enforcement === 'Deny' && !isSecondPodWithIdentityViolation(each),
  );
  if (lock.needsPolicy && denials.length === 0)
    return {
      comments: [
        `${apacheCamelTakeoverExplanation}.`,
        ...describeExceptionRisks(auditOnlyTakeoverSettings),
        unknownServiceAccountPolicyHint,
      ],
      settings: auditOnlyTakeoverSettings,
    };
  // Camel's next takeover may be earlier than those that were seen.
  const toleranceMs = lock.needsPolicy ? null : toleranceFor(lock, denials);
  if (toleranceMs !== null) {
    const tolerance = `${toleranceMs / 1_000}s`;
    const why = `Their clients take over less than ${tolerance} early. This much tolerance lets them pass.`;
    return { comments: [why], settings: { tolerance } };
  }
  const reasons = [...new Set(denials.map(({ reason }) => reason))].sort();
  const rejected = `Writes to these locks would have been rejected: ${reasons.join(', ')}.`;
  if (denials.every(({ users }) => users !== null)) {
    const writers = denials.flatMap(({ users, reason }) =>
      (users ?? []).map((user) => ({ user, reasons: [reason] })),
    );
    const settings = settingsToAllowRejectedWriters(writers);
    return { comments: [rejected, ...describeExceptionRisks(settings)], settings };
  }
  const comments = [
    rejected,
    'The writers are not known, so these rules are only recorded, whoever breaks them.',
  ];
  return { comments, settings: { rules: reasons.map((reason) => ({ reason, enforcement: 'Audit' })) } };
}

/** The tolerance that would have allowed all denied writes; null if it would be too long or would not help. */
function toleranceFor(
  { leaseDurationMs }: PreflightLockReport,
  denials: readonly RuleViolations[],
): number | null {
  let earlyMs = 0;
  for (const denial of denials) {
    if (denial.reason !== 'PrematureTakeover' || denial.earlyMs === null) return null;
    earlyMs = Math.max(earlyMs, denial.earlyMs);
  }
  const neededMs = Math.ceil(earlyMs / toleranceStepMs) * toleranceStepMs;
  const mostMs = Math.min(toleranceMaxMs, (leaseDurationMs ?? 0) * toleranceShareMax);
  return denials.length > 0 && neededMs <= mostMs ? neededMs : null;
}

/** Whether Strict is known to fit: the client writes like client-go, and the lock has changed hands without warnings or denials. */
function suitsStrict(lock: PreflightLockReport): boolean {
  const { kind, client, offences } = lock;
  const isClientGo = client?.name === 'client-go' || client?.name === 'controller-runtime';
  const isClean = lock.denied === 0 && lock.deniedByStrict === 0;
  const isQuiet = offences.every(({ enforcement }) => enforcementSeverity[enforcement] === 0);
  const isDefault = lock.guarded && lock.policies.length === 0;
  return kind === 'Lease' && isClientGo && isClean && isQuiet && isDefault && lock.holderChanges > 0;
}

/** Locks of one namespace and kind that have the same proposal share a policy, up to `namesMax` of them. */
function policiesFor(
  locks: readonly PreflightLockReport[],
  prefix: string,
  propose: (lock: PreflightLockReport) => Proposal,
): string {
  const groups = Map.groupBy(locks, (lock) =>
    JSON.stringify([lock.namespace, lock.kind, needsLockPolicy(lock), propose(lock)]),
  );
  const documents = new Map<string, string>();
  for (const group of groups.values()) {
    for (const [index, first] of group.entries()) {
      if (index % namesMax !== 0) continue;
      const lockNames = group.slice(index, index + namesMax).map(({ name }) => name);
      let name = `${prefix}-${first.namespace}`;
      for (let suffix = 2; documents.has(name); suffix += 1) name = `${prefix}-${first.namespace}-${suffix}`;
      documents.set(name, documentOf(name, first, lockNames.sort(), propose(first)));
    }
  }
  return [...documents.values()].join('---\n');
}

/** A LockPolicy that covers the lock would override a ClusterLockPolicy. */
function needsLockPolicy({ policies }: PreflightLockReport): boolean {
  return policies.some((policy) => policy.startsWith('lockpolicy/'));
}

function documentOf(
  name: string,
  first: PreflightLockReport,
  names: string[],
  { comments, settings }: Proposal,
): string {
  const { kind, namespace } = first;
  const isLocal = needsLockPolicy(first);
  return formatPolicyAsYaml({
    ref: { kind: isLocal ? 'LockPolicy' : 'ClusterLockPolicy', namespace, name },
    spec: { match: { kinds: [kind], namespaces: isLocal ? undefined : [namespace], names }, ...settings },
    comments,
  });
}
