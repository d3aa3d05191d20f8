/** A `Server` in memory, into which a test plugs its features. */
import { setImmediate as settle } from 'node:timers/promises';
import { onTestFinished, vi } from 'vitest';
import { webCryptoIssuer } from '../../../src/certificates/issuer.ts';
import { listAt, textAt } from '../../../src/general/json.ts';
import type { Replica } from '../../../src/webhook/feature.ts';
import type { AdmissionAppOptions } from '../../../src/webhook/https/app.ts';
import type { ReplicaDependencies } from '../../../src/webhook/replica/context.ts';
import { Server } from '../../../src/webhook/server.ts';
import { parsedLeaseRequest } from '../../support/admission-review.ts';
import { t0 } from '../../support/locks.ts';
import { ManualTime } from '../../support/kube-client/manual-time.ts';
import { callWithoutHttp } from '../../support/webhook/calls.ts';
import { testContext } from '../../support/webhook/replica-context.ts';
import { MemoryCluster, until } from './replica/memory-cluster.ts';

export const configuration = 'validatingwebhookconfigurations/lockwarden';

interface Failure {
  readonly feature: string;
  readonly since: string;
  readonly until: string;
}

/** Starts a standalone process in a cluster that has one policy for all locks. */
// oxlint-disable-next-line typescript/explicit-module-boundary-types -- the type would only repeat the last line
export async function start(plugIn: (replica: Replica) => void, labels = {}) {
  const cluster = new MemoryCluster();
  const time = new ManualTime();
  cluster.put('clusterlockpolicies', {
    metadata: { name: 'all', generation: 1 },
    spec: { match: { namespaces: ['apps'] } },
  });
  cluster.put('namespaces', { metadata: { name: 'apps' } });
  cluster.put('leases', leaseHeldBy('a'));
  const flags = { webhookUrl: 'https://127.0.0.1', publishDwell: '0s' };
  const { config, logger: log } = testContext(cluster.client, flags, time);
  const listen = () => Promise.resolve(9_443);
  const close = () => Promise.resolve();
  const webhook = { listen, reload: vi.fn(), withhold: vi.fn(), drain: close };
  const errors = vi.spyOn(log, 'error');
  const warnings = vi.spyOn(log, 'warn');
  let app: AdmissionAppOptions;
  let context!: ReplicaDependencies;
  const server = new Server(config, {
    log,
    clock: { monotonicMs: () => time.monotonicMs(), wallMs: () => t0 },
    addFeatures: (replica) => {
      ({ context } = replica);
      context.memories.serverTimeAt = () => ({ min: t0, max: t0 });
      plugIn(replica);
    },
    platform: {
      createClient: () => cluster.client,
      createWebhookListener: (given) => {
        app = given;
        return webhook;
      },
      createHealthServer: () => ({ listen, close }),
      sleep: time.sleep,
      issuer: webCryptoIssuer,
    },
  });
  onTestFinished(() => server.stop());
  await server.start();
  cluster.put('namespaces', { metadata: { name: 'own', labels } });
  await settle();
  const review = async (changes = {}, { isLate = false, path = '' } = {}) => {
    let isAnswered = false;
    const [entry] = listAt(cluster.objects.get(configuration), 'webhooks');
    const url = textAt(entry, 'clientConfig', 'url');
    const judging = callWithoutHttp(app, { ...parsedLeaseRequest, ...changes }, path || url).finally(
      () => (isAnswered = true),
    );
    // The judge waits briefly for its watch and for other replicas.
    await until(() => isAnswered || time.advance(50));
    const { answer, decided } = await judging;
    if (isLate && decided !== undefined) app.reportLate?.(decided.write);
    else if (decided !== undefined) app.report(decided.write, decided.decision, answer.response.uid);
    await settle();
    return answer.response;
  };
  const pass = async (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      time.advance(1_000);
      await settle();
    }
  };
  const failureLines = () =>
    errors.mock.calls.flatMap(([fields, message]) =>
      message === 'feature failed' ? (fields as Failure) : [],
    );
  return { app: app!, cluster, time, server, webhook, review, context, errors, warnings, pass, failureLines };
}

export function leaseHeldBy(holderIdentity: string, name = 'controller'): object {
  const renewTime = new Date(t0).toISOString();
  const fieldsV1 = { 'f:spec': { 'f:holderIdentity': {}, 'f:renewTime': {} } };
  const managedFields = [{ manager: holderIdentity, operation: 'Update', time: renewTime, fieldsV1 }];
  const metadata = { name, namespace: 'apps', uid: 'l', resourceVersion: '1', managedFields };
  return { metadata, spec: { holderIdentity, leaseDurationSeconds: 15, renewTime } };
}

export const theft = { oldObject: leaseHeldBy('a'), object: leaseHeldBy('b') };
