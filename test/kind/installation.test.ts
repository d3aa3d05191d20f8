/** Tests a normal installation in a real cluster. Each test leaves the cluster as it found it. */
import { join } from 'node:path';

import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';

import { listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { standInPolicyNames } from '../../src/webhook/replica/names.ts';
import { failureOf, microTime, Namespace } from '../support/kube-client/cluster.ts';
import { root } from '../../tools/kind/engine.ts';
import { stateFolder } from '../../tools/kind/state.ts';
import { ClusterAuthority } from '../integration/support/authority.ts';
import { Applier } from '../integration/support/manifests.ts';
import { runLockwarden, untilCalled } from '../integration/support/serve-process.ts';
import { KindCluster, ownNamespace, replicaSelector } from './support/cluster.ts';
import { EarlyLeaders } from './support/early-leaders.ts';
import { exerciseFloor } from './support/floor-example.ts';
import { KeptThefts } from './support/kept-thefts.ts';
import { exerciseRelease, uninstall } from './support/lifecycle.ts';
import { candidates, currentHolder, impatient, rogue } from './support/electors.ts';
import { underLoad } from './support/under-load.ts';

/** LIMIT: a cluster on two cores is about ten times slower than an idle machine. */
const polling = { timeout: 120_000, interval: 500 };
/** LIMIT: client-go's lease of 15 s, plus delays on a busy machine. */
const takeover = { timeout: 60_000, interval: 250 };

const elections = 'elections';
const lock = 'orders';

let cluster: KindCluster;
let applier: Applier;
/** Holders and transition counts of the control plane's locks before the tests. */
let controlPlane: Awaited<ReturnType<typeof controlPlaneElections>>;

async function controlPlaneElections(): Promise<readonly object[]> {
  return Promise.all(
    ['kube-controller-manager', 'kube-scheduler'].map(async (name) => {
      const { holderIdentity, leaseTransitions } = await cluster.spec('kube-system', name);
      return { name, holderIdentity, leaseTransitions };
    }),
  );
}

beforeAll(async () => {
  cluster = await KindCluster.open();
  applier = new Applier(cluster.client);
  controlPlane = await controlPlaneElections();
  await cluster.untilRolledOut();
  for (const object of candidates(elections, lock, cluster.state.images.elector)) await applier.apply(object);
  await cluster.kubectl('-n', elections, 'rollout', 'status', `deployment/${lock}`, '--timeout=3m');
  await vi.waitFor(async () => expect(await currentHolder(cluster, elections, lock)).not.toBe(''), polling);
});

afterAll(async () => {
  await cluster.kubectl('delete', 'namespace', elections, '--ignore-not-found', '--timeout=3m');
  cluster.close();
});

function forceDelete(namespace: string, ...what: readonly string[]): Promise<string> {
  return cluster.kubectl('-n', namespace, 'delete', ...what, '--grace-period=0', '--force');
}

describe('an installation', () => {
  test('runs its replicas on separate nodes, and the API server calls them', async () => {
    const replicas = await cluster.replicas();
    expect(replicas).toHaveLength(2);
    const nodes = await Promise.all(
      replicas.map(async (name) =>
        textAt(
          objectAt(await cluster.get(`/api/v1/namespaces/${ownNamespace}/pods/${name}`), 'spec'),
          'nodeName',
        ),
      ),
    );
    expect(new Set(nodes).size).toBe(2);
    await untilCalled(cluster.client);
  });

  test('gives ordinary controllers no finding about an election at risk', async () => {
    const risks = ['webhook', 'near-miss', 'shared-identity', 'no-candidate', 'stuck-rollout'];
    const run = async (...args: readonly string[]): Promise<JsonObject> => {
      const { stdout } = await runLockwarden([
        ...args,
        '--kubeconfig',
        cluster.state.kubeconfig,
        '-o',
        'json',
      ]);
      return JSON.parse(stdout) as JsonObject;
    };
    // LIMIT: a shared identity shows after 16 gaps of two seconds.
    // `locks` gets one namespace, because Events may recall a true near miss from the start of the cluster.
    const reports = await Promise.all([run('preflight', '--for', '36s'), run('locks', '-n', elections)]);
    for (const report of reports) {
      const locks = listAt(report, 'locks');
      expect(locks.map((each) => textAt(each, 'name'))).toContain(lock);
      expect(listAt(report, 'limits').join()).not.toContain('may not');
      const findings = locks.flatMap((each) => listAt(each, 'findings'));
      expect(findings.filter((each) => risks.includes(textAt(each, 'code')))).toEqual([]);
    }
  });

  test('has stand-in policies without type-checking warnings', async () => {
    for (const name of Object.values(standInPolicyNames)) {
      const path = `/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/${name}`;
      await vi.waitFor(async () => {
        const { metadata, spec, status } = (await cluster.get(path)) as Readonly<Record<string, JsonObject>>;
        expect(objectAt(spec, 'matchConstraints')).not.toEqual({});
        expect(listAt(spec, 'validations').length).toBeGreaterThan(0);
        expect(status?.['observedGeneration']).toBe(metadata?.['generation']);
        expect(objectAt(status, 'typeChecking')).toEqual({});
      }, polling);
    }
  });

  test('rejects a rogue pod that has the candidates’ own permissions; the leader never notices, and the log names the pod', async () => {
    const holder = await currentHolder(cluster, elections, lock);
    await applier.apply(rogue(elections, lock, cluster.state.images.lockwarden));
    await cluster.kubectl(
      '-n',
      elections,
      'wait',
      'pod/rogue',
      '--for=jsonpath={.status.phase}=Succeeded',
      '--timeout=2m',
    );
    const answer = JSON.parse(await cluster.kubectl('-n', elections, 'logs', 'rogue')) as object;
    await forceDelete(elections, 'pod', 'rogue');
    expect(answer).toMatchObject({
      status: 403,
      text: expect.stringContaining('U15 PrematureTakeover') as string,
    });
    expect(await currentHolder(cluster, elections, lock)).toBe(holder);
    await vi.waitFor(
      async () =>
        expect(await cluster.rejections()).toContainEqual(
          expect.objectContaining({
            name: lock,
            namespace: elections,
            holder,
            wouldBeHolder: 'rogue',
            pod: 'rogue',
          }),
        ),
      polling,
    );
  });

  test('a takeover that client-go attempts is one record in the logs of all replicas, on the lock, and in the read API', async () => {
    const { images, kubeconfig } = cluster.state;
    await applier.apply({
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'RoleBinding',
      metadata: { name: 'reads', namespace: elections },
      roleRef: {
        apiGroup: 'rbac.authorization.k8s.io',
        kind: 'ClusterRole',
        name: 'lockwarden-review-reader',
      },
      subjects: [{ kind: 'ServiceAccount', name: lock, namespace: elections }],
    });
    const holder = await currentHolder(cluster, elections, lock);
    await applier.apply(impatient(elections, lock, images.elector));
    const review = async (...flags: readonly string[]): Promise<unknown> => {
      const which = ['-n', elections, '--lock', `lease/${lock}`, '--holder', 'impatient', '-o', 'json'];
      const ran = await runLockwarden(['review', ...flags, ...which, `--kubeconfig=${kubeconfig}`]);
      expect(ran, ran.stderr).toMatchObject({ code: 0 });
      return (JSON.parse(ran.stdout) as { rejections: unknown }).rejections;
    };
    const [record] = await vi.waitFor(async () => {
      const fromLogs = (await review('--cluster')) as readonly JsonObject[];
      expect(fromLogs.length).toBeGreaterThan(0);
      expect(await review('--live', '--service-account', lock)).toEqual(fromLogs);
      return fromLogs;
    }, polling);
    await forceDelete(elections, 'pod', 'impatient');
    expect(record).toMatchObject({
      lockKind: 'Lease',
      name: lock,
      namespace: elections,
      holder,
      wouldBeHolder: 'impatient',
      pod: 'impatient',
      reason: 'PrematureTakeover',
      enforcement: 'Deny',
    });
    await vi.waitFor(async () => {
      const described = await cluster.kubectl('-n', elections, 'describe', 'lease', lock);
      expect(described).toContain('PrematureTakeover');
      expect(described).toContain(`review ${textAt(record, 'reviewUid')}`);
    }, polling);
    expect(await currentHolder(cluster, elections, lock)).toBe(holder);
  });

  test('lets another candidate take over after the leader’s pod is force-deleted, without any rejection', async () => {
    const rejected = async (): Promise<number> =>
      (await cluster.rejections()).filter(
        ({ name, pod }) => name === lock && pod !== 'rogue' && pod !== 'impatient',
      ).length;
    const holder = await currentHolder(cluster, elections, lock);
    await forceDelete(elections, 'pod', holder);
    await vi.waitFor(async () => {
      const next = await currentHolder(cluster, elections, lock);
      expect(['', holder]).not.toContain(next);
    }, takeover);
    expect(await rejected()).toBe(0);
  });

  // test/integration/suites.test.ts runs all suites against an API server.
  test('passes a suite of the bundled policies', { timeout: 900_000 }, async () => {
    const { kubeconfig } = cluster.state;
    const ran = await runLockwarden([
      'test',
      join(root, 'policies/strict-client-go'),
      '--cluster',
      '--scale=0.5',
      `--kubeconfig=${kubeconfig}`,
    ]);
    expect(ran, ran.stdout + ran.stderr).toMatchObject({ code: 0 });
    console.log(`kind: ${ran.stdout.trim().split('\n').at(-1) ?? ''}`);
  });

  // test/integration/suites.test.ts has floors too.
  test(
    'keeps a floor as it does offline, and names the policy of each rejection',
    { tags: 'trial', timeout: 300_000 },
    () => exerciseFloor(cluster.state.kubeconfig),
  );

  test('passes a suite with leaders that crash and freeze', async ({ onTestFinished }) => {
    const binding = ['clusterrolebinding', 'early-releases'];
    await cluster.kubectl(
      'create',
      ...binding,
      '--clusterrole=lockwarden-failover',
      `--serviceaccount=${ownNamespace}:lockwarden`,
    );
    onTestFinished(async () => {
      await cluster.kubectl('delete', ...binding);
    });
    const suite = join(root, 'test/kind/dead-holders.locktest.yaml');
    const ran = await runLockwarden(['test', suite, '--cluster', `--kubeconfig=${cluster.state.kubeconfig}`]);
    expect(ran, ran.stdout + ran.stderr).toMatchObject({ code: 0 });
  });
});

describe('under load', () => {
  const image = (name: string): Promise<string> =>
    cluster.kubectl('-n', ownNamespace, 'set', 'image', 'deployment/lockwarden', `lockwarden=${name}`);

  let kept: KeptThefts;

  // In a rollout or a drain, each replica waits up to 90 s for idle connections.
  test('an upgrade and its roll-back fail no write', { tags: 'trial', timeout: 1_200_000 }, async () => {
    kept = new KeptThefts(cluster, elections);
    await kept.attempt(5);
    await underLoad(cluster, 500, async () => {
      await image(cluster.state.images.next);
      await cluster.untilRolledOut();
      await cluster.kubectl('-n', ownNamespace, 'rollout', 'undo', 'deployment/lockwarden');
      await cluster.untilRolledOut();
      await cluster.untilNoneTerminating();
    });
  });

  test.for(['worker', 'worker2'])(
    'draining the node %s fails no write',
    { tags: 'trial', timeout: 1_200_000 },
    async (worker) => {
      const node = `${cluster.state.cluster}-${worker}`;
      await kept.attempt(4);
      try {
        await underLoad(cluster, 50, async () => {
          await cluster.drain(node);
          const onNode = ['-l', replicaSelector, `--field-selector=spec.nodeName=${node}`, '-o=name'];
          expect(await cluster.kubectl('-n', ownNamespace, 'get', 'pods', ...onNode)).toBe('');
        });
      } finally {
        await cluster.kubectl('uncordon', node);
      }
    },
  );

  test(
    'the rejections from before the upgrade and the drains are still counted, each once',
    { tags: 'trial' },
    () => vi.waitFor(() => kept.expectCounted(), polling),
  );

  // It waits for the default times. test/integration/rotation.test.ts has shorter ones.
  test('rotating certificates fails no write', { tags: 'trial' }, async () => {
    const authority = new ClusterAuthority(cluster.client);
    const before = { leaf: await authority.leaf(), ca: await authority.text('ca.crt') };
    const options = ['--wait', '--timeout=5m', `--kubeconfig=${cluster.state.kubeconfig}`];
    await underLoad(cluster, 200, async () => {
      expect(await runLockwarden(['certs', 'rotate', 'leaf', ...options])).toMatchObject({ code: 0 });
      expect(await authority.leaf()).not.toBe(before.leaf);
      expect(await authority.text('ca.crt')).toBe(before.ca);
      expect(await runLockwarden(['certs', 'rotate', ...options])).toMatchObject({ code: 0 });
      expect(await authority.text('ca.crt')).not.toBe(before.ca);
    });
  });

  // test/integration/recovery.test.ts replaces leaders too.
  test('a killed leader is replaced, and the webhook is still called', { tags: 'trial' }, async () => {
    const leader = await vi.waitUntil(() => cluster.leader(), polling);
    await forceDelete(ownNamespace, 'pod', leader);
    const next = await vi.waitUntil(() => cluster.leader(), polling);
    expect(next).not.toBe(leader);
    await cluster.untilRolledOut();
    await untilCalled(cluster.client);
  });
});

describe('with other workloads', () => {
  test('a namespace with live locks can be deleted', async () => {
    const namespace = await Namespace.create(cluster.client, 'leaving');
    const now = microTime();
    const spec = { holderIdentity: 'a', leaseDurationSeconds: 3_600, acquireTime: now, renewTime: now };
    await namespace.post('leases', 'live', { spec });
    const record = { holderIdentity: 'a', leaseDurationSeconds: 3_600, renewTime: now, acquireTime: now };
    await namespace.post('configmaps', 'live', {
      metadata: { annotations: { 'control-plane.alpha.kubernetes.io/leader': JSON.stringify(record) } },
    });
    await cluster.kubectl('delete', 'namespace', 'leaving', '--timeout=2m');
  });

  // The next test kills all replicas too.
  test(
    'elections continue if all replicas are killed at once, and the replicas recover',
    { tags: 'trial' },
    async () => {
      const holder = await currentHolder(cluster, elections, lock);
      const renewed = async (): Promise<unknown> => (await cluster.spec(elections, lock))['renewTime'];
      const before = await renewed();
      await forceDelete(ownNamespace, 'pods', '-l', 'app.kubernetes.io/component=webhook');
      await vi.waitFor(async () => expect(await renewed()).not.toBe(before), takeover);
      expect(await currentHolder(cluster, elections, lock)).toBe(holder);
      await cluster.untilRolledOut();
      await untilCalled(cluster.client);
    },
  );

  test('without replicas, the stand-in rejects thefts and failover still works', async () => {
    const holder = await currentHolder(cluster, elections, lock);
    await cluster.kubectl('-n', ownNamespace, 'scale', 'deployment/lockwarden', '--replicas=0');
    await forceDelete(ownNamespace, 'pods', '-l', replicaSelector);
    const awakeMs = await untilStandInActive();
    await forceDelete(elections, 'pod', holder);
    await vi.waitFor(async () => {
      const next = await currentHolder(cluster, elections, lock);
      expect(['', holder]).not.toContain(next);
      // Thefts are also rejected during the election.
      expect(await theft()).toContain(standInMessage);
    }, takeover);
    await cluster.kubectl('-n', ownNamespace, 'scale', 'deployment/lockwarden', '--replicas=2');
    await cluster.untilRolledOut();
    await untilCalled(cluster.client);
    await vi.waitFor(async () => {
      expect(await theft()).toContain('admission webhook');
      const logs = await cluster.kubectl('-n', ownNamespace, 'logs', '-l', replicaSelector, '--tail=-1');
      expect(logs).toContain('switch stood watch');
    }, polling);
    console.log(
      `kind: the stand-in woke ${(awakeMs / 1_000).toFixed(1)} s after the last replica was killed`,
    );
  });

  // firewall.test.ts closes only the webhook's port.
  test('the stand-in takes over if a NetworkPolicy blocks the webhook', { tags: 'trial' }, async () => {
    const rules = await cluster.kubectl('-n', ownNamespace, 'get', 'networkpolicy/lockwarden', '-o', 'json');
    const { ingress } = objectAt(JSON.parse(rules), 'spec');
    const patch = (spec: object): Promise<string> =>
      cluster.kubectl(
        '-n',
        ownNamespace,
        'patch',
        'networkpolicy/lockwarden',
        '--type=merge',
        `--patch=${JSON.stringify({ spec })}`,
      );
    await patch({ ingress: [] });
    let awakeMs: number;
    try {
      awakeMs = await untilStandInActive();
    } finally {
      await patch({ ingress });
    }
    await untilCalled(cluster.client);
    await vi.waitFor(async () => expect(await theft()).toContain('admission webhook'), polling);
    await cluster.untilRolledOut();
    console.log(`kind: the stand-in woke ${(awakeMs / 1_000).toFixed(1)} s after the webhook was cut off`);
  });

  test('uninstalling with running replicas leaves only the anchor', async () => {
    const holder = await currentHolder(cluster, elections, lock);
    await uninstall(cluster);
    const left = await cluster.kubectl(
      'get',
      'validatingwebhookconfigurations,validatingadmissionpolicies,validatingadmissionpolicybindings,clusterroles,clusterrolebindings,flowschemas,prioritylevelconfigurations,crds',
      '-o',
      'name',
    );
    expect(left.match(/lockwarden.*/g)).toEqual(['lockwarden-anchor', 'lockwarden-anchor']);
    const namespaces = await cluster.kubectl('get', 'namespaces', '-o', 'name');
    expect(namespaces).not.toContain(ownNamespace);
    const pod = `${elections}/nobody-guards`;
    expect(await failureOf(steal(pod))).toBeNull();
    expect(await currentHolder(cluster, elections, lock)).toBe(holder);
  });

  // test/integration/helm.test.ts does this on an API server.
  test('Helm installs, upgrades, rolls back and removes it in another namespace', { tags: 'trial' }, () =>
    exerciseRelease(cluster),
  );

  test('installed into a cluster in use, it protects the leaders that were there first', async ({
    onTestFinished,
  }) => {
    const leaders = new EarlyLeaders(cluster);
    onTestFinished(() => leaders.remove());
    await leaders.elect();
    await cluster.kubectl('apply', '-k', join(stateFolder, 'overlay'));
    await cluster.untilRolledOut();
    const status = await runLockwarden([
      'status',
      '--wait',
      '--enforcing',
      `--kubeconfig=${cluster.state.kubeconfig}`,
    ]);
    expect(status, status.stdout + status.stderr).toMatchObject({ code: 0 });
    await leaders.expectTheftsRejected('client-go');
    await leaders.expectTheftsRejected('controller-runtime');
    await leaders.expectUndisturbed();
    await leaders.expectOwnReleasePasses('retiring');
    await leaders.expectOwnReleasePasses('on-the-host');
  });

  test('no election of the control plane was disturbed by any of this', async () =>
    expect(await controlPlaneElections()).toEqual(controlPlane));
});

const standInMessage = 'lockwarden is down';
let thefts = 0;

/** Tries a theft and returns the rejection, or an empty string if it was allowed. */
async function theft(): Promise<string> {
  thefts += 1;
  return (await failureOf(steal(`${elections}/stolen-${thefts}`)))?.message ?? '';
}

/** Waits until the stand-in rejects thefts, and returns the elapsed milliseconds. */
async function untilStandInActive(): Promise<number> {
  const beganAt = performance.now();
  await vi.waitFor(async () => expect(await theft()).toContain(standInMessage), polling);
  return performance.now() - beganAt;
}

/** Creates a live lock and tries to take it. */
async function steal(path: string): Promise<void> {
  const [namespace = '', name = ''] = path.split('/');
  const leases = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
  const now = microTime();
  const spec = { holderIdentity: 'a', leaseDurationSeconds: 600, acquireTime: now, renewTime: now };
  await cluster.client.request({ method: 'POST', path: leases, body: { metadata: { name }, spec } });
  await cluster.client.request({
    method: 'PATCH',
    path: `${leases}/${name}`,
    contentType: 'application/merge-patch+json',
    body: { spec: { holderIdentity: 'rogue' } },
  });
}
