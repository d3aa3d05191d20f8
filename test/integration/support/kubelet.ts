/** A fake kubelet that serves the logs of lockwarden's pods. */
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { KubeClient } from '../../../src/kube-client/client.ts';
import { issueServingCertificate } from '../../support/serving-certificate.ts';
import { mergePatch } from './requests.ts';

const nodeName = 'kubelet';
const pods = '/api/v1/namespaces/lockwarden-system/pods';

/** Creates the pods on their own node. `logOf` returns a pod's log. Resolves to a cleanup function. */
export async function runKubelet(
  client: KubeClient,
  names: readonly string[],
  logOf: (pod: string) => string,
): Promise<() => Promise<void>> {
  const times = { nowMs: Date.now(), validityMs: 3_600_000, backdateMs: 60_000 };
  const { certPem, keyPem } = await issueServingCertificate({ hosts: ['127.0.0.1'], ...times });
  const server = createServer({ cert: certPem, key: keyPem }, (request, response) => {
    // The path is `/containerLogs/NAMESPACE/POD/CONTAINER`, and the caller expects timestamps.
    const log = logOf(request.url?.split('/')[3] ?? '');
    response.end(log.replaceAll(/^(?=.)(?!\d{4}-)/gm, `${new Date().toISOString()} `));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const status = {
    addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
    daemonEndpoints: { kubeletEndpoint: { Port: (server.address() as AddressInfo).port } },
  };
  const nodes = '/api/v1/nodes';
  await client.request({ method: 'POST', path: nodes, body: { metadata: { name: nodeName } } });
  await mergePatch(client, `${nodes}/${nodeName}/status`, { status });
  for (const name of names) await client.request({ method: 'POST', path: pods, body: podOf(name) });
  return async () => {
    const body = { gracePeriodSeconds: 0 };
    for (const name of names) await client.request({ method: 'DELETE', path: `${pods}/${name}`, body });
    await client.request({ method: 'DELETE', path: `${nodes}/${nodeName}` });
    server.closeAllConnections();
    server.close();
  };
}

function podOf(name: string): object {
  const labels = { 'app.kubernetes.io/name': 'lockwarden', 'app.kubernetes.io/component': 'webhook' };
  // The namespace takes only pods of the level `restricted`.
  const securityContext = {
    allowPrivilegeEscalation: false,
    capabilities: { drop: ['ALL'] },
    runAsNonRoot: true,
    seccompProfile: { type: 'RuntimeDefault' },
  };
  const containers = [{ name: 'lockwarden', image: 'lockwarden', securityContext }];
  return { metadata: { name, labels }, spec: { nodeName, serviceAccountName: 'lockwarden', containers } };
}
