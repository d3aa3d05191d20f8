import { afterAll, beforeAll, expect, test } from 'vitest';

import { systemClock } from '../../src/runtime/clock.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import { isObject, objectAt, type JsonObject } from '../../src/general/json.ts';
import { ObjectReconciler } from '../../src/kube-client/object-reconciler.ts';
import {
  webhookConfigurationPlace,
  desiredWebhookConfiguration,
  type WebhookCalls,
  type WebhookConfigurationOptions,
} from '../../src/webhook/registration/webhook-configuration.ts';
import { webhookDrift } from '../../src/webhook/registration/webhook-drift.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { startCountingWebhook, type CountingWebhook } from '../support/kube-client/counting-webhook.ts';
import { startCluster } from './support/cluster.ts';

const path = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/lockwarden';

let controlPlane: ControlPlane;
let client: KubeClient;
let webhook: CountingWebhook;

beforeAll(async () => {
  // A dedicated control plane, because the configuration has a fixed name that other tests use, too.
  ({ controlPlane, client } = await startCluster());
  webhook = await startCountingWebhook();
});

afterAll(async () => {
  await webhook.close();
  client.close();
  await controlPlane.stop();
});

async function stored(): Promise<JsonObject> {
  const { body } = await client.request({ method: 'GET', path });
  return isObject(body) ? body : {};
}

function options(): WebhookConfigurationOptions {
  return {
    address: { kind: 'url', url: `${webhook.url}/admit` },
    caBundle: webhook.caBundle,
    ownNamespace: 'lockwarden-system',
    notLocks: [{ namespace: 'kyverno', name: 'kyverno-health' }],
    leases: { unguarded: ['kube-system', 'lockwarden-system'], renewals: 'skip', special: [] },
    records: { unguarded: ['kube-system', 'lockwarden-system'], renewals: 'skip', special: [] },
  };
}

const inspecting: WebhookCalls = { unguarded: [], renewals: 'inspect', special: [] };
/** Every class of namespaces. */
const classes: WebhookCalls = {
  unguarded: ['kube-system'],
  renewals: 'skip',
  special: [
    { renewals: 'skip', failurePolicy: 'Fail', namespaces: ['a', 'b'] },
    { renewals: 'inspect', failurePolicy: 'Fail', namespaces: ['c'] },
    { renewals: 'inspect', failurePolicy: 'Ignore', namespaces: ['d'] },
  ],
};

test.for([
  ['by URL', options],
  [
    'by URL, renewals inspected, nothing left out',
    () => ({ ...options(), leases: inspecting, records: inspecting, notLocks: [] }),
  ],
  ['by URL, every class of namespaces', () => ({ ...options(), leases: classes, records: classes })],
  [
    'by Service',
    (): WebhookConfigurationOptions => ({
      ...options(),
      address: { kind: 'service', namespace: 'a', name: 'b', port: 443, path: '/admit' },
    }),
  ],
] as const)('a configuration %s has no drift after the API server has stored it', async ([, given]) => {
  const desired = desiredWebhookConfiguration(given());
  const collection = path.replace(/\/lockwarden$/u, '');
  await client.request({ method: 'POST', path: collection, body: desired });
  expect(webhookDrift(await stored(), desired)).toEqual([]);
  await client.request({ method: 'DELETE', path });
});

test('two lockwardens with conflicting configurations back off', async () => {
  const clock = systemClock();
  const { signal } = new AbortController();
  const terms = { signal, writeTimeoutMs: () => 5_000, mayCreate: true };
  const passes = [options(), { ...options(), leases: inspecting }].map((each) => {
    const kept = new ObjectReconciler({
      client,
      clock,
      drift: webhookDrift,
      place: webhookConfigurationPlace,
    });
    const desired = { ...desiredWebhookConfiguration(each) };
    return () => {
      kept.invalidate();
      return kept.keep(desired, terms);
    };
  });
  const until = clock.monotonicMs() + 1_000;
  while (clock.monotonicMs() < until) for (const keep of passes) await keep();
  // One creation and one change, then three repairs each: at once, after 0.25 to 0.5 s, and after 0.5 to 1 s.
  expect(objectAt(await stored(), 'metadata')['generation']).toBeLessThanOrEqual(8);
  await client.request({ method: 'DELETE', path });
});
