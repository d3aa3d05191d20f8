/** Tracks which tasks of this replica are failing, and why, until each works again. Commands, status conditions and metrics show that. */
import type { KubeClient } from '../../kube-client/client.ts';
import { describeDenial, isPermanentRejection, KubeError } from '../../kube-client/errors.ts';
import { observeRequests } from '../../kube-client/observed-client.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import type { ServeConfig } from './config.ts';
import { messageOf } from '../../runtime/errors.ts';
import {
  failureReasonLengthMax,
  replicaTaskNames,
  type FailureReason,
  type ReplicaTaskFailure,
  type ReplicaTask,
} from './tasks.ts';
import type { Metrics } from '../metrics/metrics.ts';
import { printable } from '../../text/print/text.ts';
import { classifyOwnRequest, ownRequestOutcomeOf } from './own-objects.ts';

/** LIMIT: a transient error counts only after this time. A retry after a lost request succeeds sooner. */
const lastingMs = 4_000;
/**
 * LIMIT: a reopened watch counts as working only after this time without an error. An API server that cannot serve a watch may accept it,
 * and send the error as the first event.
 */
const firstEventMs = 2_000;
/**
 * LIMIT: how long a failure is remembered that a replica has reported in its answer to a probe. Each of these ten rounds reaches a random
 * replica, so all miss one of two only once in a thousand times.
 */
const overheardMs = 30_000;

type Config = Pick<ServeConfig, 'namespace' | 'replicaName' | 'standIn'>;

interface Entry {
  readonly since: number;
  endsAt: number;
  /** The failure to report. Null while the error is so recent that it may be transient. */
  readonly failure: ReplicaTaskFailure | null;
}

export class TaskFailureTracker {
  readonly #config: Config;
  readonly #clock: MonotonicClock;
  readonly #entries = new Map<string, Entry>();
  readonly #overheard = new Map<string, { endsAt: number; failures: readonly ReplicaTaskFailure[] }>();
  #onChange = (): void => undefined;

  constructor(config: Config, { clock, metrics }: { clock: MonotonicClock; metrics: Metrics }) {
    this.#config = config;
    this.#clock = clock;
    for (const task of replicaTaskNames)
      metrics.failing.follow(() => Number(this.current.some((each) => each.task === task)), { task });
  }

  /** The current failures, with each task at most once, in the order of `replicaTaskNames`. */
  get current(): readonly ReplicaTaskFailure[] {
    const now = this.#clock.monotonicMs();
    const all = [...this.#entries.values()].map(({ failure, endsAt }) => (now < endsAt ? failure : null));
    return replicaTaskNames.flatMap((task) => all.find((each) => each?.task === task) ?? []);
  }

  /** Recent failures from answers to probes. The replicas in `reporting` are left out, because they publish better reports themselves. */
  overheardExcept(reporting: readonly string[]): readonly ReplicaTaskFailure[] {
    const now = this.#clock.monotonicMs();
    for (const [replica, { endsAt }] of this.#overheard)
      if (now >= endsAt || reporting.includes(replica)) this.#overheard.delete(replica);
    return [...this.#overheard.values()].flatMap(({ failures }) => failures);
  }

  get overheardReplicas(): readonly string[] {
    return this.overheardExcept([]).map(({ replica }) => replica);
  }

  /** Takes the failures in one replica's answer to a probe. */
  overhear(failures: readonly ReplicaTaskFailure[]): void {
    const endsAt = this.#clock.monotonicMs() + overheardMs;
    if (failures[0] !== undefined) this.#overheard.set(failures[0].replica, { endsAt, failures });
  }

  /**
   * Wraps a client, so that each request for one of lockwarden's own objects counts as a success or failure of the task that needs the
   * object, whoever sends it.
   */
  observe(client: KubeClient): KubeClient {
    return observeRequests(client, (request, error) => {
      const access = classifyOwnRequest(request, this.#config.namespace);
      if (access === null || (access.task === 'StandIn' && !this.#config.standIn)) return;
      const outcome = ownRequestOutcomeOf(request, error);
      if (outcome === 'worked') this.worked(access.task, access.part);
      if (outcome === 'failed') this.failed(access.task, error, access.part, access.lastsMs);
    });
  }

  onChange(listener: () => void): void {
    this.#onChange = listener;
  }

  /**
   * Records that a task has failed. A rejection by the API server and a feature's defect are reported at once, and any other error only if
   * it persists.
   *
   * @param part one of several things that the task needs, so that success with another does not hide this failure
   * @param lastsMs the failure is then forgotten, unless it is repeated
   */
  failed(task: ReplicaTask, error: unknown, part = '', lastsMs = Infinity): void {
    const isPermanent = task === 'Features' || isPermanentRejection(error);
    this.#note(task, failureReasonOf(error), { part, lastsMs, isPermanent });
  }

  /** Like `failed`, for a fault that is already known to persist. */
  failedForCertain(task: ReplicaTask, reason: FailureReason, part: string, lastsMs: number): void {
    this.#note(task, reason, { part, lastsMs, isPermanent: true });
  }

  #note(
    task: ReplicaTask,
    why: FailureReason,
    { part, lastsMs, isPermanent }: { part: string; lastsMs: number; isPermanent: boolean },
  ): void {
    const key = `${task} ${part}`;
    const now = this.#clock.monotonicMs();
    const hasEnded = now >= (this.#entries.get(key)?.endsAt ?? now);
    if (hasEnded) this.#entries.delete(key);
    const { since = now, failure: before = null } = this.#entries.get(key) ?? {};
    const counts = before !== null || isPermanent || now - since >= lastingMs;
    const reason = printable(why.reason, failureReasonLengthMax);
    const failure = { replica: this.#config.replicaName, task, ...why, reason };
    this.#entries.set(key, { since, endsAt: now + lastsMs, failure: counts ? failure : null });
    if (counts && before === null) this.#onChange();
  }

  /** Records that a task's watch has opened. The failure ends shortly afterwards, unless the watch breaks again at once. */
  connected(task: ReplicaTask, part = ''): void {
    const entry = this.#entries.get(`${task} ${part}`);
    if (entry?.endsAt === Infinity) entry.endsAt = this.#clock.monotonicMs() + firstEventMs;
  }

  worked(task: ReplicaTask, part = ''): void {
    const key = `${task} ${part}`;
    const before = this.#entries.get(key)?.failure ?? null;
    this.#entries.delete(key);
    if (before !== null) this.#onChange();
  }
}

function failureReasonOf(error: unknown): FailureReason {
  const reason = messageOf(error);
  if (!(error instanceof KubeError)) return { reason, cause: 'Other' };
  if (error.missing !== null)
    return { reason, cause: 'PermissionMissing', denial: describeDenial(error.missing) };
  return { reason, cause: error.status === 401 ? 'TokenRejected' : 'RequestFailed' };
}
