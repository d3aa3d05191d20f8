/**
 * The webhook's Prometheus metrics; features add their own to `registry`. Names, labels and their values are stable across versions.
 *
 * INVARIANT: no lock, namespace or requester can make the number of series grow.
 */
import { collectDefaultMetrics } from '@prometheus-io/client';
import type { Clock } from '../../runtime/clock.ts';
import { lockKinds } from '../../core/lock.ts';
import type { MonotonicMs } from '../../core/time/time.ts';
import { createDecisionMetrics } from './decision-metrics.ts';
import { MetricRegistry, initAtZero, type ComputedGauge } from './registry.ts';

const malformedCauses = [
  'method',
  'path',
  'contentType',
  'review',
  'size',
  'slow',
  'overload',
  'gone',
  'http',
] as const;
export type MalformedRequestCause = (typeof malformedCauses)[number];

const unsharedCauses = ['size', 'queue', 'room', 'refused', 'unavailable', 'stopped'] as const;
export type FactDropCause = (typeof unsharedCauses)[number];

const rotationSteps = ['create', 'replaceBroken', 'prepare', 'switch', 'renewLeaf', 'confirm', 'retire'];

export type WebhookMetrics = Metrics['webhook'];

/** LIMIT: from an ordinary admission request to the webhook's timeout. */
const durationBuckets = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2,
];
/** LIMIT: from one ConfigMap write and its watch event to the delay during a flood of holder changes. */
const windowBuckets = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30];

export class Metrics {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly registry = new MetricRegistry();
  readonly decisions = createDecisionMetrics(this.registry);

  readonly webhook = {
    inFlight: this.registry.gauge(
      'lockwarden_admission_requests_in_flight',
      'Admission requests that are being read or checked.',
    ),
    durationSeconds: this.registry.histogram(
      'lockwarden_admission_duration_seconds',
      'Time from the headers of an admission request to its answer.',
      durationBuckets,
    ),
    malformed: this.registry.counter(
      'lockwarden_admission_malformed_total',
      'Requests without a valid review.',
      'cause',
    ),
    unjudged: this.registry.counter(
      'lockwarden_admission_unjudged_total',
      'Admission requests whose check failed or took too long.',
      'cause',
    ),
    hurried: this.registry.counter(
      'lockwarden_admission_hurried_total',
      'Early takeovers that were rejected without a lookup of the holder, because the replica was behind.',
    ),
    handshakeFailures: this.registry.counter(
      'lockwarden_tls_handshake_failures_total',
      'Failed TLS handshakes.',
    ),
    connectionsRefused: this.registry.counter(
      'lockwarden_connections_refused_total',
      'Connections that were closed because too many were open.',
    ),
  };

  readonly watch = {
    connected: this.registry.gauge(
      'lockwarden_watch_connected',
      '1 if the watch is connected, else 0.',
      'kind',
    ),
    restarts: this.registry.counter('lockwarden_watch_restarts_total', 'Reconnections of the watch.', 'kind'),
    stale: this.registry.computed(
      'lockwarden_watch_stale',
      '1 if the watch is behind what is stored, else 0. Only those of Leases and policies are checked.',
      'kind',
    ),
    moves: this.registry.counter(
      'lockwarden_watch_moves_total',
      'Times that all watches were moved to new connections.',
    ),
    lastEvent: this.#age(
      'lockwarden_watch_last_event_age_seconds',
      'Time since the watch last delivered an event or a bookmark.',
      'kind',
    ),
  };

  readonly locks = {
    tracked: this.registry.computed('lockwarden_tracked_locks', 'Locks that this replica watches.', 'kind'),
  };

  readonly protection = {
    suspended: this.registry.computed('lockwarden_suspended', '1 if lockwarden is suspended, else 0.'),
    /** The details of a suspension. Free text is safe in its labels, because the gauge has at most one series. */
    suspension: this.registry.gauge(
      'lockwarden_suspension_info',
      'Who has suspended lockwarden, why, and until when. Absent unless it is suspended.',
      'user',
      'reason',
      'until',
    ),
    /** The same for single namespaces. Only administrators can add a series. */
    namespaceSuspension: this.registry.gauge(
      'lockwarden_namespace_suspension_info',
      'Who has suspended a namespace, why, and until when. It has one series for each suspended namespace.',
      'suspended_namespace',
      'user',
      'reason',
      'until',
    ),
  };

  readonly canary = {
    proven: this.registry.gauge(
      'lockwarden_canary_proven',
      '1 if the last canary attempt was proven, else 0.',
    ),
    lastProof: this.#age('lockwarden_canary_last_proof_age_seconds', 'Time since the last canary proof.'),
    attempts: this.registry.counter(
      'lockwarden_canary_attempts_total',
      'Canary attempts, by outcome: proven, or the cause of the failure.',
      'outcome',
    ),
    durationSeconds: this.registry.histogram(
      'lockwarden_canary_duration_seconds',
      'Time from a canary attempt to its proof.',
      durationBuckets,
    ),
    reviews: this.registry.counter(
      'lockwarden_canary_reviews_total',
      'Canary attempts of any replica that this replica reviewed, by outcome (Deny, Allow).',
      'outcome',
    ),
  };

  readonly apiServers = {
    count: this.registry.computed(
      'lockwarden_api_servers',
      'API servers that this replica knows, by whether they call the webhook (proven, uncalled, unknown).',
      'state',
    ),
    clockSkewSeconds: this.registry.computed(
      'lockwarden_api_server_clock_skew_seconds',
      'Lower bound on the difference between the clocks of API servers; 0 within the default tolerance.',
    ),
  };

  readonly heartbeat = {
    renewals: this.registry.counter(
      'lockwarden_guard_lease_renewals_total',
      'Renewals of the heartbeat Lease.',
    ),
    failures: this.registry.counter(
      'lockwarden_guard_lease_failures_total',
      'Failed updates of the heartbeat Lease.',
    ),
  };

  /**
   * The metrics of the replicas' election, named as in Kubernetes' components.
   * SOURCE: https://github.com/kubernetes/component-base/blob/v0.36.3/metrics/prometheus/clientgo/leaderelection/metrics.go
   */
  readonly election = {
    leader: this.registry.gauge(
      'leader_election_master_status',
      'Gauge of if the reporting system is master of the relevant lease, 0 indicates backup, 1 indicates master.',
      'name',
    ),
    slowpath: this.registry.counter('leader_election_slowpath_total', 'Renewals that needed a read.', 'name'),
  };

  /** The metrics of the certificates, named like those of cert-manager. */
  readonly certificates = {
    expiry: this.registry.gauge(
      'lockwarden_certificate_expiration_timestamp_seconds',
      'When the serving certificate (leaf) and its CA (authority) expire, in Unix seconds.',
      'certificate',
    ),
    nextStep: this.registry.gauge(
      'lockwarden_certificate_next_step_timestamp_seconds',
      'When the next rotation step is due, in Unix seconds; 0 if it waits for a condition, or this replica does not lead.',
    ),
    steps: this.registry.counter('lockwarden_certificate_steps_total', 'Rotation steps taken.', 'step'),
    reloads: this.registry.counter('lockwarden_certificate_reloads_total', 'Serving certificates loaded.'),
    failures: this.registry.counter(
      'lockwarden_certificate_failures_total',
      'Failed rotation steps, certificate reloads and writes of the webhook configuration.',
    ),
  };

  readonly sharedFacts = {
    published: this.registry.counter(
      'lockwarden_shared_facts_published_total',
      'Changes of holder and deletions that were queued for other replicas.',
    ),
    received: this.registry.counter(
      'lockwarden_shared_facts_received_total',
      'Updates about locks from other replicas, or from this one before a restart.',
    ),
    dropped: this.registry.counter('lockwarden_shared_facts_dropped_total', 'Facts not shared.', 'cause'),
    writes: this.registry.counter('lockwarden_shared_facts_writes_total', 'ConfigMaps of facts written.'),
    writeFailures: this.registry.counter(
      'lockwarden_shared_facts_write_failures_total',
      'Failed writes of shared facts, including conflicts between replicas.',
    ),
    bytesWritten: this.registry.counter(
      'lockwarden_shared_facts_written_bytes_total',
      'Size of the shared facts written.',
    ),
    windowSeconds: this.registry.histogram(
      'lockwarden_shared_facts_window_seconds',
      "Time from the confirmation of a fact until this replica's watch shows it stored.",
      windowBuckets,
    ),
  };

  readonly ready = this.registry.computed('lockwarden_ready', '1 if ready, else 0; see /readyz?verbose.');
  readonly failing = this.registry.computed(
    'lockwarden_failing',
    '1 if a task of this replica fails, else 0. `lockwarden status` has the reason.',
    'task',
  );
  readonly featureErrors = this.registry.counter(
    'lockwarden_feature_errors_total',
    'Unexpected errors of optional features. They change no decision.',
    'feature',
  );
  readonly serverClockWidthSeconds = this.registry.gauge(
    'lockwarden_server_clock_width_seconds',
    "Uncertainty of this replica's estimate of the API server's time.",
  );
  readonly logLinesDropped = this.registry.counter('lockwarden_log_lines_dropped_total', 'Lost log lines.');
  readonly eventsDropped = this.registry.counter(
    'lockwarden_events_dropped_total',
    'Events that were dropped because the queue was full or the API server did not accept them.',
    'cause',
  );
  readonly reviewsDropped = this.registry.counter(
    'lockwarden_reviews_dropped_total',
    'Violations and changes of holder that got no log line or Event, because there were too many.',
    'record',
  );

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
    initAtZero(this.webhook.malformed, { cause: malformedCauses });
    initAtZero(this.webhook.unjudged, { cause: ['failed', 'late'] });
    initAtZero(this.watch.restarts, { kind: [...lockKinds, 'NodeLease'] });
    initAtZero(this.certificates.steps, { step: rotationSteps });
    initAtZero(this.sharedFacts.dropped, { cause: unsharedCauses });
    initAtZero(this.eventsDropped, { cause: ['noRoom', 'notWritten'] });
    initAtZero(this.reviewsDropped, { record: ['violation', 'change'] });
  }

  /** Creates a gauge of the seconds since some event. It exports an age and not a timestamp, because the wall clock may be wrong. */
  #age(name: string, help: string, ...labelNames: string[]): ComputedGauge<MonotonicMs> {
    const gauge = this.registry.computed(name, help, ...labelNames);
    const secondsSince = (at: number | null) =>
      at === null ? null : (this.#clock.monotonicMs() - at) / 1000;
    return { follow: (read, labels) => gauge.follow(() => secondsSince(read()), labels) };
  }

  /** Adds the Prometheus client's process metrics. They cannot be removed, so add them only once per process. */
  addProcessMetrics(): this {
    collectDefaultMetrics({ register: this.registry });
    return this;
  }
}
