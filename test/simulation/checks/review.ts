/** Compares the rejections that clients got with what `lockwarden review --cluster` would say now (docs/review.md). */
import { objectAt, textAt } from '../../../src/general/json.ts';
import { leaseRecordFromSpec } from '../../../src/election/record.ts';
import type { TimeCoverage } from '../../../src/features/summary/coverage.ts';
import { parseSummary, type ActivitySummary } from '../../../src/features/summary/summary.ts';
import { LogCollector } from '../../../src/inspect/logs/collector.ts';
import { presentOutageOf } from '../../../src/inspect/logs/coverage.ts';
import { parseLogLine, type LoggedViolation, type ParsedLogRecord } from '../../../src/inspect/logs/entry.ts';
import { SummaryOverlap } from '../../../src/inspect/logs/overlap.ts';
import { countWrites } from '../../../src/inspect/logs/rejections.ts';
import type { Lease } from '../../../src/kube-client/objects.ts';
import { heartbeatLeaseName, isHeartbeatLive } from '../../../src/webhook/heartbeat/heartbeat-record.ts';
import { severalIdentities } from '../../../src/webhook/log/identities.ts';
import { outageLogMessage, writeRejectedLogMessage } from '../../../src/webhook/log/record.ts';
import { standInPolicyNames, summaryConfigMapName } from '../../../src/webhook/replica/names.ts';
import type { Cluster } from '../cluster.ts';
import { readingOf } from '../dialects.ts';
import { ownNamespace, type LogLine, type Replica } from '../replica.ts';
import { impreciseMs, reasonOf, rejectionOf, type Check, type LockWrite } from './check.ts';

/** A prime, so that the command meets each phase of the ten seconds between two lines. */
const everySeconds = 7;

interface Rejection {
  readonly namespace: string;
  /** Null if the stand-in has rejected the write. */
  readonly identity: string | null;
  readonly atMs: number;
}

export class Review implements Check {
  readonly #cluster: Cluster;
  readonly #got: Rejection[] = [];
  /** Only those of the present containers are read, as if the earlier logs were gone. */
  readonly #logs = new WeakMap<Replica, ParsedLogRecord[]>();
  #seconds = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  lockJudged(write: LockWrite): void {
    const { attempt, after, startedAt } = write;
    const { api, scheduler, service } = this.#cluster;
    if (attempt.dryRun) return;
    const rejection = { namespace: attempt.namespace, atMs: api.nowMs() - (scheduler.now - startedAt) };
    if (reasonOf(write) !== undefined && service.judgeOf(write.verdict) !== undefined)
      this.#got.push({ ...rejection, identity: after.holder });
    // Nobody can know of an API server whose cache still shows an expired heartbeat.
    else if (
      rejectionOf(write).includes(`'${standInPolicyNames.locks}'`) &&
      !isHeartbeatLive(this.#heartbeat(), api.nowMs())
    )
      this.#got.push({ ...rejection, identity: null });
  }

  logged(replica: Replica, { message, fields }: LogLine): void {
    if (![writeRejectedLogMessage, outageLogMessage].includes(message) || fields['dryRun'] === true) return;
    const time = new Date(this.#cluster.api.nowMs()).toISOString();
    const log = this.#logs.get(replica) ?? [];
    log.push(...parseLogLine(JSON.stringify({ ...fields, time, msg: message })));
    this.#logs.set(replica, log);
  }

  eachSecond(): void {
    const { api, replicas, invariants } = this.#cluster;
    if ((this.#seconds += 1) % everySeconds !== 0 || this.#got.length === 0) return;
    // The books are kept by the API server's clock, and a stalled replica cannot write the lines that are due.
    if (Math.max(invariants.clockJump.at, invariants.restoredAt) > -Infinity) return;
    if (
      replicas.some(
        ({ process }) =>
          process.state === 'paused' || this.#cluster.scheduler.now - process.changedAt < 2_000,
      )
    )
      return;
    const summary = parseSummary(api.etcd.get('ConfigMap', ownNamespace, summaryConfigMapName) ?? {});
    if (summary === null) return;
    for (const [namespace, got] of Map.groupBy(this.#got, (each) => each.namespace)) {
      const { listed, coverage } = this.#review(summary, namespace);
      this.#checkComplete(got, listed, coverage);
      this.#checkCharges(namespace, listed);
    }
  }

  #checkComplete(
    got: readonly Rejection[],
    listed: readonly LoggedViolation[],
    { seen, toMs: nowMs }: TimeCoverage,
  ): void {
    const isSeen = ({ atMs }: Rejection): boolean =>
      seen.some(
        ({ fromMs, toMs }) => fromMs + impreciseMs < atMs && (toMs === nowMs || atMs < toMs - impreciseMs),
      );
    for (const [identity, due] of Map.groupBy(got.filter(isSeen), (each) => each.identity)) {
      const isTheirs = ({ record }: LoggedViolation): boolean =>
        identity !== null && [identity, severalIdentities].includes(record.wouldBeHolder ?? '');
      const count = countWrites(listed.filter(isTheirs));
      this.#cluster.trace.check(
        'review has each rejection of the time that it calls seen',
        count >= due.length,
        `it has ${count} of ${due.length} for ${identity ?? 'the stand-in'} in ${due[0]?.namespace ?? ''}`,
      );
    }
  }

  #checkCharges(namespace: string, listed: readonly LoggedViolation[]): void {
    const { service, trace } = this.#cluster;
    const sent = service.rejected.filter((review) => textAt(review, 'namespace') === namespace);
    const check = (who: string, count: number, countMax: number): void =>
      trace.check(
        'review charges nobody with a write that was not theirs, or not rejected',
        count <= countMax,
        `it has ${count} of ${countMax} for ${who} in ${namespace}`,
      );
    check('everybody', countWrites(listed), sent.length);
    const byIdentity = Map.groupBy(sent, (review) => readingOf(objectAt(review, 'object')).holder);
    for (const [identity, own] of Map.groupBy(listed, ({ record }) => record.wouldBeHolder ?? ''))
      if (identity !== severalIdentities)
        check(identity, countWrites(own), byIdentity.get(identity)?.length ?? 0);
  }

  #review(summary: ActivitySummary, namespace: string) {
    const { api, replicas } = this.#cluster;
    const overlap = new SummaryOverlap(summary, { fromMs: null, toMs: null });
    const logged: LoggedViolation[] = [];
    const collector = new LogCollector({
      onEntry: (entry) => entry.kind === 'rejection' && logged.push(entry),
    });
    const running = replicas.filter(({ process }) => process.state === 'running');
    collector.expect(running.map(({ name }) => ({ name, isRunning: true })));
    for (const replica of running) {
      const fromMs = api.nowMs() - replica.process.clock.monotonicMs();
      collector.cover({ replica: replica.name, isRunning: true, periods: [{ fromMs, toMs: Infinity }] });
      for (const record of this.#logs.get(replica) ?? [])
        if (typeof record === 'object') collector.add(record);
    }
    for (const entry of logged) overlap.addLogged(entry);
    const query = { fromMs: null, nowMs: api.nowMs(), namespace };
    const gaps = [
      ...presentOutageOf(this.#heartbeat(), query.nowMs, summary),
      ...collector.repeats.gaps(query),
    ];
    const listed = [...logged, ...overlap.unlogged(collector.replicaLogs)].filter(
      ({ record }) => record.namespace === namespace && record.enforcement === 'Deny',
    );
    return { listed, coverage: collector.coverage(query, summary, gaps) };
  }

  #heartbeat() {
    const lease = this.#cluster.api.etcd.get('Lease', ownNamespace, heartbeatLeaseName) as Lease | null;
    return leaseRecordFromSpec(lease?.spec);
  }
}
