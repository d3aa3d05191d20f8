/** Reports in the log, the metrics and `/readyz` whether the probes (`prober.ts`) prove that API servers call the webhook. */
import { monotonicMs } from '../../core/time/time.ts';
import { isWebhookFault, canaryRemedyFor, causeToRepair, type CanaryCheckFailure } from './canary-outcome.ts';
import { printable } from '../../text/print/text.ts';
import type { PickDependencies } from '../replica/context.ts';
import { isLeaseWatchBehind, addressOrNameOf, proofValidMs, summarizeProbes } from './findings.ts';
import {
  initialProbeState,
  type ProbeResponse,
  type ProbedApiServer,
  type ProbeState,
} from './probe-state.ts';

/**
 * LIMIT: the first failures are not logged, because an API server takes up to a second to load a new webhook configuration. This is well
 * below the ten seconds within which a failure must be reported.
 */
const settleMs = 4_000;
/** LIMIT: if probes fail for changing reasons, not every probe logs a new one. */
const otherCauseMs = 30_000;
/** LIMIT: the address of a new API server is tried again within 29 seconds. One that stays unproven for longer is logged. */
const newServerMs = 35_000;

type Options = PickDependencies<'logger' | 'metrics' | 'readiness'>;

export class ProbeResultReporter {
  readonly #options: Options;
  #view = initialProbeState;
  #report = summarizeProbes(initialProbeState);
  #firstProbeAt = Infinity;
  /** When to log the API servers that are still unproven. Infinity once that is done. */
  #unprovenLogAt = Infinity;
  /** The last logged failure. Null again once a probe succeeds. */
  #logged: { readonly cause: string; readonly at: number } | null = null;

  constructor(options: Options) {
    const { canary, apiServers, watch } = options.metrics;
    this.#options = options;
    options.readiness.setDetail('canary', { fine: false, why: 'not proven yet' });
    canary.lastProof.follow(() =>
      this.#view.provenAt > -Infinity ? monotonicMs(this.#view.provenAt) : null,
    );
    for (const state of ['proven', 'uncalled', 'unknown'] as const)
      apiServers.count.follow(() => this.#view.latest && this.#counts[state], { state });
    apiServers.clockSkewSeconds.follow(() => (this.#report.clockSkewMs?.min ?? 0) / 1000);
    watch.stale.follow(() => Number(isLeaseWatchBehind(this.#view)), { kind: 'Lease' });
  }

  /** Reports a new probe state, and the response that led to it, if any. */
  show(view: ProbeState, answer?: ProbeResponse): void {
    const { attempts } = this.#options.metrics.canary;
    if (answer !== undefined && answer.outcome !== 'met') {
      const { outcome, sentAt, at } = answer;
      this.#firstProbeAt = Math.min(this.#firstProbeAt, sentAt);
      attempts.inc({ outcome: outcome === 'proven' ? outcome : outcome.cause });
      if (outcome === 'proven') this.#proven(answer);
      else if (view.latest === answer) this.#failed(outcome, at);
    }
    this.#view = view;
    this.#logServers(view);
  }

  get #counts() {
    const { count, proven, uncalled } = this.#report;
    return { proven, uncalled: uncalled.length, unknown: Math.max(0, count - proven - uncalled.length) };
  }

  #proven({ sentAt, at }: ProbeResponse): void {
    const { metrics, readiness, logger } = this.#options;
    const unprovenForMs = Math.round(at - this.#view.provenAt);
    metrics.canary.proven.set(1);
    metrics.canary.durationSeconds.observe((at - sentAt) / 1000);
    readiness.setDetail('canary', { fine: true, why: 'ok' });
    const isFirstProof = this.#view.provenAt === -Infinity;
    if (isFirstProof) logger.info({}, 'canary proven');
    else if (this.#logged !== null) logger.info({ unprovenForMs }, 'canary proven');
    this.#logged = null;
  }

  #failed({ cause, detail }: CanaryCheckFailure, at: number): void {
    const { metrics, readiness, logger } = this.#options;
    metrics.canary.proven.set(0);
    const remedy = canaryRemedyFor(causeToRepair(cause, detail));
    readiness.setDetail('canary', {
      fine: false,
      why: `not proven: ${cause}: ${remedy} (${printable(detail, 600)})`,
    });
    // `notPossible` does not depend on whether the API servers have loaded the webhook configuration.
    const isEarly =
      this.#view.provenAt === -Infinity && cause !== 'notPossible' && at - this.#firstProbeAt < settleMs;
    if (isEarly || !this.#isNews(cause, at)) return;
    this.#logged = { cause, at };
    // If the probe could not be made, the webhook may still work.
    const level = isWebhookFault({ cause, detail }) ? 'error' : 'warn';
    logger[level]({ cause, remedy, detail }, 'canary not proven');
  }

  #isNews(cause: CanaryCheckFailure['cause'], at: number): boolean {
    const last = this.#logged;
    if (last === null) return true;
    // A fault often begins by cutting off a call (`callFailed`), and only the next call shows what is wrong.
    return last.cause !== cause && (last.cause === 'callFailed' || at - last.at >= otherCauseMs);
  }

  #logServers(view: ProbeState): void {
    const { logger } = this.#options;
    const before = this.#report;
    this.#report = summarizeProbes(view);
    const { uncalled, clockSkewMs, count } = this.#report;
    const known = before.uncalled.map(({ name }) => name);
    for (const { name: server, cause } of uncalled.filter(({ name }) => !known.includes(name)))
      logger.error(
        { server, cause, remedy: canaryRemedyFor(cause) },
        'an API server does not call lockwarden',
      );
    if (known.length > 0 && uncalled.length === 0)
      logger.info({ servers: count }, 'no API server fails to call lockwarden');
    this.#logUnproven(view, before.proven);
    const wasSkewed = before.clockSkewMs !== null;
    const isSkewed = clockSkewMs !== null;
    if (wasSkewed === isSkewed) return;
    const fastestFirst = labelsOf(view.servers.toSorted((a, b) => b.offsetMs.min - a.offsetMs.min));
    if (clockSkewMs === null) logger.info({}, 'clocks of API servers agree');
    else logger.error({ skewMs: clockSkewMs.min, fastestFirst }, 'clocks of API servers differ');
  }

  #logUnproven({ servers, at }: ProbeState, provenBefore: number): void {
    const { proven, unanswered = [] } = this.#report;
    if (proven === 0 || this.#counts.unknown === 0) this.#unprovenLogAt = at + newServerMs;
    else if (proven < provenBefore || at >= this.#unprovenLogAt) {
      this.#unprovenLogAt = Infinity;
      const expired = labelsOf(servers.filter(({ provenAt }) => at - provenAt >= proofValidMs));
      const unproven = [...new Set([...expired, ...unanswered])];
      this.#options.logger.warn({ unproven }, 'an API server is not proven');
    }
  }
}

const labelsOf = (servers: readonly ProbedApiServer[]): readonly string[] => [
  ...new Set(servers.map(addressOrNameOf)),
];
