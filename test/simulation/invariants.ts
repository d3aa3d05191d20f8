/**
 * The guarantees of the README. The checks in `checks/` know what lockwarden cannot: the true time of each write, who sent it, and which
 * processes exist. Each of their exceptions is a limit that the manual names.
 */
import type { KubeRequest } from '../../src/api-server/client.ts';
import type { Verdict } from './api-server/admission.ts';
import type { Attempt } from './api-server/api-server.ts';
import { Candidates } from './checks/candidates.ts';
import { Certificates } from './checks/certificates.ts';
import type { Check } from './checks/check.ts';
import { Election } from './checks/election.ts';
import { Fences } from './checks/fences.ts';
import { History } from './checks/history.ts';
import { Library } from './checks/library.ts';
import { Releases } from './checks/releases.ts';
import { Reports } from './checks/reports.ts';
import { Rotations } from './checks/rotations.ts';
import { SelfCheck } from './checks/self-check.ts';
import { Suspensions } from './checks/suspensions.ts';
import { Thefts } from './checks/thefts.ts';
import type { Actor, Cluster } from './cluster.ts';
import { readingOf } from './dialects.ts';

/** Each invariant, and how often the seeds of `npm test` must give it something to check. Any commit changes the runs, so that is a quarter of the usual count or less. */
export const floors = {
  'no honest write is refused': 700,
  'renewals do not reach lockwarden': 1_000,
  'no write waits for more than two seconds': 100,
  'nothing is refused that the policy lets pass': 300,
  'a takeover passes once the tolerance has begun': 2,
  'the garbage collector may delete any lock': 2,
  'a theft is refused while all is well': 60,
  'each step of a theft is refused while all is well': 7,
  'a theft is refused if lockwarden says so': 30,
  'a theft passes if lockwarden says so': 2,
  'a takeover is refused while a replica answers': 60,
  'a takeover is refused while the stand-in is awake': 3,
  'a shortening is refused while the stand-in is awake': 1,
  'no living leader is released': 7,
  'a silent leader may miss two renewals': 2,
  'leaders that fall silent together are not released': 15,
  'early releases stop after a wrong proof, and only then': 1,
  'a release is one that the administrator allows': 8,
  'a dead leader is released in time': 2,
  'a silent leader is released in time': 2,
  'a fence refuses the other candidates': 60,
  'a fence refuses nobody else': 500,
  'nothing is refused or released while lockwarden is suspended': 40,
  'a replica knows of a suspension and its end within three seconds': 200,
  'a suspension ends when its time is over, and not before': 1,
  'a replica says that it is called only if it is': 100,
  'the heartbeat is renewed only after a proof': 400,
  'no protection is reported that is not there': 300,
  'nothing fails or is reported as failing without a fault': 700,
  'one replica leads at a time': 1_000,
  'a replica that stops hands over': 1,
  'a program works only while its lease is live': 1_000,
  'a healthy program leads, and may work': 40,
  'each term has a greater token': 6,
  'a new CA is used only after API servers had time to load it': 3,
  'an old CA stays trusted for as long as it may be needed': 1,
  'every served certificate is trusted': 2_000,
  'no incident gets a wrong cause': 100,
  'everything converges after the faults': 4,
} as const;

export type Invariant =
  keyof typeof floors | 'no replica meets an unhandled error' | 'the scenario goes as expected';

export class Invariants {
  restoredAt = -Infinity;
  /** The last jump of the API server's clock. */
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
      Reports,
      Rotations,
      History,
    ];
    this.#checks = [this.election, this.library, ...others.map((Each) => new Each(cluster))];
    cluster.scheduler.every(1_000, () => this.#checks.forEach((check) => check.eachSecond?.()));
  }

  /** Called when a process sends a request. */
  sent(actor: Actor, request: KubeRequest): void {
    for (const check of this.#checks) check.sent?.(actor, request);
  }

  /** Called when admission begins. The result checks the verdict, and returns what to call if the write is stored. */
  before(attempt: Attempt): (verdict: Verdict) => () => void {
    const { workloads, scheduler } = this.#cluster;
    const { kind } = attempt.resource;
    const startedAt = scheduler.now;
    const workload = workloads.find(({ lock }) => lock.namespace === attempt.namespace);
    const isLock = workload?.dialects.some((each) => each.kind === kind) === true && !attempt.dryRun;
    return (verdict) => {
      const write = { attempt, actor: attempt.caller as Actor, startedAt, verdict };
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

  /** etcd was restored, so lockwarden forgets what it knew. */
  restored(): void {
    const { scheduler, workloads } = this.#cluster;
    this.certificates.trustEditedAt = scheduler.now;
    this.restoredAt = scheduler.now;
    for (const workload of workloads)
      for (const { kind } of workload.dialects) workload.ledgerOf(kind).tampered();
  }
}
