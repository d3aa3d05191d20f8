/**
 * Stores the LockPolicies of one namespace, or all ClusterLockPolicies, and decides which version of each policy is in force.
 *
 * If a policy becomes invalid, its last valid version stays in force: a bad edit must neither remove protection nor add rejections.
 * LockPolicies beyond the namespace's quota (limits.ts) have no effect, and their content is not kept.
 *
 * INVARIANT: the quota admits the oldest policies, whatever the order in which they arrive, so all replicas and CLI commands agree.
 */
import { combineQuotaUsage, exceededQuota, noQuotaUsage, quotaUsageOf, type QuotaUsage } from './limits.ts';
import {
  parsePolicy,
  type ParsedPolicy,
  type PolicyValidationError,
  type Policy,
  type UnvalidatedPolicy,
} from './policy.ts';
import type { PolicyRef } from './policy-ref.ts';

export interface StoredPolicy {
  readonly ref: PolicyRef;
  /** The latest generation that was seen, whether or not it is valid. */
  readonly generation: number;
  /** The last valid version. Null if the policy has no effect. */
  readonly inForce: Policy | null;
  /** The errors of the latest generation. */
  readonly faults: readonly PolicyValidationError[];
  /** Describes the namespace's quota that the policy exceeds, if any. */
  readonly overLimit?: string | undefined;
}

type GroupMember = { -readonly [Field in keyof StoredPolicy]: StoredPolicy[Field] } & {
  /** When the policy was created, in RFC 3339. Empty if that is not known. */
  readonly createdAt: string;
  usage: QuotaUsage;
};

/** Whether `a` comes before `b` in the quota: by age, then by name. */
function isBefore(a: GroupMember, b: GroupMember): boolean {
  return a.createdAt === b.createdAt ? a.ref.name < b.ref.name : a.createdAt < b.createdAt;
}

/** The policies of one namespace, or all ClusterLockPolicies. With `isLimited`, the quota applies to them. */
export class PolicyGroup {
  readonly #isLimited: boolean;
  readonly #byName = new Map<string, GroupMember>();
  /** The policies, oldest first. */
  readonly #entries: GroupMember[] = [];

  constructor({ isLimited }: { readonly isLimited: boolean }) {
    this.#isLimited = isLimited;
  }

  get all(): readonly StoredPolicy[] {
    return this.#entries;
  }

  get inForce(): readonly Policy[] {
    return this.#entries.flatMap(({ inForce }) => inForce ?? []);
  }

  get(name: string): StoredPolicy | undefined {
    return this.#byName.get(name);
  }

  put(object: UnvalidatedPolicy): StoredPolicy {
    const entry = this.#byName.get(object.ref.name) ?? this.#insert(object);
    entry.generation = object.generation;
    entry.usage = quotaUsageOf(object.spec);
    this.#applyLimits(entry);
    if (entry.overLimit !== undefined) return entry;
    const parsed = parseVersion(object, lastValidSpecOf(object, entry.inForce));
    entry.faults = parsed.ok ? [] : parsed.faults;
    entry.inForce = parsed.ok ? parsed.policy : lastValidOf(object, entry.inForce);
    if (!parsed.ok && entry.inForce !== null) {
      entry.usage = combineQuotaUsage(entry.usage, quotaUsageOf(entry.inForce.spec), Math.max);
      this.#applyLimits(entry);
    }
    return entry;
  }

  /** Removes a policy, and returns whether it was there. */
  delete(name: string): boolean {
    const entry = this.#byName.get(name);
    if (entry === undefined) return false;
    this.#byName.delete(name);
    this.#entries.splice(this.#entries.indexOf(entry), 1);
    this.#applyLimits();
    return true;
  }

  /**
   * The quota that adding or updating this policy would exceed; null if it fits. For an update, other policies that are already over the
   * quota do not count.
   */
  exceededWith({ ref, spec }: UnvalidatedPolicy): string | null {
    if (!this.#isLimited) return null;
    const others = this.#entries.filter((each) => each.ref.name !== ref.name);
    const isKnown = this.#byName.has(ref.name);
    const counted = others.filter(({ overLimit }) => !isKnown || overLimit === undefined);
    return exceededQuota(
      counted.reduce((sum, { usage }) => combineQuotaUsage(sum, usage), quotaUsageOf(spec)),
    );
  }

  #insert({ ref, generation, createdAt = '' }: UnvalidatedPolicy): GroupMember {
    const entry: GroupMember = {
      ref,
      generation,
      inForce: null,
      faults: [],
      createdAt,
      usage: noQuotaUsage,
    };
    this.#byName.set(ref.name, entry);
    const position = this.#entries.findLastIndex((other) => isBefore(other, entry)) + 1;
    this.#entries.splice(position, 0, entry);
    return entry;
  }

  /**
   * Takes the policies beyond the quota out of force. `changed` was just added or updated. The loop skips others that were over the quota
   * before and still are, so a flood of them adds no work.
   */
  #applyLimits(changed?: GroupMember): void {
    if (!this.#isLimited) return;
    let total = noQuotaUsage;
    let limit: string | undefined;
    for (const entry of this.#entries) {
      if (limit !== undefined && entry.overLimit !== undefined) {
        if (changed !== undefined && isBefore(entry, changed)) leaveOut(changed, limit);
        return;
      }
      total = combineQuotaUsage(total, entry.usage);
      limit ??= exceededQuota(total) ?? undefined;
      if (limit === undefined) entry.overLimit = undefined;
      else leaveOut(entry, limit);
    }
  }
}

function leaveOut(entry: GroupMember, limit: string): void {
  entry.overLimit = limit;
  entry.inForce = null;
  entry.faults = [];
}

/** Whether a policy that was over the quota fits again. Its content was not kept, so it has no effect until it is read again. */
export function needsReload({ inForce, faults, overLimit }: StoredPolicy): boolean {
  return inForce === null && faults.length === 0 && overLimit === undefined;
}

/** Parses a version of a policy, and checks it against the last valid one. */
function parseVersion(object: UnvalidatedPolicy, lastValidSpec: unknown): ParsedPolicy {
  const { ref, generation } = object;
  const slips = object.slipsAfter?.(lastValidSpec) ?? [];
  return slips.length > 0 ? { ok: false, ref, generation, faults: slips } : parsePolicy(object);
}

/** The version in `status.lastValid`, if it is newer than the one in memory. */
function newerSavedOf({ generation, lastValid }: UnvalidatedPolicy, inMemory: Policy | null) {
  const isNewer = lastValid !== undefined && lastValid.generation > (inMemory?.generation ?? -Infinity);
  return isNewer && lastValid.generation <= generation ? lastValid : null;
}

/** Like `lastValidOf`, but it compiles nothing, because it is needed for every valid policy too. Null if there is no such version. */
function lastValidSpecOf(object: UnvalidatedPolicy, inMemory: Policy | null): unknown {
  return (newerSavedOf(object, inMemory) ?? inMemory)?.spec ?? null;
}

/** The newer of the version in memory and the one in `status.lastValid`. */
function lastValidOf(object: UnvalidatedPolicy, inMemory: Policy | null): Policy | null {
  const saved = newerSavedOf(object, inMemory);
  if (saved === null) return inMemory;
  const parsed = parsePolicy({ ref: object.ref, ...saved });
  return parsed.ok ? parsed.policy : inMemory;
}
