/** lockwarden's reports about itself are true: the canary, readiness, the gauges and the log. Without a fault it is quiet. */
import { theftMessage } from '../../../src/features/thefts/theft.ts';
import type { KubeRequest } from '../../../src/kube-client/client.ts';
import { textAt } from '../../../src/general/json.ts';
import { writeRejectedLogMessage } from '../../../src/webhook/log/record.ts';
import { lockoutMessage } from '../../../src/features/lockouts/lockout.ts';
import { heartbeatLeaseName } from '../../../src/webhook/heartbeat/heartbeat-record.ts';
import type { Actor, Cluster } from '../cluster.ts';
import { readingOf } from '../dialects.ts';
import type { Process } from '../process.ts';
import { ownNamespace, type LogLine, type Replica } from '../replica.ts';
import { isProof, type Check, type Write } from './check.ts';

const withoutFault = 'nothing fails or is reported as failing without a fault';
/** The canary notices a fault within ten seconds. */
const noticesMs = 10_000;
/** A replica goes on without the locks after ten seconds. */
const loadsMs = 12_000;
/** A replica's start takes about 70 requests, and a new leader one for each policy. A loop without a pause makes hundreds. */
const requestsPerSecondMax = 160;

/** The warnings that are about what users do. */
const ofUsers: readonly string[] = [
  writeRejectedLogMessage,
  lockoutMessage,
  theftMessage,
  'lockwarden suspended',
  'lock in lockwarden’s namespace',
  'lock policy over the limit',
  'lock policy invalid, its last good state stays in force',
  'dead holder writes again: no lock is released early any more',
];

export class Reports implements Check {
  readonly #cluster: Cluster;
  /** When the canary of each replica was last rejected by a webhook. */
  readonly #provenAt = new Map<Process, number>();
  /** The requests of each replica in this second. */
  readonly #requests = new Map<Process, number>();
  readonly #loaded = new Set<Process>();
  #leaseChangedAt = 0;
  #lastProblems: readonly string[] = [];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.api.etcd.listen(({ kind, before, object, isDeletion }) => {
      if (
        kind === 'Lease' &&
        (isDeletion || before === null || readingOf(before).holder !== readingOf(object).holder)
      )
        this.#leaseChangedAt = cluster.scheduler.now;
    });
  }

  sent({ role, process }: Actor, { method, path }: KubeRequest): void {
    if (role !== 'lockwarden') return;
    const count = (this.#requests.get(process) ?? 0) + 1;
    this.#requests.set(process, count);
    if (count > requestsPerSecondMax)
      this.#cluster.trace.fail('no replica floods the API server', `${process.name} sends ${method} ${path}`);
  }

  judged(write: Write): void {
    const { scheduler, trace, protection } = this.#cluster;
    const { actor, verdict, startedAt } = write;
    if (isProof(write)) this.#provenAt.set(actor.process, scheduler.now);
    const failure = verdict.calls.find((each) => typeof each === 'string');
    if (failure !== undefined && protection.hasRecoveredBefore(startedAt))
      trace.fail(withoutFault, `a call for ${actor.identity} failed: ${failure}`);
  }

  logged({ name }: Replica, { level, message, fields, at }: LogLine): void {
    const { trace, protection, workloads } = this.#cluster;
    // This warning is true for pods that share a name, and a false alarm for all others.
    const sharing = workloads.filter(({ spec }) => spec.identity === 'shared name');
    const isAboutSharing = sharing.some(({ lock }) => textAt(fields, 'lock').includes(`/${lock.namespace}/`));
    if (message === 'shared identity' && isAboutSharing) return;
    // A watch that has connected again may learn only later that its history is gone.
    const isExpired = textAt(fields, 'reason').includes('too old resource version');
    if (level !== 'info' && !ofUsers.includes(message) && !isExpired && protection.hasRecoveredBefore(at))
      trace.fail(withoutFault, `${name} logs "${message}"`);
  }

  eachSecond(): void {
    const { replicas, protection, scheduler, trace } = this.#cluster;
    if (this.#requests.size > 0) trace.check('no replica floods the API server', true, '');
    this.#requests.clear();
    for (const replica of replicas) this.#checkCanary(replica);
    for (const replica of replicas) this.#checkCaches(replica);
    if (!protection.hasRecoveredBefore(scheduler.now)) return;
    this.#checkQuiet();
    const replica = replicas[Math.round(scheduler.now / 1000) % 6];
    if (replica !== undefined && scheduler.now - this.#leaseChangedAt > 300) void this.#checkGauges(replica);
  }

  /** Without this, no replica might be left after a rollout, or after a policy has added a watch. */
  #checkCaches({ name, process, server }: Replica): void {
    const isLoaded = server.readiness.states().some((each) => each.name === 'caches' && each.ready);
    if (isLoaded) this.#loaded.add(process);
    const hasStartedWell =
      process.isInReachFor(loadsMs) && process.troubledAt < 0 && process.unansweredAt < 0;
    const isWatching = ![...this.#cluster.network.watches].some(
      (each) => each.process === process && each.isSilent,
    );
    if (this.#loaded.has(process) || (hasStartedWell && isWatching))
      this.#cluster.trace.check(
        'a replica waits for its lists only at its start, and not for long',
        isLoaded,
        name,
      );
  }

  #checkCanary(replica: Replica): void {
    const { trace, scheduler } = this.#cluster;
    const { process, name } = replica;
    const unprovenMs = Math.round(scheduler.now - (this.#provenAt.get(process) ?? -Infinity));
    const runsMs = scheduler.now - process.changedAt;
    const isNoticed = replica.isAtWork && unprovenMs > noticesMs && runsMs > noticesMs;
    if (!isNoticed && this.#provenAt.has(process)) return;
    const check = (saysSo: boolean): void =>
      trace.check(
        'a replica says that it is called only if it is',
        !saysSo,
        `the last proof of ${name} is ${unprovenMs} ms old`,
      );
    check(replica.says('canary') === true);
    void replica.gauge('lockwarden_canary_proven').then((value) => check(value === 1));
  }

  #checkQuiet(): void {
    const { trace, protection, api } = this.#cluster;
    const heartbeat = readingOf(api.etcd.get('Lease', ownNamespace, heartbeatLeaseName));
    const isAsleep = heartbeat.holder !== '' && api.nowMs() < heartbeat.renewedMs + heartbeat.leaseMs;
    const problems = [
      ...protection.complaints({ apartFrom: 'suspension' }),
      ...(isAsleep ? [] : ['the stand-in is awake']),
    ];
    // The first policy for the Leases of nodes starts a list, which is truly missing until it has arrived.
    const lasting = problems.filter(
      (each) => !each.endsWith('without NodeLease') || this.#lastProblems.includes(each),
    );
    this.#lastProblems = problems;
    trace.check(withoutFault, lasting.length === 0, lasting.join('; '));
  }

  async #checkGauges(replica: Replica): Promise<void> {
    const { trace, api, otherLocks } = this.#cluster;
    const leases = api.etcd.list('Lease');
    const expected = {
      lockwarden_ready: 1,
      lockwarden_canary_proven: 1,
      lockwarden_watch_connected: 1,
      lockwarden_suspended: Number(replica.says('suspension') === false),
      leader_election_master_status: Number(replica.leads),
      // Programs with habits also use Leases that are not watched.
      ...(otherLocks === 0 && {
        lockwarden_tracked_locks: leases.length,
        lockwarden_held_locks: leases.filter((each) => readingOf(each).holder !== '').length,
      }),
    };
    for (const [name, value] of Object.entries(expected)) {
      const found = await replica.gauge(name);
      trace.check(
        'the gauges are true',
        found === value,
        `${name} of ${replica.name} is ${found}, and not ${value}`,
      );
    }
  }
}
