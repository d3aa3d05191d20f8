/**
 * The guarantees of docs/limits.md#guarantees. The checks in `checks/` know what lockwarden cannot: the true time of each write, who sent it,
 * and which processes exist. excuses.ts has their exceptions.
 */
import type { KubeRequest } from '../../src/kube-client/client.ts';
import type { ApiNode } from './api-node.ts';
import type { Verdict } from './api-server/admission.ts';
import type { Attempt } from './api-server/api-server.ts';
import { ApiServers } from './checks/api-servers.ts';
import { Bypasses } from './checks/bypasses.ts';
import { Candidates } from './checks/candidates.ts';
import { Certificates } from './checks/certificates.ts';
import type { Check } from './checks/check.ts';
import { Conditions } from './checks/conditions.ts';
import { Election } from './checks/election.ts';
import { Evidence } from './checks/evidence.ts';
import { Fences } from './checks/fences.ts';
import { Heartbeat } from './checks/heartbeat.ts';
import { History } from './checks/history.ts';
import { Library } from './checks/library.ts';
import { Lockouts } from './checks/lockouts.ts';
import { Losses } from './checks/losses.ts';
import { Records } from './checks/records.ts';
import { Releases } from './checks/releases.ts';
import { Reports } from './checks/reports.ts';
import { Review } from './checks/review.ts';
import { Rotations } from './checks/rotations.ts';
import { SelfCheck } from './checks/self-check.ts';
import { StandIn } from './checks/stand-in.ts';
import { Suspensions } from './checks/suspensions.ts';
import { Thefts } from './checks/thefts.ts';
import type { Actor, Cluster } from './cluster.ts';
import { readingOf } from './dialects.ts';
import type { LogLine, Replica } from './replica.ts';

/** Each invariant, and how often the fixed seeds must give it something to check. Any commit changes the runs, so that is a quarter of the usual count or less. */
export const floors = {
  'no honest write is rejected': 1_300,
  'renewals do not reach lockwarden': 1_000,
  'no write waits for more than two seconds': 100,
  'nothing is rejected that the policy lets pass': 300,
  'a takeover passes once the tolerance has begun': 12,
  'the garbage collector may delete any lock': 2,
  'a theft is rejected while all is well': 110,
  'each step of a theft is rejected while all is well': 80,
  'a theft is rejected if lockwarden says so': 30,
  'a theft passes if lockwarden says so': 5,
  'a takeover is rejected while a replica answers': 110,
  'a takeover is rejected while the stand-in is awake': 15,
  'a provable theft is rejected without an answer': 1,
  'a shortening is rejected while the stand-in is awake': 1,
  'no living leader is released': 7,
  'a silent leader may miss two renewals': 2,
  'leaders that fall silent together are not released': 15,
  'early releases stop after a wrong proof, and only then': 1,
  'a release is one that the administrator allows': 8,
  'no replica rejects a release by the leader': 7,
  'a dead leader is released in time': 2,
  'a silent leader is released in time': 2,
  'a fence rejects the other candidates': 60,
  'a fence rejects nobody else': 500,
  'nothing is rejected or released while lockwarden is suspended': 40,
  'a replica knows of a suspension and its end within three seconds': 200,
  'a suspension ends when its time is over, and not before': 1,
  'a replica says that it is called only if it is': 100,
  'the heartbeat is renewed only after a proof': 400,
  'no protection is reported that is not there': 300,
  'nothing fails or is reported as failing without a fault': 700,
  'one replica leads at a time': 1_000,
  'a replica that stops hands over': 1,
  'a replica that stops goes on answering while calls may reach it': 5,
  'a program works only while its lease is live': 1_000,
  'a healthy program leads, and may work': 40,
  'each term has a greater token': 6,
  'a new CA is used only after API servers had time to load it': 3,
  'a CA is given up only if its Secret is lost or damaged': 10,
  'an old CA stays trusted for as long as it may be needed': 1,
  'every served certificate is trusted': 2_000,
  'no incident gets a wrong cause': 100,
  'no honest write gets a warning': 45,
  'the age that a replica gives for a renewal is true': 900,
  'a replica that has seen a renewal knows its age': 400,
  'the evidence of a live lock is kept': 40,
  'programs with unusual habits get the answers of the manual': 90,
  'the state that lockwarden names fits a takeover': 25,
  'the last replica that stops wakes the stand-in, and no other does': 2,
  'protection that is there is reported': 200,
  'the gauges are true': 2_000,
  'no replica floods the API server': 1_500,
  'each rejection and each change of holder is in the log': 2_000,
  'a fake call learns nothing of a lock': 30,
  'rejections are counted once': 400,
  'review has each rejection of the time that it calls seen': 1_000,
  'review charges nobody with a write that was not theirs, or not rejected': 1_500,
  'the summary claims no time that was not watched': 300,
  'a lost leader gets an incident': 12,
  'the death of a leader is named as the cause': 2,
  'a replica serves only a certificate that it has the key of': 60,
  'the stand-in rejects no takeover that a replica allows': 90,
  'the stand-in rejects the early takeovers that a replica rejects': 150,
  'a replica that has stopped reporting stays in the roster for five minutes': 900,
  'a replica waits for its lists only at its start, and not for long': 4_000,
  'a bypass is reported only for a write that no replica has checked': 300,
  'a theft that no replica has checked is reported': 4,
  'the stand-in stays awake while an API server does not call the webhook': 5,
  'a replica leaves a stale watch within 15 seconds': 25,
  'a theft through any API server is rejected if lockwarden says so': 3,
  'a lockout is reported within a minute': 4,
  'a rejected thief is no lockout': 4,
  'everything converges after the faults': 4,
} as const;

export type Invariant =
  | keyof typeof floors
  | 'no replica meets an unhandled error'
  | 'the scenario goes as expected'
  | 'replicas agree on which pod keeps a shared identity';

/** After a jump, the old clock lives on in a replica's samples and in the stamps. The longest lease of the simulation has a minute. */
const settlesMs = 90_000;

export class Invariants {
  restoredAt = -Infinity;
  /** The last jump of the API servers' clock. While one of them is wrong, that is the time at which it will be put right. */
  clockJump = { at: -Infinity, ms: 0 };
  readonly certificates: Certificates;
  readonly election: Election;
  readonly library: Library;
  readonly #cluster: Cluster;
  readonly #checks: readonly Check[];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.certificates = new Certificates(cluster);
    this.election = new Election(cluster);
    this.library = new Library(cluster);
    // The history comes last, so that the others see what was true before a write.
    const others = [
      Suspensions,
      Candidates,
      Thefts,
      Releases,
      SelfCheck,
      Fences,
      Evidence,
      Reports,
      Conditions,
      Heartbeat,
      StandIn,
      ApiServers,
      Bypasses,
      Records,
      Review,
      Losses,
      Lockouts,
      Rotations,
      History,
    ];
    this.#checks = [this.election, this.library, ...others.map((Each) => new Each(cluster))];
    cluster.scheduler.every(1_000, () => this.#checks.forEach((check) => check.eachSecond?.()));
  }

  /** The size of a jump of an API server's clock that lockwarden may still feel at `time`; otherwise 0. */
  jumpMsAt(time: number): number {
    return time - this.clockJump.at < settlesMs ? Math.abs(this.clockJump.ms) : 0;
  }

  /** Called when a process sends a request. */
  sent(actor: Actor, request: KubeRequest): void {
    for (const check of this.#checks) check.sent?.(actor, request);
  }

  /** Called when admission begins. The result checks the verdict, and returns what to call if the write is stored. */
  before(attempt: Attempt, node: ApiNode): (verdict: Verdict) => () => void {
    const { workloads, scheduler } = this.#cluster;
    const { kind } = attempt.resource;
    const startedAt = scheduler.now;
    const workload = workloads.find(({ lock }) => lock.namespace === attempt.namespace);
    const isLock = workload?.dialects.some((each) => each.kind === kind) === true;
    return (verdict) => {
      const write = { attempt, actor: attempt.caller as Actor, node, startedAt, verdict };
      const ofLock = isLock && {
        ...write,
        workload,
        ledger: workload.ledgerOf(kind),
        before: readingOf(attempt.oldObject),
        after: readingOf(attempt.object),
      };
      for (const check of this.#checks) check.judged?.(write);
      if (ofLock) for (const check of this.#checks) check.lockJudged?.(ofLock);
      return () => {
        for (const check of this.#checks) check.stored?.(write);
        if (ofLock) for (const check of this.#checks) check.lockStored?.(ofLock);
      };
    };
  }

  logged(replica: Replica, line: LogLine): void {
    for (const check of this.#checks) check.logged?.(replica, line);
  }

  /** Called once all is well after the last fault. */
  converged(): void {
    for (const check of this.#checks) check.converged?.();
  }

  /** etcd was restored, so lockwarden forgets what it knew. */
  restored(): void {
    const { scheduler, workloads } = this.#cluster;
    this.certificates.trustEditedAt = scheduler.now;
    this.restoredAt = scheduler.now;
    for (const workload of workloads)
      for (const { kind } of workload.dialects) workload.ledgerOf(kind).tampered();
  }
}
