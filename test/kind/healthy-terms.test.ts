/**
 * `ReleaseSilent` with unmodified client-go leaders behind fences. Each leader renews on time until its pod is deleted, so its lock must not
 * be released before that. `LOCKWARDEN_TERMS` sets the number of terms: 100 take about five minutes.
 */
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { metadataNameOf } from '../../src/webhook/registration/admission-paths.ts';
import { fenceObjects } from '../../src/extras/fences/objects.ts';
import { listAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { run } from '../../tools/kind/engine.ts';
import { gapsMax } from '../../src/extras/failover/rhythm.ts';
import { Applier } from '../integration/support/manifests.ts';
import { KindCluster, ownNamespace } from './support/cluster.ts';
import { candidates, currentHolder } from './support/electors.ts';
import { admissionCollectionPathOf } from '../support/paths.ts';

const terms = Number(process.env['LOCKWARDEN_TERMS'] ?? 6);
const namespace = 'healthy-terms';
const locks = ['a', 'b', 'c', 'd', 'e', 'f'].slice(0, Math.ceil(terms / 3)).map((each) => `steady-${each}`);
/** LIMIT: the rhythm is known after six seconds, so half of a term is spent before that and half after it. */
const termMs = 12_000;
/** LIMIT: client-go renews every two seconds. After a gap of three, the release still comes five seconds before the expiry. */
const steadyGapMaxMs = 3_000;
const polling = { timeout: 120_000, interval: 500 };

const fences = locks.flatMap((lock) =>
  fenceObjects(
    {
      name: lock,
      namespace,
      lock,
      candidates: { serviceAccount: lock },
      writes: [{ resources: ['configmaps'], namespaces: [namespace] }],
    },
    'lockwarden-system',
  ),
);

let cluster: KindCluster;

beforeAll(async () => {
  cluster = await KindCluster.open();
  const options = { isUnique: true, replicas: 2, flags: ['--release-on-cancel'] };
  const objects: JsonObject[] = [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: namespace } },
    {
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'RoleBinding',
      metadata: { name: 'lockwarden-failover', namespace },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'lockwarden-failover' },
      subjects: [{ kind: 'ServiceAccount', name: 'lockwarden', namespace: ownNamespace }],
    },
    {
      apiVersion: 'lockwarden.dev/v1alpha1',
      kind: 'LockPolicy',
      metadata: { name: 'silent', namespace },
      spec: { deadHolder: { action: 'ReleaseSilent' } },
    },
    ...fences,
    ...locks.flatMap((lock) => candidates(namespace, lock, cluster.state.images.elector, options)),
  ];
  const applier = new Applier(cluster.client);
  for (const object of objects) await applier.apply(object);
});

afterAll(async () => {
  for (const object of fences.toReversed())
    await cluster.client.request({
      method: 'DELETE',
      path: `${admissionCollectionPathOf(object)}/${metadataNameOf(object)}`,
    });
  await cluster.kubectl('delete', 'namespace', namespace, '--ignore-not-found', '--timeout=3m');
  cluster.close();
});

function nextHolder(lock: string, after: string): Promise<string> {
  return vi.waitFor(async () => {
    const holder = await currentHolder(cluster, namespace, lock);
    if (holder === '' || holder === after) throw new Error(`${lock} has no new holder`);
    return holder;
  }, polling);
}

function podPath(holder: string): string {
  return `/api/v1/namespaces/${namespace}/pods/${holder.split('_')[0] ?? ''}`;
}

const releases = (since: Date) => logged('lock released for its dead holder', since);

async function logged(message: string, since: Date): Promise<readonly JsonObject[]> {
  const lines = await cluster.logged(message);
  return lines.filter(
    (line) => textAt(line, 'lock').includes(`/${namespace}/`) && new Date(textAt(line, 'time')) >= since,
  );
}

/** Starting pods can delay a renewal. While that is among the last ones, lockwarden rightly waits longer, or lets the lease expire. */
async function untilSteady(lock: string): Promise<void> {
  const renewals = new Set<number>();
  await vi.waitFor(
    async () => {
      renewals.add(Date.parse(textAt(await cluster.spec(namespace, lock), 'renewTime')));
      const times = [...renewals].slice(-gapsMax - 1);
      const gapsMs = times.slice(1).map((ms, index) => ms - times[index]!);
      expect(
        gapsMs.filter((ms) => ms < steadyGapMaxMs),
        gapsMs.join(' '),
      ).toHaveLength(gapsMax);
    },
    { ...polling, timeout: 180_000 },
  );
}

/** Stops the holder's process on its node. */
async function freeze(holder: string): Promise<void> {
  const pod = await cluster.get(podPath(holder));
  const [status] = listAt(pod, 'status', 'containerStatuses');
  const id = textAt(status, 'containerID').replace('containerd://', '');
  const script = `kill -STOP $(cat $(find /sys/fs/cgroup -path '*${id}*' -name cgroup.procs | head -n 1))`;
  const env = { ...process.env, ...cluster.state.env };
  await run('docker', ['exec', textAt(pod, 'spec', 'nodeName'), 'sh', '-c', script], env);
}

// It mostly waits. test/simulation/extras/failover/failover.test.ts has healthy and frozen leaders too.
test(
  'no leader that renews on time is released, and a frozen one is',
  // LIMIT: a term and the start of a pod take up to a minute on a busy machine.
  { tags: 'trial', timeout: 360_000 + (terms / locks.length) * 60_000 },
  async () => {
    const startedAt = new Date();
    const interrupted: string[] = [];
    const deletedAt = new Map<string, Date>();
    let begun = 0;
    const lead = async (lock: string): Promise<string> => {
      let holder = await nextHolder(lock, '');
      while (begun < terms) {
        begun += 1;
        await sleep(termMs);
        if ((await currentHolder(cluster, namespace, lock)) !== holder) interrupted.push(holder);
        deletedAt.set(holder, new Date());
        await cluster.client.request({ method: 'DELETE', path: podPath(holder) });
        holder = await nextHolder(lock, holder);
      }
      return holder;
    };
    const [holder = ''] = await Promise.all(locks.map(lead));
    // client-go tries only once to step down. If that fails, the process ends as the holder, and its lock is rightly released.
    const released = await releases(startedAt);
    const wrong = released.filter(
      (line) => new Date(textAt(line, 'time')) < (deletedAt.get(textAt(line, 'holder')) ?? new Date()),
    );
    const refused = (await cluster.rejections()).filter((line) => line['namespace'] === namespace);
    expect({ interrupted, wrong, refused }, JSON.stringify([...wrong, ...refused])).toEqual({
      interrupted: [],
      wrong: [],
      refused: [],
    });
    const frozenAfter = new Date();

    // The same set-up does release, so the terms above were not spared by a missing permission or fence.
    await untilSteady(locks[0] ?? '');
    await freeze(holder);
    await vi
      .waitFor(async () => expect(await releases(frozenAfter)).toMatchObject([{ holder, proof: 'Silent' }]), {
        ...polling,
        timeout: 30_000,
      })
      .catch(async (cause: unknown) => {
        throw new Error(
          `no release: ${JSON.stringify(await logged('silent holder not released', frozenAfter))}`,
          { cause },
        );
      });
    console.log(
      JSON.stringify({ terms, releasedAfterDeletion: released, frozen: await releases(frozenAfter) }),
    );
  },
);
