/**
 * Leader election on a Lease, for any program that has @kubernetes/client-node.
 *
 *     const lock = leaseLock({ api: kubeConfig, namespace: 'default', name: 'my-controller', identity });
 *     const elector = new Elector({ lock, onStartedLeading: (term) => reconcileUntil(term), onStoppedLeading: () => {} });
 *     await elector.run(signal);
 *
 * It follows client-go's contract (docs/development/decisions/0016-differences-from-client-go.md), and enforces its deadlines. A Lease
 * alone does not guarantee mutual exclusion: a process may stall between checking and writing. So await `term.whenCertain()` right before
 * each important write, and give the write a precondition (a resource version, or `term.token`) that fails if it arrives late.
 */
import { nextTick } from 'node:process';
import { inspect } from 'node:util';
import { systemClock, type Clock } from '../runtime/clock.ts';
import { messageOf } from '../runtime/errors.ts';
import type { Logger } from '../runtime/ports.ts';
import { processWarningLogger } from './default-log.ts';
import { LeaseConflict, type Patience } from './lease-lock.ts';
import { isTermEndError, createLiveTerm } from './live-term.ts';
import { stepElection } from './machine.ts';
import {
  findUnknownOptions,
  requireOptionTypes,
  requireType,
  tolerance,
  typeOf,
  withMethods,
} from './option-types.ts';
import {
  electorOptionTypes,
  explicitDurations,
  keepAliveSleep,
  type ElectionEnd,
  type ElectorOptions,
} from './options.ts';
import type { StoredLease } from './record.ts';
import {
  certainLeftMs,
  unrenewedMs,
  initialElectionState,
  replacedTermAgeMs,
  type StateMachineEffect,
  type StateMachineEvent,
  type ClockReading,
} from './state.ts';
import { NotLeading, type ElectedTerm } from './term.ts';
import {
  requireValidArgument,
  checkTiming,
  checkLeaseDurationSeconds,
  riskyTimingWarning,
  machineConfigOf,
  defaultElectionTiming,
  type StateMachineConfig,
} from './timing.ts';

export {
  LeaseConflict,
  leaseLock,
  type ElectionLock,
  type LeaseClient,
  type LeaseLockInPod,
  type LeaseLockOptions,
  type Patience,
} from './lease-lock.ts';
export { leaseEvents } from './lease-events.ts';
export type { LeaseRecord, StoredLease } from './record.ts';
export { NotLeading, type ElectedTerm, type LiveTerm, type Term } from './term.ts';
export { ElectionHealth } from './health.ts';
export type { ElectionEnd, ElectionEvent, ElectionMetrics, ElectorOptions } from './options.ts';

/** An event for the state machine, before the elector adds the time and a random number. The condition applies `Omit` to each kind. */
type UntimedEvent<Each = StateMachineEvent> = Each extends unknown ? Omit<Each, 'at' | 'random'> : never;
type LockResponse =
  | { readonly type: 'read'; readonly stored: StoredLease | null }
  | { readonly type: 'written'; readonly stored: StoredLease };

/** One candidate in one leader election. As in client-go, an elector runs only once; create a new one to take part again. */
export class Elector {
  /** The election's name, for metrics and health checks. */
  readonly name: string;
  readonly #options: ElectorOptions;
  readonly #config: StateMachineConfig;
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #finished = Promise.withResolvers<undefined>();
  readonly #queue: StateMachineEvent[] = [];
  readonly #callbacks = new Set<Promise<void>>();
  #state = initialElectionState;
  #hasStarted = false;
  /** An event that arrives while another is handled waits in `#queue`. */
  #isDispatching = false;
  /** The shutdown has begun. */
  #isEnding = false;
  /** An unexpected error has stopped the state machine, which gets no more events. */
  #hasFailed = false;
  /** `run()` has settled. */
  #hasReturned = false;
  /** When the state machine last got an event. It dates an end without asking the clock, which may be what has failed. */
  #lastStepMs = 0;
  /** Why the candidacy has ended, and when by the monotonic clock. Null until then. */
  #end: { readonly why: ElectionEnd; readonly atMs: number } | null = null;
  #term: { readonly controller: AbortController; readonly work: Promise<void> } | null = null;
  /** Wakes the callers that wait in `term.whenCertain()`. */
  #nextStep = Promise.withResolvers<undefined>();
  #request = new AbortController();
  #timer = new AbortController();

  /**
   * @throws LockwardenError `UsageInvalid` if an option is missing or has the wrong type, or if the durations do not fit together
   */
  constructor(options: ElectorOptions) {
    requireOptionTypes(options, electorOptionTypes);
    const timing = { ...defaultElectionTiming, ...explicitDurations(options) };
    checkTiming(timing);
    const { identity } = options.lock;
    requireType('the identity of the lock', identity, typeOf('string'));
    requireValidArgument(identity !== '', 'the identity of the lock must not be empty');
    checkLeaseDurationSeconds(timing);
    this.#options = options;
    this.#config = machineConfigOf(timing, { identity, releases: options.releaseOnStop ?? true });
    this.#log = options.log ?? processWarningLogger;
    this.#clock = options.clock ?? systemClock();
    this.name = options.name ?? options.lock.name;
    const risk = riskyTimingWarning(timing);
    if (risk !== null) this.#log.warn({ ...this.#logFields, risk }, 'election timing is risky');
    for (const fields of findUnknownOptions(options, electorOptionTypes))
      this.#log.warn({ ...this.#logFields, ...fields }, 'unknown election option is ignored');
    this.#callSafely(() => this.#options.metrics?.leaderOff(this.name));
  }

  /**
   * Whether this process is the leader, and its last renewal is recent enough to guarantee that. Before acting as leader, await
   * `term.whenCertain()` instead of reading this property.
   */
  get isLeader(): boolean {
    return this.#certainMs() > 0;
  }

  /**
   * The holder of the Lease when this elector last saw it; null if there was no holder, or the Lease has not been read yet. The value may
   * be stale, so use it only for display.
   */
  get leader(): string | null {
    const holder = this.#state.observed?.stored.record.holder ?? '';
    return holder === '' ? null : holder;
  }

  /**
   * The elector's liveness check. Returns null if healthy, also for a standby, and an error if the process should be restarted:
   * - The process holds the Lease, but has not renewed it for the lease duration plus `toleranceMs`.
   * - Another leader has taken over, and this process's leader work still runs after its own lease has expired. No tolerance applies,
   *   because two leaders are working.
   * - The elector has ended without being stopped, so this process would never lead again. Its callbacks may take the lease duration plus
   *   `toleranceMs` to finish.
   *
   * @throws LockwardenError `UsageInvalid` if `toleranceMs` is no number, or negative
   */
  check(toleranceMs = 0): Error | null {
    requireType('toleranceMs', toleranceMs, tolerance);
    const now = this.#now();
    const leaseMs = this.#config.leaseDurationSeconds * 1000;
    const replacedMs = replacedTermAgeMs(this.#state, now);
    if (replacedMs !== null && replacedMs >= leaseMs)
      return new Error(
        `the leader of the election \`${this.name}\` was replaced, but its work has not stopped`,
      );
    const heldMs = unrenewedMs(this.#config, this.#state, now);
    const limitMs = leaseMs + toleranceMs;
    if (heldMs !== null && heldMs > limitMs)
      return new Error(
        `the lease of the election \`${this.name}\` could not be renewed for ${Math.round(heldMs)} ms`,
      );
    const end = this.#end;
    if (end === null || end.why === 'stopped') return null;
    const isOver = this.#hasReturned || now.monotonicMs - end.atMs > limitMs;
    return isOver
      ? new Error(`the elector of \`${this.name}\` has ended (${end.why}), and no longer stands for election`)
      : null;
  }

  /**
   * Takes part in the election until `signal` aborts, the lease is lost, or a callback throws. Resolves to which of the three happened,
   * after the leader's work has finished and the Lease has been released.
   *
   * @throws LockwardenError `UsageInvalid` if this elector has run before, or `signal` is no AbortSignal
   */
  async run(signal: AbortSignal): Promise<ElectionEnd> {
    requireValidArgument(!this.#hasStarted, 'an elector runs once; make another to stand again');
    requireType('the signal', signal, { ...withMethods('addEventListener'), description: 'an AbortSignal' });
    this.#hasStarted = true;
    const onAbort = (): void => this.#stop('stopped');
    signal.addEventListener('abort', onAbort, { once: true });
    try {
      this.#log.info({ ...this.#logFields }, 'standing for election');
      if (signal.aborted) onAbort();
      else this.#dispatch({ type: 'started' });
      await this.#finished.promise;
      while (this.#callbacks.size > 0) await Promise.all(this.#callbacks);
      // Node prints a warning on the next tick, so a caller that exits at once would lose the reason.
      if (this.#log === processWarningLogger) await new Promise((resolve) => nextTick(resolve));
      return this.#end?.why ?? 'stopped';
    } catch (error) {
      this.#noteEnd('failed');
      throw error;
    } finally {
      this.#hasReturned = true;
      signal.removeEventListener('abort', onAbort);
      this.#callSafely(() => this.#options.lock.close());
    }
  }

  get #logFields(): { readonly lock: string; readonly identity: string } {
    const { namespace, name, identity } = this.#options.lock;
    return { lock: `${namespace}/${name}`, identity };
  }

  #now(): ClockReading {
    // The monotonic clock comes first. A pause between the two reads then makes the remaining leadership look shorter, never longer.
    const monotonicMs = this.#clock.monotonicMs();
    return { monotonicMs, wallMs: this.#clock.wallMs() };
  }

  #certainMs(): number {
    return certainLeftMs(this.#config, this.#state, this.#now());
  }

  /** Notes why the candidacy ends, and returns the first reason that was given. */
  #noteEnd(why: ElectionEnd): ElectionEnd {
    this.#end ??= { why, atMs: this.#lastStepMs };
    return this.#end.why;
  }

  #stop(why: ElectionEnd): void {
    this.#noteEnd(why);
    this.#dispatch({ type: 'stopped' });
  }

  /** Feeds an event to the state machine, and performs its effects. Events that those effects cause are queued. */
  #dispatch(input: UntimedEvent): void {
    if (this.#hasFailed) return;
    try {
      const random = (this.#options.random ?? Math.random)();
      const at = this.#now();
      this.#lastStepMs = at.monotonicMs;
      this.#queue.push({ ...input, at, random });
      if (this.#isDispatching) return;
      this.#isDispatching = true;
      for (let event = this.#queue.shift(); event !== undefined; event = this.#queue.shift()) {
        const { state, effects } = stepElection(this.#config, this.#state, event);
        this.#state = state;
        for (const effect of effects) this.#applyEffect(effect);
      }
      this.#isDispatching = false;
      // The callers of `term.whenCertain()` cause `doubted` themselves, so two of them would wake each other in an endless loop.
      if (input.type !== 'doubted') this.#wakeWaiters();
    } catch (error) {
      this.#fail(error);
    }
  }

  #wakeWaiters(): void {
    this.#nextStep.resolve(undefined);
    this.#nextStep = Promise.withResolvers();
  }

  /**
   * Stops the elector after an unexpected exception from the clock, the logger or a bug, and makes `run` reject. The state may be wrong
   * then, so the Lease is not released, but left to expire.
   */
  #fail(error: unknown): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#noteEnd('failed');
    this.#term?.controller.abort(new NotLeading(this.name, 'over'));
    this.#timer.abort();
    this.#request.abort();
    const shutdown = this.#isEnding ? Promise.resolve() : this.#shutDown();
    void shutdown.then(() => this.#finished.reject(error));
  }

  #applyEffect(effect: StateMachineEffect): void {
    const { lock, metrics, onNewLeader } = this.#options;
    switch (effect.type) {
      case 'read':
        this.#sendRequest(effect, async (patience) => ({ type: 'read', stored: await lock.read(patience) }));
        break;
      case 'create':
        this.#sendRequest(effect, async (patience) => ({
          type: 'written',
          stored: await lock.create(effect.record, patience),
        }));
        break;
      case 'replace':
        this.#sendRequest(effect, async (patience) => ({
          type: 'written',
          stored: await lock.replace(effect.stored, effect.record, patience),
        }));
        break;
      case 'cancel':
        this.#request.abort();
        break;
      case 'wake':
        this.#schedule(effect.afterMs);
        break;
      case 'leader':
        this.#log.info({ ...this.#logFields, leader: effect.identity }, 'leader changed');
        if (onNewLeader !== undefined) {
          void this.#runCallback(() => onNewLeader(effect.identity === '' ? null : effect.identity));
        }
        break;
      case 'lead':
        this.#startLeading(effect);
        break;
      case 'end':
        this.#endCandidacy(effect.why);
        break;
      case 'slowpath':
        this.#callSafely(() => metrics?.slowpathExercised(this.name));
        break;
      case 'finish':
        this.#finished.resolve(undefined);
        break;
    }
  }

  #sendRequest(
    { id, timeoutMs }: { readonly id: number; readonly timeoutMs: number },
    send: (patience: Patience) => Promise<LockResponse>,
  ): void {
    const request = new AbortController();
    this.#request = request;
    void send({ timeoutMs, signal: request.signal }).then(
      (answer) => this.#dispatch({ ...answer, id }),
      (error: unknown) => {
        const conflict = error instanceof LeaseConflict;
        if (!conflict && !request.signal.aborted) {
          const reason = messageOf(error);
          this.#callSafely(() => this.#log.warn({ ...this.#logFields, reason }, 'lease request failed'));
        }
        this.#dispatch({ type: 'failed', id, conflict });
      },
    );
  }

  #schedule(afterMs: number | null): void {
    this.#timer.abort();
    if (afterMs === null) return;
    const wake = new AbortController();
    this.#timer = wake;
    const { sleep = keepAliveSleep } = this.#options;
    void sleep(afterMs, wake.signal).then(
      () => {
        if (!wake.signal.aborted) this.#dispatch({ type: 'woke' });
      },
      (error: unknown) => this.#fail(error),
    );
  }

  #startLeading({ fence, token }: Pick<ElectedTerm, 'fence' | 'token'>): void {
    this.#log.info({ ...this.#logFields, fence }, 'became leader');
    this.#callSafely(() => this.#options.metrics?.leaderOn(this.name));
    this.#recordEvent('became leader');
    const controller = new AbortController();
    const { signal } = controller;
    signal.addEventListener('abort', () => this.#wakeWaiters());
    const term = createLiveTerm(
      { signal, fence, token },
      {
        name: this.name,
        rules: this.#config,
        certainMs: () => this.#certainMs(),
        renewEarly: () => this.#dispatch({ type: 'doubted' }),
        nextStep: () => this.#nextStep.promise,
      },
    );
    const work = this.#runCallback(() => this.#options.onStartedLeading(term), signal);
    this.#term = { controller, work };
  }

  #endCandidacy(cause: 'stopped' | 'lost'): void {
    const why = this.#noteEnd(cause);
    const term = this.#term;
    if (why === 'lost') this.#log.warn({ ...this.#logFields }, 'elector lost its lease');
    this.#log.info({ ...this.#logFields, why, led: term !== null }, 'candidacy ended');
    if (term !== null) {
      this.#callSafely(() => this.#options.metrics?.leaderOff(this.name));
      this.#recordEvent('stopped leading');
      term.controller.abort(new NotLeading(this.name, 'over'));
    }
    void this.#shutDown().then(() => this.#dispatch({ type: 'concluded' }));
  }

  async #shutDown(): Promise<void> {
    this.#isEnding = true;
    await this.#term?.work;
    await this.#runCallback(() => this.#options.onStoppedLeading());
  }

  /**
   * Runs a user's callback, never inside a step of the state machine. If it throws, the elector reports that and stops; the promise never
   * rejects. An error that the abort of `signal` has caused is ignored.
   */
  #runCallback(callback: () => unknown, signal?: AbortSignal): Promise<void> {
    const called = Promise.resolve()
      .then(callback)
      .then(
        () => undefined,
        (error: unknown) => {
          if (signal !== undefined && isTermEndError(error, signal)) return;
          this.#reportError(error);
          this.#stop('failed');
        },
      )
      .finally(() => this.#callbacks.delete(called));
    this.#callbacks.add(called);
    return called;
  }

  /** Calls a dependency such as the metrics or the Event recorder. Its errors are reported, but do not end leadership. */
  #callSafely(call: () => unknown): void {
    void Promise.try(call).catch((error: unknown) => this.#reportError(error));
  }

  #reportError(error: unknown): void {
    try {
      const { onError } = this.#options;
      if (onError !== undefined) onError(error);
      else
        this.#log.error(
          { ...this.#logFields, reason: String(error), stack: inspect(error) },
          'election callback failed',
        );
    } catch {
      // `onError` or the logger has itself thrown, so there is no way left to report the error.
    }
  }

  #recordEvent(what: string): void {
    const { lock, recordEvent } = this.#options;
    const metadata = this.#state.observed?.stored.object.metadata;
    const regarding = {
      apiVersion: 'coordination.k8s.io/v1',
      kind: 'Lease',
      namespace: lock.namespace,
      name: lock.name,
      uid: metadata?.uid ?? '',
      resourceVersion: metadata?.resourceVersion ?? '',
    } as const;
    const message = `${lock.identity} ${what}`;
    this.#callSafely(() => recordEvent?.({ type: 'Normal', reason: 'LeaderElection', message, regarding }));
  }
}
