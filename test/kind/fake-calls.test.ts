/** After an upgrade from the last release, a standby's fake calls cost a leader nothing, and `review` lists only its real attempts. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { listAt, textAt } from '../../src/core/locks/json.ts';
import { run } from '../../tools/kind/engine.ts';
import { images } from '../../tools/kind/images.ts';
import { stateFolder } from '../../tools/kind/state.ts';
import { Applier } from '../integration/support/manifests.ts';
import { runLockwarden } from '../integration/support/serve-process.ts';
import { lastRelease } from '../support/releases.ts';
import { KindCluster, ownNamespace } from './support/cluster.ts';
import { candidates, holderAfterRenewal } from './support/electors.ts';
import { forger } from './support/forger.ts';
import { uninstall } from './support/lifecycle.ts';
import { last, loadLastRelease, present, repository, type Version } from './support/versions.ts';

const timeout = 900_000;
const lock = { namespace: 'fake-calls', name: 'orders' };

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
  await new Applier(cluster.client).apply(forger(name, { ...lock, holderPod, replicas }, images.lockwarden));
  return name;
}

describe(`after an upgrade from ${lastRelease.name}`, { tags: 'trial' }, () => {
  beforeAll(async () => {
    cluster = await KindCluster.open();
    await loadLastRelease(cluster);
    await uninstall(cluster);
    for (const object of candidates(lock.namespace, lock.name, images.elector, { replicas: 2 }))
      await new Applier(cluster.client).apply(object);
  }, timeout);

  afterAll(async () => {
    await rm(last.checkout, { recursive: true, force: true });
    await cluster.kubectl('delete', 'namespace', lock.namespace, '--ignore-not-found');
    await uninstall(cluster);
    await cluster.kubectl('apply', '-k', join(stateFolder, 'overlay'));
    await cluster.untilRolledOut();
    cluster.close();
  }, timeout);

  test('fake calls help no standby, and leave no record', { timeout }, async () => {
    const holder = await holderAfterRenewal(cluster, lock);
    await install(last);
    await install(present);
    await lockwarden('status', '--wait', '--enforcing');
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
    const fake = Array.from({ length: 18 }, () => 200);
    expect(JSON.parse(log)).toEqual({ fake, take: 403, release: 403, recreate: 403 });
    expect(await holderAfterRenewal(cluster, lock)).toBe(holder);
    const restarts = '-o=jsonpath={.status.containerStatuses[0].restartCount}';
    expect(await cluster.kubectl('-n', lock.namespace, 'get', 'pod', holder, restarts)).toBe('0');

    const report = await lockwarden('review', '--cluster', '--since=30m', '-n', lock.namespace);
    const records = listAt(report, 'rejections').map(
      (each) => `${textAt(each, 'pod')} ${textAt(each, 'reason')}`,
    );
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
