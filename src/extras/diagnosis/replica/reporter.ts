/** Reports each loss with a metric, and with a rate-limited log line and Event. */
import { createHash } from 'node:crypto';
import type { Counter } from '@prometheus-io/client';
import type { LockRef } from '../../../core/lock.ts';
import { incidentEvent, leaderLostLogFields, leaderRegainedLogFields } from '../incidents/incident-record.ts';
import { incidentsOf } from '../incidents/incident.ts';
import { circumstancesOf } from '../causes/circumstances.ts';
import { indexFacts } from '../evidence/fact-index.ts';
import { KnownPods } from '../evidence/known-pods.ts';
import { KeyedBuckets, TokenBucket, type RateLimit } from '../../../runtime/token-bucket.ts';
import type { KubernetesEventSink, PickDependencies } from '../../../webhook/replica/context.ts';
import { initAtZero } from '../../../webhook/metrics/registry.ts';
import { lockLossCauses, type LockLoss } from '../../../symptoms/loss.ts';
import {
  leaderLostLogMessage,
  leaderRegainedLogMessage,
  type LossWithFacts,
} from '../../../symptoms/loss-record.ts';

/** LIMIT: a lock that loses its leader more often than once a minute is unhealthy, and a few log lines show why. */
const perLock: RateLimit = { burst: 10, perSecond: 1 / 60 };
/** LIMIT: such a line has 2 KiB, and a kubelet keeps 10 MiB. One outage must not push out all earlier lines. */
const lines: RateLimit = { burst: 1_000, perSecond: 2 };
/** LIMIT: an API server that has just recovered should not get an Event for every lock. */
const events: RateLimit = { burst: 100, perSecond: 0.5 };

interface Options extends PickDependencies<'clock' | 'logger' | 'metrics'> {
  readonly events: KubernetesEventSink;
  /** Gets every loss and recovery, even those that the log's rate limit drops. */
  readonly summary: { observed(incident: LossWithFacts): void };
}

export class LockLossReporter {
  readonly #options: Options;
  readonly #count: Counter<'cause'>;
  readonly #dropped: Counter;
  readonly #lines = new KeyedBuckets(perLock, lines);
  readonly #events = new TokenBucket(events);

  constructor(options: Options) {
    this.#options = options;
    const { registry } = options.metrics;
    this.#count = registry.counter(
      'lockwarden_incidents_total',
      'Times that a leader lost its lock.',
      'cause',
    );
    this.#dropped = registry.counter(
      'lockwarden_incidents_dropped_total',
      'Incidents that got no log line or Event, because there were too many.',
    );
    initAtZero(this.#count, { cause: lockLossCauses });
  }

  /**
   * Reports the incidents of one loss. `version` is the resourceVersion of the last renewal, from which all replicas derive the same Event
   * name.
   */
  lost(found: LossWithFacts, lock: LockRef & { readonly uid: string }, version: string): void {
    const { clock, logger, metrics } = this.#options;
    const observed = withoutGuess(found);
    const incidents = incidentsOf(circumstancesOf(observed.loss, indexFacts(observed.facts)));
    if (incidents.length > 0) this.#options.summary.observed(observed);
    for (const [index, incident] of incidents.entries()) {
      this.#count.inc({ cause: incident.cause });
      if (!this.#mayLog(incident.lock)) continue;
      logger.info(leaderLostLogFields(incident, observed), leaderLostLogMessage);
      const id = createHash('sha256').update(`${lock.uid} ${version} ${index}`).digest('hex').slice(0, 16);
      if (this.#events.take(clock.monotonicMs()))
        this.#options.events.record(incidentEvent(incident, observed, lock, id));
      else metrics.eventsDropped.inc({ cause: 'noRoom' });
    }
  }

  /** Reports that a lock without a leader has one again. */
  recovered(found: LockLoss): void {
    const { loss } = withoutGuess({ loss: found, facts: [] });
    this.#options.summary.observed({ loss, facts: [] });
    if (this.#mayLog(loss.lock))
      this.#options.logger.info(leaderRegainedLogFields(loss), leaderRegainedLogMessage);
  }

  dropped(): void {
    this.#dropped.inc();
  }

  #mayLog(lock: string): boolean {
    const mayLog = this.#lines.take(lock, this.#options.clock.monotonicMs());
    if (!mayLog) this.dropped();
    return mayLog;
  }
}

/** Drops a pod name that was only guessed, if no such pod was found. The identity may name a node instead. */
function withoutGuess({ loss, facts }: LossWithFacts): LossWithFacts {
  const pods = new KnownPods({ losses: [], facts: [...facts], acquisitions: [] });
  return { loss: pods.corrected(loss), facts };
}
