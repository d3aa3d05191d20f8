/**
 * Runs lockwarden's webhook server without a cluster: `node bench/peers/lockwarden.ts --port PORT --cert-dir FOLDER`. It logs to
 * standard output, as in a cluster.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';

import { systemClock } from '../../src/clock.ts';
import { createWebhookServer } from '../../src/serve/webhook-server.ts';
import { DecisionReporter } from '../../src/records/decision-reporter.ts';
import { KubeError } from '../../src/api-server/errors.ts';
import { RecentRejections } from '../../src/records/recent-rejections.ts';
import { PolicyStore } from '../../src/policy/store.ts';
import { createLogging } from '../../src/records/logger.ts';
import { createMetrics } from '../../src/metrics/metrics.ts';
import { createContext } from '../../src/serve/context.ts';
import { testConfig } from '../../test/serve/context.ts';

const { values: flags } = parseArgs({
  options: {
    address: { type: 'string', default: '127.0.0.1' },
    port: { type: 'string', default: '9443' },
    'cert-dir': { type: 'string', default: '.' },
  },
});
const namespace = 'lockwarden-system';
const clock = systemClock();
const metrics = createMetrics(clock, { processMetrics: true });
const { log } = createLogging({ level: 'info', fd: 1, pretty: false });
const store = new PolicyStore(namespace);
const unreachable = (): Promise<never> =>
  Promise.reject(new KubeError('unreachable', 'there is no API server'));
const client = { server: '', request: unreachable, stream: unreachable, close: () => undefined };
const context = createContext(testConfig({ namespace }), { client, clock, logger: log, metrics });
const { memories } = context;
const reporter = new DecisionReporter({
  instance: 'bench',
  clock,
  sleep: context.sleep,
  log,
  memories,
  nowMs: () => clock.wallMs(),
  events: { record: () => undefined },
  recent: new RecentRejections(),
  policies: { countRejection: () => undefined },
  dropped: metrics.reviewsDropped,
});
reporter.start();
const server = createWebhookServer(context, store, reporter);
const read = (file: string): string => readFileSync(join(flags['cert-dir'], file), 'utf8');
server.reload({ certPem: read('tls.crt'), keyPem: read('tls.key') });
await server.listen(Number(flags.port), flags.address);
