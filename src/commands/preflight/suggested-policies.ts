/**
 * Builds the policies that `lockwarden preflight` suggests: exceptions for clients that would have been rejected, and the profile `Strict`
 * for those that behave like client-go. Each has a comment with its reason, and passes `lockwarden lint`.
 */
import { hasRecordInAnnotation } from '../../core/lock.ts';
import { enforcementSeverity } from '../../core/reasons.ts';
import type { ClusterLockPolicySpec } from '../../policy/api.ts';
import type { PolicyRef } from '../../policy/policy-ref.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { isSecondPodViolation } from '../../features/diagnosis/shared-identity.ts';
import {
  camelExplanation,
  describeExceptionRisks,
  settingsToAllow,
  auditTakeoverSettings,
  everyWriterNote,
  exemptionsToKeep,
  formatPolicyAsYaml,
} from '../../inspect/locks/exception.ts';
import type { PreflightLock } from './lock-report.ts';
import type { RuleViolations } from '../../inspect/locks/verdicts.ts';

interface Proposal {
  readonly comments: readonly string[];
  readonly settings: ClusterLockPolicySpec;
}

/** LIMIT: the most lock names that the policy API allows in one policy. */
const namesMax = 64;
/**
 * LIMIT: the longest `tolerance` that is suggested. A client that is even earlier has a bug, not bad luck. The policy API itself allows 10
 * s.
 */
const toleranceMaxMs = 3_000;
/** LIMIT: a suggested `tolerance` is at most this share of the lease, so that most of it stays protected. */
const toleranceShareMax = 0.25;
const toleranceStepMs = 500;

const strictProfile: Proposal = {
  comments: ['These locks always changed hands as client-go does it, so the profile Strict fits.'],
  settings: { profile: 'Strict' },
};

export function suggestExceptions(locks: readonly PreflightLock[], store: PolicyStore): string {
  const denied = locks.filter((lock) => lock.guarded && (lock.denied > 0 || lock.needsPolicy));
  return policiesFor(denied, store, 'preflight', (lock) =>
    keepingExemptions(exceptionFor(lock), lock, store),
  );
}

export function suggestStrictPolicies(locks: readonly PreflightLock[], store: PolicyStore): string {
  // A Lease beside a ConfigMap or Endpoints lock of the same name (client-go's MultiLock) copies its `leaseTransitions` from that lock.
  // `Strict` would reject every takeover once the two counts differ.
  const nameOf = ({ namespace, name }: PreflightLock): string => `${namespace}/${name}`;
  const older = new Set(locks.filter(({ kind }) => hasRecordInAnnotation(kind)).map(nameOf));
  const suitable = locks.filter((lock) => suitsStrict(lock) && !older.has(nameOf(lock)));
  return policiesFor(suitable, store, 'preflight-strict', () => strictProfile);
}

function exceptionFor(lock: PreflightLock): Proposal {
  const denials = lock.offences.filter((each) => each.enforcement === 'Deny' && !isSecondPodViolation(each));
  if (lock.needsPolicy && denials.length === 0)
    return {
      comments: [`${camelExplanation}.`, ...describeExceptionRisks(auditTakeoverSettings), everyWriterNote],
      settings: auditTakeoverSettings,
    };
  // Apache Camel gets no `tolerance`, because its next takeover may come even earlier.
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
    const settings = settingsToAllow(writers);
    return { comments: [rejected, ...describeExceptionRisks(settings)], settings };
  }
  const comments = [
    rejected,
    'The writers are not known, so these rules are only recorded, whoever breaks them.',
  ];
  return { comments, settings: { rules: reasons.map((reason) => ({ reason, enforcement: 'Audit' })) } };
}

/** Only one policy's `exempt` applies to a lock, and that may be the new policy or an existing one. */
function keepingExemptions(proposal: Proposal, lock: PreflightLock, store: PolicyStore): Proposal {
  const { comments, settings } = proposal;
  const kept = exemptionsToKeep(store.resolve(lock)?.settings).exempt;
  if (settings.exempt === undefined || kept === undefined) return proposal;
  const users = [...new Set([kept, settings.exempt].flatMap((each) => each.users ?? []))];
  return {
    comments: [
      ...comments,
      'It repeats the exemptions of an existing policy, because they do not add up.',
      'If that policy also lists these locks by name, copy `exempt` into it instead of applying this one.',
    ],
    settings: { ...settings, exempt: { ...kept, users } },
  };
}

/** The `tolerance` that would have allowed all rejected writes. Null if it would be too long, or if some had other reasons. */
function toleranceFor({ leaseDurationMs }: PreflightLock, denials: readonly RuleViolations[]): number | null {
  let earlyMs = 0;
  for (const denial of denials) {
    if (denial.reason !== 'PrematureTakeover' || denial.earlyMs === null) return null;
    earlyMs = Math.max(earlyMs, denial.earlyMs);
  }
  const neededMs = Math.ceil(earlyMs / toleranceStepMs) * toleranceStepMs;
  const mostMs = Math.min(toleranceMaxMs, (leaseDurationMs ?? 0) * toleranceShareMax);
  return denials.length > 0 && neededMs <= mostMs ? neededMs : null;
}

/** Whether the client writes like client-go, and the holder has changed without a warning. */
function suitsStrict(lock: PreflightLock): boolean {
  const { kind, client, offences } = lock;
  const isClientGo = client?.name === 'client-go' || client?.name === 'controller-runtime';
  const isClean = lock.denied === 0 && lock.deniedByStrict === 0;
  const isQuiet = offences.every(({ enforcement }) => enforcementSeverity[enforcement] === 0);
  const isDefault = lock.guarded && lock.policies.length === 0;
  return kind === 'Lease' && isClientGo && isClean && isQuiet && isDefault && lock.holderChanges > 0;
}

/** Locks of one namespace and kind that need the same settings share a policy. */
function policiesFor(
  locks: readonly PreflightLock[],
  store: PolicyStore,
  prefix: string,
  propose: (lock: PreflightLock) => Proposal,
): string {
  const groups = Map.groupBy(locks, (lock) =>
    JSON.stringify([lock.namespace, lock.kind, needsLockPolicy(lock), propose(lock)]),
  );
  const documents = new Map<string, string>();
  for (const group of groups.values()) {
    for (const [index, first] of group.entries()) {
      if (index % namesMax !== 0) continue;
      const lockNames = group.slice(index, index + namesMax).map(({ name }) => name);
      // Replacing an existing policy would change the locks that it names.
      const isTaken = (name: string): boolean =>
        documents.has(name) || store.get(refOf(name, first)) !== undefined;
      let name = `${prefix}-${first.namespace}`;
      for (let suffix = 2; isTaken(name); suffix += 1) name = `${prefix}-${first.namespace}-${suffix}`;
      documents.set(name, documentOf(name, first, lockNames.sort(), propose(first)));
    }
  }
  return [...documents.values()].join('---\n');
}

/** A LockPolicy that already covers the lock would override a suggested ClusterLockPolicy. */
function needsLockPolicy({ policies }: PreflightLock): boolean {
  return policies.some((policy) => policy.startsWith('lockpolicy/'));
}

function refOf(name: string, lock: PreflightLock): PolicyRef {
  return needsLockPolicy(lock)
    ? { kind: 'LockPolicy', namespace: lock.namespace, name }
    : { kind: 'ClusterLockPolicy', namespace: '', name };
}

function documentOf(
  name: string,
  first: PreflightLock,
  names: string[],
  { comments, settings }: Proposal,
): string {
  const { kind, namespace } = first;
  const isLocal = needsLockPolicy(first);
  return formatPolicyAsYaml({
    ref: refOf(name, first),
    spec: { match: { kinds: [kind], namespaces: isLocal ? undefined : [namespace], names }, ...settings },
    comments,
  });
}
