import { describe, expect, it } from 'vitest';
import { objectPath } from '../../../../../src/kube-client/paths.ts';
import {
  ownBindingLocation,
  findOwnNamespace,
  tryOwnNamespace,
  requireOwnNamespace,
} from '../../../../../src/inspect/cluster/reading/own-namespace.ts';
import { webhooksForPolicies } from '../../../../../src/inspect/admission/webhooks.ts';
import { PolicyStore } from '../../../../../src/policy/store.ts';
import {
  failure,
  kubeconfigText,
  startFakeApiServer,
} from '../../../../support/kube-client/fake-api-server.ts';
import { clusterPerTest, type Cluster } from '../../../../support/inspect/cluster.ts';
import { temporaryFiles } from '../../../../support/commands/files.ts';
import { ownWebhookConfigurationApiPath } from '../../../../support/paths.ts';

let cluster: Cluster;
const { fileOf } = temporaryFiles();
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  const subjects = [
    { kind: 'Group', name: 'operators' },
    { kind: 'ServiceAccount', name: 'lockwarden', namespace: 'platform' },
  ];
  cluster.objects.set(objectPath(ownBindingLocation), { subjects });
  const clientConfig = { url: 'https://localhost' };
  const webhooks = webhooksForPolicies(new PolicyStore('outside'), 'outside').map((each) => ({
    ...each,
    clientConfig,
  }));
  cluster.objects.set(ownWebhookConfigurationApiPath, { webhooks });
});

describe('lockwarden’s namespace', () => {
  it('is that of its ServiceAccount', async () =>
    expect(await findOwnNamespace(cluster.server.client)).toBe('platform'));

  it('is that of its Service after a second installation has taken the binding', async () => {
    cluster.objects.set('/api/v1/namespaces/first', {});
    cluster.objects.set(ownWebhookConfigurationApiPath, {
      webhooks: [{ clientConfig: { service: { namespace: 'first' } } }],
    });
    expect(await findOwnNamespace(cluster.server.client)).toBe('first');
  });

  it('is that of the canary if the binding is missing or may not be read', async () => {
    cluster.forbidden.add(objectPath(ownBindingLocation));
    expect(await findOwnNamespace(cluster.server.client)).toBe('outside');
    cluster.forbidden.clear();
    cluster.objects.delete(objectPath(ownBindingLocation));
    expect(await findOwnNamespace(cluster.server.client)).toBe('outside');
  });

  it('stays that of the first installation, so that `suspend` reaches the replicas that are called', async () => {
    const { client } = cluster.server;
    cluster.objects.set('/api/v1/namespaces/outside', {});
    expect(await findOwnNamespace(client)).toBe('outside');
    await requireOwnNamespace(client, 'outside');
    await expect(requireOwnNamespace(client, 'platform')).rejects.toThrow('installed in `outside`');
  });

  it('is not known without an installation or a kubeconfig', async () => {
    cluster.objects.clear();
    expect(await tryOwnNamespace({ kubeconfig })).toBeNull();
    expect(await tryOwnNamespace({ kubeconfig: `${kubeconfig}-missing` })).toBeNull();
  });

  it('is not guessed while the API server fails', async () => {
    const server = await startFakeApiServer();
    const found = tryOwnNamespace({ kubeconfig: fileOf(kubeconfigText(server.url), 'failing') });
    (await server.next()).reply(500, failure(500, 'InternalError'));
    await expect(found).rejects.toMatchObject({ kind: 'server-error' });
    await server.close();
  });
});
