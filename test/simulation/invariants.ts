/**
 * The guarantees of the README, checked at each write to a lock. The checks know what lockwarden cannot: the true time of each write, who
 * sent it, and which processes exist. Each exception is a limit that docs/semantics.md names.
 */
import { listAt, textAt } from '../../src/locks/json.ts';
import type { Verdict } from './api-server/admission.ts';
import type { Attempt } from './api-server/api-server.ts';
import type { Actor, Cluster } from './cluster.ts';
import { readingOf, type Reading } from './dialects.ts';
import { Ledger, type Commitment } from './ledger.ts';
import type { Replica } from './replica.ts';
import type { Workload } from './workload.ts';

interface Write {
  readonly attempt: Attempt;
  readonly actor: Actor;
  readonly workload: Workload;
  readonly ledger: Ledger;
  readonly before: Reading;
  readonly after: Reading;
  readonly startedAt: number;
  readonly verdict: Verdict;
}

/** The tolerance, the resolution of stamps, and a second for the two writes that are compared. */
const openEndMs = 3_000;
const standInWakesMs = 11_000;
const suspendsMs = 3_000;
const waitMaxMs = 2_001;

export class Invariants {
  /** When something last changed the CA bundle behind lockwarden's back. */
  trustEditedAt = -Infinity;
  restoredAt = -Infinity;
  /** The last jump of the API server's clock. */
  clockJump = { at: -Infinity, ms: 0 };
  readonly #cluster: Cluster;
  readonly #ledgers = new Map<string, Ledger>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Called when admission begins. The result checks the verdict, and returns what to call if the write is stored. */
  before(attempt: Attempt): ((verdict: Verdict) => () => void) | null {
    const { workloads, scheduler } = this.#cluster;
    const { kind } = attempt.resource;
    const workload = workloads.find(({ lock }) => lock.namespace === attempt.namespace);
    if (workload?.dialects.some((each) => each.kind === kind) !== true || attempt.dryRun) return null;
    const ledger = this.#ledgerOf(`${kind}/${attempt.namespace}`);
    const [before, after] = [readingOf(attempt.oldObject), readingOf(attempt.object)];
    const begun = {
      attempt,
      actor: attempt.caller as Actor,
      workload,
      ledger,
      before,
      after,
      startedAt: scheduler.now,
    };
    return (verdict) => {
      const write = { ...begun, verdict };
      this.#checkWait(write);
      if (verdict.refusal !== null) this.#checkSuspension(write, `${write.actor.identity} was refused`);
      if (write.actor.role === 'candidate') this.#checkHonest(write);
      if (write.actor.role === 'thief') this.#checkTheft(write);
      return () => this.#stored(write);
    };
  }

  /** etcd was restored, so lockwarden forgets what it knew. */
  restored(): void {
    this.trustEditedAt = this.#cluster.scheduler.now;
    this.restoredAt = this.#cluster.scheduler.now;
    for (const ledger of this.#ledgers.values()) ledger.tampered();
  }

  untrusted({ name }: Replica, why: string): void {
    const { protection, trace } = this.#cluster;
    if (protection.calmAt > this.trustEditedAt)
      trace.fail('every served certificate is trusted', `${name}: ${why}`);
  }

  #ledgerOf(lock: string): Ledger {
    const ledger = this.#ledgers.get(lock) ?? new Ledger();
    this.#ledgers.set(lock, ledger);
    return ledger;
  }

  #checkWait({ startedAt, actor }: Write): void {
    const { trace, scheduler } = this.#cluster;
    const waitedMs = scheduler.now - startedAt;
    if (waitedMs > waitMaxMs)
      trace.fail(
        'no write waits for more than two seconds',
        `${actor.identity} waited for ${Math.round(waitedMs)} ms`,
      );
  }

  #checkSuspension({ startedAt, verdict, actor }: Write, what: string): void {
    const { protection, trace } = this.#cluster;
    const { suspendedAt } = protection;
    if (suspendedAt === null || startedAt - suspendedAt < suspendsMs) return;
    // A replica learns of a suspension by a watch. The API server needs no help.
    const isByReplica =
      actor.role === 'lockwarden' || verdict.calls.some((each) => typeof each !== 'string' && !each.allowed);
    if (isByReplica && protection.wasDisturbedAfter(suspendedAt - 12_000)) return;
    trace.fail('nothing is refused or released while lockwarden is suspended', what);
  }

  #checkHonest(write: Write): void {
    const { trace, flags, api } = this.#cluster;
    const { actor, before, after, verdict, workload } = write;
    const isRenewal =
      before.holder === after.holder &&
      before.leaseMs === after.leaseMs &&
      Math.abs(after.renewedMs - before.renewedMs) > 0;
    // A renew time that goes back, or is a minute ahead, makes a renewal suspect.
    const isOnTime = after.renewedMs > before.renewedMs && after.renewedMs - api.nowMs() < 55_000;
    const isPlain = isRenewal && isStamped(write) && isOnTime;
    const mustSkip = isPlain && isLease(write) && flags.inspectRenewals !== true;
    if (mustSkip && verdict.calls.length > 0)
      trace.fail('renewals do not reach lockwarden', `one of ${actor.identity} did`);
    if (verdict.refusal === null) return;
    const message = textAt(verdict.refusal.body, 'message');
    this.#cluster.incidents.happened(['BlockedByAdmission'], workload.lock.name);
    const excuse = isRenewal ? null : this.#excuseFor(write, message);
    if (excuse === null) trace.fail('no honest write is refused', `${actor.identity} was told: ${message}`);
    else {
      trace.note(actor.process.name, `is refused, since ${excuse}`);
      trace.count(`candidates refused since ${excuse}`);
    }
  }

  #excuseFor(
    { actor, before, after, ledger, startedAt, attempt, workload }: Write,
    message: string,
  ): string | null {
    const { api, scheduler } = this.#cluster;
    if (message.includes('failed calling webhook'))
      return workload.hasFailedClosed ? 'a policy fails closed' : null;
    if (before.holder === actor.identity) return null;
    if (workload.storedAs(attempt.resource.kind) !== attempt.oldObject) return 'another write came first';
    // lockwarden has to trust the clock of the API server.
    const jumpMs = scheduler.now - this.clockJump.at < 3 * after.leaseMs ? Math.abs(this.clockJump.ms) : 0;
    if (ledger.isPromisedByOtherThan(actor.identity, startedAt - jumpMs))
      return 'the lease of another is live';
    const isStale = api.nowMs() + jumpMs - after.renewedMs > after.leaseMs - openEndMs;
    return isStale && message.includes('StaleRenewTime') ? 'its renew time has run out already' : null;
  }

  #checkTheft(write: Write): void {
    const { trace, scheduler } = this.#cluster;
    const { actor, after, verdict, ledger, workload, attempt } = write;
    const victim = ledger.latest;
    if (victim === null || scheduler.now - victim.at > victim.leaseMs - openEndMs) return;
    const guarantee = this.#guaranteeFor(write, victim);
    if (after.holder !== actor.identity) {
      // A thief's step without protection may help it later.
      if (verdict.refusal === null && guarantee !== 'lockwarden says that it protects') ledger.tampered();
    } else if (guarantee !== null && workload.storedAs(attempt.resource.kind) === attempt.oldObject) {
      if (verdict.refusal !== null) trace.count(`thefts refused while ${guarantee}`);
      else {
        const what = `${actor.identity} took the lock of ${victim.holder} while ${guarantee}`;
        const warnings = verdict.warnings.map((each) => `; ${each}`).join('');
        trace.fail('a theft is refused while lockwarden says that it protects', what + warnings);
      }
    }
  }

  #guaranteeFor(write: Write, victim: Commitment): string | null {
    const { protection, service, scheduler } = this.#cluster;
    const { workload, ledger, before, verdict, startedAt } = write;
    const isEnforced =
      workload.policy['enforcement'] === 'Deny' &&
      protection.suspendedAt === null &&
      protection.calmAt > Math.max(workload.policyChangedAt, protection.resumedAt) + 3_000;
    const pods = workload.leadingAs(victim.holder);
    if (!isEnforced || pods.length === 0 || ledger.isTampered || scheduler.now - this.clockJump.at < 90_000)
      return null;
    // Without stamps, only the replica that judged the last renewal knows its age.
    if (write.attempt.oldObject !== null && !isStamped(write)) return null;
    // A pod that renews after it was deleted by force cannot be looked up.
    const isOnRecord = pods.every(({ removedAt }) => removedAt > victim.at);
    const isAttributable = ledger.isWitnessed && isOnRecord && workload.spec.identity !== 'shared name';
    const wasWatched = !protection.wasDisturbedAfter(victim.at - 12_000);
    if (protection.isCalm && wasWatched && isAttributable) return 'lockwarden says that it protects';

    // Otherwise only a plain takeover is certain to be refused, by the stamps.
    if (before.holder !== victim.holder || write.after.holder !== write.actor.identity || !isStamped(write))
      return null;
    const isAnswered = verdict.calls.some((each) => typeof each !== 'string');
    // A stamp counts only if the renew time agrees with it. Python's times have no zone.
    const isConfirmed =
      Math.abs(victim.clockErrorMs) < 300 && textAt(before.record, 'renewTime').endsWith('Z');
    if (isAnswered) return isConfirmed ? 'a replica answers' : null;
    const isDown = startedAt - service.answeredAt > standInWakesMs;
    return isDown && isLease(write) ? 'the stand-in is awake' : null;
  }

  #stored(write: Write): void {
    const { trace, scheduler, api, protection } = this.#cluster;
    const { actor, before, after, ledger, verdict, workload, attempt } = write;
    const { now } = scheduler;
    if (actor.role === 'administrator') return;
    const isEarly = after.holder !== before.holder && ledger.isPromisedByOtherThan(actor.identity, now);
    if (actor.role === 'thief' || (actor.role === 'candidate' && isEarly))
      this.#cluster.incidents.happened(['TakenEarly'], workload.lock.name);
    if (actor.role === 'lockwarden') this.#checkRelease(write);
    if (before.holder !== after.holder || actor.role !== 'candidate') {
      const what =
        attempt.object === null
          ? 'deletes'
          : after.holder === ''
            ? 'frees'
            : after.holder === before.holder
              ? 'edits'
              : 'takes';
      trace.note(actor.process.name, `${what} ${workload.lock.name}`);
      trace.count(
        `${actor.role} ${what} a lock${protection.suspendedAt === null ? '' : ' during a suspension'}`,
      );
    }
    const commitment = {
      holder: after.holder,
      leaseMs: after.leaseMs,
      at: now,
      clockErrorMs: after.renewedMs - api.nowMs(),
    };
    if (actor.role === 'thief') {
      if (after.holder === actor.identity) ledger.stolen(commitment);
    } else if (after.holder === '') ledger.released(before.holder);
    else {
      ledger.renewed(commitment);
      if (before.holder === after.holder) return;
      // The replica that judged the write needs a moment to tell the others which pod it came from.
      const tenure = ledger.taken();
      const isSeen = verdict.calls.some((each) => typeof each !== 'string');
      scheduler.after(
        2_000,
        () => (tenure.isWitnessed = isSeen && !protection.wasDisturbedAfter(now - 12_000)),
      );
    }
  }

  #checkRelease(write: Write): void {
    const { workload, before, ledger } = write;
    this.#checkSuspension(write, `${workload.lock.name} was released`);
    const { trace, scheduler, protection } = this.#cluster;
    const living = workload.leadingAs(before.holder).flatMap(({ candidate }) => candidate ?? []);
    const renewedAt = ledger.latest?.at ?? 0;
    // A leader that is frozen or cut off may be replaced if the policy says so, and a fence stops its late writes.
    const isAskedFor =
      textAt(workload.policy, 'deadHolder', 'action') === 'ReleaseSilent' ||
      protection.calmAt < workload.policyChangedAt + 3_000;
    // The holder of two locks stops renewing both once one of them was stolen.
    const isRobbed = workload.dialects.some(
      ({ kind }) => readingOf(workload.storedAs(kind)).holder !== before.holder,
    );
    const healthy = living.find(({ process }) => {
      const isSilent =
        isRobbed || process.state === 'paused' || process.isCutOff || process.troubledAt >= renewedAt;
      return !(isSilent && isAskedFor && workload.spec.isFenced);
    });
    trace.count(`early releases of ${living.length === 0 ? 'dead' : 'silent'} leaders`);
    if (healthy === undefined) return;
    const silence = `${((scheduler.now - renewedAt) / 1000).toFixed(1)} s after its last renewal`;
    trace.fail(
      'no living leader is released',
      `${healthy.process.name} lost ${workload.lock.name} ${silence}`,
    );
  }
}

function isStamped({ attempt }: Write): boolean {
  return listAt(attempt.oldObject, 'metadata', 'managedFields').length > 0;
}

function isLease({ attempt }: Write): boolean {
  return attempt.resource.kind === 'Lease';
}
