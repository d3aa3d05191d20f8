/** Surveys the API servers every few seconds, and acts on the findings: the heartbeat, the estimate of time, the log and the metrics. */
import type { KubeClient } from '../../api-server/client.ts';
import { Loop } from '../../api-server/loop.ts';
import type { ObservedObject } from '../../api-server/observed-object.ts';
import type { Heartbeat } from '../../stand-in/heartbeat.ts';
import { remedyFor } from '../../stored/canary-outcome.ts';
import type { ServerReport } from '../../stand-in/server-report.ts';
import type { Context } from '../context.ts';
import type { Canary } from './canary.ts';
import { addressesIn, watchListedServers } from './listed-servers.ts';
import { countServers, failuresToConfirm, isProven, spreadOf, type PathRecord } from './paths.ts';
import type { StaleView } from './stale-view.ts';
import { Survey } from './survey.ts';

interface Sources {
  readonly connect: (address?: string) => KubeClient;
  readonly canary: Pick<Canary, 'reading'>;
  readonly view: Pick<StaleView, 'move' | 'staysStale'>;
  readonly heartbeat: Pick<Heartbeat, 'surveyed' | 'report'> | null;
}

/** LIMIT: with two failed attempts, a fault is confirmed within ten seconds. Dates have whole seconds, so the fraction narrows them. */
const intervalMs = 4_130;
/** LIMIT: only the first failures of a path are followed up this soon. */
const confirmMs = 1_000;
/** LIMIT: a fault that returns within five minutes comes and goes. It then counts until no attempt has failed for a minute. */
const returnMs = 300_000;
const holdMs = 60_000;

export class ApiServers {
  readonly #context: Context;
  readonly #sources: Sources;
  readonly #survey: Survey;
  readonly #listed: ObservedObject;
  readonly #loop: Loop;
  #found: ServerReport | null = null;
  /** Whether any API server calls the webhook. If none does, the canary says so, and the heartbeat runs out by itself. */
  #isAnyProven = false;
  #provenAt = -Infinity;
  #lastUncalled = { at: -Infinity, isOver: true, hasReturned: false };

  constructor(context: Context, sources: Sources) {
    const { config, clock, logger, sleep } = context;
    this.#context = context;
    this.#sources = sources;
    this.#survey = new Survey({ connect: sources.connect, clock, namespace: config.namespace });
    this.#listed = watchListedServers(context);
    this.#loop = new Loop({
      check: (signal) => this.#check(signal),
      onError: (error) => logger.error({ err: error }, 'API servers not surveyed'),
      sleep,
    });
    const { count, clockSkewSeconds } = context.metrics.apiServers;
    const follow = (state: string, read: (found: ServerReport) => number): void =>
      count.follow(() => this.#found && read(this.#found), { state });
    follow('proven', ({ proven }) => proven);
    follow('uncalled', ({ uncalled }) => uncalled.length);
    follow('unknown', (found) => Math.max(0, found.count - found.proven - found.uncalled.length));
    clockSkewSeconds.follow(() => (this.#found?.clockSkewMs?.min ?? 0) / 1000);
  }

  /** Null while no API server is proven. */
  get report(): ServerReport | null {
    return this.#isAnyProven ? this.#found : null;
  }

  start(): void {
    this.#listed.start();
    this.#loop.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#listed.stop()]);
    this.#survey.close();
  }

  async #check(signal: AbortSignal): Promise<number> {
    const { canary, view, heartbeat } = this.#sources;
    if (canary.reading === null) return confirmMs;
    const listed = addressesIn(this.#listed.object);
    const { paths, stalled, isAnyProven } = await this.#survey.round(canary.reading, listed, signal);
    if (signal.aborted) return 0;
    // Each watch has its own connection, so any of them may be with that server.
    if (stalled.length > 0) view.move(`the API server ${stalled.join(', ')} does not answer`);
    const before = this.#found;
    const spread = spreadOf(paths, before?.clockSkewMs != null);
    this.#context.memories.setClockSpread(spread?.offsetMs ?? null);
    if (spread === null && before?.clockSkewMs != null) this.#context.serverTime.sampleSoon();
    const counts = this.#held(paths, listed.length);
    this.#found = { ...counts, clockSkewMs: spread?.skewMs ?? null, isViewStale: view.staysStale };
    const now = this.#context.clock.monotonicMs();
    if (isAnyProven) this.#provenAt = now;
    this.#isAnyProven = counts.uncalled.length > 0 ? now - this.#provenAt < holdMs : paths.some(isProven);
    this.#logChanges(before, this.#found, paths);
    if (knowsMore(heartbeat?.report ?? null, this.#found)) this.#survey.search();
    heartbeat?.surveyed(this.report);
    return paths.some(isSuspect) ? confirmMs : intervalMs;
  }

  /** Keeps the stand-in from flapping behind a load balancer that chooses a server for each request. */
  #held(paths: readonly PathRecord[], listed: number): ReturnType<typeof countServers> {
    const counts = countServers(paths, listed);
    const now = this.#context.clock.monotonicMs();
    const { at, isOver, hasReturned } = this.#lastUncalled;
    if (counts.uncalled.length > 0) {
      this.#lastUncalled = {
        at: now,
        isOver: false,
        hasReturned: isOver ? now - at < returnMs : hasReturned,
      };
      return counts;
    }
    if (hasReturned && now - at < holdMs && this.#found !== null) {
      if (paths.some(({ failures }) => failures > 0)) this.#lastUncalled.at = now;
      return this.#found;
    }
    this.#lastUncalled = { at, isOver: true, hasReturned: false };
    return counts;
  }

  #logChanges(before: ServerReport | null, found: ServerReport, paths: readonly PathRecord[]): void {
    const { uncalled, clockSkewMs, count, proven } = found;
    const { logger } = this.#context;
    const known = before?.uncalled.map(({ name }) => name) ?? [];
    for (const { name, cause } of uncalled.filter((each) => !known.includes(each.name)))
      logger.error(
        { server: name, cause, remedy: remedyFor(cause) },
        'an API server does not call lockwarden',
      );
    if (known.length > 0 && uncalled.length === 0)
      logger.info({ servers: count }, 'no API server fails to call lockwarden');
    if (proven > 0 && proven < (before?.proven ?? 0) && proven + uncalled.length < count)
      logger.warn(
        { unproven: namesOf(paths.filter((path) => !isProven(path))) },
        'an API server is not proven',
      );
    if ((before?.clockSkewMs != null) === (clockSkewMs !== null)) return;
    if (clockSkewMs === null) logger.info({}, 'clocks of API servers agree');
    else
      logger.error({ skewMs: clockSkewMs.min, fastestFirst: byClock(paths) }, 'clocks of API servers differ');
  }
}

function namesOf(paths: readonly PathRecord[]): readonly string[] {
  return [...new Set(paths.map(({ name, address }) => address ?? name))];
}

function byClock(paths: readonly PathRecord[]): readonly string[] {
  return namesOf(paths.toSorted((a, b) => b.offsetMs.min - a.offsetMs.min));
}

function knowsMore(other: ServerReport | null, own: ServerReport): boolean {
  return (
    other !== null && (other.count > own.count || (other.clockSkewMs !== null && own.clockSkewMs === null))
  );
}

/** A path among namesakes needs one more attempt, because its first failure has no other path beside it. */
function isSuspect({ failures, failuresAlone, roundsUnproven }: PathRecord): boolean {
  const isNew = failures > 0 && failures <= failuresToConfirm && roundsUnproven <= 2 * failuresToConfirm + 1;
  return isNew && failuresAlone < failuresToConfirm;
}
