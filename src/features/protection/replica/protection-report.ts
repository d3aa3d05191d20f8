/** Computes each lock's protection from this replica's knowledge. The leader also counts the locks in each state, for the metrics. */
import { isDeepStrictEqual } from 'node:util';
import { Loop } from '../../../runtime/loop.ts';
import type { LockRef } from '../../../core/lock.ts';
import type { Settings } from '../../../core/settings.ts';
import { lockRecordOf } from '../../../core/time/stamps.ts';
import type { ObservedStoredLock } from '../../../core/memory/stored.ts';
import type { LeaderTask } from '../../../election/leader-task.ts';
import type { Term } from '../../../election/term.ts';
import {
  emptyProtectionCounts,
  protectionOrder,
  exemptsAnyAccount,
  whyUncertain,
  protectionOf,
  protectionWhileDown,
  durationlessProtectionOf,
  type InstallationState,
  type Protection,
  type ProtectionCounts,
  type OutageProtection,
} from '../protection.ts';
import type { HolderRounds } from './holder-rounds.ts';
import type { TheftTarget } from '../thefts.ts';
import { installationStateOf } from '../installation-state.ts';
import type { HeartbeatRenewer } from '../../../webhook/heartbeat/heartbeat.ts';
import type { StandInReconciler } from '../../stand-in/replica/reconciler.ts';
import type { ApiServerProber } from '../../../webhook/canary/prober.ts';
import type { ReplicaRoster } from '../../../webhook/replica/roster.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';
import type { Parts } from '../../../webhook/feature.ts';
import { TimeSlicer } from '../../../runtime/pacer.ts';

interface Options
  extends
    PickDependencies<'clock' | 'controls' | 'logger' | 'memories' | 'metrics' | 'nowMs' | 'sleep'>,
    Pick<Parts, 'holders' | 'store' | 'webhookWatch'> {
  readonly rounds: Pick<HolderRounds, 'processOf'>;
  readonly roster: Pick<ReplicaRoster, 'failures'>;
  readonly standInReconciler: Pick<StandInReconciler, 'activeScope'>;
  readonly heartbeat: Pick<HeartbeatRenewer, 'record' | 'isIntermittent'> | null;
  readonly canary: Pick<ApiServerProber, 'isProven' | 'servers'>;
}

/**
 * The pause between two passes over the locks.
 * LIMIT: Prometheus scrapes the gauges only every fifteen seconds or so.
 */
const intervalMs = 5_000;
/**
 * How often the locks are counted without a trigger.
 * LIMIT: some changes of protection trigger no count: a lease expires, a holder's pod is found, or the webhook configuration is edited.
 */
const recountMs = 60_000;
/**
 * LIMIT: policy changes can trigger a count ten times a second, and a lock takes about 20 us. With this pause, counting uses at most a
 * twentieth of the leader's time.
 */
const restMsPerLock = 0.4;

/** What the counts depend on, besides the locks. A change of any of these triggers a count. */
interface CountInputs {
  readonly isSuspended: boolean;
  readonly suspendedNamespaces: readonly string[];
  readonly clockSkewMs: number | undefined;
  readonly isViewStale: boolean | undefined;
  readonly failingTasks: readonly string[];
  readonly storeVersion: number;
  /** The number of the current period. It grows with time, so that the locks are also counted without another trigger. */
  readonly period: number;
}

export class ProtectionReporter implements LeaderTask {
  readonly #options: Options;
  /** The number of locks in each state. Null on a follower, and while the protection is uncertain. */
  #counts: ProtectionCounts | null = null;
  /** The inputs of the last count. Null before the first. */
  #counted: CountInputs | null = null;
  /** Whether the next pass must count, even with the same inputs. */
  #isOutdated = true;
  #loop: Loop | null = null;

  constructor(options: Options) {
    this.#options = options;
    const gauge = options.metrics.registry.computed(
      'lockwarden_locks_by_protection',
      'Locks, by what their theft would meet. Only the leader reports them.',
      'state',
    );
    for (const state of protectionOrder) gauge.follow(() => this.#counts?.[state] ?? null, { state });
  }

  get installation(): InstallationState {
    const { controls, nowMs, webhookWatch, standInReconciler, heartbeat, canary, store } = this.#options;
    const state = installationStateOf({
      configuration: webhookWatch.configuration,
      heartbeat: heartbeat?.record ?? null,
      isIntermittent: heartbeat?.isIntermittent === true,
      isProven: canary.isProven,
      servers: canary.servers,
      isSuspended: controls.suspension !== null,
      suspendedNamespaces: controls.suspendedNamespaces,
      standIn: standInReconciler.activeScope,
      store,
      nowMs: nowMs(),
    });
    // A failure on any replica counts, because a thief can retry until its write reaches that replica.
    return { ...state, failures: this.#options.roster.failures() };
  }

  /** A lock's protection now, and while lockwarden is down. */
  of(
    lock: LockRef,
    installation = this.installation,
  ): { readonly now: Protection; readonly whileDown: OutageProtection } {
    const [target, settings] = this.#targetOf(lock, installation);
    return {
      now: this.#protectionOf(installation, target, settings),
      whileDown: protectionWhileDown(installation, target, settings),
    };
  }

  #protectionOf(installation: InstallationState, target: TheftTarget, settings: Settings | null): Protection {
    const { lock, memory } = target;
    const protection = protectionOf(installation, target, settings);
    const isDurationless =
      memory.stored?.holder === null && this.#options.memories.entryOf(lock)?.isDurationless === true;
    return isDurationless && settings !== null ? durationlessProtectionOf(lock, protection) : protection;
  }

  #targetOf(lock: LockRef, installation: InstallationState): [TheftTarget, Settings | null] {
    const { memories, clock, store, holders, rounds } = this.#options;
    const settings = store.effectiveFor(lock)?.settings ?? null;
    const needsHolder =
      settings !== null && [settings, installation.standInFor(lock) ?? settings].some(exemptsAnyAccount);
    const holder = needsHolder
      ? (holders.holdingOf(lock, { withNamedPodUser: true })?.requester ?? null)
      : null;
    const now = memories.serverTimeAt(clock.monotonicMs());
    return [
      { lock, memory: memories.memoryOf(lock), now, holder, holderProcess: rounds.processOf(lock) },
      settings,
    ];
  }

  /** Marks the counts as outdated if a lock appears or goes, changes its holder or duration, or gets its first stamp or loses its last. */
  shown(before: ObservedStoredLock | null, after: ObservedStoredLock | null): void {
    const was = lockRecordOf(before?.state ?? null);
    const is = lockRecordOf(after?.state ?? null);
    const isSame =
      before !== null &&
      after !== null &&
      was?.holder === is?.holder &&
      was?.leaseDurationMs === is?.leaseDurationMs &&
      (before.state.stamps.count === 0) === (after.state.stamps.count === 0);
    if (!isSame) this.#isOutdated = true;
  }

  wake(): void {
    this.#loop?.wake();
  }

  async run(term: Term): Promise<void> {
    const { logger, sleep } = this.#options;
    this.#isOutdated = true;
    this.#loop = new Loop({
      check: (signal) => this.#count(signal),
      onError: (error) => logger.error({ err: error }, 'locks not counted'),
      sleep,
    });
    await this.#loop.run(term.signal);
    this.#counts = null;
  }

  #inputsOf(installation: InstallationState): CountInputs {
    const { isSuspended, suspendedNamespaces, clockSkewMs, isViewStale, failures = [] } = installation;
    const { clock, store } = this.#options;
    // While any lock is partly protected, the locks are counted in every pass.
    const periodMs = this.#counts?.Partial ? intervalMs : recountMs;
    return {
      isSuspended,
      suspendedNamespaces: [...(suspendedNamespaces?.keys() ?? [])],
      clockSkewMs,
      isViewStale,
      failingTasks: failures.map(({ task }) => task),
      storeVersion: store.version,
      period: Math.floor(clock.monotonicMs() / periodMs),
    };
  }

  async #count(signal: AbortSignal): Promise<number> {
    const { memories, sleep } = this.#options;
    const { installation } = this;
    const inputs = this.#inputsOf(installation);
    // While API servers do not call the webhook, the stand-in may wake at any time, so every pass counts again.
    const isCalled = installation.webhook === 'called';
    if (isCalled && !this.#isOutdated && isDeepStrictEqual(inputs, this.#counted)) return intervalMs;
    this.#counted = inputs;
    this.#isOutdated = !isCalled;
    const counts = emptyProtectionCounts();
    let seen = 0;
    const slicer = new TimeSlicer(this.#options, signal);
    await slicer.forEach(memories.locks(), (lock) => {
      seen += 1;
      counts[this.#protectionOf(installation, ...this.#targetOf(lock, installation)).state] += 1;
    });
    this.#counts = whyUncertain(installation) === null ? counts : null;
    // Rest longer if the count was slow, as with unusual locks, whose thefts are simulated one by one.
    const restMs = Math.floor(Math.max(restMsPerLock * seen, slicer.restMs));
    if (restMs > 0) await sleep(restMs, signal);
    return Math.max(0, intervalMs - restMs);
  }
}
