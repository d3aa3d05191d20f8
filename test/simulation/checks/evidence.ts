/** Every decision rests on the age of the last renewal. A wrong age shows here long before it happens to meet the end of a lease. */
import type { Cluster } from '../cluster.ts';
import { excuseAmong } from '../excuses.ts';
import { isCurrent, isStamped, refusalOf, type Check, type LockWrite } from './check.ts';

const statement = /held by `([^`]+)` for [^;]+; last renewed (at least )?([\d.]+) s(?: to ([\d.]+) s)? ago/;
/** Messages round to a tenth of a second, and a review takes up to as long to arrive. */
const roundingMs = 160;
/** A stamp has whole seconds, and so may the estimate of the API server's time. */
const widthMaxMs = 2_200;
/** A replica samples the API server's time this often, and a sample may be slow. */
const sampledMs = 12_000;

export class Evidence implements Check {
  readonly #cluster: Cluster;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  lockJudged(write: LockWrite): void {
    const { trace, scheduler, invariants, protection, service } = this.#cluster;
    const { verdict, ledger, startedAt } = write;
    const text = refusalOf(write) || (verdict.warnings[0] ?? '');
    const [said, holder = '', isOpen, min = '', max = min] = statement.exec(text) ?? [];
    const promise = ledger.promiseOf(holder);
    const judge = service.judgeOf(verdict);
    if (said === undefined || promise === undefined || judge === undefined || !isCurrent(write)) return;
    const sinceJumpMs = promise.sentAt - invariants.clockJump.at;
    const hasJumped = invariants.jumpMsAt(promise.sentAt) > 0;
    const excuse = excuseAmong({
      'an earlier step has passed': ledger.isTampered,
      'a step has moved the stamp': ledger.editedAt > promise.sentAt,
      'etcd was restored': promise.sentAt < invariants.restoredAt + sampledMs,
      'the clock of an API server has jumped':
        hasJumped && (sinceJumpMs < sampledMs || !judge.process.isInReachFor(sampledMs)),
    });

    const [minMs, maxMs] = [Number(min) * 1000, isOpen === undefined ? Number(max) * 1000 : Infinity];
    const [youngestMs, oldestMs] = [startedAt - promise.storedAt, scheduler.now - promise.sentAt];
    const what = `${judge.name} says "${said}", but it was ${Math.round(youngestMs)} to ${Math.round(oldestMs)} ms`;
    trace.check(
      'the age that a replica gives for a renewal is true',
      minMs <= oldestMs + roundingMs && maxMs >= youngestMs - roundingMs,
      what,
      excuse,
    );
    const wasWatched = !protection.wasDisturbedAfter(promise.sentAt - sampledMs) && !hasJumped;
    if (wasWatched && youngestMs > roundingMs && isStamped(write) && holder === write.before.holder)
      trace.check(
        'a replica that has seen a renewal knows its age',
        maxMs - minMs <= widthMaxMs,
        what,
        excuse,
      );
  }
}
