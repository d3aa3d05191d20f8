/** Keeps the ledgers and the trace of the locks, for the other checks. */
import { listAt, textAt } from '../../../src/general/json.ts';
import type { Cluster } from '../cluster.ts';
import { garbageCollector, isAnswered, stampOfThief, type Check, type LockWrite } from './check.ts';

export class History implements Check {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** lockwarden looks up the pod of a holder that it has not seen take the lock. */
  eachSecond(): void {
    const { workloads, protection, scheduler } = this.#cluster;
    if (!protection.isCalm) return;
    const named = workloads.filter(
      ({ spec }) => spec.identity.startsWith('pod name') && spec.hasKubeconfig !== true,
    );
    for (const workload of named)
      for (const { kind } of workload.dialects) {
        const { term, latest } = workload.ledgerOf(kind);
        if (latest?.actor.pod?.isOrdinary === true && scheduler.now - term.since > 5_000) term.isFound = true;
      }
  }

  lockJudged({ attempt, verdict, workload }: LockWrite): void {
    if (attempt.object === null && verdict.rejection !== null && !attempt.dryRun)
      this.#cluster.aims.reached('a deletion is rejected', { workload });
  }

  lockStored(write: LockWrite): void {
    const { scheduler, api, incidents, service } = this.#cluster;
    const { actor, before, after, ledger, workload, verdict } = write;
    const { now } = scheduler;
    ledger.writers.push(actor);
    const sentAt = write.startedAt;
    if (actor.role === 'thief' || actor.identity === garbageCollector) ledger.interrupted(before.holder);
    if (after.holder !== before.holder || after.record['renewTime'] !== before.record['renewTime'])
      ledger.promised(after.holder, { sentAt, storedAt: now });
    if (actor.role === 'thief' && after.holder !== actor.identity) ledger.editedAt = now;
    if (write.attempt.object === null) incidents.happened(['LockDeleted', 'LockMissing'], workload.lock.name);
    if (actor.role === 'administrator' && write.attempt.object !== null) return;
    const isEarly = after.holder !== before.holder && ledger.isPromisedByOtherThan(actor.identity, now);
    if (actor.role === 'thief' || (actor.role === 'candidate' && isEarly))
      incidents.happened(['TakenEarly'], workload.lock.name);
    // A thief's field manager gives it away only if the lock did not have that manager before.
    const isSigned =
      stampOfThief(actor, write.attempt.object) !== '' && stampOfThief(actor, write.attempt.oldObject) === '';
    const isUntimed = Number.isNaN(before.renewedMs);
    // A replica that has missed writes sees the stamps of the last renewal and of the thief change at once.
    const mayBeMissed = this.#cluster.protection.wasHinderedAfter(now - 12_000);
    if (
      actor.role === 'thief' &&
      (!isSigned || isUntimed || mayBeMissed) &&
      after.holder !== actor.identity
    ) {
      const witness = verdict.warnings.join().includes('ForeignRelease')
        ? service.judgeOf(verdict)
        : undefined;
      incidents.releaseWasForged(workload.lock.name, witness);
    }
    if (before.holder !== after.holder || actor.role !== 'candidate') this.#note(write);
    const { holder, leaseMs } = after;
    const commitment = {
      holder,
      leaseMs,
      actor,
      at: now,
      sentAt,
      clockErrorMs: after.renewedMs - api.nowMs(),
      isRunningElection: isRunningElection(write),
    };
    if (actor.role === 'thief') {
      ledger.term.isRegular = false;
      if (holder === actor.identity) ledger.stolen(commitment);
    } else if (actor.identity === garbageCollector) {
      // It is never rejected, but it is not the holder, so the promise lives on.
      ledger.term.isRegular = false;
      ledger.editedAt = now;
      if (!isAnswered(write)) ledger.tampered();
    } else if (holder === '') ledger.released(before.holder);
    else {
      if (before.holder !== holder) this.#taken(write);
      else if (
        now - (ledger.latest?.at ?? 0) > workload.spec.timing.renewMs + 250 ||
        leaseMs !== before.leaseMs
      ) {
        ledger.term.isRegular = false;
        ledger.lateAt = now;
      }
      ledger.term.wasSent ||= verdict.calls.length > 0;
      ledger.renewed(commitment);
    }
  }

  #taken(write: LockWrite): void {
    const { scheduler, protection, aims, api } = this.#cluster;
    const { now } = scheduler;
    const term = write.ledger.taken(now);
    // A candidate that was paused in its attempt writes an old time, and its next renewal looks like jitter.
    term.isRegular =
      write.workload.spec.skewMs > 100 ||
      !(api.nowMs() + write.workload.spec.zoneMs - write.after.renewedMs > 500);
    // The replica that checked the write needs a moment to tell the others which pod it came from.
    scheduler.after(2_000, () => {
      term.isWitnessed =
        write.workload.spec.hasKubeconfig !== true &&
        isAnswered(write) &&
        !protection.wasDisturbedAfter(now - 12_000);
    });
    aims.reached('a lock changes hands', {
      workload: write.workload,
      replica: this.#cluster.service.judgeOf(write.verdict),
    });
  }

  #note({ actor, before, after, attempt, workload }: LockWrite): void {
    const { trace } = this.#cluster;
    const change = after.holder === '' ? 'frees' : after.holder === before.holder ? 'edits' : 'takes';
    const what = attempt.object === null ? 'deletes' : change;
    trace.note(actor.process.name, `${what} ${workload.lock.name}`);
    trace.count(`${actor.role} ${what} a lock`);
  }
}

/** The record has all five fields, and was renewed after the second of the object's creation. No workload's lease is too long. */
function isRunningElection({ actor, attempt: { object }, after }: LockWrite): boolean {
  const stamp = listAt(object, 'metadata', 'managedFields').find(
    (each) => textAt(each, 'manager') === actor.manager,
  );
  return (
    Object.keys(after.record).length === 5 &&
    after.renewedMs - Date.parse(textAt(after.record, 'acquireTime')) >= 1_000 &&
    textAt(stamp, 'time') > textAt(object, 'metadata', 'creationTimestamp')
  );
}
