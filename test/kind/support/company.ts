/** What a company puts around a cluster: an injector of privileged containers, and a proxy with a certificate from an intermediate CA. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer, type TLSSocket } from 'node:tls';
import type { JsonObject } from '../../../src/general/json.ts';
import { altNames, authority, leaf, type generalName } from '../../support/chains.ts';

/** The days count from a date in the past, and real clients go by today's. */
const days = [0, 36_500] as const;
const issuing = authority('issuing', authority('root', null, { days }), { days });
const base64 = (text: string): string => Buffer.from(text).toString('base64');

function serving(name: Parameters<typeof generalName>[0]): { readonly cert: string; readonly key: string } {
  const { pem, key } = leaf(issuing, { days, extensions: [altNames(name)] });
  return { cert: pem + issuing.pem, key: key.export({ type: 'pkcs8', format: 'pem' }) };
}

export interface CompanyProxy {
  /** Trusts the intermediate CA, and does not have its root. */
  readonly kubeconfig: string;
  readonly close: () => void;
}

/** It ends TLS, so the user logs in with a token. All bytes pass unchanged, also those of a port-forward. */
export async function startProxy(server: string, ca: Buffer, token: string): Promise<CompanyProxy> {
  const { hostname: host, port } = new URL(server);
  const sockets = new Set<TLSSocket>();
  const proxy = createServer(serving({ iPAddress: '127.0.0.1' }), (front) => {
    const back = connect({ host, port: Number(port), ca });
    for (const [one, other] of [
      [front, back],
      [back, front],
    ] as const) {
      sockets.add(one);
      one
        .on('error', () => other.destroy())
        .on('close', () => sockets.delete(one))
        .pipe(other);
    }
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const cluster = {
    server: `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
    'certificate-authority-data': base64(issuing.pem),
  };
  return {
    kubeconfig: JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'company',
      contexts: [{ name: 'company', context: { cluster: 'company', user: 'company' } }],
      clusters: [{ name: 'company', cluster }],
      users: [{ name: 'company', user: { token } }],
    }),
    close: () => {
      proxy.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

/** As the makers' documentation has them, and on purpose not read from the manifests. */
export const optOuts = {
  labels: {
    'sidecar.istio.io/inject': 'false',
    'istio.io/dataplane-mode': 'none',
    'kuma.io/sidecar-injection': 'disabled',
    'admission.datadoghq.com/enabled': 'false',
    'instana-autotrace': 'false',
  },
  annotations: {
    'linkerd.io/inject': 'disabled',
    'consul.hashicorp.com/connect-inject': 'false',
    'dynatrace.com/inject': 'false',
    'instrumentation.opentelemetry.io/inject-dotnet': 'false',
    'instrumentation.opentelemetry.io/inject-java': 'false',
    'instrumentation.opentelemetry.io/inject-nodejs': 'false',
    'instrumentation.opentelemetry.io/inject-python': 'false',
  },
};

/** Stands for all those injectors at once, so it adds its container unless a pod has every key. */
const injectorProgram = `
const { cert, key, optOuts } = JSON.parse(process.env.SETTINGS);
require('https').createServer({ cert, key }, async (request, response) => {
  const { uid, object: { metadata, spec } } = (await require('stream/consumers').json(request)).request;
  const declines = Object.entries(optOuts).every(([part, keys]) =>
    Object.entries(keys).every(([name, value]) => metadata[part]?.[name] === value));
  const agent = { name: 'agent', image: spec.containers[0].image, securityContext: { privileged: true } };
  const patch = [{ op: 'add', path: '/spec/initContainers', value: [agent, ...(spec.initContainers ?? [])] }];
  const change = declines ? {} : { patchType: 'JSONPatch', patch: btoa(JSON.stringify(patch)) };
  response.setHeader('content-type', 'application/json');
  response.end(JSON.stringify({ apiVersion: 'admission.k8s.io/v1', kind: 'AdmissionReview', response: { uid, allowed: true, ...change } }));
}).listen(8443);
`;

/** The name of its namespace, and of each of its objects. */
export const injectorName = 'company-injector';

/** @param image one with `node` in its path */
export function injector(image: string): readonly JsonObject[] {
  const name = injectorName;
  const namespace = injectorName;
  const metadata = { name, namespace, labels: { app: name } };
  const container = {
    name,
    image,
    imagePullPolicy: 'Never',
    command: ['node', '--eval', injectorProgram],
    env: [{ name: 'SETTINGS', value: JSON.stringify({ ...serving(`${name}.${namespace}.svc`), optOuts }) }],
    readinessProbe: { tcpSocket: { port: 8443 }, periodSeconds: 1 },
  };
  const template = {
    metadata: { labels: metadata.labels },
    spec: { terminationGracePeriodSeconds: 1, containers: [container] },
  };
  const webhook = {
    name: 'injector.company.example',
    admissionReviewVersions: ['v1'],
    sideEffects: 'None',
    failurePolicy: 'Fail',
    clientConfig: { service: { name, namespace }, caBundle: base64(issuing.pem) },
    namespaceSelector: {
      matchExpressions: [
        { key: 'kubernetes.io/metadata.name', operator: 'NotIn', values: [namespace, 'kube-system'] },
      ],
    },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], resources: ['pods'], operations: ['CREATE'] }],
  };
  return [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name } },
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata,
      spec: { selector: { matchLabels: metadata.labels }, template },
    },
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata,
      spec: { selector: metadata.labels, ports: [{ port: 443, targetPort: 8443 }] },
    },
    {
      apiVersion: 'admissionregistration.k8s.io/v1',
      kind: 'MutatingWebhookConfiguration',
      metadata: { name },
      webhooks: [webhook],
    },
  ];
}
