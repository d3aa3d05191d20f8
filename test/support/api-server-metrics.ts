/** Reads an API server's metrics. A missing metric is an error, because a check for "no failed calls" would otherwise always pass. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeConfig } from '@kubernetes/client-node';
import { withKubeClient } from '../../src/inspect/cluster/reading/connect.ts';
import { KubeError } from '../../src/kube-client/errors.ts';
import { sumOf } from '../integration/support/serve-process.ts';
import { textOf } from './kube-client/cluster.ts';

/**
 * The new name of each metric that has been renamed. Kubernetes 1.38 has both names, and later versions hide the old one.
 * SOURCE: https://github.com/kubernetes/apiserver/commit/49ee02dc79444c695df0d02392783dac0d2b81f0
 */
const newNames: Readonly<Partial<Record<string, string>>> = {
  apiserver_admission_webhook_fail_open_count: 'apiserver_admission_webhook_fail_open_total',
  apiserver_admission_webhook_rejection_count: 'apiserver_admission_webhook_rejection_total',
};

const probeDomain = 'metrics-probe.example.com';
const configurationsPath = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
/** LIMIT: an API server usually learns of a webhook within milliseconds, but takes seconds on a busy machine. */
const probeMaxMs = 20_000;

/** Adds up the series of a metric that have these labels. @throws if the API server has that metric under neither name */
export type MetricSum = (name: string, labels?: Readonly<Record<string, string>>) => number;

export function metricSumIn(text: string): MetricSum {
  const withoutProbes = text
    .split('\n')
    .filter((line) => !line.includes(probeDomain))
    .join('\n');
  return (name, labels = {}) => {
    const names = [newNames[name] ?? [], name].flat();
    const found = names.find((each) => sumOf(text, each, {}) !== null);
    if (found === undefined) throw new Error(`the API server has no metric ${names.join(' or ')}`);
    return sumOf(withoutProbes, found, labels) ?? 0;
  };
}

/**
 * Reads the metrics of admission webhooks. A counter with labels is not listed before its first increment, so the first read from an API
 * server makes each of them count once, for webhooks that no sum includes.
 */
export async function readAdmissionMetrics(config: KubeConfig): Promise<MetricSum> {
  const text = await textOf(config, '/metrics');
  return metricSumIn(text.includes(probeDomain) ? text : await probe(config));
}

/** Sends dry runs until the probe's webhooks have rejected one, and resolves to the metrics after that. */
function probe(config: KubeConfig): Promise<string> {
  const name = `metrics-probe-${randomUUID()}`;
  return withKubeClient(config, async (client) => {
    await client.request({ method: 'POST', path: configurationsPath, body: probeConfiguration(name) });
    const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, labels: { probe: name } } };
    const path = '/api/v1/namespaces/default/configmaps';
    try {
      const endMs = performance.now() + probeMaxMs;
      while (performance.now() < endMs) {
        await sleep(50);
        const answer = await client
          .request({ method: 'POST', path, query: { dryRun: 'All' }, body })
          .catch((error: unknown) => error);
        if (answer instanceof KubeError && answer.message.includes(probeDomain))
          return await textOf(config, '/metrics');
      }
      throw new Error('the API server has not called the webhooks that probe its metrics');
    } finally {
      await client.request({ method: 'DELETE', path: `${configurationsPath}/${name}` });
    }
  });
}

/** Webhooks that fail in each way that has a counter. They match only the probe, and their Service does not exist, so nothing is dialled. */
function probeConfiguration(name: string): object {
  const webhook = (kind: string, failurePolicy: string, expression: string): object => ({
    name: `${kind}.${probeDomain}`,
    failurePolicy,
    matchConditions: [{ name: kind, expression }],
    objectSelector: { matchLabels: { probe: name } },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] }],
    clientConfig: { service: { namespace: 'default', name } },
    admissionReviewVersions: ['v1'],
    sideEffects: 'None',
  });
  return {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingWebhookConfiguration',
    metadata: { name },
    webhooks: [
      webhook('excluded', 'Ignore', 'false'),
      webhook('broken', 'Ignore', 'object.missing == 1'),
      webhook('open', 'Ignore', 'true'),
      webhook('closed', 'Fail', 'true'),
    ],
  };
}
