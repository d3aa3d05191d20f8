/**
 * Runs lockwarden's webhook server without a cluster: `node bench/peers/lockwarden.ts --port PORT --cert-dir FOLDER [--stage STAGE]`. It
 * logs to standard output, as in a cluster. With `--stage`, a review ends after that stage of bench/stages.ts.
 */
import { systemClock } from '../../src/runtime/clock.ts';
import { createWebhookServer } from '../../src/replica/serve/webhook-server.ts';
import { DecisionReporter } from '../../src/reports/records/decision-reporter.ts';
import { KubeError } from '../../src/api-server/errors.ts';
import { RecentRejections } from '../../src/reports/records/recent-rejections.ts';
import { PolicyStore } from '../../src/policy/store.ts';
import { createLogging } from '../../src/reports/records/logger.ts';
import { createMetrics } from '../../src/replica/metrics/metrics.ts';
import { createContext } from '../../src/replica/serve/context.ts';
import { testConfig } from '../../test/unit/replica/serve/context.ts';
import { allowed } from '../../src/enforcement/judge/response.ts';
import { toLockWrite } from '../../src/core/locks/write.ts';
import { createHttpsListener, type WebhookListener } from '../../src/replica/serve/platform.ts';
import type { ReviewHandler } from '../../src/enforcement/judge/handler.ts';
import { HttpsListener } from '../../src/replica/webhook/https.ts';
import { connectionLimits } from '../../src/replica/webhook/limits.ts';
import { allowAll, endpoint, stage } from './parts.ts';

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

const silent = { report: (): void => undefined };
const judgingBy = (judge: ReviewHandler): WebhookListener =>
  createWebhookServer(context, store, silent, (app, readiness) =>
    createHttpsListener({ ...app, judge }, readiness),
  );

/** `review` reads and checks the body, `record` reads the lock from it, and `decision` adds the facts. `records` is the whole webhook. */
function createServer(): WebhookListener {
  switch (stage) {
    case 'connections':
      return new HttpsListener({ handler: allowAll, limits: connectionLimits, metrics: metrics.webhook });
    case 'review':
      return judgingBy(({ uid }) => allowed(uid));
    case 'record':
      return judgingBy((request) => allowed('notALock' in toLockWrite(request) ? '' : request.uid));
    case 'decision':
      metrics.decisions.record = (): void => undefined;
      return createWebhookServer(context, store, silent);
    case 'metrics':
      return createWebhookServer(context, store, silent);
    case undefined:
    default:
      return createWebhookServer(context, store, reporter);
  }
}

const server = createServer();
server.reload(endpoint);
await server.listen(endpoint.port, endpoint.address);
