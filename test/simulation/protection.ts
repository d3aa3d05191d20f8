/** lockwarden's report about itself, and whether the faults of the run give it reason to be wrong. */
import type { Cluster } from './cluster.ts';

/** The documents give lockwarden ten seconds to notice a fault, and a watch as long to connect again. */
const noticeMs = 12_000;

export class Protection {
  /** The last time at which `isCalm` was true. */
  calmAt = -Infinity;
  /** When the present suspension began; null: there is none. */
  suspendedAt: number | null = null;
  resumedAt = -Infinity;
  readonly #cluster: Cluster;
  #disturbedUntil = 0;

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
    if (!isSuspended && this.suspendedAt !== null) this.resumedAt = scheduler.now;
    this.suspendedAt = isSuspended ? (this.suspendedAt ?? scheduler.now) : null;
  }

  /** Called for each fault of lockwarden, the API server, or the way between them. */
  disturb(ms: number): void {
    this.#disturbedUntil = Math.max(this.#disturbedUntil, this.#cluster.scheduler.now + ms);
  }

  /** Whether there was a fault after `time`, or there is one now. */
  wasDisturbedAfter(time: number): boolean {
    return this.#disturbedUntil > time;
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
  complaints(): readonly string[] {
    const { replicas } = this.#cluster;
    if (this.suspendedAt !== null) return ['lockwarden is suspended'];
    const leaders = replicas.filter(({ leads }) => leads).length;
    const complaints = replicas.flatMap(({ name, process, server: { readiness } }) => {
      if (process.state !== 'running') return `${name} is ${process.state}`;
      const lines = [
        ...readiness.states().filter(({ ready }) => !ready),
        ...readiness.details().filter(({ fine }) => !fine),
      ];
      return lines.map((line) => `${name}: ${line.name} ${line.why}`);
    });
    return leaders === 1 ? complaints : [...complaints, `${leaders} replicas lead`];
  }
}
