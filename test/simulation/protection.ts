/** lockwarden's report about itself, and whether the faults of the run give it reason to be wrong. */
import type { ReadyzDetailName } from '../../src/webhook/https/readiness.ts';
import type { Cluster } from './cluster.ts';
import type { NodeFault } from './node-faults.ts';
import type { Process } from './process.ts';
import type { Workload } from './workload.ts';

/** The documents give lockwarden ten seconds to notice a fault, and a watch as long to connect again. */
const noticeMs = 12_000;
export const suspendsMs = 3_000;
/** The lease of a leader that has died, a back-off, and the wait for API servers after a new CA. */
const recoversMs = 45_000;

/** The documents give lockwarden this long to find the one API server that is in trouble. */
const findsNodeMs = 30_000;

export class Protection {
  /** The last time at which `isCalm` was true. */
  calmAt = -Infinity;
  /** When the present suspension began; null: there is none. */
  suspendedAt: number | null = null;
  resumedAt = -Infinity;
  /** When the webhook configuration was last deleted, and when it came back. */
  turnedOff = { from: Infinity, until: -Infinity };
  /** The start of the replicas does not count. */
  wasEverDisturbed = false;
  /** The latest fault of one API server. */
  nodeFault: NodeFault | null = null;
  /** Whether all was well when that began, and nothing else has gone wrong since. */
  #isNodeFaultSole = false;
  readonly #cluster: Cluster;
  #disturbedUntil = 0;
  #hinderedUntil = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.api.etcd.listen(({ kind }) => {
      if (kind === 'RoleBinding') this.noteSuspension();
    });
    cluster.scheduler.every(1_000, () => {
      const isDeaf = [...cluster.network.watches].some(({ isSilent }) => isSilent);
      if (isDeaf) this.disturb(1_000);
      if (this.isCalm) this.calmAt = cluster.scheduler.now;
    });
  }

  noteSuspension(): void {
    const { api, scheduler } = this.#cluster;
    const isSuspended = api.etcd.list('RoleBinding').length > 0;
    if (isSuspended === (this.suspendedAt !== null)) return;
    if (!isSuspended) this.resumedAt = scheduler.now;
    this.suspendedAt = isSuspended ? scheduler.now : null;
    this.#cluster.aims.reached(isSuspended ? 'a suspension begins' : 'a suspension ends');
  }

  /** Whether there is a suspension, and a replica has had every chance to learn of it. */
  mustKnowSuspension(process: Process): boolean {
    return (
      this.#cluster.scheduler.now - (this.suspendedAt ?? Infinity) > suspendsMs && process.isInReachFor(7_000)
    );
  }

  /** Whether a replica may have taken lockwarden to be suspended or turned off at `time`, or since. */
  mayBeStopped(time: number): boolean {
    const { replicas, scheduler } = this.#cluster;
    if (this.suspendedAt !== null || time < this.resumedAt + suspendsMs) return true;
    if (this.calmAt < this.turnedOff.until + suspendsMs) return true;
    const isInformed = replicas.every(({ process }) => process.isInReachFor(scheduler.now - time + 7_000));
    return !isInformed && this.calmAt < this.resumedAt + suspendsMs;
  }

  get wasEverOff(): boolean {
    return this.turnedOff.from < Infinity;
  }

  /** Whether lockwarden is turned off, and its replicas have had every chance to notice it. */
  get isKnownToBeOff(): boolean {
    const { from, until } = this.turnedOff;
    const { now } = this.#cluster.scheduler;
    return from + 6_000 < now && now < until && !this.wasHinderedAfter(from - recoversMs);
  }

  /** Whether all replicas and the API server act on the present policy. */
  knowsPolicyOf({ policyChangedAt }: Workload): boolean {
    const isPrompt =
      this.hasRecoveredBefore(policyChangedAt) && this.#cluster.scheduler.now > policyChangedAt + 1_000;
    return isPrompt || this.calmAt > policyChangedAt + 3_000;
  }

  /** Called for each fault of lockwarden, the API server, or the way between them. */
  disturb(ms: number, { hitsOnlyCalls = false } = {}): void {
    this.wasEverDisturbed ||= this.#cluster.replicas.length > 0;
    this.#isNodeFaultSole = false;
    if (!hitsOnlyCalls) this.#hinderedUntil = Math.max(this.#hinderedUntil, this.#cluster.scheduler.now + ms);
    this.#disturbedUntil = Math.max(this.#disturbedUntil, this.#cluster.scheduler.now + ms);
  }

  disturbNode(fault: NodeFault): void {
    const wasWell = this.isCalm;
    this.disturb(fault.until - fault.since, {
      hitsOnlyCalls: fault.of === 'webhook' || fault.of === 'clock',
    });
    this.nodeFault = fault;
    this.#isNodeFaultSole = wasWell;
  }

  /** The present fault of one API server, if it is the only fault. */
  get soleNodeFault(): NodeFault | null {
    const { nodeFault } = this;
    const lasts = nodeFault !== null && this.#cluster.scheduler.now < nodeFault.until;
    return lasts && this.#isNodeFaultSole && this.resumedAt < nodeFault.since && this.suspendedAt === null
      ? nodeFault
      : null;
  }

  /** Like `soleNodeFault`, but only if lockwarden must have noticed it by `time`. */
  noticedNodeFaultAt(time: number): NodeFault | null {
    const fault = this.soleNodeFault;
    return fault !== null && time - fault.since > findsNodeMs ? fault : null;
  }

  /** Whether there was a fault after `time`, or there is one now. */
  wasDisturbedAfter(time: number): boolean {
    return this.#disturbedUntil > time;
  }

  /** Like `wasDisturbedAfter`, but only for faults that hinder the replicas themselves. */
  wasHinderedAfter(time: number): boolean {
    return this.#hinderedUntil > time;
  }

  /** Whether there has been no fault since long before `time`, so that all must be well. */
  hasRecoveredBefore(time: number): boolean {
    return !this.wasDisturbedAfter(
      time - (this.calmAt > this.#disturbedUntil + noticeMs ? noticeMs : recoversMs),
    );
  }

  /** Whether lockwarden has had the time to notice the last fault. */
  get hasNoticedFaults(): boolean {
    return !this.wasDisturbedAfter(this.#cluster.scheduler.now - noticeMs);
  }

  /** Whether lockwarden says that all is well, and that can be believed. */
  get isCalm(): boolean {
    return this.hasNoticedFaults && this.complaints().length === 0;
  }

  /** The problems that the replicas report, as on `/readyz?verbose`. */
  complaints({ apartFrom }: { readonly apartFrom?: ReadyzDetailName } = {}): readonly string[] {
    const { replicas } = this.#cluster;
    if (this.suspendedAt !== null && apartFrom !== 'suspension') return ['lockwarden is suspended'];
    const leaders = replicas.filter(({ leads }) => leads).length;
    const complaints = replicas.flatMap(({ name, process, server: { readiness } }) => {
      if (process.state !== 'running') return `${name} is ${process.state}`;
      const lines = [
        // A replica gets ready without a list that takes too long, and says so.
        ...readiness
          .states()
          .filter(({ ready, name: state, why }) => !ready || (state === 'caches' && why !== 'ok')),
        ...readiness.details().filter((detail) => !detail.fine && detail.name !== apartFrom),
      ];
      return lines.map((line) => `${name}: ${line.name} ${line.why}`);
    });
    return leaders === 1 ? complaints : [...complaints, `${leaders} replicas lead`];
  }
}
