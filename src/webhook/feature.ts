/**
 * What a feature, an optional plug-in such as fences, gets from a replica. `commands/serve/features.ts` calls each feature's
 * `replica/plug-in.ts` before the replica starts.
 *
 * INVARIANT: no hook can change the verdict on a lock. Listeners hear of a decision after it has been answered.
 * `feature-guard.ts` catches what a feature throws.
 */
import type { ReloadableTlsServer } from '../certificates/serving-certificate.ts';
import type { PolicyStore } from '../policy/store.ts';
import type { ApiServerProber } from './canary/prober.ts';
import type { HolderPodResolver } from './facts/holders.ts';
import type { HeartbeatRenewer } from './heartbeat/heartbeat.ts';
import type { DecisionListener, DeclarationReviewer } from './judge/handler.ts';
import type { LockMemories } from './judge/lock-memories.ts';
import type { RecordListener } from './log/decision-reporter.ts';
import type { RecentRejectionsStore } from './log/recent-rejections.ts';
import type { PolicyConditions } from './policies/policy-status.ts';
import type { TestedLocks } from './policies/tested-locks.ts';
import type { ReplicaComponents } from './replica/components.ts';
import type { KubernetesEventSink, ReplicaDependencies } from './replica/context.ts';
import type { CertainTheftSource } from './replica/desired-webhook.ts';
import type { LockWatches } from './replica/lock-watch.ts';
import type { ReplicaRoster } from './replica/roster.ts';
import type { WebhookWatch } from './replica/webhook-watch.ts';

/** The components of the replica that a feature may use. */
export interface Parts {
  readonly context: ReplicaDependencies;
  readonly store: PolicyStore;
  readonly holders: Pick<HolderPodResolver, 'holdingOf'>;
  readonly tested: Pick<TestedLocks, 'has'>;
  /** The Events about lockwarden itself, which a flood of `lockEvents` cannot displace. */
  readonly events: KubernetesEventSink;
  readonly lockEvents: KubernetesEventSink;
  readonly roster: ReplicaRoster;
  readonly webhookWatch: Pick<WebhookWatch, 'configuration'>;
  readonly heartbeat: HeartbeatRenewer | null;
  readonly canary: ApiServerProber;
}

/** Every way in which the replica calls a feature. A feature must not subscribe to one of the `Parts` directly. */
export interface Hooks extends Pick<ReplicaComponents, 'add' | 'lead'> {
  readonly locks: Pick<LockWatches, 'onEvent' | 'onListed'>;
  readonly recent: Pick<RecentRejectionsStore, 'list' | 'subscribe'>;
  readonly onShown: LockMemories['onShown'];
  /**
   * Adds a listener for decisions, including those on dry runs. `lockwarden test` stages thefts on purpose, so decisions about its locks
   * are left out unless `withTests` is set.
   */
  onDecision(listener: DecisionListener, options?: { readonly withTests: boolean }): void;
  /** Hears the violations and changes of holder that are meant for the log, before its rate limits. */
  onRecord(listener: RecordListener): void;
  /** Adds a clean-up, which runs when a standalone process stops, after the webhook configuration is gone. */
  onUnregister(remove: (hurry: AbortSignal) => Promise<void>): void;
  /** Has API servers reject these writes if no replica answers. */
  failClosedFor(thefts: CertainTheftSource): void;
  /** Gives a listener the webhook's certificate. */
  serveTls(listener: ReloadableTlsServer): void;
  /** Supplies the check of each policy or LockFence that is written. */
  reviewDeclarations(review: DeclarationReviewer): void;
  describePolicies(conditions: PolicyConditions): void;
}

/** Returns `call`, but with `fallback` as its result if it throws or rejects. The error counts as the feature's. */
export type Guard = <Args extends unknown[], Result>(
  call: (...args: Args) => Result,
  ...fallback: undefined extends Awaited<Result> ? [] : [NoInfer<Awaited<Result>>]
) => (...args: Args) => Result;

/** Hears that a feature has failed. It may miss anything in the period, which reaches into the future. */
export type FailureListener = (feature: string, period: { fromMs: number; toMs: number }) => void;

/** The replica as a feature sees it. */
export interface Replica extends Parts, Hooks {
  /** The replica for one feature, whose errors are reported under this name. */
  named(feature: string): Replica;
  /** Wraps what a feature calls by itself, as from a timer. An uncaught error would end the process. */
  readonly guard: Guard;
  onFeatureFailure(listener: FailureListener): void;
}
