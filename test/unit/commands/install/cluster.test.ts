import { describe, expect, it } from 'vitest';
import { objectPath } from '../../../../src/kube-client/paths.ts';
import { ownBindingLocation } from '../../../../src/inspect/cluster/reading/own-namespace.ts';
import { webhooksForPolicies } from '../../../../src/inspect/admission/webhooks.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import { chooseNamespace } from '../../../../src/commands/install/namespace.ts';
import { prometheusPatches, pullSecretPatches } from '../../../../src/commands/install/patches.ts';
import { prometheusWarnings } from '../../../../src/commands/install/prometheus.ts';
import { choosePullSecrets } from '../../../../src/commands/install/pull-secret.ts';
import { memoryClient } from '../../../support/kube-client/memory-client.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';

describe('the namespace of an installation', () => {
  let cluster: Cluster;
  clusterPerTest((started) => (cluster = started));
  const choose = (wanted: string | null): Promise<string> => chooseNamespace(cluster.server.client, wanted);

  it('is lockwarden-system, or one that nobody else uses', async () => {
    expect([await choose(null), await choose('guard')]).toEqual(['lockwarden-system', 'guard']);
    cluster.lists.set('/api/v1/namespaces/team/pods', [{}]);
    for (const used of ['team', 'default', 'kube-system'])
      await expect(choose(used)).rejects.toThrow('others use');
  });

  it('is that of the first of two installations, which so gets its permissions back', async () => {
    cluster.objects.set(objectPath(ownBindingLocation), {
      subjects: [{ kind: 'ServiceAccount', namespace: 'second' }],
    });
    cluster.objects.set(ownWebhookConfigurationApiPath, {
      webhooks: webhooksForPolicies(new PolicyStore('first'), 'first'),
    });
    cluster.objects.set('/api/v1/namespaces/first', {});
    expect([await choose(null), await choose('first')]).toEqual(['first', 'first']);
    await expect(choose('second')).rejects.toThrow('runs in `first`');
  });

  it('stays that of an existing installation', async () => {
    cluster.objects.set(objectPath(ownBindingLocation), {
      subjects: [{ kind: 'ServiceAccount', namespace: 'guard' }],
    });
    expect(await choose(null)).toBe('guard');
    await expect(choose('other')).rejects.toThrow('uninstall it');
  });
});

function clientWith(objects: Readonly<Record<string, object>>) {
  return memoryClient(({ url, reply }) =>
    reply(url.pathname in objects ? 200 : 404, objects[url.pathname] ?? {}),
  );
}

describe('the pull secrets of an installation', () => {
  const client = clientWith({
    '/api/v1/namespaces/own/secrets/registry': { type: 'kubernetes.io/dockerconfigjson' },
    '/api/v1/namespaces/own/secrets/generic': { type: 'Opaque' },
    '/apis/apps/v1/namespaces/own/deployments/lockwarden': {
      spec: { template: { spec: { imagePullSecrets: [{ name: 'earlier' }] } } },
    },
  });

  it('are the named one, or else those of the installation', async () => {
    expect(await choosePullSecrets(client, 'own', 'registry')).toEqual(['registry']);
    expect(await choosePullSecrets(client, 'own', null)).toEqual(['earlier']);
    expect(pullSecretPatches(await choosePullSecrets(client, 'new', null))).toEqual([]);
  });

  it('must be usable before anything is installed', async () => {
    await expect(choosePullSecrets(client, 'new', 'registry')).rejects.toThrow('does not exist');
    await expect(choosePullSecrets(client, 'own', 'generic')).rejects.toThrow('is not of the type');
  });
});

describe('the Prometheus of an installation', () => {
  const among = (...items: readonly object[]) =>
    prometheusPatches(clientWith({ '/apis/monitoring.coreos.com/v1/prometheuses': { items } }));

  it('is not guessed', async () =>
    expect([await prometheusPatches(clientWith({})), await among(), await among({}, {})]).toEqual([
      null,
      null,
      null,
    ]));

  it('gets the labels that it selects, and access to the metrics', async () =>
    expect(
      await among({
        metadata: { namespace: 'watch' },
        spec: { serviceMonitorSelector: {}, ruleSelector: { matchLabels: { release: 'a' } } },
      }),
    ).toMatchObject([
      { kind: 'PrometheusRule', value: { release: 'a' } },
      { kind: 'NetworkPolicy', value: { 'kubernetes.io/metadata.name': 'watch' } },
    ]));
});

describe('a Prometheus that would not read lockwarden', () => {
  const api = '/apis/monitoring.coreos.com/v1';
  const everything = { serviceMonitorSelector: {}, serviceMonitorNamespaceSelector: {} };
  const labelled = { ...everything, serviceMonitorNamespaceSelector: { matchLabels: { watched: 'yes' } } };
  const ofRelease = (release: string) => ({
    ...everything,
    serviceMonitorSelector: { matchExpressions: [{ key: 'release', operator: 'In', values: [release] }] },
  });
  const warningsFor = (
    specs: readonly object[],
    { namespace = 'watch', labels = {}, plural = 'servicemonitors' } = {},
  ) =>
    prometheusWarnings(
      clientWith({
        [`${api}/prometheuses`]: { items: specs.map((spec) => ({ metadata: { namespace }, spec })) },
        [`${api}/namespaces/own/${plural}/lockwarden`]: { metadata: { labels: { release: 'a' } } },
        '/api/v1/namespaces/own': { metadata: { labels } },
      }),
      'own',
    );

  it.each([
    [{ serviceMonitorSelector: {} }, 'no `serviceMonitorNamespaceSelector` selects the namespace `own`'],
    [labelled, 'no `serviceMonitorNamespaceSelector` selects the namespace `own`'],
    [ofRelease('b'), 'no `serviceMonitorSelector` selects its labels'],
    [{ serviceMonitorNamespaceSelector: {} }, 'no `serviceMonitorSelector` selects its labels'],
  ])('causes a warning: %j', async (spec, why) =>
    expect(await warningsFor([spec])).toEqual([expect.stringContaining(why)]),
  );

  it('causes a warning for the rules too', async () =>
    expect(await warningsFor([everything], { plural: 'prometheusrules' })).toEqual([
      expect.stringContaining('PrometheusRule, because no `ruleNamespaceSelector`'),
    ]));

  it('causes none if any Prometheus reads the object', async () =>
    expect([
      await warningsFor([ofRelease('b'), ofRelease('a')]),
      await warningsFor([labelled], { labels: { watched: 'yes' } }),
      await warningsFor([{ serviceMonitorSelector: {} }], { namespace: 'own' }),
    ]).toEqual([[], [], []]));
});
