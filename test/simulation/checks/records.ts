/** The log, the counts and the summary have what has happened, and nothing else (docs/review.md). */
import { listAt, objectAt, parseJson, textAt } from '../../../src/general/json.ts';
import {
  holderChangedLogMessage,
  violationLogMessages,
  writeRejectedLogMessage,
} from '../../../src/webhook/log/record.ts';
import { summaryConfigMapName } from '../../../src/webhook/replica/names.ts';
import { summaryDataKey } from '../../../src/features/summary/summary.ts';
import type { Cluster } from '../cluster.ts';
import { excuseAmong } from '../excuses.ts';
import { ownNamespace, type LogLine, type Replica } from '../replica.ts';
import { impreciseMs, reasonOf, type Check, type LockWrite, type Write } from './check.ts';

const logged = 'each rejection and each change of holder is in the log';
const counted = 'rejections are counted once';
/** The log takes this many changes of one lock in a row. */
const changesMax = 20;
/** An undisturbed watch shows a deletion within this time. */
const watchMs = 250;
/** The canary notices a fault within ten seconds, and the summary follows each second. */
const noticesMs = 12_000;

export class Records implements Check {
  readonly #cluster: Cluster;
  /** The times at which no replica had answered for long, by the API server's clock. */
  readonly #unwatchedMs: number[] = [];
  readonly #storedAt = new Map<LockWrite['ledger'], number>();
  /** When a replica first rejected a write that was no dry run. The summary leaves those out. */
  #firstRejectionAt = Infinity;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  lockJudged(write: LockWrite): void {
    const { scheduler, service, trace } = this.#cluster;
    const { attempt, actor, verdict, before, after } = write;
    const judge = service.judgeOf(verdict);
    const reason = reasonOf(write);
    if (judge === undefined || attempt.dryRun || (verdict.rejection !== null && reason === undefined)) return;
    if (reason === undefined && before.holder === after.holder) return;
    if (reason === undefined && attempt.oldObject === null && this.#mayStillShow(write)) return;
    if (reason !== undefined) this.#firstRejectionAt = Math.min(this.#firstRejectionAt, scheduler.now);
    const [pod = null] = listAt(actor.userInfo, 'extra', 'authentication.kubernetes.io/pod-name');
    const message = reason === undefined ? holderChangedLogMessage : writeRejectedLogMessage;
    scheduler.after(100, () => {
      if (!judge.process.isInReachFor(100)) return;
      const lines = judge.log.filter(
        (line) => line.message === message && line.fields['name'] === attempt.name,
      );
      // Repeated rejections share a line.
      const isAbout = ({ fields, at }: LogLine): boolean =>
        fields['pod'] === pod &&
        (reason === undefined
          ? at >= write.startedAt && (fields['newHolder'] ?? '') === after.holder
          : fields['reason'] === reason);
      const isFull = reason === undefined && lines.length >= changesMax;
      trace.check(logged, isFull || lines.some(isAbout), `${judge.name} has no line about ${actor.identity}`);
    });
  }

  lockStored({ ledger }: LockWrite): void {
    this.#storedAt.set(ledger, this.#cluster.scheduler.now);
  }

  /** A replica expects a creation to fail while its watch shows the lock. */
  #mayStillShow({ workload, attempt, ledger }: LockWrite): boolean {
    const { scheduler, protection } = this.#cluster;
    const storedAt = this.#storedAt.get(ledger) ?? Infinity;
    if (workload.storedAs(attempt.resource.kind) !== null) return true;
    return protection.wasDisturbedAfter(storedAt) || Math.abs(scheduler.now - storedAt) < watchMs;
  }

  logged({ name }: Replica, { message, fields }: LogLine): void {
    const { service, trace } = this.#cluster;
    if (message !== holderChangedLogMessage && !Object.values(violationLogMessages).includes(message)) return;
    this.#cluster.scheduler.after(0, () => {
      const isAllowed = service.answers.get(textAt(fields, 'reviewUid'));
      trace.check(
        logged,
        isAllowed === (message !== writeRejectedLogMessage),
        `${name} has made up "${message}"`,
      );
    });
  }

  stored({ attempt: { name, namespace, subresource, object } }: Write): void {
    const { trace, service, invariants } = this.#cluster;
    if (subresource === 'status' && name === 'policy') {
      const count = rejectionsIn(object);
      const rejections = service.rejectionsIn(namespace).length;
      trace.check(counted, count <= rejections, `the policy in ${namespace} has ${count} of ${rejections}`);
    }
    if (name !== summaryConfigMapName) return;
    const jumpMs = Math.abs(invariants.clockJump.ms);
    for (const period of listAt(summaryIn(object), 'watched')) {
      const { fromMs, toMs } = objectAt(period) as { fromMs: number; toMs: number };
      const misses = (marginMs: number): boolean =>
        this.#unwatchedMs.some((ms) => ms > fromMs + marginMs && ms < toMs - marginMs);
      trace.check(
        'the summary claims no time that was not watched',
        !misses(impreciseMs),
        JSON.stringify(period),
        excuseAmong({ 'the clock of an API server has jumped': jumpMs > 0 && !misses(impreciseMs + jumpMs) }),
      );
    }
  }

  eachSecond(): void {
    const { scheduler, service, api } = this.#cluster;
    if (scheduler.now - service.answeredAt > noticesMs && service.answeredAt > 0)
      this.#unwatchedMs.push(api.nowMs());
  }

  /** Replicas that crash take their counts with them, so only a run without faults must have all. */
  converged(): void {
    const { trace, service, protection, workloads, api, scheduler } = this.#cluster;
    if (protection.wasEverDisturbed) return;
    const olderThan = (ms: number, namespace: string): number =>
      service.rejectionsIn(namespace).filter((at) => at < scheduler.now - ms).length;
    for (const { lock } of workloads) {
      const count = rejectionsIn(api.etcd.get('LockPolicy', lock.namespace, 'policy'));
      const due = olderThan(noticesMs, lock.namespace);
      trace.check(counted, count >= due, `the policy in ${lock.namespace} has ${count} of ${due}`);
    }
    const violations = listAt(
      summaryIn(api.etcd.get('ConfigMap', ownNamespace, summaryConfigMapName)),
      'violations',
    );
    if (this.#firstRejectionAt < scheduler.now - 70_000)
      trace.check(counted, violations.length > 0, 'the summary has none');
  }
}

function rejectionsIn(policy: unknown): number {
  return Number(objectAt(policy, 'status')['rejections'] ?? 0);
}

function summaryIn(configMap: unknown): unknown {
  return parseJson(textAt(configMap, 'data', summaryDataKey));
}
