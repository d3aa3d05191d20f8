/** The elector's options, callbacks and defaults. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Clock } from '../runtime/clock.ts';
import type { Logger, Sleep } from '../runtime/ports.ts';
import type { ElectionLock } from './lease-lock.ts';
import { optional, typeOf, withMethods, type OptionTypes } from './option-types.ts';
import type { LiveTerm } from './term.ts';
import type { ElectionTiming } from './timing.ts';

/** Hooks for the same metrics as client-go's leader election has. Each hook receives the election's name, for use as a label. */
export interface ElectionMetrics {
  /** Called when this process becomes the leader. client-go sets `leader_election_master_status{name}` to 1 here. */
  leaderOn(name: string): void;
  /**
   * Called when this process stops leading, and once when the elector is created. client-go sets `leader_election_master_status{name}` to 0
   * here.
   */
  leaderOff(name: string): void;
  /** Called when a renewal had to read the Lease before updating it. client-go increments `leader_election_slowpath_total{name}` here. */
  slowpathExercised(name: string): void;
}

/** The content of a Kubernetes Event about a leader change, with the same type, reason and message as in client-go. */
export interface ElectionEvent {
  readonly type: 'Normal';
  readonly reason: 'LeaderElection';
  /** The Event's message: `<identity> became leader` or `<identity> stopped leading`. */
  readonly message: string;
  /** A reference to the Lease that the Event is about, called `involvedObject` in core/v1 Events. */
  readonly regarding: {
    readonly apiVersion: 'coordination.k8s.io/v1';
    readonly kind: 'Lease';
    readonly namespace: string;
    readonly name: string;
    readonly uid: string;
    readonly resourceVersion: string;
  };
}

/** Why an elector stopped running: its signal aborted (`stopped`), it lost the lease (`lost`), or a callback threw (`failed`). */
export type ElectionEnd = 'stopped' | 'lost' | 'failed';

/**
 * The configuration of an elector. Its callbacks may be asynchronous. If a callback throws, the error goes to `onError`, and the elector
 * stops gracefully.
 */
export interface ElectorOptions extends Partial<ElectionTiming> {
  readonly lock: ElectionLock;
  /**
   * Called to do the leader's work when this process becomes the leader. The callback should finish soon after `term.signal` aborts,
   * because the Lease is released only afterwards; it may do so by throwing the signal's abort error. Returning earlier does not end
   * leadership.
   */
  readonly onStartedLeading: (term: LiveTerm) => unknown;
  /**
   * Called exactly once when the elector stops, even if this process never led. The call comes after `onStartedLeading` has finished, and
   * before the Lease is released.
   */
  readonly onStoppedLeading: () => unknown;
  /** Called when the observed leader changes, including to this process. Null means that there is no leader. */
  readonly onNewLeader?: (identity: string | null) => unknown;
  /** Receives the errors that the elector's callbacks, `metrics` and `recordEvent` throw. By default, those errors are logged. */
  readonly onError?: (error: unknown) => void;
  /** Whether to release the Lease when the elector stops, so that other candidates need not wait for it to expire. Default: true. */
  readonly releaseOnStop?: boolean;
  /** The election's name in metrics and health checks. Default: the name of the lock. */
  readonly name?: string;
  readonly metrics?: ElectionMetrics;
  /**
   * Records a Kubernetes Event when this process starts or stops leading; `leaseEvents(config)` returns such a function. The elector does
   * not wait for the result.
   */
  readonly recordEvent?: (event: ElectionEvent) => unknown;
  /** The elector's logger. By default, warnings and errors are emitted as Node process warnings, and info messages are dropped. */
  readonly log?: Logger;
  readonly clock?: Clock;
  /**
   * Replaces the function with which the elector sleeps, for example in tests. If the replacement's timer does not keep Node's event loop
   * alive, a program that waits only for the election will exit.
   */
  readonly sleep?: Sleep;
  /** Replaces `Math.random` as the source of the retry jitter. Must return numbers that are uniform in [0, 1). */
  readonly random?: () => number;
}

export const electorOptionTypes: OptionTypes<ElectorOptions> = {
  onStartedLeading: typeOf('function'),
  onStoppedLeading: typeOf('function'),
  lock: { ...withMethods('read', 'create', 'replace', 'close'), description: 'the result of leaseLock()' },
  onNewLeader: optional(typeOf('function')),
  onError: optional(typeOf('function')),
  leaseDurationMs: optional(typeOf('number')),
  renewDeadlineMs: optional(typeOf('number')),
  retryPeriodMs: optional(typeOf('number')),
  releaseOnStop: optional(typeOf('boolean')),
  name: optional(typeOf('string')),
  metrics: optional(withMethods('leaderOn', 'leaderOff', 'slowpathExercised')),
  recordEvent: optional(typeOf('function')),
  log: optional(withMethods('info', 'warn', 'error')),
  clock: optional(withMethods('monotonicMs', 'wallMs')),
  sleep: optional(typeOf('function')),
  random: optional(typeOf('function')),
};

/** LIMIT: a Node timer fires at once if its delay exceeds 31 bits of milliseconds. Waking early does not harm the elector. */
const sleepMaxMs = 2 ** 31 - 1;

/** The elector's default sleep. Its timer keeps the process alive, so that a program does not exit while it waits for the election. */
export const keepAliveSleep: Sleep = async (ms, signal) => {
  try {
    await delay(Math.min(ms, sleepMaxMs), undefined, { signal });
  } catch (error) {
    if (!signal.aborted) throw error;
  }
};

/** Picks the durations that the options set. An explicit `undefined` is left out, or it would override a default. */
export function explicitDurations({
  leaseDurationMs,
  renewDeadlineMs,
  retryPeriodMs,
}: Partial<ElectionTiming>): Partial<ElectionTiming> {
  return {
    ...(leaseDurationMs !== undefined && { leaseDurationMs }),
    ...(renewDeadlineMs !== undefined && { renewDeadlineMs }),
    ...(retryPeriodMs !== undefined && { retryPeriodMs }),
  };
}
