/** Keeps the errors of features, the optional plug-ins, away from the replica. Each is caught, counted and logged here. */
import { LockwardenError, messageOf } from '../runtime/errors.ts';
import { repeatUntilAborted } from '../runtime/ports.ts';
import type { FailureListener, Guard, Hooks, Parts, Replica } from './feature.ts';
import { noObjections } from './judge/handler.ts';
import { featureFailedLogMessage } from './log/record.ts';
import { keepConditions, type NextStatus } from './policies/policy-status.ts';
import type { PickDependencies } from './replica/context.ts';

/** LIMIT: a listener may fail on each renewal, so a feature's errors are reported only once in this time. */
const reportGapMs = 60_000;
/** LIMIT: a listener hears of a write some seconds after it was made. */
const lagMs = 10_000;
/** LIMIT: for this long, `lockwarden status` names a feature that has failed. That is long enough for an alert, and for a look. */
const listedMs = 600_000;

class FeatureFailures {
  readonly listeners: FailureListener[] = [];
  readonly #options: PickDependencies<'clock' | 'failures' | 'logger' | 'metrics' | 'nowMs' | 'sleep'>;
  readonly #reportedAt = new Map<string, number>();

  constructor(options: Parts['context']) {
    this.#options = options;
  }

  failed(feature: string, error: unknown): void {
    this.#options.metrics.featureErrors.inc({ feature });
    this.#report(feature, error);
  }

  /**
   * Reports an error that has ended a feature's task. Nothing starts the task again before `signal` aborts, so it is reported as failing
   * until then.
   */
  ended(feature: string, error: unknown, signal: AbortSignal): void {
    this.failed(feature, error);
    void repeatUntilAborted(() => this.#report(feature, error), lagMs / 2, this.#options.sleep, signal);
  }

  #report(feature: string, error: unknown): void {
    const { clock, failures, logger, nowMs } = this.#options;
    const at = clock.monotonicMs();
    const atMs = Math.floor(nowMs());
    if (at - (this.#reportedAt.get(feature) ?? -Infinity) < reportGapMs) return;
    this.#reportedAt.set(feature, at);
    const names = [...this.#reportedAt].flatMap(([name, last]) => (at - last < listedMs ? name : []));
    failures.failed('Features', `${names.join(', ')} failed, last with: ${messageOf(error)}`, '', listedMs);
    const period = { fromMs: atMs - lagMs, toMs: atMs + reportGapMs };
    const since = new Date(period.fromMs).toISOString();
    const until = new Date(period.toMs).toISOString();
    logger.error({ feature, since, until, err: error }, featureFailedLogMessage);
    for (const listener of this.listeners) listener(feature, period);
  }
}

/** Wraps the replica for features, so that what they throw is caught and reported. Features get the replica only through this function. */
export function guardReplica(replica: Parts & Hooks): Replica {
  const failures = new FeatureFailures(replica.context);
  const replicaFor = (feature: string): Replica => {
    const guard = createGuard((error) => failures.failed(feature, error));
    return {
      ...replica,
      ...guardHooks(replica, guard, (error, signal) => failures.ended(feature, error, signal)),
      context: guardGauges(replica.context, guard),
      guard,
      onFeatureFailure: (listener) => void failures.listeners.push(guard(listener)),
      named: (name) => {
        replica.context.metrics.featureErrors.inc({ feature: name }, 0);
        return replicaFor(name);
      },
    };
  };
  return replicaFor('unnamed');
}

function createGuard(onError: (error: unknown) => void): Guard {
  return <Args extends unknown[], Result>(call: (...args: Args) => Result, fallback?: Awaited<Result>) => {
    const recover = (error: unknown) => {
      onError(error);
      return fallback;
    };
    return (...args: Args) => {
      try {
        const result = call(...args);
        return (result instanceof Promise ? result.catch(recover) : result) as Result;
      } catch (error) {
        return recover(error) as Result;
      }
    };
  };
}

/**
 * Wraps each hook, so that the callbacks of a feature cannot throw into the replica.
 * INVARIANT: it never spreads `hooks`, so a new hook does not compile until it is guarded here.
 */
function guardHooks(
  hooks: Hooks,
  guard: Guard,
  onCrash: (error: unknown, signal: AbortSignal) => void,
): Hooks {
  return {
    add: (group, component) => {
      const start = async (stopping: AbortSignal): Promise<void> => {
        try {
          await component.start?.(stopping);
        } catch (error) {
          // A mistake of the administrator, such as a port in use, must still stop the rollout.
          if (error instanceof LockwardenError) throw error;
          onCrash(error, stopping);
        }
      };
      // `ReplicaComponents` catches and logs the errors of `stop`.
      hooks.add(group, { start, stop: (hurry) => component.stop?.(hurry) });
      return component;
    },
    lead: (task) => {
      hooks.lead({
        run: (term) => {
          const guardTerm = createGuard((error) => onCrash(error, term.signal));
          const run = guardTerm(async () => task.run(term));
          return run();
        },
        wake: guard(() => task.wake?.()),
      });
      return task;
    },
    locks: {
      onEvent: (listener) => hooks.locks.onEvent(guard(listener)),
      onListed: (listener) => hooks.locks.onListed(guard(listener)),
    },
    recent: {
      list: (filter) => hooks.recent.list(filter),
      subscribe: (listener) => hooks.recent.subscribe(guard(listener)),
    },
    onShown: (listener) => hooks.onShown(guard(listener)),
    onDecision: (listener, options) => hooks.onDecision(guard(listener), options),
    onRecord: (listener) =>
      hooks.onRecord({
        violated: guard((record) => listener.violated(record)),
        changed: guard((namespace, atMs) => listener.changed(namespace, atMs)),
        answeredLate: guard((period) => listener.answeredLate?.(period)),
        missedKey: guard((period) => listener.missedKey?.(period)),
      }),
    onUnregister: (remove) => hooks.onUnregister(guard(async (hurry) => remove(hurry))),
    // An outdated condition could reject a well-behaved client, so the webhook then only fails open.
    failClosedFor: (thefts) => hooks.failClosedFor(guard(thefts, null)),
    serveTls: (listener) =>
      hooks.serveTls({
        reload: guard((certificate) => listener.reload(certificate)),
        withhold: guard(() => listener.withhold()),
      }),
    // A defect must not keep anybody from correcting a policy. Replicas still find an invalid one when it is stored.
    reviewDeclarations: (review) => hooks.reviewDeclarations(guard(review, noObjections)),
    describePolicies: (conditions) =>
      hooks.describePolicies({
        count: guard(async (pacer) => conditions.count(pacer)),
        of: guard(async (policy, pacer): Promise<NextStatus> => {
          const next = await conditions.of(policy, pacer);
          return (before, rejections) => {
            const guarded = guard(next, keepConditions(before, rejections));
            return guarded(before, rejections);
          };
        }, keepConditions),
      }),
  };
}

/** Guards the computed gauges of a feature, because one that throws would fail the whole scrape. */
function guardGauges(context: Parts['context'], guard: Guard): Parts['context'] {
  const { registry } = context.metrics;
  const computed: typeof registry.computed = (...description) => {
    const gauge = registry.computed(...description);
    return { follow: (read, labels) => gauge.follow(guard(read, null), labels) };
  };
  return { ...context, metrics: override(context.metrics, { registry: override(registry, { computed }) }) };
}

function override<T extends object>(base: T, changes: Partial<T>): T {
  return Object.assign(Object.create(base) as T, changes);
}
