/** What a replica needs from the machine besides a clock and a log. The simulation in the tests supplies its own. */
import type { Registry } from '@prometheus-io/client';
import { createKubeClient, type KubeClient } from '../../kube-client/client.ts';
import { loadKubeconfig } from '../../kube-client/login/kubeconfig.ts';
import { timerSleep, type MonotonicClock, type Sleep } from '../../runtime/ports.ts';
import { webCryptoIssuer, type CertificateIssuer } from '../../certificates/issuer.ts';
import type { ServeConfig } from './config.ts';
import { createAdmissionApp, type AdmissionAppOptions } from '../https/app.ts';
import { ClientCaFile, createAuthFailureLog } from '../https/client-ca.ts';
import { createHealthServer, type HealthServer } from '../https/health.ts';
import { HttpsListener } from '../https/https.ts';
import { connectionLimits } from '../https/limits.ts';
import { LoadMeter, loadTickMs, type Load } from '../judge/load.ts';
import type { Readiness } from '../https/readiness.ts';

export type WebhookListener = Pick<HttpsListener, 'listen' | 'reload' | 'withhold' | 'drain'>;

export interface Platform {
  /** Creates a client with connections of its own. */
  readonly createClient: () => KubeClient;
  readonly createWebhookListener: (app: AdmissionAppOptions, readiness: Readiness) => WebhookListener;
  readonly createHealthServer: (readiness: Readiness, registry: Registry) => HealthServer;
  /** Creates the meter of the load. Without it, the replica is never behind. */
  readonly createLoad?: (clock: MonotonicClock) => Load;
  readonly sleep: Sleep;
  readonly issuer: CertificateIssuer;
}

/**
 * The platform of a real process, with sockets, timers and WebCrypto. @throws LockwardenError when the kubeconfig or the client CA file
 * cannot be used
 */
export function createNodeJsPlatform(
  config: Pick<ServeConfig, 'kubeconfig' | 'context' | 'clientCaFile'>,
): Platform {
  const clientCa = config.clientCaFile === null ? undefined : new ClientCaFile(config.clientCaFile);
  const file = config.kubeconfig ?? undefined;
  const context = config.context ?? undefined;
  const kubeconfig = loadKubeconfig({ file, context, isAttended: false });
  return {
    createClient: () => createKubeClient(kubeconfig, { isReplica: true }),
    createWebhookListener: (app, readiness) => createHttpsListener(app, readiness, clientCa),
    createHealthServer,
    createLoad,
    sleep: timerSleep,
    issuer: webCryptoIssuer,
  };
}

function createLoad(clock: MonotonicClock): Load {
  const meter = new LoadMeter(clock, () => performance.nodeTiming.idleTime);
  // oxlint-disable-next-line no-restricted-globals -- it watches the real event loop, and must not keep the process alive
  setInterval(() => meter.tick(), loadTickMs).unref();
  return meter;
}

/** Creates the webhook's HTTPS listener. With `clientCa`, it requires client certificates, and follows changes of that file. */
export function createHttpsListener(
  app: AdmissionAppOptions,
  readiness: Readiness,
  clientCa?: ClientCaFile,
): WebhookListener {
  const options = {
    handler: createAdmissionApp(app),
    limits: connectionLimits,
    metrics: app.metrics,
    readiness,
  };
  if (clientCa === undefined) return new HttpsListener(options);
  const listener = new HttpsListener({
    ...options,
    clientCaPem: clientCa.pem,
    onUnauthenticated: createAuthFailureLog(app.log, app.clock),
  });
  const following = clientCa.follow((pem) => listener.trustClients(pem), app.log, timerSleep);
  return {
    listen: (port, host) => {
      following.start();
      return listener.listen(port, host);
    },
    reload: (certificate) => listener.reload(certificate),
    withhold: () => listener.withhold(),
    drain: (times) => listener.drain(times).finally(() => following.stop()),
  };
}
