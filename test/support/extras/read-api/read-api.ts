/** The real read API on a free port, with a fake cluster and a manual clock. */
import { once } from 'node:events';
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { onTestFinished } from 'vitest';
import type { JsonObject } from '../../../../src/general/json.ts';
import type { LockRef } from '../../../../src/core/lock.ts';
import type { LockDisplayState } from '../../../../src/webhook/judge/lock-view.ts';
import type { ReadApiDependencies } from '../../../../src/extras/read-api/replica/context.ts';
import { readApiLimits, type ReadApiLimits } from '../../../../src/extras/read-api/replica/limits.ts';
import { ReadApi } from '../../../../src/extras/read-api/replica/read-api.ts';
import { RecentRejectionsStore } from '../../../../src/webhook/log/recent-rejections.ts';
import { ManualTime } from '../../kube-client/manual-time.ts';
import { RecordingLogger } from '../../kube-client/recorder.ts';
import { certificate, converse } from '../../webhook/https.ts';
import { startFakeCluster, type FakeCluster } from './read-api-cluster.ts';
import { ReadApiMetrics } from '../../../../src/extras/read-api/replica/metrics.ts';
import { MetricRegistry } from '../../../../src/webhook/metrics/registry.ts';
import { Metrics } from '../../../../src/webhook/metrics/metrics.ts';

export interface TestContext extends ReadApiDependencies {
  readonly recent: RecentRejectionsStore;
  readonly cluster: FakeCluster;
  readonly time: ManualTime;
  readonly logged: RecordingLogger;
  readonly locks: LockRef[];
}

export interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
  readonly body: JsonObject;
}

export interface Serving extends TestContext {
  readonly api: ReadApi;
  get(path: string, token?: string, options?: object): Promise<Reply>;
  follow(
    path: string,
    token: string,
  ): Promise<{ response: IncomingMessage; lines: JsonObject[]; ended: Promise<unknown> }>;
  /** Sends `bytes`, and resolves to everything received once the server has closed the connection. */
  raw(bytes: string): Promise<string>;
}

export const t0 = Date.parse('2026-03-01T03:12:00Z');

export async function createContext(): Promise<TestContext> {
  const time = new ManualTime();
  const logged = new RecordingLogger();
  const startedAt = time.monotonicMs();
  const nowMs = () => t0 + time.monotonicMs() - startedAt;
  const clock = { monotonicMs: () => time.monotonicMs(), wallMs: nowMs };
  const cluster = await startFakeCluster(nowMs);
  onTestFinished(() => cluster.close());
  const locks: LockRef[] = [];
  const viewOf = (lock: LockRef) => ({ ...lock, holder: 'a-0', leaseDurationMs: 15_000 }) as LockDisplayState;
  return {
    client: cluster.client,
    recent: new RecentRejectionsStore(),
    sources: { replica: 'replica-0', locks: () => locks, viewOf },
    metrics: new ReadApiMetrics(new MetricRegistry()),
    log: logged as never,
    limits: readApiLimits,
    clock,
    nowMs,
    cluster,
    time,
    logged,
    locks,
  };
}

export async function startServing(limits: Partial<ReadApiLimits> = {}): Promise<Serving> {
  const context = await createContext();
  const { webhook } = new Metrics(context.clock);
  const api = new ReadApi({ ...context, connectionMetrics: webhook }, { ...readApiLimits, ...limits });
  onTestFinished(() => api.close());
  api.reload(certificate);
  const address = { host: '127.0.0.1', port: await api.listen(0, '127.0.0.1'), ca: certificate.caPem };
  const open = (path: string, token?: string, options = {}): Promise<IncomingMessage> =>
    new Promise((resolve, reject) => {
      const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
      request({ ...address, path, agent: false, headers, ...options }, resolve)
        .on('error', reject)
        .end();
    });
  return {
    ...context,
    api,
    get: async (path, token, options) => {
      const response = await open(path, token, options);
      const { statusCode: status = 0, headers } = response;
      const received = await text(response);
      return { status, headers, text: received, body: JSON.parse(received || '{}') as JsonObject };
    },
    follow: async (path, token) => {
      const response = await open(path, token);
      const lines: JsonObject[] = [];
      createInterface(response)
        .on('line', (line) => lines.push(JSON.parse(line) as JsonObject))
        .on('error', () => undefined);
      return { response, lines, ended: once(response, 'close').catch(() => undefined) };
    },
    raw: (bytes) => converse(connect(address), bytes).ended,
  };
}
