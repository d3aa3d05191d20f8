/**
 * Predicts which logged writes lockwarden would reject if the cluster changed from audit-only to enforcing, and which exception policy
 * would let them pass. Pure.
 */
import { asStringList } from '../../core/locks/json.ts';
import { lockKinds, type LockRef } from '../../core/lock.ts';
import { compatibleProfile, type ViolationReason } from '../../core/reasons.ts';
import type { Settings } from '../../core/settings.ts';
import {
  exceptionPolicyFor,
  exceptionRefFor,
  settingsToAllow,
  isViolationReason,
  type ExceptionPolicy,
  type ExceptionSettings,
  type RejectedWriter,
} from '../../inspect/locks/exception.ts';
import { parsePolicy, type Policy } from '../../policy/policy.ts';
import { describePolicy, type PolicyRef } from '../../policy/policy-ref.ts';
import { resolveEffectivePolicy } from '../../policy/resolve.ts';
import type { PolicyStore } from '../../policy/store.ts';
import type { LoggedViolation } from '../../inspect/logs/entry.ts';

type Violation = LoggedViolation['record'];

export interface RejectionPredictor {
  /** The rules that would reject the write. Empty if it would pass. */
  rejectionsOf(record: Violation): readonly string[];
  /** A policy that lets these rejected writes to one lock pass. Null if no new policy can do that. */
  exceptionFor(records: readonly Violation[]): ExceptionPolicy | null;
}

/**
 * For when the cluster's policies were not read. A write that was rejected would be rejected again, and one that passed is checked against
 * the default profile.
 */
export const logPredictor: RejectionPredictor = {
  rejectionsOf(record) {
    const rejected = provenReasons(record).filter((reason) => compatibleProfile[reason] === 'Deny');
    return record.enforcement === 'Deny' ? [...new Set([record.reason, ...rejected])] : rejected;
  },

  exceptionFor(records) {
    const [lock, policy] = [lockOf(records[0]), records.at(-1)?.policy ?? ''];
    const writers = writersOf(records, (record) => logPredictor.rejectionsOf(record));
    if (lock === null || writers === null) return null;
    const settings = settingsToAllow(writers);
    // Suggest a LockPolicy only where it is likely to work. A floor may cancel a LockPolicy's exemptions, but any LockPolicy may override
    // the rules of a ClusterLockPolicy.
    const isLocal =
      !policy.includes('/') ||
      policy === describePolicy(exceptionRefFor('LockPolicy', lock)) ||
      (policy.startsWith('lockpolicy/') && settings.exempt === undefined);
    const exception = exceptionPolicyFor(isLocal ? 'LockPolicy' : 'ClusterLockPolicy', lock, settings);
    const doubt = 'The cluster was not read. If a policy exempts somebody from this lock, add those here.';
    // A record names only the policy that set the violated rule, so an unknown one may override the exception.
    const rival = isLocal ? 'A floor' : 'A LockPolicy';
    const caveat = policy.includes('/')
      ? [`${rival} may override this policy. With --cluster, review checks that it works.`]
      : [];
    return { ...exception, comments: [...exception.comments, doubt, ...caveat] };
  },
};

/** Goes by the present policies, without the audit-only settings of the cluster or of whole namespaces. */
export class PolicyPredictor implements RejectionPredictor {
  readonly #store: PolicyStore;
  readonly #ownNamespace: string;
  readonly #added: readonly Policy[];

  /** @param added policies that do not exist yet, but that the user would apply to start enforcing */
  constructor(store: PolicyStore, ownNamespace: string, added: readonly ExceptionPolicy[] = []) {
    this.#store = store;
    this.#ownNamespace = ownNamespace;
    this.#added = added.flatMap((each) => policyOf(each) ?? []);
  }

  rejectionsOf(record: Violation): readonly string[] {
    const lock = lockOf(record);
    // The lock's name may be invalid, or a newer lockwarden may have logged a rule that this version does not know.
    if (lock === null || !isViolationReason(record.reason)) return logPredictor.rejectionsOf(record);
    return rejectionsBy(this.#settingsOf(lock), record);
  }

  exceptionFor(records: readonly Violation[]): ExceptionPolicy | null {
    const lock = lockOf(records[0]);
    const writers = writersOf(records, (record) => this.rejectionsOf(record));
    if (lock === null || writers === null) return null;
    // A LockPolicy comes first, because a tenant can apply it without an administrator.
    const candidates = (['LockPolicy', 'ClusterLockPolicy'] as const).map((kind) =>
      exceptionPolicyFor(kind, lock, settingsToAllow(writers, this.#replacedBy(kind, lock))),
    );
    const works = (candidate: ExceptionPolicy): boolean => {
      const policy = policyOf(candidate);
      return (
        policy !== null &&
        records.every((each) => rejectionsBy(this.#settingsOf(lock, policy), each).length === 0)
      );
    };
    return candidates.find(works) ?? null;
  }

  /**
   * The exemptions and rules that a new exception must repeat. A policy's exemptions replace the inherited ones, and applying it overwrites
   * an earlier policy of the same name.
   */
  #replacedBy(kind: PolicyRef['kind'], lock: LockRef): ExceptionSettings {
    const { usernames = [], groups = [] } = this.#settingsOf(lock)?.exempt ?? {};
    const exempt = { users: [...usernames], ...(groups.length > 0 && { groups: [...groups] }) };
    const rules = this.#store.get(exceptionRefFor(kind, lock))?.inForce?.spec.rules;
    return { rules, ...(usernames.length + groups.length > 0 && { exempt }) };
  }

  #settingsOf(lock: LockRef, added?: Policy): Settings | null {
    const all = [
      ...this.#store.policiesFor(lock.namespace).map(enforced),
      ...this.#added,
      ...(added ? [added] : []),
    ];
    const policies = [...new Map(all.map((policy) => [describePolicy(policy.ref), policy])).values()];
    const namespaceLabels = this.#store.labelsOf(lock.namespace);
    return (
      resolveEffectivePolicy({ lock, namespaceLabels, policies, ownNamespace: this.#ownNamespace })
        ?.settings ?? null
    );
  }
}

/**
 * Whether a policy turns enforcement off for all locks in its scope. A policy that names particular locks does not count: it is a
 * deliberate exception, and stays when enforcement is turned on.
 */
export function holdsBackEnforcement({ layer, spec }: Policy): boolean {
  return (layer.enforcement ?? 'Deny') !== 'Deny' && (spec.match?.names?.includes('*') ?? true);
}

function enforced(policy: Policy): Policy {
  return holdsBackEnforcement(policy)
    ? { ...policy, layer: { ...policy.layer, enforcement: 'Deny' } }
    : policy;
}

function rejectionsBy(settings: Settings | null, record: Violation): readonly ViolationReason[] {
  if (settings === null || settings.exempt.usernames.includes(record.requester)) return [];
  return provenReasons(record).filter((reason) => settings.enforcement[reason] === 'Deny');
}

/**
 * Leaves out the rules that lockwarden only suspected, and never rejects for. Records of earlier versions do not mark suspicions, so all
 * their rules count.
 */
function provenReasons(record: Violation): readonly ViolationReason[] {
  const capped = asStringList(record.neverRefusedFor);
  return [record.reason, ...record.alsoViolated]
    .filter(isViolationReason)
    .filter((each) => !capped.includes(each));
}

/** Null if a record names no user, or the log has cut or escaped the name. */
function writersOf(
  records: readonly Violation[],
  rejectionsOf: (record: Violation) => readonly string[],
): readonly RejectedWriter[] | null {
  if (records.some(({ requester }) => requester === '' || /…$|\\u\{/.test(requester))) return null;
  return records.map((record) => ({
    user: record.requester,
    reasons: rejectionsOf(record).filter(isViolationReason),
  }));
}

/** Null if the name is invalid. Logs are untrusted, and a `*` would widen the suggested policy. */
function lockOf(record: Violation | undefined): LockRef | null {
  const kind = lockKinds.find((each) => each === record?.lockKind);
  if (record === undefined || kind === undefined) return null;
  const { namespace, name } = record;
  return [namespace, name].every((each) => /^[-.a-z0-9]{1,253}$/.test(each))
    ? { kind, namespace, name }
    : null;
}

function policyOf({ ref, spec }: ExceptionPolicy): Policy | null {
  const parsed = parsePolicy({ ref, generation: 1, spec });
  return parsed.ok ? parsed.policy : null;
}
