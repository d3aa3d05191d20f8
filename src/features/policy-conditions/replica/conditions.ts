/** Counts how well the locks of each policy are protected, and what is wrong with them. `../status.ts` words that as status conditions. */
import { suspensionIn } from '../../../webhook/judge/suspension.ts';
import { describeGap, type ProtectionGap } from '../../protection/gaps.ts';
import {
  describeProtectionCounts,
  waitsForStandIn,
  whyUncertain,
  emptyProtectionCounts,
  protectionOrder,
  type InstallationState,
} from '../../protection/protection.ts';
import { formatMetaV1Time } from '../../../core/locks/recorded-time.ts';
import { describeLock, type LockRef } from '../../../core/lock.ts';
import type { PolicyStatus } from '../../../policy/api.ts';
import type { EffectivePolicy, PolicyFieldConflict } from '../../../policy/effective.ts';
import { placeholderNameFor } from '../../../policy/pattern.ts';
import { describePolicy, type PolicyRef } from '../../../policy/policy-ref.ts';
import type { PolicyStore, StoredPolicy } from '../../../policy/store.ts';
import type { TimeSlicer } from '../../../runtime/pacer.ts';
import type { NextStatus, PolicyConditions } from '../../../webhook/policies/policy-status.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';
import { restrictsCandidates, type HolderCheck } from '../../../enforcing/reelection.ts';
import type { PolicyChecker } from '../../lint/replica/policy-checks.ts';
import type { ProtectionReporter } from '../../protection/replica/protection-report.ts';
import type { StandInReconciler } from '../../stand-in/replica/reconciler.ts';
import { policyStatusOf, type DeadHolderCount, type PolicyStatusInputs } from '../status.ts';
import type { FailoverForecast } from '../../../policy/dead-holder.ts';

/** Tells what would happen to a lock if its holder died now. */
export interface FailoverForecaster {
  /** Null unless the lock is held and covered. */
  outlook(lock: LockRef): FailoverForecast | null;
  lacksPermission(lock: LockRef): boolean;
}

export interface ConditionSources {
  readonly standInReconciler: Pick<StandInReconciler, 'activeScope'>;
  readonly protection: Pick<ProtectionReporter, 'installation' | 'of'>;
  readonly checks: Pick<PolicyChecker, 'beginPass' | 'mistakesIn' | 'warningsAbout' | 'missingAccountsOf'>;
}

interface Options extends ConditionSources, PickDependencies<'controls' | 'memories' | 'nowMs'> {
  readonly store: PolicyStore;
}

class LockTally {
  locksMatched = 0;
  readonly protection = emptyProtectionCounts();
  readonly conflicts = new Map<string, PolicyFieldConflict>();
  readonly whileDown: Record<string, number> = {};
  /** One example lock for each cause. */
  readonly gaps = new Map<ProtectionGap['cause'], [string, ProtectionGap]>();
  readonly gapsWhileDown = new Map<ProtectionGap['cause'], [string, ProtectionGap]>();
  readonly ifHoldersDied = new Map<string, DeadHolderCount>();
  readonly releaseDeniedIn = new Set<string>();
  readonly leftOutIn = new Set<string>();
  readonly rejectedHolders: string[] = [];
  readonly failures: string[] = [];
  unknownHolders = 0;
  releasesChecked = 0;
  warnings: readonly string[] = [];
}

/** Counts the locks of each policy, and gives the replica each policy's next status. */
export class PolicyDescriber implements PolicyConditions {
  readonly #options: Options;
  readonly #tallies = new Map<string, LockTally>();
  #failover: FailoverForecaster | null = null;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Lets the status say what would happen if holders died. */
  forecastWith(failover: FailoverForecaster): void {
    this.#failover = failover;
  }

  async count(pacer: TimeSlicer): Promise<void> {
    const { protection, checks, memories } = this.#options;
    const { installation } = protection;
    const reelectionOf = checks.beginPass();
    this.#tallies.clear();
    await pacer.forEach(memories.locks(), (lock) => this.#countLock(lock, installation, reelectionOf));
  }

  async of(policy: StoredPolicy, pacer: TimeSlicer): Promise<NextStatus> {
    const { checks } = this.#options;
    const tally = this.#tallies.get(describePolicy(policy.ref)) ?? new LockTally();
    if (policy.inForce) tally.warnings = await checks.warningsAbout(policy.inForce, pacer);
    const { namespace } = policy.ref;
    const name = placeholderNameFor(policy.inForce?.spec.match?.names?.[0] ?? '*');
    // A made-up lock shows whether the webhook that fails closed leaves the namespace out, so a team learns that before it has a real one.
    if (
      namespace !== '' &&
      waitsForStandIn(this.#options.protection.installation, { kind: 'Lease', namespace, name })
    )
      tally.leftOutIn.add(namespace);
    return (before, rejections) => this.#status(policy, tally, rejections, before);
  }

  #countLock(
    lock: LockRef,
    installation: InstallationState,
    reelectionOf: (lock: LockRef, effective: EffectivePolicy) => HolderCheck | null,
  ): void {
    const { store, protection } = this.#options;
    const effective = store.effectiveFor(lock);
    if (effective === null || effective.policies.length === 0) return;
    const reelection = reelectionOf(lock, effective);
    const { now, whileDown } = protection.of(lock, installation);
    const outlook = this.#failover?.outlook(lock) ?? null;
    const isLeftOut = waitsForStandIn(installation, lock);
    for (const ref of effective.policies) {
      const tally = this.#tallies.getOrInsertComputed(describePolicy(ref), () => new LockTally());
      tally.locksMatched += 1;
      tally.protection[now.state] += 1;
      tally.whileDown[whileDown.by] = (tally.whileDown[whileDown.by] ?? 0) + 1;
      for (const gap of now.gaps) keepExample(tally.gaps, lock, gap);
      if (whileDown.gap !== null) keepExample(tally.gapsWhileDown, lock, whileDown.gap);
      if (whileDown.checksReleases) tally.releasesChecked += 1;
      if (isLeftOut) tally.leftOutIn.add(lock.namespace);
      if (outlook !== null) {
        if (effective.deadHolder.action !== 'Wait' && this.#failover?.lacksPermission(lock) === true)
          tally.releaseDeniedIn.add(lock.namespace);
        const key = `${outlook.action} ${outlook.why}`;
        tally.ifHoldersDied.set(key, {
          ...outlook,
          locks: (tally.ifHoldersDied.get(key)?.locks ?? 0) + 1,
        });
      }
      if (reelection?.kind === 'unknown') tally.unknownHolders += 1;
      if (reelection?.kind === 'refused' && isConcerned(ref, reelection.policy, effective))
        tally.rejectedHolders.push(reelection.why);
      for (const { policy, why } of reelection?.failures ?? [])
        if (policy === describePolicy(ref)) tally.failures.push(why);
      for (const conflict of effective.conflicts)
        if (conflict.between.includes(ref)) tally.conflicts.set(conflict.field, conflict);
    }
  }

  #status(policy: StoredPolicy, tally: LockTally, rejections: number, before: PolicyStatus): PolicyStatus {
    const { standInReconciler, store, protection, controls, nowMs } = this.#options;
    const facts: PolicyStatusInputs = {
      policy,
      rejections,
      locksMatched: tally.locksMatched,
      conflicts: [...tally.conflicts.values()],
      whileDown: tally.whileDown,
      gapsWhileDown: describeExamples(tally.gapsWhileDown),
      releasesChecked: tally.releasesChecked,
      leftOutIn: [...tally.leftOutIn].sort(),
      ifHoldersDied: [...tally.ifHoldersDied.values()],
      releaseDeniedIn: [...tally.releaseDeniedIn],
      isTooLarge: standInReconciler.activeScope?.leftOut.includes(policy.ref.namespace) ?? false,
      isLeasesOnly: store.isLeasesOnly,
      isSuspended: suspensionIn(controls, policy.ref.namespace) !== null,
      protection: {
        states: protectionOrder.filter((state) => tally.protection[state] > 0),
        counts: describeProtectionCounts(tally.protection),
        gaps: describeExamples(tally.gaps),
        doubt: whyUncertain(protection.installation),
      },
      ...this.#findingsOf(policy, tally),
    };
    return policyStatusOf(facts, before, formatMetaV1Time(nowMs()));
  }

  #findingsOf(
    { inForce }: StoredPolicy,
    tally: LockTally,
  ): Pick<PolicyStatusInputs, 'reelections' | 'mistakes' | 'warnings'> {
    const { checks } = this.#options;
    if (inForce === null) return {};
    const { rejectedHolders: refused, unknownHolders: unknown } = tally;
    const reelections = { refused, unknown, missingAccounts: checks.missingAccountsOf(inForce) };
    return {
      reelections: restrictsCandidates(inForce) || refused.length > 0 ? reelections : undefined,
      mistakes: checks.mistakesIn(inForce),
      warnings: [...tally.warnings, ...tally.failures.toSorted()],
    };
  }
}

/**
 * Whether a policy's status reports a rejected holder. The policy that would reject the holder does. So does a team's policy that a floor
 * overrules, because the team may have no permission to read the floor.
 */
function isConcerned(ref: PolicyRef, responsible: string, { overruled = [] }: EffectivePolicy): boolean {
  return responsible === describePolicy(ref) || overruled.some(({ policy }) => policy.ref === ref);
}

/**
 * Keeps one example lock for each cause of a gap. The name that sorts first wins, so that the status does not change with the order of
 * renewals.
 */
function keepExample(examples: LockTally['gaps'], lock: LockRef, gap: ProtectionGap): void {
  const name = describeLock(lock);
  if (name <= (examples.get(gap.cause)?.[0] ?? name)) examples.set(gap.cause, [name, gap]);
}

function describeExamples(examples: LockTally['gaps']): readonly string[] {
  const clauses = [...examples.values()].map(([lock, gap]) => {
    const { thief, why, remedy } = describeGap(gap);
    return `${lock}: ${thief}, because ${why} (${remedy})`;
  });
  return clauses.sort();
}
