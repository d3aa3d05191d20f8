/** A node of the control plane. Its API server shares etcd with the others, and has its own cache, clock and route to the webhook. */
import { configurationIn, type Configuration } from './api-server/admission.ts';
import { ApiServer, type Admitted, type ApiServerOptions, type Attempt } from './api-server/api-server.ts';
import type { Machine } from './process.ts';
import type { Scheduler } from './scheduler.ts';

/**
 * How pods can tell the API servers apart. Managed clusters list only their load balancer in the Endpoints `kubernetes`, and some also give
 * its address as that of each API server.
 */
export const exposures = ['each has an address', 'each has a name', 'all look the same'] as const;
export type Exposure = (typeof exposures)[number];

export const balancerIp = '10.0.0.100';
export const apiPort = 6443;

interface Options extends Required<Pick<ApiServerOptions, 'etcd' | 'nowMs' | 'isForbidden'>> {
  readonly exposure: () => Exposure;
  readonly admit: (attempt: Attempt, node: ApiNode) => Promise<Admitted>;
  readonly scheduler: Scheduler;
}

export const configuresMs = 20;

export class ApiNode {
  readonly name: string;
  readonly ip: string;
  readonly api: ApiServer;
  /** How its clock differs from that of the cluster. */
  readonly machine: Machine = { aheadMs: 0 };
  isDown = false;
  /** A restart ends its connections. */
  restarts = 0;
  /** Whether the load balancer gives it new connections. It keeps the open ones in any case. */
  isHealthy = true;
  /** Until then, it cannot reach etcd. */
  stalledUntil = 0;
  /** The share of requests that it answers with 429. */
  overload = 0;
  /** Its calls of the webhook hang, as with a broken tunnel. */
  isCutOffFromPods = false;
  /** How late it notices changes of its webhooks and admission policies. */
  configurationLagMs = configuresMs;
  /** The webhooks and admission policies that it has loaded. */
  configuration: Configuration;
  readonly #scheduler: Scheduler;
  #configuredAt = 0;

  constructor(index: number, { scheduler, admit, nowMs, exposure, ...options }: Options) {
    this.name = `api-server-${'abc'.charAt(index)}`;
    this.ip = `10.0.0.${index + 1}`;
    this.#scheduler = scheduler;
    this.api = new ApiServer({
      ...options,
      nowMs: () => nowMs() + this.machine.aheadMs,
      address: () => `${exposure() === 'all look the same' ? balancerIp : this.ip}:${apiPort}`,
      admit: (attempt) => admit(attempt, this),
    });
    this.configuration = configurationIn(this.api.cache);
    this.api.cache.listen(({ kind }) => {
      if (kind.startsWith('Validating')) this.reloadConfiguration();
    });
  }

  reloadConfiguration(): void {
    const scheduler = this.#scheduler;
    const configuration = configurationIn(this.api.cache);
    this.#configuredAt = Math.max(this.#configuredAt + 0.001, scheduler.now + this.configurationLagMs);
    scheduler.after(this.#configuredAt - scheduler.now, () => (this.configuration = configuration));
  }
}
