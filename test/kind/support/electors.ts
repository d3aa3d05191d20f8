/** Manifests of client-go and controller-runtime candidates that use pod-bound ServiceAccount tokens, as controllers do. */
import { expect, vi } from 'vitest';
import { textAt, type JsonObject } from '../../../src/general/json.ts';
import type { KindCluster } from './cluster.ts';

const securityContext = {
  runAsNonRoot: true,
  allowPrivilegeEscalation: false,
  capabilities: { drop: ['ALL'] },
  seccompProfile: { type: 'RuntimeDefault' },
};

/**
 * A namespace, a Deployment of candidates, and their RBAC rules. With `isUnique`, each process has its own identity. With `isManager`,
 * they are managers of controller-runtime.
 */
export function candidates(
  namespace: string,
  name: string,
  image: string,
  {
    isUnique = false,
    isManager = false,
    hostNetwork = false,
    replicas = 3,
    flags = [] as readonly string[],
  } = {},
): readonly JsonObject[] {
  const metadata = { name, namespace };
  const args = [
    `--namespace=${namespace}`,
    `--name=${name}`,
    '--identity=$(POD_NAME)',
    `--unique=${String(isUnique)}`,
    ...flags,
  ];
  const container = {
    name: 'elector',
    image,
    imagePullPolicy: 'Never',
    ...(isManager ? { command: ['/manager', `--name=${name}`, ...flags] } : { args }),
    env: [{ name: 'POD_NAME', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }],
    resources: { requests: { cpu: '10m', memory: '16Mi' } },
    securityContext,
  };
  const labels = { app: name };
  return [
    {
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: {
        name: namespace,
        labels: { 'pod-security.kubernetes.io/enforce': hostNetwork ? 'privileged' : 'restricted' },
      },
    },
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
    {
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'Role',
      metadata,
      rules: [
        {
          apiGroups: ['coordination.k8s.io'],
          resources: ['leases'],
          verbs: ['get', 'create', 'update', 'patch'],
        },
      ],
    },
    {
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'RoleBinding',
      metadata,
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name },
      subjects: [{ kind: 'ServiceAccount', name, namespace }],
    },
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata,
      spec: {
        replicas,
        selector: { matchLabels: labels },
        template: {
          metadata: { labels },
          spec: {
            serviceAccountName: name,
            hostNetwork,
            terminationGracePeriodSeconds: 5,
            securityContext: { runAsUser: 65532 },
            containers: [container],
          },
        },
      },
    },
  ];
}

/** A pod that uses the candidates' ServiceAccount to make itself the holder, and prints the response. It can run another `command`. */
export function rogue(
  namespace: string,
  name: string,
  image: string,
  command?: readonly string[],
): JsonObject {
  const program = `
    const { readFileSync } = require('node:fs');
    const folder = '/var/run/secrets/kubernetes.io/serviceaccount';
    const request = require('node:https').request({
      host: process.env.KUBERNETES_SERVICE_HOST,
      port: process.env.KUBERNETES_SERVICE_PORT,
      ca: readFileSync(folder + '/ca.crt'),
      method: 'PATCH',
      path: '/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/${name}',
      headers: {
        authorization: 'Bearer ' + readFileSync(folder + '/token', 'utf8'),
        'content-type': 'application/merge-patch+json',
      },
    }, (response) => {
      let text = '';
      response.on('data', (chunk) => { text += chunk; });
      response.on('end', () => { console.log(JSON.stringify({ status: response.statusCode, text })); });
    });
    request.end(JSON.stringify({ spec: { holderIdentity: 'rogue' } }));
  `;
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'rogue', namespace },
    spec: {
      serviceAccountName: name,
      restartPolicy: 'Never',
      securityContext: { runAsUser: 65532 },
      containers: [
        {
          name: 'rogue',
          image,
          imagePullPolicy: 'Never',
          command: command ?? ['node', '-e', program],
          securityContext,
        },
      ],
    },
  };
}

/** An additional candidate that treats every lease as expired after `impatience`, which is rounded down to whole seconds. */
export function impatient(namespace: string, name: string, image: string, impatience = '1s'): JsonObject {
  const identity = '--identity=impatient';
  const args = [
    `--namespace=${namespace}`,
    `--name=${name}`,
    identity,
    '--retry-period=500ms',
    `--impatience=${impatience}`,
  ];
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'impatient', namespace },
    spec: {
      serviceAccountName: name,
      restartPolicy: 'Never',
      securityContext: { runAsUser: 65532 },
      containers: [{ name: 'elector', image, imagePullPolicy: 'Never', args, securityContext }],
    },
  };
}

/** The holder, or an empty string if the lock is free or does not exist yet. */
export async function currentHolder(cluster: KindCluster, namespace: string, name: string): Promise<string> {
  try {
    return textAt(await cluster.spec(namespace, name), 'holderIdentity');
  } catch {
    return '';
  }
}

export interface Lock {
  readonly namespace: string;
  readonly name: string;
}

/**
 * Resolves to the holder, just after it has renewed. Stop a leader then if its release matters: client-go's release can conflict with a
 * renewal that is under way, and it does not try again.
 */
export async function holderAfterRenewal(cluster: KindCluster, { namespace, name }: Lock): Promise<string> {
  const polling = { timeout: 120_000, interval: 100 };
  const read = (): Promise<JsonObject> => cluster.spec(namespace, name);
  const before = await vi.waitFor(read, polling);
  return vi.waitFor(async () => {
    const spec = await read();
    // client-go's first renewal follows its takeover at once, and does not count.
    expect(renewedAt(spec) - renewedAt(before), name).toBeGreaterThan(1_000);
    return textAt(spec, 'holderIdentity');
  }, polling);
}

function renewedAt(spec: JsonObject): number {
  return Date.parse(textAt(spec, 'renewTime'));
}
