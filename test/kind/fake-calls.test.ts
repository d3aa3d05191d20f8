/**
 * Two leaders were there before the last release was installed and upgraded. Neither a Job's deletion nor a standby that knows the key costs
 * them their locks, and `review` lists only the real attempts.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { listAt, textAt } from '../../src/general/json.ts';
import { run } from '../../tools/kind/engine.ts';
import { images } from '../../tools/kind/images.ts';
import { stateFolder } from '../../tools/kind/state.ts';
import { Applier } from '../integration/support/manifests.ts';
import { runLockwarden } from '../integration/support/serve-process.ts';
import { lastRelease } from '../support/releases.ts';
import { KindCluster, ownNamespace } from './support/cluster.ts';
import { candidates, holderAfterRenewal, rogue } from './support/electors.ts';
import { forger } from './support/forger.ts';
import { uninstall } from './support/lifecycle.ts';
import { last, loadLastRelease, present, repository, type Version } from './support/versions.ts';

const timeout = 900_000;
const lock = { namespace: 'fake-calls', name: 'orders' };
const cleaned = { namespace: 'first-day', name: 'billing' };

let cluster: KindCluster;

async function install({ checkout, tag }: Version): Promise<void> {
  const args = [join(checkout, 'bin/lockwarden.js'), 'install', `--node-image=${repository}:${tag}`];
  await run(process.execPath, args, { ...process.env, ...cluster.state.env });
  await cluster.untilRolledOut();
  await cluster.untilNoneTerminating();
}

async function lockwarden(...args: readonly string[]): Promise<unknown> {
  const result = await runLockwarden([...args, '--output=json', `--kubeconfig=${cluster.state.kubeconfig}`]);
  expect(result, result.stdout + result.stderr).toMatchObject({ code: 0 });
  return JSON.parse(result.stdout);
}

/** Starts the forger as another replica of the holder's Deployment, and resolves to its name. */
async function startForger(holder: string): Promise<string> {
  const pod = await cluster.get(`/api/v1/namespaces/${lock.namespace}/pods/${holder}`);
  const holderPod = { name: holder, uid: textAt(pod, 'metadata', 'uid') };
  const path = '-o=jsonpath={.items[*].status.podIP}';
  const replicas = (await cluster.kubectl('-n', ownNamespace, 'get', 'pods', path)).split(' ');
  const role = ['create', 'role', 'delete', '--verb=delete', '--resource=leases'];
  const binding = ['create', 'rolebinding', 'delete', '--role=delete'];
  await cluster.kubectl('-n', lock.namespace, ...role);
  await cluster.kubectl('-n', lock.namespace, ...binding, `--serviceaccount=${lock.namespace}:${lock.name}`);
  const name = holder.replace(/-\w+$/, '-zzzzz');
  const keyedPath = await cluster.kubectl(
    'get',
    'validatingwebhookconfiguration',
    'lockwarden',
    '-o=jsonpath={.webhooks[0].clientConfig.service.path}',
  );
  await new Applier(cluster.client).apply(
    forger(name, { ...lock, holderPod, replicas, keyedPath }, images.lockwarden),
  );
  return name;
}

/** Lets a Job with an account of its own delete the second lock. */
async function deleteByJob(): Promise<void> {
  const { namespace, name } = cleaned;
  await cluster.kubectl('-n', namespace, 'create', 'serviceaccount', 'cleanup');
  await cluster.kubectl('-n', namespace, 'create', 'role', 'cleanup', '--verb=delete', '--resource=leases');
  await cluster.kubectl(
    '-n',
    namespace,
    'create',
    'rolebinding',
    'cleanup',
    '--role=cleanup',
    `--serviceaccount=${namespace}:cleanup`,
  );
  const script = `
    const folder = '/var/run/secrets/kubernetes.io/serviceaccount/';
    const read = (file) => require('node:fs').readFileSync(folder + file, 'utf8');
    const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
    const path = '/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/${name}';
    const options = { host, port, path, method: 'DELETE', ca: read('ca.crt'), headers: { authorization: 'Bearer ' + read('token') } };
    require('node:https').request(options, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1)).end();`;
  const { spec } = rogue(namespace, 'cleanup', images.lockwarden, ['node', '-e', script]);
  const metadata = { namespace, name: 'cleanup' };
  await new Applier(cluster.client).apply({
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata,
    spec: { template: { spec } },
  });
  await cluster.kubectl('-n', namespace, 'wait', '--for=condition=Complete', '--timeout=2m', 'job/cleanup');
}

async function restartsIn(namespace: string, ...pods: readonly string[]): Promise<readonly string[]> {
  const counts = await cluster.kubectl(
    '-n',
    namespace,
    'get',
    'pods',
    ...pods,
    '-o=jsonpath={..containerStatuses[*].restartCount}',
  );
  return [...new Set(counts.split(' '))];
}

describe(`after an upgrade from ${lastRelease.name}`, { tags: 'trial' }, () => {
  beforeAll(async () => {
    cluster = await KindCluster.open();
    await loadLastRelease(cluster);
    await uninstall(cluster);
    for (const { namespace, name } of [lock, cleaned])
      for (const object of candidates(namespace, name, images.elector, { replicas: 2 }))
        await new Applier(cluster.client).apply(object);
  }, timeout);

  afterAll(async () => {
    await rm(last.checkout, { recursive: true, force: true });
    await cluster.kubectl('delete', 'namespace', lock.namespace, cleaned.namespace, '--ignore-not-found');
    await uninstall(cluster);
    await cluster.kubectl('apply', '-k', join(stateFolder, 'overlay'));
    await cluster.untilRolledOut();
    cluster.close();
  }, timeout);

  test('both leaders stay, and fake calls leave no record', { timeout }, async () => {
    const holder = await holderAfterRenewal(cluster, lock);
    const otherHolder = await holderAfterRenewal(cluster, cleaned);
    await install(last);
    await install(present);
    await lockwarden('status', '--wait', '--enforcing');
    await deleteByJob();
    const standby = await startForger(holder);

    await cluster.kubectl(
      '-n',
      lock.namespace,
      'wait',
      '--for=jsonpath={.status.phase}=Succeeded',
      '--timeout=2m',
      `pod/${standby}`,
    );
    const log = await cluster.log(lock.namespace, standby);
    const fake = Array.from({ length: 36 }, () => 200);
    expect(JSON.parse(log)).toEqual({ fake, take: 403, release: 403, recreate: 403 });
    expect(await holderAfterRenewal(cluster, lock)).toBe(holder);
    expect(await holderAfterRenewal(cluster, cleaned)).toBe(otherHolder);
    expect(await restartsIn(lock.namespace, holder)).toEqual(['0']);
    expect(await restartsIn(cleaned.namespace, otherHolder)).toEqual(['0']);
    expect(await restartsIn(ownNamespace)).toEqual(['0']);
    const ofJob = await lockwarden('review', '--cluster', '--since=30m', '-n', cleaned.namespace);
    expect(listAt(ofJob, 'rejections').map((each) => textAt(each, 'reason'))).toContain('LiveLockDeleted');

    const report = await lockwarden('review', '--cluster', '--since=30m', '-n', lock.namespace);
    const records = listAt(report, 'rejections').map(
      (each) => `${textAt(each, 'pod')} ${textAt(each, 'reason')}`,
    );
    expect(JSON.stringify(report)).toContain('KeyMissed');
    // The honest standby may also try while the lock is deleted.
    const isOfHonestStandby = (each: string): boolean =>
      /^orders-\S+ PrematureRecreation$/.test(each) && !each.startsWith(standby);
    const ofOthers = records.filter((each) => !isOfHonestStandby(each));
    expect(ofOthers.toSorted()).toEqual(
      ['ForeignRelease', 'LiveLockDeleted', 'PrematureRecreation', 'PrematureTakeover'].map(
        (each) => `${standby} ${each}`,
      ),
    );
  });
});
