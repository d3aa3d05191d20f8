/** Renders the manifests like `kubectl apply -k`, and applies them object by object. */
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

import type { KubeClient, KubeResponse } from '../../../src/kube-client/client.ts';
import { requestToken } from '../../../src/kube-client/login/identity.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import type { ControlPlane } from '../../../src/sandbox/control-plane.ts';
import { formatKubeconfig } from '../../../src/sandbox/kubeconfig.ts';
import { objectsIn, rendered } from '../../../tools/render.ts';
import { failureOf } from '../../support/kube-client/cluster.ts';
import { bindClusterRole, clientFor, nameOf } from './requests.ts';

const manifests = fileURLToPath(new URL('../../../manifests', import.meta.url));

/** The objects of a folder below `manifests`, in the order in which they are rendered. */
export async function objectsOf(folder: string): Promise<readonly JsonObject[]> {
  return objectsIn(await rendered(join(manifests, folder)));
}

/** `Kind/name`. */
export function describeObject(object: JsonObject): string {
  return `${textAt(object, 'kind')}/${nameOf(object)}`;
}

/** Writes a kubeconfig with a token of lockwarden's ServiceAccount, and returns its path. */
export async function kubeconfigOfServiceAccount(
  { kubeconfig, server, authority }: ControlPlane,
  client: KubeClient,
): Promise<string> {
  const account = { namespace: 'lockwarden-system', name: 'lockwarden' };
  const token = await requestToken(client, account, { pod: null, expirationSeconds: 3_600 });
  const path = join(dirname(kubeconfig), 'service-account-kubeconfig');
  await writeFile(path, formatKubeconfig({ name: 'lockwarden', server, authority, user: { token } }), {
    mode: 0o600,
  });
  return path;
}

/**
 * A client with the identity of the namespace controller, which does not run here. Unlike an administrator, it may delete the
 * heartbeat.
 */
export async function namespaceController(
  { kubeconfig, server, authority }: ControlPlane,
  client: KubeClient,
): Promise<KubeClient> {
  const account = { namespace: 'kube-system', name: 'namespace-controller' };
  const { name, namespace } = account;
  const path = `/api/v1/namespaces/${namespace}/serviceaccounts`;
  await failureOf(client.request({ method: 'POST', path, body: { metadata: { name } } }));
  await failureOf(bindClusterRole(client, { name }, 'cluster-admin', account));
  const token = await requestToken(client, account, { pod: null, expirationSeconds: 3_600 });
  const file = join(dirname(kubeconfig), 'namespace-controller-kubeconfig');
  await writeFile(file, formatKubeconfig({ name, server, authority, user: { token } }), { mode: 0o600 });
  return clientFor(file);
}

/** Writes objects of any kind that the API server serves, like kubectl. */
export class Applier {
  readonly #client: KubeClient;

  constructor(client: KubeClient) {
    this.#client = client;
  }

  /** Server-side apply. @throws KubeError; `not-found` if the kind or the namespace does not exist */
  async apply(object: JsonObject, query: Readonly<Record<string, string>> = {}): Promise<KubeResponse> {
    return this.#client.request({
      method: 'PATCH',
      path: await this.#pathOf(object),
      query: { fieldManager: 'kubectl', force: 'true', fieldValidation: 'Strict', ...query },
      contentType: 'application/apply-patch+yaml',
      body: object,
    });
  }

  /** @throws KubeError */
  async get(object: JsonObject): Promise<KubeResponse> {
    return this.#client.request({ method: 'GET', path: await this.#pathOf(object) });
  }

  /** @throws KubeError */
  async delete(object: JsonObject): Promise<void> {
    await this.#client.request({ method: 'DELETE', path: await this.#pathOf(object) });
  }

  async #pathOf(object: JsonObject): Promise<string> {
    const apiVersion = textAt(object, 'apiVersion');
    const group = `${apiVersion.includes('/') ? '/apis' : '/api'}/${apiVersion}`;
    const { body } = await this.#client.request({ method: 'GET', path: group });
    const kind = textAt(object, 'kind');
    const found = listAt(body, 'resources').find(
      (each) => textAt(each, 'kind') === kind && !textAt(each, 'name').includes('/'),
    );
    if (found === undefined) throw new Error(`the API server does not serve ${kind} of ${apiVersion}`);
    const metadata = objectAt(object, 'metadata');
    const isNamespaced = objectAt({ found }, 'found')['namespaced'] === true;
    const scope = isNamespaced ? `/namespaces/${textAt(metadata, 'namespace')}` : '';
    return `${group}${scope}/${textAt(found, 'name')}/${textAt(metadata, 'name')}`;
  }
}

/** `lockwarden-limits` for replicas with a `--webhook-url` on that host, as docs/reference/security.md describes. */
export function limitsForHost(objects: readonly JsonObject[], host: string): JsonObject {
  const limits = objects.find(
    (each) => describeObject(each) === 'ValidatingAdmissionPolicy/lockwarden-limits',
  );
  const variables = listAt(limits, 'spec', 'variables').map((each) =>
    textAt(each, 'name') === 'ownHosts' ? { name: 'ownHosts', expression: `['${host}']` } : each,
  );
  return { ...limits, spec: { ...objectAt(limits, 'spec'), variables } };
}
