/** The sentences around the table of `lockwarden locks`. */
import { describeLock } from '../../core/lock.ts';
import { describeGap, gapKey, type ProtectionGap } from '../../features/protection/gaps.ts';
import {
  protectionOrder,
  protectionStates,
  type ProtectionState,
} from '../../features/protection/protection.ts';
import { addOnNamespace, addOnsManual, kubeSystemWebhookWarning } from '../../policy/add-ons.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { countWithNoun, uncapitalised } from '../../text/print/words.ts';
import { nothingToDo } from '../../inspect/cluster/checks/answer.ts';
import { lockoutProblem } from '../../inspect/cluster/checks/causes.ts';
import {
  isFreeWithoutGap,
  exposingGapsOf,
  gapsThatMatter,
  isAbandonedLock,
  rowProblemsOf,
  type LockRow,
} from '../../inspect/cluster/rows/lock-rows.ts';
import { isUncoveredAddOn, type LockListing } from './lock-listing.ts';
import { leasesOnlyRemedy } from '../../policy/leases-only.ts';

/** Whether the lock is excluded on purpose, like the Leases of nodes, of the control plane and of lockwarden itself. */
export function isExcludedByDesign(row: LockRow): boolean {
  const needsProtection = isUncoveredAddOn(row) || row.isOlderInUse === true;
  return row.arePoliciesKnown && row.enforcement === null && row.hasLease && !needsProtection;
}

/**
 * Advises how to protect the excluded locks of add-ons. The policy is long, so it is printed only if the user lists `kube-system`. It is
 * not indented, so that users can copy it.
 */
export function addOnAdvice(
  rows: readonly LockRow[],
  policy: string | null,
  namespace: string | null,
): readonly string[] {
  if (policy === null) return [];
  const locks = countWithNoun(
    rows.filter(isUncoveredAddOn).length,
    'lock of an add-on is',
    'locks of add-ons are',
  );
  const fact = `${locks} excluded, like all of ${addOnNamespace}.`;
  if (namespace === null)
    return [`${fact} ${inlineStep`lockwarden locks -n ${addOnNamespace}`} prints a policy.`];
  const component = `The component add-ons also covers add-ons that come later (${addOnsManual}).`;
  return [
    fact,
    kubeSystemWebhookWarning,
    component,
    'This policy covers no other lock:',
    '',
    policy.trimEnd(),
  ];
}

/** The first line of the report, which names the worst problem. */
export function locksHeadline(listing: LockListing): string {
  const { rows, cause, lockedOut, namespace, limits, policyProblems } = listing;
  const noLeader = lockoutProblem({ lockedOut })?.headline;
  if (noLeader != null) return noLeader;
  const locks = `${countWithNoun(rows.length, 'lock')}${namespace === null ? '' : ` of ${namespace}`}`;
  const ofLocks = (some: readonly LockRow[], one: string, many = one): string | null =>
    some.length === 0 ? null : `${some.length} of ${locks} ${some.length === 1 ? one : many}.`;
  const troubled = rows.filter((row) => rowProblemsOf(row).length > 0);
  const problems = ofLocks(troubled, 'has a problem', 'have problems');
  const [first] = policyProblems;
  const locksOut =
    first?.condition === 'LocksOut' ? `${first.policy} may leave a lock without a leader.` : null;
  const ofPolicy = first && `${first.policy} may not do what it seems to say.`;
  if (cause !== null) {
    const aboutLocks = problems ?? locksOut ?? ofPolicy ?? '';
    return `${cause.headline ?? `${cause.why}.`} ${aboutLocks}`.trimEnd();
  }
  const unchecked = limits.length === 0 ? '' : ', but not everything could be checked';
  if (rows.length === 0)
    return locksOut ?? ofPolicy ?? `No problem was found${unchecked}. All locks are excluded on purpose.`;
  const withoutLease = rows.filter(({ hasLease }) => !hasLease);
  const abandoned = ofLocks(rows.filter(isAbandonedLock), 'seems to be abandoned', 'seem to be abandoned');
  const worst =
    problems ??
    locksOut ??
    ofLocks(rows.filter(canBeStolen), 'can be stolen') ??
    ofPolicy ??
    ofLocks(withoutLease, 'cannot be protected') ??
    abandoned;
  const states = countLocksByState(rows);
  const counts = states.map(({ count, state }) => `${count} ${state}`).join(', ');
  if (worst !== null) return `${worst} Against theft: ${counts}.`;
  return `${locks}, ${states.length === 1 ? (states[0]?.state ?? '') : counts}. No problem was found${unchecked}.`;
}

const countedStates = [
  ...protectionOrder.map((state) => protectionStates[state][0]),
  'free',
  'abandoned',
  'without a lease',
  'excluded on purpose',
  'not known',
] as const;

type CountedState = (typeof countedStates)[number];

/** Counts the locks by their protection, each lock once. States without a lock are left out. */
export function countLocksByState(
  rows: readonly LockRow[],
): readonly { readonly state: CountedState; readonly count: number }[] {
  const byState = Map.groupBy(rows, countedStateOf);
  return countedStates
    .map((state) => ({ state, count: byState.get(state)?.length ?? 0 }))
    .filter(({ count }) => count > 0);
}

/** The state under which a lock is counted. An abandoned lock has its own, unless the settings would let its theft pass. */
export function countedStateOf(row: LockRow): CountedState {
  if (!row.hasLease) return 'without a lease';
  if (isExcludedByDesign(row)) return 'excluded on purpose';
  if (row.protection === null) return 'not known';
  if (isAbandonedLock(row) && gapsThatMatter(row).length === 0) return 'abandoned';
  return isFreeWithoutGap(row) ? 'free' : protectionStates[row.protection][0];
}

function canBeStolen(row: LockRow): boolean {
  return exposingGapsOf(row).length > 0 && row.hasLease && !isExcludedByDesign(row);
}

/** Explains why the table calls locks protected although the headline reports a cluster-wide problem. Empty if the two agree. */
export function uncertainProtectionNote({ rows, cause }: LockListing): string {
  return cause !== null && rows.some(({ protection }) => protection === 'Enforcing')
    ? 'PROTECTION shows what the settings would give. The first line says why that may not hold.'
    : '';
}

/** Says that locks without a lease, durationless or untimed, cannot be protected. Empty if there are none. */
export function withoutLeaseNote(rows: readonly LockRow[]): string {
  const withoutLease = rows.filter(({ hasLease }) => !hasLease);
  if (withoutLease.length === 0) return '';
  const programs = [...new Set(withoutLease.flatMap((row) => row.leaseless?.program ?? []))].sort();
  const named = programs.length === 0 ? '' : ` (${programs.join('; ')})`;
  return `A lock without a lease${named} promises no time, so no setting can protect it.`;
}

/** Why a theft passes under rules that do not reject. The texts name no rule, so that different locks can share a line. */
const whyTheftPasses: Readonly<Partial<Record<ProtectionState, string>>> = {
  AuditOnly: 'the rules are audit only, so a theft is recorded and not rejected',
  WarningOnly: 'the rules only warn, so a theft is not rejected',
};

/** Says that the lock's rules only record or warn. Undefined if thefts pass for another reason, such as an exempt user. */
function mildRulesOf({ protection, gaps }: LockRow): string | undefined {
  return protection !== null && gaps?.[0]?.cause === 'MildRule' ? whyTheftPasses[protection] : undefined;
}

/**
 * Says which locks can be stolen, in one line for each reason.
 * @param remarkOf words what to append to a reason
 */
export function theftLines(
  rows: readonly LockRow[],
  nameOf: (row: LockRow) => string,
  remarkOf: (row: LockRow, gap: ProtectionGap) => string = () => '',
): readonly string[] {
  const gaps = rows.flatMap((row) =>
    exposingGapsOf(row)
      // The first theft is the easiest. `lockwarden explain` shows all.
      .slice(0, 1)
      // Other lines of the report cover these.
      .filter(({ cause }) => cause !== 'NotGuarded' && cause !== 'Untimed')
      .map((gap) => {
        const mild = mildRulesOf(row);
        const remark = remarkOf(row, gap);
        return { row, key: (mild ?? gapKey(gap)) + remark, why: (mild ?? describeGap(gap).why) + remark };
      }),
  );
  return [...Map.groupBy(gaps, ({ key }) => key).values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    const more = others.length === 0 ? '' : ` and ${countWithNoun(others.length, 'other')}`;
    return [`${nameOf(first.row)}${more} can be stolen: ${first.why}`];
  });
}

type Policies = Partial<Pick<LockListing, 'policyProblems' | 'unmatchedPolicies'>>;

/**
 * Advises checking the first doubtful policy, or is null. A policy that matches no lock counts only if a lock has a similar name. Otherwise
 * its lock may just not exist yet.
 */
export function policyStep({ policyProblems = [], unmatchedPolicies = [] }: Policies): string | null {
  const [first] = [...policyProblems, ...unmatchedPolicies.filter(({ nearest }) => nearest !== null)];
  return first === undefined ? null : `check ${first.policy}, for the reason above.`;
}

/** The most urgent advice, which the report prints after "Next:". */
export function locksNextStep(
  listing: Policies &
    Pick<LockListing, 'rows' | 'state' | 'cause' | 'lockedOut' | 'namespace'> &
    Partial<Pick<LockListing, 'ignoredLabels'>>,
): string {
  const { rows, state, cause, lockedOut, namespace, ignoredLabels = [] } = listing;
  const noLeader = lockoutProblem({ lockedOut });
  if (noLeader !== null) return uncapitalised(noLeader.remedy);
  // `untimed` gets no advice, because no setting can protect such a lock.
  const problems = rows.flatMap(rowProblemsOf).filter(({ code }) => code !== 'untimed');
  const isLockwardenBroken = state === 'Down' || state === 'Elsewhere';
  const ofPolicy = policyStep(listing);
  if (!isLockwardenBroken) {
    if (ofPolicy !== null && listing.policyProblems?.[0]?.condition === 'LocksOut') return ofPolicy;
    if (problems.some(({ code }) => ['expired', 'restarts', 'flapping'].includes(code)))
      return `${diagnoseCommand(namespace)} says why leaders were lost.`;
    if (problems.length > 0) return 'correct the problems above.';
  }
  if (cause !== null && cause.kind !== 'AllRejected') return uncapitalised(cause.remedy);
  if (ofPolicy !== null) return ofPolicy;
  if (ignoredLabels.length > 0) return 'check the ignored label, for the reason above.';
  const exposed = rows.find((row) => mayBeExposed(row) && row.hasLease && row.enforcement !== null);
  if (exposed === undefined) return stepWithoutProblem(rows, namespace);
  return exposed.policies.length === 0 && mildRulesOf(exposed) !== undefined
    ? `${inlineStep`lockwarden review --may-enforce`} says whether you can enforce the rules, and how.`
    : `${inlineStep`lockwarden explain ${describeLock(exposed)}`} says what would protect it.`;
}

/** Whether `explain` may know of a gap. If the answer comes from dry runs, it knows no more than the table. */
function mayBeExposed(row: LockRow): boolean {
  return row.gaps === null ? row.earlyTakeover === undefined : exposingGapsOf(row).length > 0;
}

function stepWithoutProblem(rows: readonly LockRow[], namespace: string | null): string {
  if (rows.some(({ isOlderInUse }) => isOlderInUse))
    return `to protect a ConfigMap or Endpoints lock, ${leasesOnlyRemedy}.`;
  if (rows.some(isUncoveredAddOn))
    return namespace === null
      ? `${inlineStep`lockwarden locks -n ${addOnNamespace}`} shows how to protect the add-ons.`
      : `to protect the add-ons, give the policy above to ${inlineStep`kubectl apply -f -`}.`;
  if (rows.some(isAbandonedLock))
    return `${diagnoseCommand(namespace)} shows whether a pod fails to take an abandoned lock.`;
  // Every cluster has the Leases of nodes, the control plane and lockwarden.
  const hasNoLock = namespace === null && rows.every(isExcludedByDesign);
  return hasNoLock ? missingLockAdvice(namespace) : uncapitalised(nothingToDo);
}

/** Advises how to find a lock that is not listed. A program that may not create its lock reports that only in its own log. */
export function missingLockAdvice(namespace: string | null): string {
  return `if you miss a lock, ${diagnoseCommand(namespace)} finds the pods that fail to create one.`;
}

function diagnoseCommand(namespace: string | null): string {
  return inlineStep`lockwarden diagnose ${namespace === null ? '-A' : ['-n', namespace]}`;
}
