/** What the commands say about ConfigMap and Endpoints locks if the component leases-only is installed. */
import { expect, it, vi } from 'vitest';
import { runExplainCommand } from '../../../src/commands/explain/explain.ts';
import { olderLockWarnings } from '../../../src/commands/install/older-locks.ts';
import { runLocksCommand } from '../../../src/commands/locks/locks.ts';
import { runPreflightCommand } from '../../../src/extras/preflight/preflight/preflight.ts';
import { runStatusCommand } from '../../../src/commands/status/status.ts';
import { leaderAnnotation } from '../../../src/core/locks/annotation.ts';
import type { JsonObject } from '../../../src/general/json.ts';
import { kubeconfigOf, withKubeClient } from '../../../src/inspect/cluster/reading/connect.ts';
import { apiVersion } from '../../../src/policy/api.ts';
import { systemClock } from '../../../src/runtime/clock.ts';
import { formatRfc3339Seconds } from '../../../src/text/print/words.ts';
import { ownWebhookConfigurationApiPath } from '../../support/paths.ts';
import { patience } from '../../support/patience.ts';
import { clusterPerTest, type Cluster } from '../../support/inspect/cluster.ts';
import { install, metadataOf, ownNamespace } from '../../support/inspect/installed.ts';
import { hourMs, t0 } from '../../support/inspect/leases.ts';
import { resultOf } from '../../support/commands/io.ts';
import { runDiagnoseCommand } from '../../../src/extras/diagnosis/command/diagnose.ts';
import { emptySummary, summaryConfigMapRef, summaryDataKey } from '../../../src/features/summary/summary.ts';
import { objectPath } from '../../../src/kube-client/paths.ts';
import { renderProtectionBanner } from '../../../src/extras/live-page/banner.ts';
import { shownProtectionOf } from '../../../src/extras/live-page/live-locks.ts';
import { assessCluster } from '../../../src/inspect/cluster/checks/assessment.ts';
import { readClusterSnapshot } from '../../../src/inspect/cluster/reading/read-cluster.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster, true);
  cluster.objects.set('/api/v1/namespaces/team', { metadata: metadataOf('team') });
  store('endpoints', [olderLock('left', hourMs), olderLock('unstamped', 48 * hourMs, false)]);
});
const common = { kubeconfig, lockwardenNamespace: ownNamespace, output: 'table' } as const;

function olderLock(name: string, renewedAgoMs: number, isStamped = true): JsonObject {
  const time = formatRfc3339Seconds(t0 - renewedAgoMs);
  const record = { holderIdentity: 'a', leaseDurationSeconds: 15, acquireTime: time, renewTime: time };
  const fieldsV1 = { 'f:metadata': { 'f:annotations': { [`f:${leaderAnnotation}`]: {} } } };
  const managedFields = isStamped
    ? [{ manager: 'app', operation: 'Update', apiVersion: 'v1', time, fieldsV1 }]
    : [];
  const annotations = { [leaderAnnotation]: JSON.stringify(record) };
  return { metadata: { ...metadataOf(name), namespace: 'team', annotations, managedFields } };
}

function store(resource: string, locks: readonly JsonObject[]): void {
  cluster.lists.set(`/api/v1/namespaces/team/${resource}`, locks);
}

const useConfigMap = (): void => store('configmaps', [olderLock('orders', 3_000)]);
const flat = ({ text }: { readonly text: string }): string => text.replaceAll(/\s+/g, ' ');

const status = async () =>
  flat(
    await resultOf((io) =>
      runStatusCommand({ ...common, namespace: ownNamespace, wait: false, timeout: '1s' }, io),
    ),
  );
const locks = async () =>
  flat(
    await resultOf((io) =>
      runLocksCommand({ ...common, allNamespaces: true, watch: false, sortBy: 'name' }, io),
    ),
  );
const explain = async (lock: string) =>
  flat(await resultOf((io) => runExplainCommand({ ...common, lock }, io)));

async function banner(): Promise<string> {
  const { snapshot } = await withKubeClient(kubeconfigOf({ kubeconfig }), (client) =>
    readClusterSnapshot({ client, clock: systemClock(), ownNamespace, namespace: null }),
  );
  return renderProtectionBanner(shownProtectionOf(snapshot, assessCluster(snapshot)));
}

async function preflight(): Promise<string> {
  const interrupted = async () => {
    await vi.waitUntil(() => cluster.watches.size === 3, patience);
  };
  return flat(await resultOf((io) => runPreflightCommand({ ...common, for: '1m' }, io), { interrupted }));
}

function warnings(components: readonly string[], before: readonly string[] = []): Promise<readonly string[]> {
  return withKubeClient(kubeconfigOf({ kubeconfig }), (client) =>
    olderLockWarnings({ client, clock: systemClock(), ownNamespace }, components, before),
  );
}

it('stays quiet about leftovers, also without stamps', async () => {
  for (const text of [await status(), await locks(), await banner()])
    expect(text).not.toMatch(/leases-only|does not protect|can be stolen/);
  expect(await warnings(['leases-only'])).toEqual([]);
});

it('names a lock that is in use', async () => {
  useConfigMap();
  expect(await status()).toMatch(
    /^Protected.* does not protect 1 other lock.* 1 in use and not protected, because .*: configmap\/team\/orders /,
  );
  expect(await locks()).toContain(
    'configmap/team/orders can be stolen: this installation protects only Leases',
  );
  expect(await locks()).toContain('Not checked: the renewals of ConfigMap and Endpoints locks');
  expect(await warnings(['leases-only'])).toEqual([
    'Warning: configmap/team/orders is in use, and leases-only does not protect it',
  ]);
  expect(await preflight()).toMatch(/configmap\/team\/orders .*? not checked .*protects only Leases/);
});

it('says on the page why such a lock is not protected', async () => {
  useConfigMap();
  expect(await banner()).toMatch(
    /1 ConfigMap or Endpoints lock is in use and not protected, because .*leases-only/,
  );
});

it('counts it among the locks that can be stolen, in every command', async () => {
  useConfigMap();
  cluster.leases('team', { observed: { holder: 'b' } });
  const spec = { match: { names: ['observed'] }, enforcement: 'Audit' };
  const metadata = { ...metadataOf('audit'), generation: 1 };
  cluster.lists.set(`/apis/${apiVersion}/clusterlockpolicies`, [{ metadata, spec }]);
  expect(await locks()).toMatch(/^2 of \d locks can be stolen/);
  for (const text of [await status(), await banner()]) expect(text).toContain('2 locks can be stolen');
});

it('says none of that in the default installation', async () => {
  useConfigMap();
  install(cluster);
  for (const text of [
    await status(),
    await locks(),
    await explain('configmap/team/orders'),
    await preflight(),
  ])
    expect(text).not.toContain('leases-only');
  expect(await warnings([])).toEqual([]);
});

it('explains that no policy can help', async () => {
  useConfigMap();
  const text = await explain('configmap/team/orders');
  expect(text).toMatch(/^configmap\/team\/orders is not protected: .* only Leases.* No policy changes that/);
  expect(text).not.toContain('docs/policies.md');
});

it('warns that the holder of a dual lock can be unseated', async () => {
  cluster.leases('team', { orders: { holder: 'a' } });
  expect(await explain('lease/team/orders')).not.toContain('step down');
  useConfigMap();
  expect(await explain('lease/team/orders')).toMatch(/also holds configmap\/team\/orders.* step down/);
});

it('diagnose does not count the time of such replicas as seen', async () => {
  useConfigMap();
  const diagnose = async (mode: object) => {
    const fromMs = t0 - 2 * hourMs;
    const toMs = t0 + hourMs;
    const state = { hasEnded: true, isWatching: true, isLogging: true, ...mode };
    const runs = [{ id: 'a@1', replica: 'a', batch: 1, fromMs, savedMs: toMs, aliveMs: toMs, ...state }];
    const data = {
      [summaryDataKey]: JSON.stringify({ ...emptySummary(), watched: [{ fromMs, toMs }], runs }),
    };
    cluster.objects.set(objectPath(summaryConfigMapRef(ownNamespace)), { data });
    const options = {
      ...common,
      log: [],
      auditLog: [],
      allNamespaces: false,
      since: '1h',
      output: 'text',
    } as const;
    return flat(await resultOf((io) => runDiagnoseCommand(options, io)));
  };
  expect(await diagnose({})).toContain('Seen: all of');
  expect(await diagnose({ isLeasesOnly: true })).toMatch(
    /Seen: only single records .* leases-only was installed/,
  );
});

it('claims nothing to a user who may not read the webhook configuration', async () => {
  useConfigMap();
  cluster.forbidden.add(ownWebhookConfigurationApiPath);
  expect(await explain('configmap/team/orders')).toMatch(/^Protection is not known: /);
  expect(await locks()).not.toMatch(/\d protected/);
  const text = await preflight();
  expect(text).toMatch(/may not be checked .*the component leases-only excludes them/);
  expect(text).not.toContain(' fine ');
});

it('install says what it could not search, and what a removal of the component gives back', async () => {
  cluster.forbidden.add('/api/v1/configmaps');
  expect((await warnings(['leases-only'])).join()).toMatch(/^Warning: ConfigMaps could not be searched/);
  expect((await warnings([], ['leases-only'])).join()).toContain(
    'may again read and intercept all ConfigMaps',
  );
});
