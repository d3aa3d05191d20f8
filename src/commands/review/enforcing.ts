/**
 * Predicts which logged writes lockwarden would reject if the cluster changed from audit-only to enforcing, and which exception policy
 * would let them pass. Pure.
 */
import type { LockKind, LockRef } from '../../core/lock.ts';
import { asStringList } from '../../general/json.ts';
import { compatibleProfile, isViolationReason, type ViolationReason } from '../../core/reasons.ts';
import { deniesStaleTimes } from '../../core/settings.ts';
import { enforcedLockOf } from '../../enforcing/enforced.ts';
import { heldBackSelectors, lockOf, provenReasons, rejectionsBy } from '../../enforcing/rejections.ts';
import type { EnforcedLock } from '../../enforcing/requirements.ts';
import {
  exceptionPolicyFor,
  exceptionRefFor,
  exemptionsToKeep,
  settingsToKeep,
  type ExceptionPolicy,
} from '../../inspect/locks/exception.ts';
import {
  isWithinTolerance,
  propose,
  type ExceptionSettings,
  type LockFacts,
  type Proposal,
  type RejectedWrite,
} from '../../inspect/locks/proposal.ts';
import type { LogSourceOptions } from '../../inspect/logs/source.ts';
import { parsePolicy, type Policy } from '../../policy/policy.ts';
import { describePolicy, type PolicyRef } from '../../policy/policy-ref.ts';
import type { PolicyStore } from '../../policy/store.ts';
import type { LoggedViolation } from '../../inspect/logs/entry.ts';
import { countWrites } from '../../inspect/logs/rejections.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { SeenClients } from './seen-clients.ts';

type Violation = LoggedViolation['record'];

/** Where enforcement would be turned on: in one namespace, or else in the whole cluster. */
interface Scope extends Pick<LogSourceOptions, 'namespace'> {
  /** When each policy's checks last changed. A policy without a time counts as just changed. */
  readonly changes?: ReadonlyMap<string, number>;
}

type Rejected = Violation & RejectedWrite;

interface Exception extends Pick<Proposal<Rejected>, 'leftOut'> {
  /** The exception policy. Null if no write may pass, or no new policy can achieve that. */
  readonly policy: ExceptionPolicy | null;
}

/** Predicts what enforcing would do to logged writes. */
export interface RejectionPredictor {
  /** The rules that would reject the write. Empty if it would pass. */
  rejectionsOf(record: Violation): readonly string[];
  /** Those of the violations that would be rejected. It needs all records of a write's repeats. */
  rejectedOf(violations: readonly LoggedViolation[]): readonly LoggedViolation[];
  /** What may be proposed for these rejected writes to one lock. */
  exceptionFor(records: readonly Violation[], facts: LockFacts): Exception;
}

/**
 * Predicts from the log alone, for when the cluster's policies were not read. A write that was rejected would be rejected again, and one
 * that passed is checked against the default profile.
 */
export const logPredictor: RejectionPredictor = {
  rejectionsOf(record) {
    const rejected = provenReasons(record).filter((reason) => compatibleProfile[reason] === 'Deny');
    return record.enforcement === 'Deny' ? [...new Set([record.reason, ...rejected])] : rejected;
  },

  rejectedOf: (violations) => violations.filter(({ record }) => logPredictor.rejectionsOf(record).length > 0),

  exceptionFor(records, facts) {
    const lock = lockOf(records[0]);
    const policy = records.at(-1)?.policy ?? '';
    const writes = withReasons(records, logPredictor);
    const proposal = propose(writes, facts);
    const { settings, leftOut } = proposal;
    if (lock === null || settings === null) return withoutPolicy(writes, proposal);
    // Suggest a LockPolicy only where it is likely to work. A floor may cancel a LockPolicy's exemptions, but any LockPolicy may override
    // the rules of a ClusterLockPolicy.
    const hasPolicy = policy.includes('/');
    const isLocal =
      !hasPolicy ||
      policy === describePolicy(exceptionRefFor('LockPolicy', lock)) ||
      (policy.startsWith('lockpolicy/') && settings.exempt === undefined);
    const exception = exceptionPolicyFor(isLocal ? 'LockPolicy' : 'ClusterLockPolicy', lock, proposal);
    const doubts = [
      'The cluster was not read. If a policy exempts somebody from this lock, add those here.',
      'If a policy of this name exists, or one with a longer `tolerance`, keep its settings. --cluster does that.',
    ];
    // A record names only the policy that set the violated rule, so an unknown one may override the exception.
    const rival = isLocal ? 'A floor' : 'A LockPolicy';
    const caveat = hasPolicy
      ? [`${rival} may override this policy. With --cluster, review checks that it works.`]
      : [];
    return { policy: { ...exception, comments: [...exception.comments, ...doubts, ...caveat] }, leftOut };
  },
};

/** Predicts from the present policies, without the audit-only settings of the cluster, of whole namespaces and of trials. */
export class PolicyPredictor implements RejectionPredictor {
  readonly #store: PolicyStore;
  readonly #scope: Scope;
  readonly #added: readonly Policy[];
  readonly #clients: SeenClients;

  /** @param added policies that do not exist yet, but that the user would apply to start enforcing */
  constructor(
    store: PolicyStore,
    scope: Scope,
    added: readonly ExceptionPolicy[] = [],
    clients = new SeenClients(),
  ) {
    this.#clients = clients;
    this.#store = store;
    this.#scope = scope;
    this.#added = added.flatMap((each) => policyOf(each) ?? []);
  }

  rejectionsOf(record: Violation): readonly string[] {
    const lock = lockOf(record);
    // The lock's name may be invalid, or a newer lockwarden may have logged a rule that this version does not know.
    if (lock === null || !isViolationReason(record.reason)) return logPredictor.rejectionsOf(record);
    return this.#rejectionsBy(lock, record);
  }

  rejectedOf(violations: readonly LoggedViolation[]): readonly LoggedViolation[] {
    // The tolerance excuses only a single write. Repeats have the uid and remaining lease of the first, but may have come earlier.
    const byUid = Map.groupBy(violations, ({ record }) => record.reviewUid);
    return violations.filter(({ record }) => {
      const lock = lockOf(record);
      const reasons = this.rejectionsOf(record);
      if (lock === null || reasons.join() !== 'PrematureTakeover') return reasons.length > 0;
      const isSingle = countWrites(byUid.get(record.reviewUid) ?? []) === 1;
      if (!isSingle || this.#ignoresClusterExceptions(record)) return true;
      return !isWithinTolerance(record, this.#toleranceMsFor(lock, record));
    });
  }

  exceptionFor(records: readonly Violation[], known: LockFacts): Exception {
    const lock = lockOf(records[0]);
    const writes = withReasons(records, this);
    const inForce = lock && this.enforcedFor(lock)?.settings;
    const { candidates, toleranceMs } = inForce ?? {};
    const facts = {
      ...known,
      toleranceMs,
      deniesStaleTimes: inForce != null && deniesStaleTimes(inForce),
      holders: [...known.holders, ...(candidates?.usernames ?? [])],
    };
    const proposal = propose(writes, facts);
    const { settings, leftOut } = proposal;
    if (lock === null || settings === null) return withoutPolicy(writes, proposal);
    // A LockPolicy comes first, because a tenant can apply it without an administrator.
    const drafts = (['LockPolicy', 'ClusterLockPolicy'] as const).map((kind) =>
      exceptionPolicyFor(kind, lock, propose(writes, { ...facts, kept: this.#settingsToRepeat(kind, lock) })),
    );
    const policy = drafts.find((draft) => {
      const added = policyOf(draft);
      return added !== null && writes.every((each) => leftOut.has(each) || this.#passes(lock, each, added));
    });
    return policy === undefined ? withoutPolicy(writes, proposal) : { policy, leftOut };
  }

  /** Whether the record's first write would pass under the added policy. */
  #passes(lock: LockRef, record: Violation, added: Policy): boolean {
    const isTolerated = isWithinTolerance(record, this.#toleranceMsFor(lock, record, added));
    return this.#rejectionsBy(lock, record, added).every(
      (each) => isTolerated && each === 'PrematureTakeover',
    );
  }

  #toleranceMsFor(lock: LockRef, { policy }: Violation, added?: Policy): number | undefined {
    return this.enforcedFor(lock, added, policy)?.settings.toleranceMs;
  }

  /**
   * The settings that a new exception must repeat. A policy's exemptions replace the inherited ones, and applying it overwrites
   * an earlier policy of the same name.
   */
  #settingsToRepeat(kind: PolicyRef['kind'], lock: LockRef): ExceptionSettings {
    const earlier = this.#store.get(exceptionRefFor(kind, lock))?.inForce?.spec;
    return { ...settingsToKeep(earlier), ...exemptionsToKeep(this.enforcedFor(lock)?.settings) };
  }

  /** The rules that would reject the write once enforcement is on, and with the `added` policy. */
  #rejectionsBy(lock: LockRef, record: Violation, added?: Policy): readonly ViolationReason[] {
    // The lease of a rejected write was never stored, so the lock does not show it.
    const storedMs =
      record.enforcement === 'Deny' ? null : this.#clients.durationMsOf(record, record.wouldBeHolder);
    const enforced = this.enforcedFor(lock, added, record.policy);
    const under = (each: EnforcedLock | null) => rejectionsBy(this.#store, each, record, storedMs);
    const heldBack = this.#underFormerLabels(lock, added)
      .flatMap(under)
      .filter((reason) => asStringList(record['relaxedFor']).includes(reason));
    const ignoresExceptions =
      enforced !== null && added === undefined && this.#ignoresClusterExceptions(record);
    const notExempt = ignoresExceptions ? under(withoutExemptions(enforced)) : [];
    const recorded = [...heldBack, ...notExempt].filter((reason) => provenReasons(record).includes(reason));
    return [...new Set([...under(enforced), ...recorded])];
  }

  /**
   * For a deleted namespace, the lock's settings under each policy that may have selected its labels and held enforcement back. A record
   * says that some policy has relaxed a rule, but not which.
   */
  #underFormerLabels(lock: LockRef, added?: Policy): readonly EnforcedLock[] {
    if (this.#store.hasNamespace(lock.namespace)) return [];
    return heldBackSelectors(this.#store, lock.namespace).flatMap(
      ({ ref }) => this.enforcedFor(lock, added, describePolicy(ref)) ?? [],
    );
  }

  /**
   * Whether a write's namespace is gone, and no ClusterLockPolicy has changed since the write. An exemption or a tolerance of the cluster
   * then cannot excuse it, because a LockPolicy of that namespace must have replaced them.
   */
  #ignoresClusterExceptions({ namespace, firstSeen }: Violation): boolean {
    const isUnchangedSinceWrite = ({ ref }: Policy): boolean =>
      (this.#scope.changes?.get(describePolicy(ref)) ?? Infinity) < Date.parse(firstSeen);
    const clusterPolicies = this.#store.inForceIn('');
    return !this.#store.hasNamespace(namespace) && clusterPolicies.every(isUnchangedSinceWrite);
  }

  /** Whether real elections can take place in a namespace. False if it was deleted, or belongs to a policy test. */
  mayElectIn(namespace: string): boolean {
    return this.#store.hasNamespace(namespace) && this.#store.standsFor(namespace) === null;
  }

  coversKind(kind: LockKind): boolean {
    return !this.#store.excludesKind({ kind });
  }

  /** The settings that a lock would have once enforcement is on. Null if the lock is excluded. */
  enforcedFor(lock: LockRef, added?: Policy, policyOfRecord?: string): EnforcedLock | null {
    const allAdded = this.#added.concat(added ?? []);
    return enforcedLockOf(this.#store, lock, this.#scope.namespace ?? null, allAdded, policyOfRecord);
  }
}

function withoutExemptions({ lock, settings }: EnforcedLock): EnforcedLock {
  return { lock, settings: { ...settings, exempt: { usernames: [], groups: [] } } };
}

function withReasons(records: readonly Violation[], predictor: RejectionPredictor): readonly Rejected[] {
  return records.map((each) => ({
    ...each,
    reasons: predictor.rejectionsOf(each).filter(isViolationReason),
  }));
}

function withoutPolicy(writes: readonly Rejected[], { leftOut }: Proposal<Rejected>): Exception {
  const why = `no new policy can let this write pass; ${inlineStep`lockwarden explain LOCK`} names the policy to change`;
  return { policy: null, leftOut: new Map(writes.map((each) => [each, leftOut.get(each) ?? { why }])) };
}

function policyOf({ ref, spec }: ExceptionPolicy): Policy | null {
  const parsed = parsePolicy({ ref, generation: 1, spec });
  return parsed.ok ? parsed.policy : null;
}
