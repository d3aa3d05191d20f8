/**
 * Writes the status of policies: their conditions, how many locks they cover, and how many writes they rejected. This runs outside the
 * admission path, and a late status does no harm.
 *
 * The leader writes the whole status. Only the rejecting replica knows about a rejection, so each replica adds its own to the stored count.
 * Every write is a compare-and-swap, so no rejection is counted twice. Some may be lost while writes get no answer.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ObjectApiLocation } from '../../kube-client/paths.ts';
import { patch } from '../../kube-client/requests.ts';
import { Backoff } from '../../runtime/backoff.ts';
import { isKubeErrorOfKind, isTransientError, isOutcomeUnknownError } from '../../kube-client/errors.ts';
import { retryAfterOf } from '../../runtime/loop.ts';
import { WorkTimeSlicer } from '../../runtime/pacer.ts';
import { describeProtectionGap, type ProtectionGap } from '../../features/protection/gaps.ts';
import {
  describeProtectionCounts,
  whyProtectionIsUncertain,
  emptyProtectionCounts,
  protectionStatesInOrder,
  type InstallationState,
} from '../../features/protection/protection.ts';
import { formatMetaV1Time } from '../../core/locks/recorded-time.ts';
import { describeLock, type LockRef } from '../../core/lock.ts';
import { messageOf } from '../../runtime/errors.ts';
import type { EarlyReleaseController } from '../../features/failover/failover.ts';
import { restrictsCandidates, type HolderReelectionVerdict } from '../../features/lint/lock-out.ts';
import {
  clusterLockPolicyKindDefinition,
  policyResources,
  type LockPolicyObject,
  type PolicyStatus,
} from '../../policy/api.ts';
import type { PolicyFieldConflict, EffectivePolicy } from '../../policy/effective.ts';
import { describePolicy, type PolicyRef } from '../../policy/policy-ref.ts';
import {
  policyStatusOf,
  type LockCountPerDeadHolderAction,
  type PolicyStatusInputs,
} from '../../features/policy-conditions/status.ts';
import type { StoredPolicy } from '../../policy/store.ts';
import { lastValidGenerationOf } from '../../policy/stored-object.ts';
import type { CommonDependencyKeys, PickDependencies } from '../replica/context.ts';
import type { Leadership } from '../replica/leadership.ts';
import type { PolicyMistakeChecker } from '../../features/lint/policy-checks.ts';
import type { PolicyWatch, WatchedPolicy } from './policies.ts';
import type { StandInReconciler } from '../../features/stand-in/reconciler.ts';
import type { LockProtectionReporter } from '../../features/protection/protection-report.ts';

interface Options extends PickDependencies<
  CommonDependencyKeys | 'controls' | 'failures' | 'memories' | 'nowMs'
> {
  readonly policies: PolicyWatch;
  readonly leadership: Pick<Leadership, 'leads'>;
  readonly failover: Pick<EarlyReleaseController, 'outlook' | 'lacksPermission'>;
  readonly standInKeeper: Pick<StandInReconciler, 'activeScope'>;
  readonly protection: Pick<LockProtectionReporter, 'installation' | 'of'>;
  readonly checks?: Pick<
    PolicyMistakeChecker,
    'beginPass' | 'mistakesIn' | 'warningsAbout' | 'missingAccountsOf'
  >;
}

class LockTally {
  locksMatched = 0;
  readonly protection = emptyProtectionCounts();
  readonly conflicts = new Map<string, PolicyFieldConflict>();
  readonly whileDown: Record<string, number> = {};
  /**
   * For each cause of incomplete protection, one affected lock as an example. The two maps are for normal operation, and for the time while
   * lockwarden is down.
   */
  readonly gaps = new Map<ProtectionGap['cause'], [string, ProtectionGap]>();
  readonly gapsWhileDown = new Map<ProtectionGap['cause'], [string, ProtectionGap]>();
  readonly ifHoldersDied = new Map<string, LockCountPerDeadHolderAction>();
  readonly releaseDeniedIn = new Set<string>();
  readonly rejectedHolders: string[] = [];
  unknownHolders = 0;
  warnings: readonly string[] = [];
}

/**
 * LIMIT: after updating the policy statuses, the writer rests 19 times as long as it has worked. So it uses a twentieth of the leader's
 * time, however often a tenant edits its policies.
 */
const restFactor = 19;
/** LIMIT: the longest pause between two rounds of status updates, and so about how stale a policy's status can be. */
const restMsMax = 60_000;

/** LIMIT: if a policy's status update finds the API server overloaded, the next waits at least until the next periodic round of updates. */
const afterOverload = { baseMs: 10_000, capMs: 30_000 };

export class PolicyStatusWriter {
  readonly #options: Options;
  #running: Promise<void> | null = null;
  readonly #stopping = new AbortController();
  readonly #backoff = new Backoff(afterOverload);
  #restsUntil = 0;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Writes the policy statuses that have changed. A call during a running update joins that update. Never throws. */
  refresh(): Promise<void> {
    return (this.#running ??= this.#writeAll().finally(() => (this.#running = null)));
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #writeAll(): Promise<void> {
    const { policies, leadership, checks, clock, sleep, failures } = this.#options;
    const { signal } = this.#stopping;
    if (policies.watched.size === 0) {
      failures.worked('PolicyStatus');
      return;
    }
    const restMs = this.#restsUntil - clock.monotonicMs();
    if (restMs > 0) await sleep(restMs, signal);
    const pacer = new WorkTimeSlicer(this.#options, signal);
    const coverages = leadership.leads ? await this.#countLocks(pacer) : null;
    let hasFailed = false;
    for (const policy of [...policies.store.policies]) {
      const coverage = coverages && (coverages.get(describePolicy(policy.ref)) ?? new LockTally());
      if (coverage && checks && policy.inForce)
        coverage.warnings = await checks.warningsAbout(policy.inForce, pacer);
      // Thousands of status updates take a while. If this replica loses the leadership meanwhile, the next leader writes the rest.
      if (signal.aborted || (coverages !== null && !leadership.leads)) return;
      const error = await this.#write(policy, coverage, pacer);
      if (error !== null) failures.failed('PolicyStatus', error);
      hasFailed ||= error !== null;
      if (isTransientError(error)) {
        this.#restsUntil = clock.monotonicMs() + this.#backoff.nextMs(retryAfterOf(error));
        return;
      }
      if (pacer.isSliceOver) await pacer.pause();
    }
    if (!hasFailed) failures.worked('PolicyStatus');
    this.#backoff.reset();
    this.#restsUntil = clock.monotonicMs() + Math.min(restFactor * pacer.workMs, restMsMax);
  }

  async #countLocks(pacer: WorkTimeSlicer): Promise<ReadonlyMap<string, LockTally>> {
    const coverages = new Map<string, LockTally>();
    const { installation } = this.#options.protection;
    const reelectionOf = this.#options.checks?.beginPass() ?? ((): null => null);
    const locks = this.#options.memories.locks();
    await pacer.forEach(locks, (lock) => this.#countLock(lock, installation, coverages, reelectionOf));
    return coverages;
  }

  #countLock(
    lock: LockRef,
    installation: InstallationState,
    coverages: Map<string, LockTally>,
    reelectionOf: (lock: LockRef, effective: EffectivePolicy) => HolderReelectionVerdict | null,
  ): void {
    const { policies, failover, protection } = this.#options;
    const effective = policies.store.effectiveFor(lock);
    if (effective === null || effective.policies.length === 0) return;
    const reelection = reelectionOf(lock, effective);
    const { now, whileDown } = protection.of(lock, installation);
    const outlook = failover.outlook(lock);
    for (const ref of effective.policies) {
      const coverage = coverages.get(describePolicy(ref)) ?? new LockTally();
      coverages.set(describePolicy(ref), coverage);
      coverage.locksMatched += 1;
      coverage.protection[now.state] += 1;
      coverage.whileDown[whileDown.by] = (coverage.whileDown[whileDown.by] ?? 0) + 1;
      for (const gap of now.gaps) keepExample(coverage.gaps, lock, gap);
      if (whileDown.gap !== null) keepExample(coverage.gapsWhileDown, lock, whileDown.gap);
      if (outlook !== null) {
        if (effective.deadHolder.action !== 'Wait' && failover.lacksPermission(lock))
          coverage.releaseDeniedIn.add(lock.namespace);
        const key = `${outlook.action} ${outlook.why}`;
        coverage.ifHoldersDied.set(key, {
          ...outlook,
          locks: (coverage.ifHoldersDied.get(key)?.locks ?? 0) + 1,
        });
      }
      if (reelection?.kind === 'unknown') coverage.unknownHolders += 1;
      if (reelection?.kind === 'refused' && isConcerned(ref, reelection.policy, effective))
        coverage.rejectedHolders.push(reelection.why);
      for (const conflict of effective.conflicts)
        if (conflict.between.includes(ref)) coverage.conflicts.set(conflict.field, conflict);
    }
  }

  /**
   * Writes one policy's status, and resolves to the error if the write failed, or else to null. `coverage` holds the totals over the
   * policy's locks. It is null on a follower, which writes only its count of rejections and, rarely, `status.lastValid`.
   */
  async #write(policy: StoredPolicy, coverage: LockTally | null, pacer: WorkTimeSlicer): Promise<unknown> {
    const { client, logger } = this.#options;
    const name = describePolicy(policy.ref);
    const watched = this.#options.policies.watched.get(name);
    if (watched === undefined) return null;
    confirmRejections(watched);
    const { latest, unwrittenRejections } = watched;
    const isUnsaved = hasUnsavedVersion(policy, watched, coverage !== null);
    if (coverage === null && unwrittenRejections === 0 && !isUnsaved) return null;
    const { lastValid: saved, ...before } =
      clusterLockPolicyKindDefinition.status.safeParse(latest.object.status ?? {}).data ?? {};
    const rejections = (before.rejections ?? 0) + unwrittenRejections;
    const counted = coverage === null ? { rejections } : this.#status(policy, coverage, rejections, before);
    if (!isUnsaved && isStored(counted, before)) return null;
    // A merge patch keeps the fields that it omits. So an obsolete `status.releaseDeniedIn` (the namespaces in which lockwarden lacks the
    // permission to release locks) must be set to null explicitly.
    const cleared = coverage !== null && before.releaseDeniedIn !== undefined && { releaseDeniedIn: null };
    const valid = policy.inForce;
    const lastValid =
      valid !== null && (isUnsaved || (saved === undefined && coverage !== null))
        ? { generation: valid.generation, spec: JSON.stringify(valid.spec) }
        : undefined;
    try {
      const request = patch(client, policyStatusSubresourceOf(policy), {
        metadata: { resourceVersion: latest.resourceVersion },
        status: { ...cleared, ...counted, ...(lastValid && { lastValid }) },
      });
      await pacer.waitFor(request);
      if (lastValid !== undefined) watched.offeredGeneration = lastValid.generation;
      // Rejections that were counted during the request remain for the next status update.
      watched.unwrittenRejections -= unwrittenRejections;
      watched.unconfirmed = undefined;
      return null;
    } catch (error) {
      // The policy's status counts rejected writes. If several status updates in a row get no response, the total that the first would have
      // stored is remembered. Whichever update was stored, the stored count has reached at least that total.
      if (isOutcomeUnknownError(error) && unwrittenRejections > 0)
        watched.unconfirmed = { added: unwrittenRejections, total: watched.unconfirmed?.total ?? rejections };
      // The policy was changed or deleted meanwhile. The watch delivers the new state, and the next round tries again.
      if (isKubeErrorOfKind(error, 'conflict') || isKubeErrorOfKind(error, 'not-found')) return null;
      logger.warn({ policy: name, reason: messageOf(error) }, 'status of lock policy not written');
      return error;
    }
  }

  #status(policy: StoredPolicy, coverage: LockTally, rejections: number, before: PolicyStatus): PolicyStatus {
    const { locksMatched, whileDown } = coverage;
    const ifHoldersDied = [...coverage.ifHoldersDied.values()];
    const conflicts = [...coverage.conflicts.values()];
    const isTooLarge =
      this.#options.standInKeeper.activeScope?.leftOut.includes(policy.ref.namespace) ?? false;
    const facts = { policy, locksMatched, rejections, conflicts, whileDown, isTooLarge, ifHoldersDied };
    const states = protectionStatesInOrder.filter((state) => coverage.protection[state] > 0);
    const protection = {
      states,
      counts: describeProtectionCounts(coverage.protection),
      gaps: describeExamples(coverage.gaps),
      doubt: whyProtectionIsUncertain(this.#options.protection.installation),
    };
    const gapsWhileDown = describeExamples(coverage.gapsWhileDown);
    const isSuspended = this.#options.controls.suspension !== null;
    const releaseDeniedIn = [...coverage.releaseDeniedIn];
    const findings = { ...this.#checked(policy, coverage), protection, gapsWhileDown, releaseDeniedIn };
    return policyStatusOf(
      { ...facts, ...findings, isSuspended },
      before,
      formatMetaV1Time(this.#options.nowMs()),
    );
  }

  #checked(
    { inForce }: StoredPolicy,
    coverage: LockTally,
  ): Pick<PolicyStatusInputs, 'reelections' | 'mistakes' | 'warnings'> {
    const { checks } = this.#options;
    if (inForce === null || checks === undefined) return {};
    const { rejectedHolders: refused, unknownHolders: unknown } = coverage;
    const reelections = { refused, unknown, missingAccounts: checks.missingAccountsOf(inForce) };
    return {
      reelections: restrictsCandidates(inForce) ? reelections : undefined,
      mistakes: checks.mistakesIn(inForce),
      warnings: coverage.warnings,
    };
  }
}

export function policyStatusSubresourceOf({ ref }: StoredPolicy): ObjectApiLocation<LockPolicyObject> {
  const namespace = ref.kind === 'LockPolicy' ? ref.namespace : null;
  return { ...policyResources[ref.kind], namespace, name: ref.name, subresource: 'status' };
}

/**
 * Whether a policy's status should report that a lock's current holder could not acquire the lock again. The policy that causes the
 * rejection reports it. So does a team's policy that a floor overrules, because the team may have no permission to read the floor.
 */
function isConcerned(ref: PolicyRef, responsible: string, { overruled = [] }: EffectivePolicy): boolean {
  return responsible === describePolicy(ref) || overruled.some(({ policy }) => policy.ref === ref);
}

/**
 * Whether a policy's stored status already equals the new status. The CRD of an earlier lockwarden release prunes `releaseDeniedIn`, so the
 * absence of that field alone causes no write.
 */
function isStored({ releaseDeniedIn, ...status }: PolicyStatus, before: PolicyStatus): boolean {
  return isDeepStrictEqual(
    before.releaseDeniedIn === undefined ? status : { ...status, releaseDeniedIn },
    before,
  );
}

/**
 * Finds out whether a policy's status update that got no response was stored. It was if the watch shows the expected count of rejected
 * writes. Its rejections must then not be added again, or the count would grow with each timeout.
 */
function confirmRejections(watched: WatchedPolicy): void {
  const { latest, unconfirmed } = watched;
  const stored = latest.object.status?.rejections;
  if (unconfirmed === undefined || stored === undefined || stored < unconfirmed.total) return;
  watched.unwrittenRejections -= unconfirmed.added;
  watched.unconfirmed = undefined;
}

/**
 * Whether the policy's last valid spec still has to be saved in `status.lastValid`. Normally the leader saves it. A follower does so only
 * if the current spec is invalid, and the follower knows a newer valid spec than the saved one.
 */
function hasUnsavedVersion(
  { inForce, faults }: StoredPolicy,
  watched: WatchedPolicy,
  leads: boolean,
): boolean {
  // `status.lastValid` is a copy of the policy's last valid spec, and each generation is written to it only once. The CRD of an earlier
  // lockwarden release prunes that field, so the write would otherwise repeat for ever.
  if (inForce === null || inForce.generation === watched.offeredGeneration) return false;
  const saved = lastValidGenerationOf(watched.latest.object);
  return faults.length > 0 ? inForce.generation > saved : leads && inForce.generation !== saved;
}

/**
 * Records a lock as the example for a cause of incomplete protection. The lock whose name sorts first wins, so that the policy's status
 * does not change with the order of renewals.
 */
function keepExample(examples: LockTally['gaps'], lock: LockRef, gap: ProtectionGap): void {
  const name = describeLock(lock);
  if (name <= (examples.get(gap.cause)?.[0] ?? name)) examples.set(gap.cause, [name, gap]);
}

function describeExamples(examples: LockTally['gaps']): readonly string[] {
  const clauses = [...examples.values()].map(([lock, gap]) => {
    const { thief, why, remedy } = describeProtectionGap(gap);
    return `${lock}: ${thief}, because ${why} (${remedy})`;
  });
  return clauses.sort();
}
