import { describe, expect, it, vi } from 'vitest';
import { objectPath } from '../../../src/kube-client/paths.ts';
import { ownBindingLocation } from '../../../src/inspect/cluster/own-namespace.ts';
import { webhooksForPolicies } from '../../../src/inspect/admission/webhooks.ts';
import { PolicyStore } from '../../../src/policy/store.ts';
import { deployOptionsOf } from '../../../tools/deploy/flags.ts';
import { chooseNamespace } from '../../../tools/deploy/namespace.ts';
import { prometheusPatches, pullSecretPatches } from '../../../tools/deploy/patches.ts';
import { prometheusWarnings } from '../../../tools/deploy/prometheus.ts';
import { choosePullSecrets } from '../../../tools/deploy/pull-secret.ts';
import { memoryClient } from '../../unit/kube-client/support/memory-client.ts';
import { clusterPerTest, type Cluster } from '../../unit/inspect/support/cluster.ts';
import { ownWebhookConfigurationApiPath } from '../../support/paths.ts';

describe('the flags of `npm run deploy`', () => {
  it('name the repository in a registry, and order the components', () =>
    expect(
      deployOptionsOf(
        '--registry registry.example:5000/team/ --component read-api host-network --audit-only'.split(' '),
      ),
    ).toMatchObject({
      repository: 'registry.example:5000/team/lockwarden',
      context: null,
      components: ['audit-only', 'host-network', 'read-api'],
    }));

  it('add the ServiceMonitor to the alerts, once', () =>
    expect(deployOptionsOf('--kind --component service-monitor monitoring'.split(' ')).components).toEqual([
      '../monitoring',
      'service-monitor',
    ]));

  it('use the context of a kind cluster, whatever the current one is', () => {
    expect(deployOptionsOf(['--kind'])).toMatchObject({ kind: 'kind', context: 'kind-kind' });
    expect(deployOptionsOf(['--kind', 'lab'])).toMatchObject({ kind: 'lab', context: 'kind-lab' });
  });

  it.each([
    ['--print', 'give --registry'],
    ['--kind --registry a.example', 'cannot be used with'],
    ['--registry https://a.example', 'without a tag'],
    ['--registry a.example/lockwarden:1', 'without a tag'],
    ['--kind --component fence', 'Allowed choices'],
    ['--kind --pull-secret user:password', 'name of a Secret'],
    ['--kind -n Team', 'name of a namespace'],
  ])('reject `%s`', (line, message) => {
    const written = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
    expect(() => deployOptionsOf(line.split(' '))).toThrow(message);
    written.mockRestore();
  });
});

describe('the namespace of `npm run deploy`', () => {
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

describe('the pull secrets of `npm run deploy`', () => {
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

describe('the Prometheus of `npm run deploy`', () => {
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
