/** What the program exports, as its registry has it. */
import { pino } from 'pino';
import { webCryptoIssuer } from '../../../src/certificates/issuer.ts';
import { monotonicMs } from '../../../src/core/time/time.ts';
import type { KubeClient } from '../../../src/kube-client/client.ts';
import { timerSleep } from '../../../src/runtime/ports.ts';
import { createHealthServer } from '../../../src/webhook/https/health.ts';
import { parseServeConfig } from '../../../src/webhook/replica/config.ts';
import { createHttpsListener } from '../../../src/webhook/replica/platform.ts';
import { Server } from '../../../src/webhook/server.ts';
import { Metrics } from '../../../src/webhook/metrics/metrics.ts';
import { addAllFeatures } from '../../support/features.ts';

export interface Exported {
  readonly name: string;
  readonly type: string;
  readonly labels: readonly string[];
  /** The number of its samples before anything has happened. */
  readonly samples: number;
}

/** Every metric of a process that serves. */
export async function exported(): Promise<readonly Exported[]> {
  const clock = { monotonicMs: () => monotonicMs(0), wallMs: () => 0 };
  const metrics = new Metrics(clock).addProcessMetrics();
  const { registry } = metrics;
  const platform = {
    createClient: () => ({}) as KubeClient,
    createWebhookListener: createHttpsListener,
    createHealthServer,
    sleep: timerSleep,
    issuer: webCryptoIssuer,
  };
  const config = parseServeConfig({
    port: '0',
    healthPort: '0',
    bindAddress: '127.0.0.1',
    namespace: 'own',
    inspectRenewals: false,
    logLevel: 'info',
  });
  // Features add their metrics when they plug in. The replica is never started.
  new Server(config, {
    log: pino({ enabled: false }),
    clock,
    metrics,
    platform,
    addFeatures: addAllFeatures,
  });
  const found: Exported[] = [];
  for (const metric of registry.getMetricsAsArray()) {
    // NB: the Prometheus client's types leave the names of labels out.
    const { labelNames } = metric as unknown as { readonly labelNames: readonly string[] };
    const { name, type, values } = await (
      metric as unknown as { get(): Promise<{ name: string; type: string; values: readonly unknown[] }> }
    ).get();
    found.push({ name, type, labels: labelNames, samples: values.length });
  }
  return found;
}
