/**
 * Releases the lock of a leader that has died, so that the next one need not wait for the lease to run out.
 *
 * While leaders are healthy, this only records when they renew. When a renewal is late, it watches the holder's pod from the version of the
 * last renewal until the lease expires. The lock is released once the container runtime reports that the process has ended
 * (core/process.ts), and only if nobody has written the lock in the meantime.
 */
import { tenancyOf } from '../core/decide.ts';
import type { PodRef } from '../core/facts.ts';
import { describeLock, type LockRef } from '../core/lock.ts';
import { quote, seconds } from '../core/message.ts';
import { processEnd, type EndProof, type ProcessEnd, type Tenancy } from '../core/process.ts';
import { samePair, type Stored } from '../core/stored.ts';
import { messageOf } from '../errors.ts';
import { isKind, KubeError } from '../api-server/errors.ts';
import type { EventContent } from '../api-server/event.ts';
import { Loop } from '../api-server/loop.ts';
import { podReports } from '../api-server/pod-reports.ts';
import { timerSleep } from '../api-server/ports.ts';
import type { LeaderTask } from '../election/leader-task.ts';
import type { Term } from '../election/term.ts';
import type { DeadHolder } from '../policy/policy.ts';
import { isFenced } from './fences.ts';
import { Holding } from './holding.ts';
import { isRare, lateAt } from './late.ts';
import { Obstacles, type ObstaclesOptions } from './obstacles.ts';
import { outlookOf, type Outlook } from './outlook.ts';
import { releaseLease } from './release.ts';
import { isRefuted, type DeathDeclaration } from './self-check.ts';
import { stopName } from './stop.ts';

/** The outcome for a holder that did not renew in time. */
export type DeadHolderOutcome = 'released' | 'recorded' | 'unproven' | 'conflict' | 'prevented' | 'wrong';

export interface FailoverOptions extends ObstaclesOptions {
  readonly deadHolderFor: (lock: LockRef) => DeadHolder;
  /** The pod that lockwarden saw take a lock for its present holder. */
  readonly holderPodOf: (lock: LockRef) => PodRef | null;
  /** The API server's time, in Unix milliseconds. */
  readonly nowMs: () => number;
  readonly recordEvent: (event: EventContent) => void;
  readonly count: (outcome: DeadHolderOutcome) => void;
}

/** LIMIT: scanning 10,000 locks takes a fraction of a millisecond. */
const sweepMs = 100;
/** LIMIT: after an idle period, a late renewal is noticed within a second. */
const idleMs = 1_000;
/**
 * LIMIT: after an API server outage, all renewals are late at once. Each pod watch takes a connection and about 7 KB of data. Half of the
 * watches are reserved for late renewals, however many pods are watched permanently.
 */
const podWatchesMax = 500;
/** LIMIT: the watch shows a conflicting write within milliseconds. */
const conflictMs = 200;

/** Tracks lock writes on every replica. Only the leader watches pods and releases locks. */
export class Failover implements LeaderTask {
  readonly #options: FailoverOptions;
  readonly #holdings = new Map<string, Holding>();
  readonly #declared = new Map<string, DeathDeclaration>();
  readonly #obstacles: Obstacles;
  readonly #loop: Loop;
  #podWatches = 0;

  constructor(options: FailoverOptions) {
    this.#options = options;
    this.#obstacles = new Obstacles(options);
    this.#loop = new Loop({
      check: () => Promise.resolve(this.#sweep()),
      onError: (error) => options.logger.error({ err: error }, 'search for dead holders failed'),
    });
  }

  async run(term: Term): Promise<void> {
    await this.#loop.run(term.signal);
    for (const holding of this.#holdings.values()) holding.stopPodWatch();
  }

  wake(): void {
    this.#loop.wake();
  }

  /** What would happen if the holder of a lock died now; null: nobody holds it. */
  outlook(lock: LockRef): Outlook | null {
    const holding = this.#holdings.get(describeLock(lock));
    if (holding === undefined) return null;
    return outlookOf({
      kind: lock.kind,
      holder: holding.holder,
      pod: this.#options.holderPodOf(lock),
      deadHolder: this.#options.deadHolderFor(lock),
      obstacle: this.#obstacles.cached(lock),
    });
  }

  /** Called with the previous and the new state of a lock. Null means unknown or deleted. */
  shown(lock: LockRef, before: Stored | null, after: Stored | null): void {
    if (lock.kind !== 'Lease' || (before !== null && after !== null && samePair(before, after))) return;
    const key = describeLock(lock);
    const known = this.#holdings.get(key);
    if (after?.holder == null || this.#options.deadHolderFor(lock).action === 'Wait') {
      known?.stopPodWatch();
      this.#holdings.delete(key);
      if (after === null) this.#declared.delete(key);
      return;
    }
    if (known?.holder === after.holder) {
      known.renewed(after);
      const isWatched = isRare(known.renewals) && !known.hasPodWatchEnded;
      if (!isWatched && this.#endOf(known)?.proof == null) known.stopPodWatch();
    } else {
      known?.stopPodWatch();
      this.#holdings.set(key, new Holding(lock, after.holder, after));
    }
    this.#checkDeclaration(key, lock, after);
  }

  /** Checks all held locks. Returns the delay before the next sweep, in milliseconds. */
  #sweep(): number {
    const now = this.#options.clock.monotonicMs();
    let next = now + idleMs;
    for (const holding of this.#holdings.values()) next = Math.min(next, this.#check(holding, now));
    return Math.max(sweepMs, next - now);
  }

  /** Starts what is due for one lock. Returns when to check it again. */
  #check(holding: Holding, now: number): number {
    const { lock, renewals, leaseMs } = holding;
    if (holding.isSettled) return Infinity;
    const endsAt = renewals.lastAt + leaseMs;
    if (now >= endsAt) {
      this.#expire(holding);
      return Infinity;
    }
    const silentFrom = lateAt(renewals, leaseMs, 2);
    const isSilent = now >= silentFrom;
    if (isSilent && !holding.isFenceChecked && this.#options.deadHolderFor(lock).action === 'ReleaseSilent')
      void this.#releaseFenced(holding);
    if (holding.isWatchingPod) return isSilent ? endsAt : Math.min(endsAt, silentFrom);
    const lateFrom = lateAt(renewals, leaseMs);
    const isWatched = isRare(renewals) && this.#podWatches < podWatchesMax / 2;
    if (!isWatched && (now < lateFrom || this.#podWatches >= podWatchesMax))
      return Math.max(lateFrom, now + sweepMs);
    void this.#watchPod(holding);
    return endsAt;
  }

  async #watchPod(holding: Holding): Promise<void> {
    const { client, holderPodOf } = this.#options;
    const signal = holding.startPodWatch();
    const pod = holderPodOf(holding.lock);
    if (pod === null) {
      holding.why = 'lockwarden has not seen a pod take it';
      holding.hasPodWatchEnded = true;
      return;
    }
    this.#podWatches += 1;
    holding.why = 'nobody has reported that its process has ended';
    const watchFrom = async (version: number | null): Promise<void> => {
      for await (const report of podReports(client, { pod, version }, signal)) {
        holding.report = report;
        await this.#releaseIfEnded(holding, signal);
      }
    };
    try {
      await watchFrom(holding.version).catch((error: unknown) => {
        // The watch history lasts a minute or more. If the version is older, the pod's current state may still be proof.
        if (!isKind(error, 'gone')) throw error;
        return watchFrom(null);
      });
    } catch (error) {
      // After an outage this fails for every lock. Other components report the outage.
      if (!(error instanceof KubeError)) throw error;
      if (signal.aborted) return;
      holding.why = error.kind === 'forbidden' ? error.message : null;
    } finally {
      this.#podWatches -= 1;
      if (!signal.aborted) holding.hasPodWatchEnded = true;
    }
  }

  /** Releases the lock without proof of death, if a fence refuses its holder's late writes. */
  async #releaseFenced(holding: Holding): Promise<void> {
    const { client, holderPodOf, logger } = this.#options;
    const { lock, holder, version } = holding;
    const pod = holderPodOf(lock);
    holding.isFenceChecked = true;
    try {
      const isSafe = pod !== null && (await isFenced(client, lock, holder, pod));
      if (isSafe && holding.version === version) await this.#release(holding, 'Silent');
    } catch (error) {
      logger.warn({ err: error, lock: describeLock(lock) }, 'fences of a silent holder not known');
    }
  }

  /** Calls `#release` if the holder's process has ended, and checks again after a write conflict. */
  async #releaseIfEnded(holding: Holding, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const end = this.#endOf(holding);
      if (end?.proof == null) {
        holding.why = end?.why ?? null;
        return;
      }
      holding.why = null;
      if (await this.#release(holding, end.proof)) return;
      await timerSleep(conflictMs, signal);
    }
  }

  #endOf({ report, stored, lock }: Holding): ProcessEnd | null {
    const tenancy = this.#tenancyOf(lock, stored);
    if (report === null || tenancy === null) return null;
    const { container, renewedAt } = tenancy;
    // Some clients do not update the acquire time, so compare with the renew time as well.
    const mayHaveRenewed = report.containers.some(
      ({ name, runningSince }) =>
        (container ?? name) === name && runningSince !== null && runningSince <= (renewedAt ?? Infinity),
    );
    if (mayHaveRenewed) return { proof: null, why: 'a container that runs may have renewed the lock' };
    return processEnd(report, tenancy);
  }

  #tenancyOf(lock: LockRef, { state }: Stored): Tenancy | null {
    const tenancy = tenancyOf(state);
    return tenancy === null ? null : { ...tenancy, container: this.#options.deadHolderFor(lock).container };
  }

  /** Releases the lock, or logs that it could have. Resolves to false on a write conflict. Never rejects. */
  async #release(holding: Holding, proof: EndProof | 'Silent'): Promise<boolean> {
    const { client, deadHolderFor, nowMs, count } = this.#options;
    const { lock, version, report } = holding;
    // INVARIANT: without the version, the release would also overwrite a renewal.
    if (holding.isSettled || version === null) return true;
    holding.isSettled = true;
    const { action } = deadHolderFor(lock);
    // The policy may have changed since the last renewal.
    if (action === 'Wait') return true;
    const isRecord = action === 'Record';
    let obstacle: string | null;
    try {
      obstacle = isRecord ? null : await this.#obstacles.current(lock);
      if (!isRecord && obstacle === null) await releaseLease(client, lock, version, nowMs());
    } catch (error) {
      if (isKind(error, 'conflict')) {
        holding.isSettled = false;
        count('conflict');
        return false;
      }
      obstacle = messageOf(error);
    }
    if (obstacle !== null) {
      this.#notReleased(holding, 'prevented', obstacle);
      return true;
    }
    const tenancy = this.#tenancyOf(lock, holding.stored);
    if (report !== null && tenancy !== null && proof !== 'Silent')
      this.#declared.set(describeLock(lock), { tenancy, version, report });
    if (!isRecord) this.#obstacles.released(lock);
    this.#reportRelease(holding, proof, isRecord);
    return true;
  }

  #reportRelease(holding: Holding, proof: EndProof | 'Silent', isRecord: boolean): void {
    const { recordEvent, count, logger } = this.#options;
    const fields = this.#logFields(holding);
    const savedMs = Math.max(0, Math.round(holding.leaseMs - fields.silentMs));
    const message = isRecord ? 'lock could have been released' : 'lock released';
    logger.info({ ...fields, proof, savedMs }, `${message} for its dead holder`);
    count(isRecord ? 'recorded' : 'released');
    if (isRecord) return;
    const what = proof === 'Silent' ? 'has missed two renewals' : 'has died';
    recordEvent({
      regarding: { apiVersion: 'coordination.k8s.io/v1', ...holding.lock, uid: holding.stored.state.uid },
      type: 'Normal',
      reason: 'DeadHolderReleased',
      action: 'Release',
      note: `its holder ${quote(fields.holder)} ${what}; released ${seconds(savedMs)} before its lease would have run out`,
    });
  }

  /** The lease expired without proof that its holder died. Locks that expired before this replica became leader are not reported. */
  #expire(holding: Holding): void {
    const wasWatching = holding.isWatchingPod;
    holding.stopPodWatch();
    holding.isSettled = true;
    if (wasWatching) this.#notReleased(holding, 'unproven', holding.why);
  }

  #notReleased(holding: Holding, outcome: DeadHolderOutcome, why: string | null): void {
    const { count, logger } = this.#options;
    count(outcome);
    if (why !== null) logger.info({ ...this.#logFields(holding), why }, 'silent holder not released');
  }

  #logFields({ lock, holder, renewals }: Holding) {
    const pod = this.#options.holderPodOf(lock);
    return {
      lock: describeLock(lock),
      pod: pod === null ? null : `${pod.namespace}/${pod.name}`,
      holder,
      silentMs: Math.round(this.#options.clock.monotonicMs() - renewals.lastAt),
    };
  }

  /** Stops all early releases if a holder that was declared dead has written the lock. */
  #checkDeclaration(key: string, lock: LockRef, { state }: Stored): void {
    const { holderPodOf, count, logger } = this.#options;
    const declaration = this.#declared.get(key);
    const tenancy = tenancyOf(state);
    if (declaration === undefined || tenancy === null) return;
    const podUid = holderPodOf(lock)?.uid ?? null;
    if (!isRefuted(declaration, { tenancy, version: state.version, podUid })) return;
    this.#declared.delete(key);
    count('wrong');
    const reason = `${tenancy.holder} had been declared dead, and has written ${key} again`;
    logger.error(
      { lock: key, holder: tenancy.holder, configMap: stopName },
      'dead holder writes again: no lock is released early any more',
    );
    this.#obstacles.stop(reason);
  }
}
