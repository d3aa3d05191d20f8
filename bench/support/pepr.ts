/**
 * Runs Pepr's admission controller without a cluster. Pepr's image installs the same package and runs the same process: its entry point
 * unpacks the module from a Secret, checks its hash, and forks it.
 */
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import type { JsonObject } from '../../src/core/locks/json.ts';
import {
  failure,
  kubeconfigText,
  startFakeApiServer,
} from '../../test/unit/api-server/support/fake-api-server.ts';
import type { Asked, FakeApiServer } from '../../test/unit/api-server/support/fake-api-server.ts';
import { bodies } from './bodies.ts';
import { ensureNpmProgram } from './npm-program.ts';
import { peerFile, startPeer, type Peer, type Endpoint } from './peer.ts';
import { isAllowedBy } from './send-review.ts';

/** Starts a module with one rule that reads both objects and allows the write. The first installation takes half a minute. */
export async function startPepr(): Promise<Peer> {
  const progress = (line: string): unknown => process.stderr.write(`${line}\n`);
  const folder = await ensureNpmProgram('pepr-peer', peerFile('pepr'), progress);
  const api = await startFakeApiServer();
  void serveStores(api);
  const token = randomUUID();
  const peer = await startPeer('127.0.0.1', (endpoint) => ({
    program: process.execPath,
    args: [join(folder, 'module.js')],
    env: environment(endpoint, api.url, token),
    path: `/validate/${token}`,
  }));
  const stop = async (): Promise<void> => {
    await peer.stop();
    await api.close();
  };
  try {
    await untilReady(peer);
    await checkRuleRuns(peer);
  } catch (error) {
    await stop();
    throw error;
  }
  return { ...peer, stop };
}

/**
 * The environment of Pepr's container. Pepr always listens on all addresses.
 * SOURCE: `genEnv` of pepr 1.1.4. In a cluster, the certificate and the token come from Secrets.
 */
function environment({ port, certDir }: Endpoint, apiServer: string, token: string): NodeJS.ProcessEnv {
  const kubeconfig = join(certDir, 'kubeconfig');
  writeFileSync(kubeconfig, kubeconfigText(apiServer));
  return {
    ...process.env,
    NODE_ENV: 'production',
    LOG_LEVEL: 'info',
    PEPR_PRETTY_LOG: 'false',
    PEPR_WATCH_MODE: 'false',
    SSL_CERT_PATH: join(certDir, 'tls.crt'),
    SSL_KEY_PATH: join(certDir, 'tls.key'),
    KUBECONFIG: kubeconfig,
    PEPR_API_PATH: token,
    PORT: String(port),
  };
}

/** Serves PeprStores. Reviews do not need a store, but Pepr binds its endpoints only after it has created, listed and watched one. */
async function serveStores(api: FakeApiServer): Promise<never> {
  const stores = new Map<string, JsonObject>();
  for (;;) answerAboutStores(await api.next(), stores);
}

function answerAboutStores(incoming: Asked, stores: Map<string, JsonObject>): void {
  const { method, url, body } = incoming;
  const name = /\/peprstores\/(?<name>[^/]+)$/u.exec(url.pathname)?.groups?.['name'];
  if (name !== undefined && method === 'PATCH') {
    const applied = body as JsonObject & { readonly metadata: JsonObject };
    const store = { ...applied, metadata: { ...applied.metadata, uid: name, resourceVersion: '1' } };
    stores.set(name, store);
    incoming.reply(200, store);
  } else if (name !== undefined) {
    const store = stores.get(name);
    if (store === undefined) incoming.reply(404, failure(404, 'NotFound'));
    else incoming.reply(200, store);
  } else if (url.searchParams.has('watch')) {
    incoming.stream();
  } else {
    const wanted = url.searchParams.get('fieldSelector')?.replace('metadata.name=', '') ?? '';
    const items = [...stores].filter(([each]) => each === wanted).map(([, store]) => store);
    incoming.reply(200, { kind: 'PeprStoreList', metadata: { resourceVersion: '1' }, items });
  }
}

/** Pepr listens before it has any routes, so this uses the readiness probe of its Deployment. */
async function untilReady({ url, caPem }: Peer): Promise<void> {
  // LIMIT: Pepr waits up to three seconds before it requests its store.
  const deadline = AbortSignal.timeout(15_000);
  while ((await statusOf(new URL('/healthz', url), caPem)) !== 200) {
    if (deadline.aborted) throw new Error('Pepr does not become ready');
    await sleep(50);
  }
}

function statusOf(url: URL, ca: string): Promise<number> {
  return new Promise((resolve, reject) => {
    const outgoing = request(url, { ca, agent: false }, (response) => {
      response.resume().on('end', () => resolve(response.statusCode ?? NaN));
    });
    outgoing.on('error', reject).end();
  });
}

/** Pepr also allows requests that match no rule. To verify that its rule runs, send objects named `refused`, which the rule refuses. */
async function checkRuleRuns(peer: Peer): Promise<void> {
  for (const [name, make] of Object.entries(bodies())) {
    const review = JSON.parse(make().text) as { request: { object: { metadata: { name: string } } } };
    review.request.object.metadata.name = 'refused';
    if (await isAllowedBy(peer, JSON.stringify(review)))
      throw new Error(`Pepr's rule does not run for a ${name}`);
  }
}
