/** The real webhook application and listener on a free port, and a client that sends raw bytes. */
import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { Counter, Gauge } from '@prometheus-io/client';
import { onTestFinished } from 'vitest';
import { systemClock } from '../../../src/runtime/clock.ts';
import { builtInDefaults, type Settings } from '../../../src/core/settings.ts';
import { monotonicMs } from '../../../src/core/time/time.ts';
import { Metrics, type WebhookMetrics } from '../../../src/webhook/metrics/metrics.ts';
import { createAdmissionApp } from '../../../src/webhook/https/app.ts';
import type { AdmissionHandler } from '../../../src/webhook/judge/handler.ts';
import { HttpsListener } from '../../../src/webhook/https/https.ts';
import {
  connectionLimits,
  requestLimits,
  type ConnectionLimits,
  type RequestLimits,
} from '../../../src/webhook/https/limits.ts';
import { Readiness } from '../../../src/webhook/https/readiness.ts';
import { allowedResponse, type AdmissionReviewResponse } from '../../../src/webhook/judge/response.ts';
import { RecordingLogger } from '../kube-client/recorder.ts';
import { issueServingCertificate, type ServingCertificate } from '../serving-certificate.ts';
import { patience } from '../patience.ts';

export type Limits = Partial<RequestLimits & ConnectionLimits>;

export interface Webhook {
  readonly listener: HttpsListener;
  readonly metrics: WebhookMetrics;
  readonly readiness: Readiness;
  readonly log: RecordingLogger;
  /** The outcomes of the reported decisions. */
  readonly reported: readonly string[];
  /** What the webhook believes about its own delay. A test may change it. */
  readonly backlog: { isBehind: boolean; pausedMs: number };
}

export interface Conversation {
  readonly socket: Socket;
  /** Resolves with everything received, once the other side has closed. */
  readonly ended: Promise<string>;
  /** Resolves once what was received so far satisfies `isEnough`. */
  readonly until: (isEnough: (received: string) => boolean) => Promise<string>;
}

export const soon = { ...patience, interval: 1 };

/** The real limits of a second or five would end a review that a test holds back. A test of a limit sets its own. */
const unhurried = {
  judgeTimeoutMs: patience.timeout,
  bodyTimeoutMs: patience.timeout,
  callerTimeoutMs: patience.timeout,
};

export function issueCertificate(): Promise<ServingCertificate> {
  const validity = { nowMs: Date.now(), validityMs: 3_600_000, backdateMs: 60_000 };
  return issueServingCertificate({ hosts: ['127.0.0.1'], ...validity });
}

export const certificate = await issueCertificate();

/** A webhook that has no certificate and does not listen yet. It believes every call whose URL lacks the word `stranger`. It is closed at the end of the test. */
export function createWebhook(
  judge: AdmissionHandler = ({ uid }) => Promise.resolve({ answer: allowedResponse(uid) }),
  overrides: Limits = {},
  settings: Settings | null = builtInDefaults,
): Webhook {
  const clock = systemClock();
  const log = new RecordingLogger();
  const readiness = new Readiness(['serving']);
  const metrics = new Metrics(clock).webhook;
  const limits = { ...requestLimits, ...connectionLimits, ...unhurried, lingerMs: 20, ...overrides };
  const reported: string[] = [];
  const backlog = { isBehind: false, pausedMs: 0 };
  const handler = createAdmissionApp({
    callers: {
      identify: (path, address) =>
        Promise.resolve({ isApiServer: !path.includes('stranger'), key: 'none', address }),
      answer: (request, _, call) => judge(request, call),
    },
    report: (_, { outcome }) => reported.push(outcome),
    settingsFor: () => settings,
    ownNamespace: 'own',
    limits,
    clock,
    load: backlog,
    pauses: { earliestArrival: (at) => monotonicMs(at - backlog.pausedMs) },
    metrics,
    log: log as never,
  });
  const listener = new HttpsListener({ handler, limits, metrics, readiness });
  onTestFinished(() => listener.drain({ settleMs: 0, graceMs: 0 }));
  return { listener, metrics, readiness, log, reported, backlog };
}

export async function startWebhook(
  ...args: Parameters<typeof createWebhook>
): Promise<Webhook & { port: number }> {
  const webhook = createWebhook(...args);
  webhook.listener.reload(certificate);
  return { ...webhook, port: await webhook.listener.listen(0, '127.0.0.1') };
}

/** The values of a metric, by their space-separated label values. */
export async function countsOf(metric: Pick<Counter | Gauge, 'get'>): Promise<Record<string, number>> {
  const { values } = await metric.get();
  // Counters start at 0, so that Prometheus sees their first increase.
  const counted = values.filter(({ value }) => value !== 0);
  return Object.fromEntries(counted.map(({ labels, value }) => [Object.values(labels).join(' '), value]));
}

export async function valueOf(metric: Pick<Counter | Gauge, 'get'>, labels = ''): Promise<number> {
  return (await countsOf(metric))[labels] ?? 0;
}

export function head(length: number, path = '/validate'): string {
  return `POST ${path} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: ${length}\r\n\r\n`;
}

/** Writes `bytes` to `socket` and collects what comes back. */
export function converse(socket: Socket, bytes: string): Conversation {
  let received = '';
  socket.setEncoding('utf8').on('data', (data: string) => (received += data));
  socket.on('error', () => undefined);
  socket.write(bytes);
  return {
    socket,
    ended: new Promise((resolve) => socket.once('close', () => resolve(received))),
    until: async (isEnough) => {
      while (!isEnough(received)) await once(socket, 'data');
      return received;
    },
  };
}

/** Splits what came over one connection into its HTTP answers. */
export function parseAnswers(
  received: string,
): { status: number; headers: string; review: AdmissionReviewResponse }[] {
  const answers = [];
  let rest = received;
  while (rest !== '') {
    const head = rest.slice(0, rest.indexOf('\r\n\r\n'));
    const length = Number(/content-length: (\d+)/i.exec(head)?.[1]);
    const body = rest.slice(head.length + 4, head.length + 4 + length);
    answers.push({
      status: Number(head.slice(9, 12)),
      headers: head.toLowerCase(),
      review: JSON.parse(body) as AdmissionReviewResponse,
    });
    rest = rest.slice(head.length + 4 + length);
  }
  return answers;
}
