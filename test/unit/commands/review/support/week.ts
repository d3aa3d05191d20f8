/** Two real summary writers on simulated time, with a ConfigMap and a roster in memory. */
import { setImmediate } from 'node:timers/promises';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import {
  idleSaveIntervalMs,
  parseSummary,
  type ActivitySummary,
} from '../../../../../src/features/summary/summary.ts';
import { SummaryWriter } from '../../../../../src/features/summary/replica/writer.ts';
import type { KubeClient, KubeRequest } from '../../../../../src/kube-client/client.ts';
import { KubeError } from '../../../../../src/kube-client/errors.ts';
import type { ConfigMap } from '../../../../../src/kube-client/objects.ts';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import type { Sleep } from '../../../../../src/runtime/ports.ts';
import { livingReplicas, type ReplicaReport } from '../../../../../src/webhook/replica/presence.ts';
import { testContext, untilListed } from '../../../../support/webhook/replica-context.ts';

/** Idle saves would take nearly all the time of a test. With fewer of them, a killed replica only has more to lose. */
export const idleHours = 6;

interface Timer {
  readonly dueMs: number;
  readonly signal: AbortSignal;
  readonly wake: () => void;
}

interface Replica {
  readonly name: string;
  readonly startedMs: number;
  readonly writer: SummaryWriter;
  readonly roster: Pick<ReplicaReport, 'saved'>;
  readonly timers: Timer[];
  stalledUntilMs: number;
}

export class Week {
  readonly store = new PolicyStore('own', 'Audit');
  readonly replicas: Replica[] = [];
  readonly #canary = { isProven: true };
  #reports: readonly ReplicaReport[] = [];
  #stored: ConfigMap = { metadata: { resourceVersion: '0' } };
  #hasRequests = false;
  nowMs: number;
  /** How long a replica with nothing new waits until it saves. */
  idleMs = idleHours * 3_600_000;

  constructor(nowMs: number) {
    this.nowMs = nowMs;
  }

  get summary(): ActivitySummary {
    return parseSummary(this.#stored)!;
  }

  async addReplica(): Promise<void> {
    const name = `lockwarden-${this.nowMs}`;
    const timers = [] as Timer[];
    const client = {
      request: (request: KubeRequest) => Promise.resolve(request).then((each) => this.#answer(each)),
    } as KubeClient;
    const context = testContext(client, { replicaName: name });
    await untilListed(context);
    const sleep: Sleep = (ms, signal) =>
      new Promise(
        (wake) =>
          void timers.push({
            dueMs: this.nowMs + (ms === idleSaveIntervalMs ? this.idleMs : ms),
            signal,
            wake,
          }),
      );
    const roster = { saved: undefined, living: () => livingReplicas(this.#reports, this.nowMs) };
    const clock = { monotonicMs: () => monotonicMs(this.nowMs), wallMs: () => this.nowMs };
    for (const each of context.readiness.states()) context.readiness.set(each.name, { ready: true });
    const writer = new SummaryWriter({
      ...context,
      clock,
      sleep,
      roster,
      nowMs: clock.wallMs,
      store: this.store,
      canary: this.#canary,
    });
    this.replicas.push({ name, startedMs: this.nowMs, writer, roster, timers, stalledUntilMs: 0 });
    writer.start();
    await this.pass(10);
  }

  /** The older replica is killed after `graceSeconds`, unless it has stopped by then. */
  async replace(graceSeconds: number): Promise<void> {
    const { writer } = this.replicas[0]!;
    if (graceSeconds > 0) writer.leave();
    await this.pass(Math.min(graceSeconds, 15));
    if (graceSeconds > 15) await Promise.all([writer.stop(), this.pass(2)]);
    this.replicas.shift();
    await this.pass(20);
    await this.addReplica();
  }

  async withoutControlPlane(seconds: number): Promise<void> {
    this.#canary.isProven = false;
    await this.pass(seconds);
    this.#canary.isProven = true;
    await this.pass(20);
  }

  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second += 1) {
      this.nowMs += 1_000;
      for (const each of this.replicas) if (each.stalledUntilMs <= this.nowMs) this.#run(each);
      await Promise.resolve();
      if (this.#hasRequests || seconds < 10) await setImmediate();
      this.#hasRequests = false;
    }
  }

  #run({ name, roster, timers }: Replica): void {
    for (const timer of timers.splice(0))
      if (timer.dueMs <= this.nowMs || timer.signal.aborted) timer.wake();
      else timers.push(timer);
    if (this.nowMs % 5_000 !== 0 || !this.#canary.isProven) return;
    const others = livingReplicas(this.#reports, this.nowMs).filter((each) => each.name !== name);
    this.#reports = [...others, { name, saidAtMs: this.nowMs, saved: roster.saved } as ReplicaReport];
  }

  #answer({ method, body }: KubeRequest): { body: unknown } {
    this.#hasRequests = true;
    if (!this.#canary.isProven) throw new KubeError('timeout', 'no answer');
    if (method === 'GET') return { body: this.#stored };
    const { metadata, data } = body as Required<ConfigMap>;
    if (metadata.resourceVersion !== this.#stored.metadata?.resourceVersion)
      throw new KubeError('conflict', 'modified');
    this.#stored = { metadata: { resourceVersion: String(Number(metadata.resourceVersion) + 1) }, data };
    return { body: this.#stored };
  }
}
