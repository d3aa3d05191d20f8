/** Keeps the reason for each task that fails at this replica, until it works again. Commands, conditions and metrics repeat it. */
import type { KubeClient } from '../../api-server/client.ts';
import { isPermanentRejection } from '../../api-server/errors.ts';
import { withRequestOutcomeListener } from '../../api-server/observed-client.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import type { ServeConfig } from '../config.ts';
import { messageOf } from '../../runtime/errors.ts';
import {
  failureReasonLengthMax,
  replicaTaskNames,
  type ReplicaTaskFailure,
  type ReplicaTask,
} from '../../enforcement/claims/failures.ts';
import type { Metrics } from '../metrics/metrics.ts';
import { printable } from '../../text/print/text.ts';
import { classifyOwnObjectRequest, requestOutcomeOf } from '../../stored/own-objects.ts';

/** LIMIT: a retry after a lost request or a broken connection succeeds within this time. */
const lastingMs = 4_000;
/** LIMIT: an API server that cannot serve a watch may accept it, and send its error as the first event. */
const firstEventMs = 2_000;
/**
 * LIMIT: how long a failure counts that another replica has reported in an answer to the canary. Ten rounds of probes all miss one of two
 * replicas once in a thousand times.
 */
const overheardMs = 30_000;

type Config = Pick<ServeConfig, 'namespace' | 'replicaName' | 'standIn'>;

interface Entry {
  readonly since: number;
  endsAt: number;
  /** The failure to report. Null while the error may be a passing one. */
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

  /** This replica's failures: at most one for each task, in the order of `taskNames`. */
  get current(): readonly ReplicaTaskFailure[] {
    const now = this.#clock.monotonicMs();
    const all = [...this.#entries.values()].map(({ failure, endsAt }) => (now < endsAt ? failure : null));
    return replicaTaskNames.flatMap((task) => all.find((each) => each?.task === task) ?? []);
  }

  /**
   * The failures that replicas have reported in recent answers to the canary. Those of `reporting` replicas are dropped, because their own
   * reports are better.
   */
  overheardExcept(reporting: readonly string[]): readonly ReplicaTaskFailure[] {
    const now = this.#clock.monotonicMs();
    for (const [replica, { endsAt }] of this.#overheard)
      if (now >= endsAt || reporting.includes(replica)) this.#overheard.delete(replica);
    return [...this.#overheard.values()].flatMap(({ failures }) => failures);
  }

  /** Records the failures in one answer to the canary, which are all of the same replica. */
  overhear(failures: readonly ReplicaTaskFailure[]): void {
    const endsAt = this.#clock.monotonicMs() + overheardMs;
    if (failures[0] !== undefined) this.#overheard.set(failures[0].replica, { endsAt, failures });
  }

  /** Returns a client that records the outcome of each request for one of lockwarden's own objects, whichever component sends it. */
  observe(client: KubeClient): KubeClient {
    return withRequestOutcomeListener(client, (request, error) => {
      const access = classifyOwnObjectRequest(request, this.#config.namespace);
      if (access === null || (access.task === 'StandIn' && !this.#config.standIn)) return;
      const outcome = requestOutcomeOf(request, error);
      if (outcome === 'worked') this.worked(access.task, access.part);
      if (outcome === 'failed') this.failed(access.task, error, access.part, access.lastsMs);
    });
  }

  /** `listener` is called when a failure begins, or when `worked` ends it. */
  onChange(listener: () => void): void {
    this.#onChange = listener;
  }

  /**
   * Records that a task has failed. A rejection counts at once, and any other error if it is repeated.
   *
   * @param part names one of several things that the task needs, so that the success of another does not hide its failure
   * @param lastsMs the time after which the failure ends by itself, unless it is repeated
   */
  failed(task: ReplicaTask, error: unknown, part = '', lastsMs = Infinity): void {
    const key = `${task} ${part}`;
    const now = this.#clock.monotonicMs();
    if (now >= (this.#entries.get(key)?.endsAt ?? now)) this.#entries.delete(key);
    const { since = now, failure: before = null } = this.#entries.get(key) ?? {};
    const counts = before !== null || isPermanentRejection(error) || now - since >= lastingMs;
    const failure = {
      replica: this.#config.replicaName,
      task,
      reason: printable(messageOf(error), failureReasonLengthMax),
    };
    this.#entries.set(key, { since, endsAt: now + lastsMs, failure: counts ? failure : null });
    if (counts && before === null) this.#onChange();
  }

  /** A watch has opened. Its failure ends unless the watch breaks again at once. */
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
