/** The elector's options, callbacks and defaults. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Clock } from '../runtime/clock.ts';
import type { Logger, Sleep } from '../runtime/ports.ts';
import { nearestName } from '../text/input/nearest.ts';
import type { ElectionLock } from './lease-lock.ts';
import type { LiveTerm } from './term.ts';
import type { Timing } from './timing.ts';

/** The metrics of client-go's leader election, labelled with the election's name. */
export interface ElectionMetrics {
  /** `leader_election_master_status{name}` becomes 1. */
  leaderOn(name: string): void;
  /** `leader_election_master_status{name}` becomes 0; also once at the beginning. */
  leaderOff(name: string): void;
  /** `leader_election_slowpath_total{name}`: a renewal had to read the Lease first. */
  slowpathExercised(name: string): void;
}

/** The content of an Event on the Lease, as client-go records it. */
export interface ElectionEvent {
  readonly type: 'Normal';
  readonly reason: 'LeaderElection';
  /** `<identity> became leader`, `<identity> stopped leading`. */
  readonly message: string;
  /** `involvedObject` of the Event. */
  readonly regarding: {
    readonly apiVersion: 'coordination.k8s.io/v1';
    readonly kind: 'Lease';
    readonly namespace: string;
    readonly name: string;
    readonly uid: string;
    readonly resourceVersion: string;
  };
}

/** Why an election ended: the signal aborted, the lease was lost, or a callback threw. */
export type ElectionEnd = 'stopped' | 'lost' | 'failed';

/** Callbacks may be asynchronous. If one throws, the error goes to `onError` and the elector stops gracefully. */
export interface ElectorOptions extends Partial<Timing> {
  readonly lock: ElectionLock;
  /**
   * The leader's work. It starts with leadership, and should end soon after `term.signal` aborts, because the lease is released only after
   * it ends. If it returns earlier, leadership continues. It may end by throwing the abort error of that signal.
   */
  readonly onStartedLeading: (term: LiveTerm) => unknown;
  /** Always called once, after the work has ended, even if this process never led. The lease is released afterwards. */
  readonly onStoppedLeading: () => unknown;
  /** Called when the observed leader changes, including to this process. Null means that there is no leader. */
  readonly onNewLeader?: (identity: string | null) => unknown;
  /** Receives errors from callbacks, `metrics`, `recordEvent` and the like. By default they are logged. */
  readonly onError?: (error: unknown) => void;
  /** Whether to give the lease back at the end, so that others need not wait for it to expire. Default: true. */
  readonly releaseOnStop?: boolean;
  /** The election's name in metrics and health checks. Default: the name of the lock. */
  readonly name?: string;
  readonly metrics?: ElectionMetrics;
  /** Records an Event, such as `leaseEvents(config)`. It is not waited for. */
  readonly recordEvent?: (event: ElectionEvent) => unknown;
  /** The logger. By default, warnings and errors become process warnings. */
  readonly log?: Logger;
  readonly clock?: Clock;
  /**
   * Replaces the elector's timer.
   * If it does not keep the process alive, a program that waits only for the election will exit.
   */
  readonly sleep?: Sleep;
  /** Returns a random number, uniform in [0, 1). */
  readonly random?: () => number;
}

export const electorOptionNames = Object.keys({
  lock: true,
  onStartedLeading: true,
  onStoppedLeading: true,
  onNewLeader: true,
  onError: true,
  leaseDurationMs: true,
  renewDeadlineMs: true,
  retryPeriodMs: true,
  releaseOnStop: true,
  name: true,
  metrics: true,
  recordEvent: true,
  log: true,
  clock: true,
  sleep: true,
  random: true,
} satisfies Record<keyof ElectorOptions, true>);

/** Finds misspelt options. JavaScript has no compiler to find them, and their defaults would apply silently. */
export function findUnknownElectorOptions(
  options: ElectorOptions,
): readonly { readonly option: string; readonly didYouMean: string | undefined }[] {
  return Object.keys(options)
    .filter((option) => !electorOptionNames.includes(option))
    .map((option) => ({ option, didYouMean: nearestName(option, electorOptionNames) ?? undefined }));
}

/** Emits warnings and errors as process warnings, and drops info messages. */
export const processWarningLogger: Logger = { info: () => undefined, warn: emitWarning, error: emitWarning };

/** The stack trace goes into `detail`, which Node prints verbatim. It would be unreadable in JSON. */
function emitWarning({ stack, ...fields }: { readonly stack?: unknown }, message: string): void {
  const detail = typeof stack === 'string' ? { detail: stack } : {};
  process.emitWarning(`${message}: ${JSON.stringify(fields)}`, { type: 'ElectionWarning', ...detail });
}

/** LIMIT: a Node timer fires at once if its delay exceeds 31 bits of milliseconds. Waking early is harmless. */
const sleepMaxMs = 2 ** 31 - 1;

/** Sleeps on a timer that keeps the process alive, so that a program does not exit while it waits for the election. */
export const sleepKeepingProcessAlive: Sleep = async (ms, signal) => {
  try {
    await delay(Math.min(ms, sleepMaxMs), undefined, { signal });
  } catch (error) {
    if (!signal.aborted) throw error;
  }
};

/** The durations that are set. An explicit `undefined` must not override a default. */
export function explicitElectionDurations({
  leaseDurationMs,
  renewDeadlineMs,
  retryPeriodMs,
}: Partial<Timing>): Partial<Timing> {
  return {
    ...(leaseDurationMs !== undefined && { leaseDurationMs }),
    ...(renewDeadlineMs !== undefined && { renewDeadlineMs }),
    ...(retryPeriodMs !== undefined && { retryPeriodMs }),
  };
}
