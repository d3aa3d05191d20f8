/**
 * Checks a policy or a fence when it is written, using only what the replica has in memory. Only a version that could not come into force is
 * rejected. Every other mistake gets a warning, because correcting a policy must not depend on lockwarden's opinion.
 */
import type { LockRef, RecordWithRequester } from '../../../core/lock.ts';
import { lintEmptyMatch } from '../empty-match.ts';
import type { Settings } from '../../../core/settings.ts';
import { lintAgainstCluster, lintContextOf } from '../combinations.ts';
import { conflictsBetween } from '../conflicts.ts';
import { checkHolder, describeMissingAccounts, candidateAccountsOf } from '../../../enforcing/reelection.ts';
import { lintRequiredSettings } from '../needs.ts';
import { lintRegularExpressions } from '../patterns.ts';
import { describeLintRemark, hasErrorSeverity, isMisleading, lintSinglePolicy } from '../policy-remarks.ts';
import { lintStillRejected } from '../still-rejected.ts';
import { lintAccountsAsUsers } from '../subjects.ts';
import { asUnchecked, jsonValueAt } from '../../../general/json.ts';
import { slipsAppliedBy } from '../../../policy/applied-slips.ts';
import { checkedPolicyKinds, slipsIn, type CheckedKind } from '../../../policy/slips.ts';
import { describeFault, parsePolicy, type Policy } from '../../../policy/policy.ts';
import { leasesOnlyReason } from '../../../policy/leases-only.ts';
import { describePolicy, type PolicyRef } from '../../../policy/policy-ref.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import type { DeclarationReview, DeclarationReviewer } from '../../../webhook/judge/handler.ts';
import type { AdmissionRequest } from '../../../webhook/judge/review.ts';

interface LinterFacts {
  readonly store: PolicyStore;
  readonly ownNamespace: string;
  readonly monotonicMs: () => number;
  /** The locks of a namespace, or of all namespaces for the empty string. */
  readonly locksIn: (namespace: string) => Iterable<LockRef>;
  /** The record and the user of a lock's holder. Null if the lock is free, or if these settings leave nothing to check. */
  readonly holdingOf: (lock: LockRef, settings: Settings) => RecordWithRequester | null;
  /** Whether the ServiceAccount `namespace/name` exists. Null if unknown. */
  readonly hasAccount: (account: string) => boolean | null;
}

/**
 * The time for checking one written policy.
 * LIMIT: admission requests for locks wait meanwhile. Findings that take longer appear later, in the policy's status.
 */
const reviewMsMax = 50;
/** LIMIT: checking the policies that one namespace writes may take a twentieth of the replica's time, with a burst of one second. */
const restFactor = 20;
const refillMsMax = 1_000 * restFactor;
/**
 * The most locks, ServiceAccounts or other policies in the warnings.
 * LIMIT: the first few show the mistake.
 */
const shownMax = 3;

const outOfTimeWarning = 'lockwarden had no time to check all of this; its status will say what is wrong';

export function lintExcludedKinds({ spec }: Policy, store: PolicyStore): readonly string[] {
  const idle = spec.match?.kinds?.filter((kind) => store.excludesKind({ kind })) ?? [];
  if (idle.length === 0) return [];
  return [
    `spec.match.kinds: the policy has no effect on ${idle.join(' and ')} locks, because ${leasesOnlyReason}`,
  ];
}

/** The same review, in which nothing is rejected. What an invalid version would cover does not matter, so its warnings are left out. */
export function asWarnings(review: DeclarationReview): DeclarationReview {
  if (review.errors.length === 0) return review;
  return { errors: [], warnings: review.errors.map((each) => `lockwarden cannot use this version: ${each}`) };
}

/** The API server has raised the generation by now, if anything but the metadata has changed. */
function changesOnlyMetadata({ object, oldObject }: AdmissionRequest): boolean {
  const generationOf = (each: unknown): unknown => jsonValueAt(each, 'metadata', 'generation');
  return oldObject !== null && generationOf(object) === generationOf(oldObject);
}

/** How one of lockwarden's kinds is checked. `review` gets only objects without unknown or blank fields. */
interface ReviewedKind {
  readonly fields: CheckedKind;
  readonly review: DeclarationReviewer;
}

export class PolicyAdmissionLinter {
  /** The checks of each kind. A feature adds those of its own kind, and all share a namespace's budget of time. */
  readonly kinds = new Map<string, ReviewedKind>();
  readonly #facts: LinterFacts;
  /** When each namespace's budget of time is full again. The one that was checked longest ago comes first. */
  readonly #fullAt = new Map<string, number>();

  constructor(facts: LinterFacts) {
    this.#facts = facts;
    for (const [kind, fields] of Object.entries(checkedPolicyKinds))
      this.kinds.set(kind, { fields, review: (request) => this.#reviewPolicy(request) });
  }

  /** A write that leaves `spec` alone always passes, so that an invalid object can still be labelled, adopted or deleted. */
  review(request: AdmissionRequest): DeclarationReview {
    const kind = this.kinds.get(request.kind.kind);
    if (kind === undefined) return { errors: [], warnings: [] };
    const review = this.#reviewAs(kind, request);
    return changesOnlyMetadata(request) ? asWarnings(review) : review;
  }

  #reviewAs({ fields, review }: ReviewedKind, request: AdmissionRequest): DeclarationReview {
    const slips = slipsIn(request.object, fields);
    if (slips.length > 0) return { errors: slips.map(describeFault), warnings: [] };
    const applied = slipsAppliedBy(request, fields);
    const { errors, warnings } = this.#withinBudget(request, review);
    // A slip comes with other errors only if it is their cause.
    return { errors: applied.length > 0 ? applied.map(describeFault) : errors, warnings };
  }

  /** Runs the review unless the namespace's budget of time is used up. Each millisecond spent takes `restFactor` milliseconds to refill. */
  #withinBudget(request: AdmissionRequest, review: DeclarationReviewer): DeclarationReview {
    const { monotonicMs } = this.#facts;
    const startedAt = monotonicMs();
    const fullAt = Math.max(startedAt, this.#fullAt.get(request.namespace) ?? 0);
    if (fullAt - startedAt > refillMsMax) return { errors: [], warnings: [outOfTimeWarning] };
    const result = review(request);
    for (const [namespace, time] of this.#fullAt) {
      if (time > startedAt) break;
      this.#fullAt.delete(namespace);
    }
    this.#fullAt.delete(request.namespace);
    this.#fullAt.set(request.namespace, fullAt + restFactor * (monotonicMs() - startedAt));
    return result;
  }

  #reviewPolicy({ kind, namespace, name, object }: AdmissionRequest): DeclarationReview {
    const ref: PolicyRef =
      kind.kind === 'LockPolicy'
        ? { kind: 'LockPolicy', namespace, name }
        : { kind: 'ClusterLockPolicy', namespace: '', name };
    const { spec } = asUnchecked<{ spec: unknown }>(object);
    const parsed = parsePolicy({ ref, generation: 1, spec });
    if (!parsed.ok) return { errors: parsed.faults.map(describeFault), warnings: [] };
    return { errors: [], warnings: this.#warningsFor(parsed.policy) };
  }

  #warningsFor(policy: Policy): readonly string[] {
    const { store, ownNamespace, hasAccount, monotonicMs } = this.#facts;
    const remarks = lintSinglePolicy(policy, ownNamespace).flat();
    const limit = store.exceededWith(policy);
    const warnings = [
      ...(limit === null ? [] : [`this policy or a newer one will have no effect: ${limit}`]),
      ...Array.from(lintEmptyMatch(policy), describeLintRemark),
      ...lintExcludedKinds(policy, store),
      ...describeMissingAccounts(policy, hasAccount).slice(0, shownMax),
      ...remarks.filter((remark) => hasErrorSeverity(remark) || isMisleading(remark)).map(describeLintRemark),
      ...this.#likelyTypos(policy),
    ];
    // Only a limited number of warnings reach the client, so the worst come first.
    const lockOuts: string[] = [];
    const deadline = monotonicMs() + reviewMsMax;
    const isLate = (): boolean => monotonicMs() > deadline;
    const isFinished =
      collect(this.#lockOuts(policy), lockOuts, isLate) &&
      collect(this.#stillRejected(policy), warnings, isLate);
    // These findings can wait for the status. Saying that they were cut short would warn of correct policies whenever a replica is busy.
    for (const steps of [this.#ineffective(policy), this.#conflicts(policy), this.#affected(policy)])
      if (!isFinished || !collect(steps, warnings, isLate)) break;
    return [...lockOuts, ...warnings, ...(isFinished ? [] : [outOfTimeWarning])];
  }

  /** Warns of patterns and users that probably mean something else. Only the namespaces that the policy names are searched for accounts. */
  #likelyTypos(policy: Policy): readonly string[] {
    const { ref, spec } = policy;
    const namespaces = ref.kind === 'LockPolicy' ? [ref.namespace] : (spec.match?.namespaces ?? []);
    const accountsNamed = (name: string): readonly string[] => [
      ...candidateAccountsOf(policy).filter((each) => each.endsWith(`/${name}`)),
      ...namespaces.map((each) => `${each}/${name}`).filter((each) => this.#facts.hasAccount(each) === true),
    ];
    const remarks = [...lintRegularExpressions(policy), ...lintAccountsAsUsers(policy, accountsNamed)];
    return remarks.slice(0, shownMax).map(describeLintRemark);
  }

  /** Warns of holders that could not take their locks again, or make an expression fail. Yields after each lock, for the caller’s deadline. */
  *#lockOuts(policy: Policy): Generator<readonly string[]> {
    const { store, locksIn, holdingOf } = this.#facts;
    const effectiveFor = store.resolverWith(policy);
    let shown = 0;
    let unknown = 0;
    let failure: string | undefined;
    for (const lock of locksIn(policy.ref.namespace)) {
      const effective = effectiveFor(lock);
      const holding = effective && holdingOf(lock, effective.settings);
      const reelection = effective && holding && checkHolder(lock, holding, effective);
      if (reelection?.kind === 'unknown') unknown += 1;
      failure ??= reelection?.failures?.find((each) => each.policy === describePolicy(policy.ref))?.why;
      yield reelection?.kind === 'refused' ? [reelection.why] : [];
      if (reelection?.kind === 'refused') shown += 1;
      if (shown === shownMax) return;
    }
    if (failure !== undefined) yield [failure];
    if (unknown > 0 && shown === 0)
      yield [
        `lockwarden does not know yet who holds ${unknown} of these locks; the condition LocksOut will say whether they could take them again`,
      ];
  }

  *#stillRejected(policy: Policy): Generator<readonly string[]> {
    const { store, ownNamespace } = this.#facts;
    if (policy.ref.kind === 'LockPolicy') return;
    const teams = [...store.policies].flatMap(({ ref, inForce }) =>
      ref.kind === 'LockPolicy' && inForce ? [inForce] : [],
    );
    for (const remarks of lintStillRejected(policy, teams, lintContextOf(store, ownNamespace)))
      yield remarks.map(describeLintRemark);
  }

  /** Warns of values that lack a required setting, that a floor overrules, or that drop inherited ones. */
  *#ineffective(policy: Policy): Generator<readonly string[]> {
    const { store, ownNamespace } = this.#facts;
    const { namespace } = policy.ref;
    const others = (namespace === '' ? store.inForceIn('') : store.policiesFor(namespace)).filter(
      ({ ref }) => describePolicy(ref) !== describePolicy(policy.ref),
    );
    yield [...lintRequiredSettings(policy, others)].map(describeLintRemark);
    for (const remarks of lintAgainstCluster(policy, store, ownNamespace))
      yield remarks.map(describeLintRemark);
  }

  /** Warns of the first few LockPolicies that a ClusterLockPolicy would overrule, or that would discard its values. */
  *#affected(policy: Policy): Generator<readonly string[]> {
    const { store, ownNamespace } = this.#facts;
    if (policy.ref.kind === 'LockPolicy') return;
    let shown = 0;
    for (const { ref, inForce } of store.policies) {
      if (inForce === null || ref.kind !== 'LockPolicy') continue;
      if (policy.scope.namespaceRank(ref.namespace, store.labelsOf(ref.namespace)) === null) continue;
      const known = new Set<string>();
      for (const remarks of lintAgainstCluster(inForce, store, ownNamespace)) {
        for (const { message } of remarks) known.add(message);
        yield [];
      }
      for (const remarks of lintAgainstCluster(inForce, store, ownNamespace, policy)) {
        const added = remarks.filter(({ message }) => !known.has(message));
        yield added.map((remark) => `${describePolicy(ref)}: ${describeLintRemark(remark)}`);
        shown += added.length;
      }
      if (shown >= shownMax) {
        yield ['more LockPolicies may be affected; their condition HasWarnings will say so'];
        return;
      }
      yield [];
    }
  }

  *#conflicts(policy: Policy): Generator<readonly string[]> {
    const { store, ownNamespace } = this.#facts;
    const { namespace, name } = policy.ref;
    const namespaces = new Map(namespace === '' ? [] : [[namespace, store.labelsOf(namespace)]]);
    for (const other of store.inForceIn(namespace).filter(({ ref }) => ref.name !== name))
      yield [...conflictsBetween(policy, other, { ownNamespace, namespaces })].map(
        ({ field, winner }) =>
          `${field}: ${describePolicy(other.ref)} is as specific and disagrees; what ${describePolicy(winner)} says holds [ConflictingPolicies]`,
      );
  }
}

/** Runs the steps, and adds their warnings to `found`. False if the deadline passed before the last step. */
function collect(steps: Iterable<readonly string[]>, found: string[], isLate: () => boolean): boolean {
  let hasOverrun = false;
  for (const step of steps) {
    found.push(...step);
    if (hasOverrun) return false;
    hasOverrun = isLate();
  }
  return true;
}
