/**
 * Checks policies for mistakes, using the cluster's actual locks and ServiceAccounts. The results become warnings on `kubectl apply`, and
 * the policy conditions `LocksOut`, `Mistaken` and `HasWarnings`.
 */
import type { TimeSlicer } from '../../../runtime/pacer.ts';
import { describeLock, type LockRef, type RecordWithRequester } from '../../../core/lock.ts';
import { lintExcludedKinds, PolicyAdmissionLinter } from './policy-review.ts';
import { lintAgainstCluster, lintContextOf } from '../combinations.ts';
import type { Settings } from '../../../core/settings.ts';
import { clockBehindMaxMs } from '../../../core/rules/stale-renew-time.ts';
import {
  checkHolder,
  needsHolderCheck,
  describeMissingAccounts,
  type HolderCheck,
} from '../../../enforcing/reelection.ts';
import { lintRequiredSettings } from '../needs.ts';
import { describeLintRemark, hasErrorSeverity, isMisleading, lintSinglePolicy } from '../policy-remarks.ts';
import { lintStillRejected, namedNamespacesOf } from '../still-rejected.ts';
import type { EffectivePolicy } from '../../../policy/effective.ts';
import { parsePolicy, type Policy } from '../../../policy/policy.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';
import type { HolderPodResolver } from '../../../webhook/facts/holders.ts';
import type { ServiceAccountWatch } from './service-accounts.ts';

interface Evaluation {
  readonly effective: EffectivePolicy;
  /** The cache key of `reelection`, together with `effective`. */
  readonly inputs: string;
  readonly reelection: HolderCheck;
}

/** LIMIT: grouping this many locks by namespace takes a millisecond. With more, the result is cached for ten seconds. */
const uncachedMax = 2_000;
const groupingTtlMs = 10_000;
/**
 * The time for checking the holders of one namespace in one pass.
 * LIMIT: a tenant's CEL expressions may take milliseconds for each lock. The rest wait for the next pass.
 */
const namespaceMsMax = 100;

interface Options extends PickDependencies<'clock' | 'memories', 'namespace' | 'inspectRenewals'> {
  readonly store: PolicyStore;
  readonly holders: Pick<HolderPodResolver, 'holdingOf'>;
  readonly accounts: Pick<ServiceAccountWatch, 'has'>;
}

export class PolicyChecker {
  readonly reviewer: PolicyAdmissionLinter;
  readonly #options: Options;
  readonly #mistakes = new WeakMap<Policy, readonly string[]>();
  /**
   * Caches the warnings of each policy. `among` has the list of policies that apply in its namespace, and in each that it names. The store
   * replaces a list on any relevant change, which invalidates the warnings.
   */
  readonly #warnings = new WeakMap<
    Policy,
    { readonly among: readonly (readonly Policy[])[]; readonly warnings: readonly string[] }
  >();
  #grouped: { readonly at: number; readonly locks: ReadonlyMap<string, readonly LockRef[]> } | null = null;
  #evaluations = new Map<string, Evaluation>();

  constructor(options: Options) {
    const { config, clock, memories, store, accounts } = options;
    this.#options = options;
    this.reviewer = new PolicyAdmissionLinter({
      store,
      ownNamespace: config.namespace,
      monotonicMs: () => clock.monotonicMs(),
      locksIn: (namespace) => (namespace === '' ? memories.locks() : this.locksIn(namespace)),
      holdingOf: (lock, settings) => this.#holdingToCheck(lock, settings),
      hasAccount: (account) => accounts.has(account),
    });
  }

  /** The policy's lint errors, for the condition `Mistaken`. */
  mistakesIn(policy: Policy): readonly string[] {
    const mistakes =
      this.#mistakes.get(policy) ??
      lintSinglePolicy(policy, this.#options.config.namespace)
        .flat()
        .filter(hasErrorSeverity)
        .map(describeLintRemark);
    this.#mistakes.set(policy, mistakes);
    return mistakes;
  }

  /** Warnings about values that do not do what they seem to, whichever locks exist. */
  async warningsAbout(policy: Policy, pacer: TimeSlicer): Promise<readonly string[]> {
    const { store } = this.#options;
    const named = namedNamespacesOf(policy);
    const around = store.policiesFor(policy.ref.namespace);
    const among = [around, ...named.map((name) => store.policiesFor(name))];
    const known = this.#warnings.get(policy);
    if (known?.among.every((policies, index) => policies === among[index]) === true) return known.warnings;
    const { namespace } = this.#options.config;
    const warnings = [...lintExcludedKinds(policy, store)];
    const teams = named.flatMap((name) => store.inForceIn(name));
    for (const steps of [
      lintStillRejected(policy, teams, lintContextOf(store, namespace)),
      lintAgainstCluster(policy, store, namespace),
    ])
      await pacer.forEach(steps, (remarks) => warnings.push(...remarks.map(describeLintRemark)));
    warnings.push(...lintSinglePolicy(policy, namespace).flat().filter(isMisleading).map(describeLintRemark));
    // A ClusterLockPolicy gets no such warning, because LockPolicies may supply the setting that its rule needs.
    if (policy.ref.kind === 'LockPolicy') {
      const others = [...around, ...this.#flagsAsPolicy()];
      warnings.push(...Array.from(lintRequiredSettings(policy, others), describeLintRemark));
    }
    this.#warnings.set(policy, { among, warnings });
    return warnings;
  }

  /** The replica's flag `--inspect-renewals` in the form of a policy, because it too can supply a setting that a rule needs. */
  #flagsAsPolicy(): readonly Policy[] {
    const ref = { kind: 'ClusterLockPolicy', namespace: '', name: 'flags' } as const;
    const parsed = parsePolicy({
      ref,
      generation: 1,
      spec: { inspectRenewals: this.#options.config.inspectRenewals },
    });
    return parsed.ok ? [parsed.policy] : [];
  }

  missingAccountsOf(policy: Policy): readonly string[] {
    return describeMissingAccounts(policy, (account) => this.#options.accounts.has(account));
  }

  /** A lock's holder, if a check could find anything. Only then is its user looked up. */
  #holdingToCheck(lock: LockRef, settings: Settings): RecordWithRequester | null {
    const isWanted = (holding: RecordWithRequester): boolean => needsHolderCheck(settings, holding);
    return this.#options.holders.holdingOf(lock, { isWanted });
  }

  /** Begins a pass over all locks. The returned function gives null if a lock has no holder, or if no rule could keep that holder out. */
  beginPass(): (lock: LockRef, effective: EffectivePolicy) => HolderCheck | null {
    const { clock } = this.#options;
    const earlier = this.#evaluations;
    const spentMs = new Map<string, number>();
    this.#evaluations = new Map();
    return (lock, effective) => {
      const holding = this.#holdingToCheck(lock, effective.settings);
      if (holding === null) return null;
      const { record, requester, clockBehindMs } = holding;
      // The measured offset varies with each renewal, and must not change the policy's status each time.
      const isClockStale =
        clockBehindMs > (record.leaseDurationMs ?? Infinity) + effective.settings.toleranceMs;
      const inputs = [
        record.holder?.slice(0, 256),
        record.leaseDurationMs,
        record.transitions,
        requester?.username,
        isClockStale,
        clockBehindMs > clockBehindMaxMs,
      ].join();
      let evaluation = earlier.get(describeLock(lock));
      if (evaluation?.effective !== effective || evaluation.inputs !== inputs) {
        const spent = spentMs.get(lock.namespace) ?? 0;
        if (spent > namespaceMsMax) return { kind: 'unknown' };
        const startedAt = clock.monotonicMs();
        evaluation = { effective, inputs, reelection: checkHolder(lock, holding, effective) };
        spentMs.set(lock.namespace, spent + clock.monotonicMs() - startedAt);
      }
      this.#evaluations.set(describeLock(lock), evaluation);
      return evaluation.reelection;
    };
  }

  /** The locks of a namespace. In a large cluster, the list may be ten seconds old. */
  locksIn(namespace: string): readonly LockRef[] {
    const { memories, clock } = this.#options;
    const at = clock.monotonicMs();
    if (this.#grouped === null || memories.size <= uncachedMax || at - this.#grouped.at > groupingTtlMs)
      this.#grouped = { at, locks: Map.groupBy(memories.locks(), (lock) => lock.namespace) };
    return this.#grouped.locks.get(namespace) ?? [];
  }
}
