/** Compares the permissions in the manifests with the requests of replicas: none is missing, and none is unused. */
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { quotedHeartbeatOf } from '../../src/webhook/heartbeat/frozen-view.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import { collectionPath } from '../../src/kube-client/paths.ts';
import { secrets } from '../../src/kube-client/resources.ts';
import { suspensionRoleBinding, suspensionPlace } from '../../src/webhook/judge/suspension.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import type { ControlPlane } from '../support/audited-plane.ts';
import { failureOf, Namespace, withMetadata } from '../support/kube-client/cluster.ts';
import { createTestNamespace } from '../support/identities.ts';
import { ClusterAuthority } from './support/authority.ts';
import { createCandidate } from './support/candidate.ts';
import { startAuditedCluster } from './support/cluster.ts';
import { loopbackCertificate } from './support/https.ts';
import { Load } from './support/load.ts';
import { objectsIn, objectsWith } from '../../tools/render.ts';
import {
  Applier,
  describeObject,
  kubeconfigOfServiceAccount,
  namespaceController,
} from './support/manifests.ts';
import { ownNamespace, ReplicaSet } from './support/replica-set.ts';
import {
  clientFor,
  configurationPath,
  createPolicy,
  getObject,
  mergePatch,
  nameOf,
} from './support/requests.ts';
import { grantsOf, unused, usesIn, type Use } from './support/permissions.ts';
import { untilCalled } from './support/serve-process.ts';
import { read } from '../project/style/tree.ts';

const serviceAccount = `system:serviceaccount:${ownNamespace}:lockwarden`;
/** LIMIT: what takes seconds on an idle machine takes ten times that on one that runs everything else too. */
const patience = { timeout: 60_000, interval: 250 };

const install = objectsIn(read('manifests/install.yaml'));
const grants = install
  .filter((each) => nameOf(each) === 'lockwarden')
  .filter((each) => ['Role', 'ClusterRole'].includes(textAt(each, 'kind')))
  .flatMap(grantsOf);

const readsLeases = 'ClusterRole: get leases.coordination.k8s.io';
/** These bindings exist only as leftovers, so the check of the confinement does not find them here. */
const readsLeftovers = ['lockwarden-switch', 'lockwarden-guard'].map(
  (name) => `ClusterRole: get validatingadmissionpolicybindings.admissionregistration.k8s.io ${name}`,
);

let controlPlane: ControlPlane;
let client: KubeClient;
let replicas: ReplicaSet;
let load: Load;

beforeAll(async () => {
  ({ controlPlane, client } = await startAuditedCluster('rights', serviceAccount));
  const applier = new Applier(client);
  // No Deployment controller runs here, so the tests start the replicas.
  for (const object of install) await applier.apply(object);
  for (const name of ['team', 'next-team']) await Namespace.create(client, name);
  replicas = await createReplicas(['--publish-dwell=1s', '--retire-after=1s']);
});

afterAll(async () => {
  await (load as Load | undefined)?.stop();
  await (replicas as ReplicaSet | undefined)?.close();
  client.close();
  await controlPlane.stop();
});

async function createReplicas(args: readonly string[]): Promise<ReplicaSet> {
  return ReplicaSet.create({
    kubeconfig: await kubeconfigOfServiceAccount(controlPlane, client),
    client,
    args: [...args, '--shutdown-grace-period=2s'],
    withNamespace: false,
  });
}

const uses = (): Promise<readonly Use[]> => usesIn(controlPlane.auditLog ?? '');

/** Waits for a successful request that `matches`. */
async function untilUsed(what: string, matches: (use: Use) => boolean): Promise<void> {
  await vi.waitFor(async () => {
    if (!(await uses()).some((use) => use.code < 300 && matches(use))) throw new Error(`not seen: ${what}`);
  }, patience);
}

test(
  'replicas start and are called, with only the permissions of the manifests',
  { timeout: 120_000 },
  async () => {
    await replicas.start(2);
    await replicas.untilReady();
    await untilCalled(client);
    const leader = await replicas.leader();
    await vi.waitFor(
      async () => expect(await leader?.process.metric('lockwarden_account_unconfined')).toBe(0),
      patience,
    );
    load = new Load(client, 'team', { workers: 2, pauseMs: 20 });
  },
);

test('replicas write the status of policies of both kinds', { timeout: 120_000 }, async () => {
  for (const policy of [{ name: 'rights' }, { name: 'rights', namespace: 'team' }]) {
    const match = policy.namespace === undefined ? { namespaces: ['*'] } : { names: ['*'] };
    const path = await createPolicy(client, policy, { match, tolerance: '1s' });
    await vi.waitFor(async () => {
      const found = await getObject(client, path);
      expect(listAt(objectAt(found, 'status'), 'conditions')).not.toEqual([]);
    }, patience);
  }
});

test('replicas look up the pod of a lock’s holder', { timeout: 120_000 }, async () => {
  const namespace = await createTestNamespace(controlPlane.kubeconfig, 'rights');
  await namespace.serviceAccount('candidate');
  const [holder, thief] = await Promise.all(
    ['holder', 'thief'].map((name) => createCandidate(namespace, 'candidate', name)),
  );
  expect(await holder!.create('lock', 60)).toBeNull();
  // A dry run, because the release passes until the called replica knows who holds the lock.
  const tryRelease = (): ReturnType<typeof failureOf> =>
    failureOf(
      thief!.locks.client.request({
        method: 'PATCH',
        path: thief!.locks.path('leases', 'lock'),
        query: { dryRun: 'All' },
        contentType: 'application/merge-patch+json',
        body: { spec: { holderIdentity: null } },
      }),
    );
  await vi.waitFor(async () => expect((await tryRelease())?.message).toContain('ForeignRelease'), patience);
  // The last state of a pod that is gone is looked up by a watch.
  await client.request({
    method: 'DELETE',
    path: `/api/v1/namespaces/${namespace.name}/pods/holder`,
    query: { gracePeriodSeconds: '0' },
  });
  await vi.waitFor(async () => {
    await tryRelease();
    const isWatch = (use: Use): boolean =>
      use.verb === 'watch' && use.resource === 'pods' && use.namespace === namespace.name;
    expect((await uses()).some(isWatch)).toBe(true);
  }, patience);
  for (const each of [holder, thief]) each?.close();
});

test('replicas record rejections as Events in any namespace', { timeout: 120_000 }, async () => {
  const namespace = await createTestNamespace(controlPlane.kubeconfig, 'rights-events');
  await namespace.serviceAccount('candidate');
  const [holder, thief] = await Promise.all(
    ['holder', 'thief'].map((name) => createCandidate(namespace, 'candidate', name)),
  );
  expect(await holder!.create('lock', 600)).toBeNull();
  const isEvent = (use: Use): boolean => use.resource === 'events' && use.namespace === namespace.name;
  // Repetitions are counted in the existing Event.
  await vi.waitFor(async () => {
    expect(await thief!.take('lock')).toMatchObject({ status: 403 });
    const verbs = (await uses()).filter((use) => isEvent(use) && use.code < 300).map(({ verb }) => verb);
    expect(new Set(verbs)).toEqual(new Set(['create', 'patch']));
  }, patience);
  for (const each of [holder, thief]) each?.close();
});

test('replicas rotate the leaf and the CA', { timeout: 180_000 }, async () => {
  const authority = new ClusterAuthority(client);
  await authority.untilRegistered();
  for (const what of ['leaf', 'authority', 'leaf'] as const) await (await authority.rotate(what)).untilDone();
});

test('replicas end a suspension whose time is over', { timeout: 120_000 }, async () => {
  const body = suspensionRoleBinding(ownNamespace, {
    by: 'test',
    reason: 'rights',
    until: '2020-01-01T00:00:00Z',
  });
  await client.request({
    method: 'POST',
    path: collectionPath(suspensionPlace(ownNamespace)),
    body,
  });
  await untilUsed(
    'the suspension deleted',
    ({ verb, resource }) => verb === 'delete' && resource === 'rolebindings',
  );
});

test('replicas recreate a damaged canary', { timeout: 120_000 }, async () => {
  const canary = new Namespace(client, ownNamespace);
  await canary.put('leases', 'lockwarden-canary', (object) => withMetadata(object, { managedFields: [{}] }));
  await untilUsed(
    'the canary deleted',
    ({ verb, name }) => verb === 'delete' && name === 'lockwarden-canary',
  );
});

test('replicas renew the heartbeat, and recreate it after a deletion', { timeout: 120_000 }, async () => {
  const own = new Namespace(client, ownNamespace);
  await untilUsed(
    'the heartbeat renewed',
    ({ verb, name }) => verb === 'update' && name === 'lockwarden-guard',
  );
  // Not even the administrator may delete it.
  expect(await failureOf(own.delete('leases', 'lockwarden-guard'))).toMatchObject({ status: 403 });
  const controller = await namespaceController(controlPlane, client);
  await new Namespace(controller, ownNamespace).delete('leases', 'lockwarden-guard');
  controller.close();
  await vi.waitFor(() => own.get('leases', 'lockwarden-guard'), patience);
});

test(
  'replicas repair the registration, and elect a new leader when the old one stops',
  { timeout: 120_000 },
  async () => {
    await mergePatch(client, configurationPath, { webhooks: null });
    await untilCalled(client);
    const leader = await replicas.leader();
    expect(leader).not.toBeNull();
    // The API server's connections are closed after two seconds here, so no call may be in flight.
    await load.stop();
    expect(await replicas.end(leader!.name)).toBe(0);
    await replicas.start(1);
    await vi.waitFor(async () => expect(await replicas.leader()).not.toBeNull(), patience);
    await replicas.untilReady();
    expect(load.failures).toEqual([]);
    load = new Load(client, 'next-team', { workers: 2, pauseMs: 20 });
  },
);

test('replicas read a shard of facts again after a conflict', { timeout: 120_000 }, async () => {
  const own = `/api/v1/namespaces/${ownNamespace}/configmaps`;
  // Keep changing the shards, so that the replicas get conflicts.
  const stopping = new AbortController();
  const touchShards = async (): Promise<void> => {
    while (!stopping.signal.aborted) {
      const { body } = await client.request({ method: 'GET', path: own });
      for (const item of listAt(body, 'items')) {
        const name = nameOf(item);
        if (!name.startsWith('lockwarden-facts-')) continue;
        const annotations = { touched: String(performance.now()) };
        await failureOf(mergePatch(client, `${own}/${name}`, { metadata: { annotations } }));
      }
      await sleep(5);
    }
  };
  const touching = touchShards();
  try {
    await untilUsed(
      'a shard read',
      ({ verb, resource, name }) =>
        verb === 'get' && resource === 'configmaps' && name !== 'lockwarden-summary',
    );
  } finally {
    stopping.abort();
    await touching;
  }
});

test('replicas needed exactly their permissions, and shut down gracefully', async () => {
  await load.stop();
  expect(load.failures).toEqual([]);
  for (const { name } of replicas.replicas) expect(await replicas.end(name)).toBe(0);
  const requests = await uses();
  expect(requests.length).toBeGreaterThan(100);
  const rejected = requests.filter(({ code }) => code === 403);
  // Routine probes are allowed. While the registration is broken, a replica may ask for a rejection of its dry run.
  const isCanary = ({ verb, name, uri }: Use): boolean =>
    verb === 'update' && name === 'lockwarden-canary' && uri.includes('dryRun=All');
  const others = rejected.filter((use) => !isCanary(use)).map(({ verb, uri }) => `${verb} ${uri}`);
  // The leader tests that the limits apply.
  expect(new Set(others)).toEqual(
    new Set([`create /api/v1/namespaces/${ownNamespace}/configmaps?dryRun=All`]),
  );
  // The stand-in can answer a question about its heartbeat only with a rejection, so those are no probes.
  const rejectedProbes = rejected.filter((use) => isCanary(use) && quotedHeartbeatOf(use.message) === null);
  expect(requests.filter((use) => isCanary(use) && use.code === 200).length).toBeGreaterThan(
    rejectedProbes.length,
  );
  expect(grants.length).toBeGreaterThan(30);
  // No request reads a Lease by this permission. The API server requires it for restoring the stand-in's Lease parameter.
  expect(unused(grants, requests).toSorted()).toEqual([readsLeases, ...readsLeftovers].toSorted());
});

test(
  'replicas could not repair the stand-in without the permission to read Leases',
  { timeout: 120_000 },
  async () => {
    const role = install.find((each) => describeObject(each) === 'ClusterRole/lockwarden') ?? {};
    const rules = (listAt(role, 'rules') as readonly JsonObject[]).map((rule) =>
      listAt(rule, 'resources').includes('leases') ? { ...rule, verbs: ['list', 'watch'] } : rule,
    );
    expect(rules).not.toEqual(role['rules']);
    await new Applier(client).apply({ ...role, rules });
    const file = await kubeconfigOfServiceAccount(controlPlane, client);
    const replicaClient = clientFor(file);
    const path = '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/lockwarden-switch';
    const { body: whole } = await client.request({ method: 'GET', path });
    const spec = { paramKind: null, matchConditions: null, variables: null, validations: null };
    await mergePatch(client, path, { spec });
    await vi.waitFor(async () => {
      const { body } = await replicaClient.request({ method: 'GET', path });
      const repaired = { ...objectAt({ body }, 'body'), spec: objectAt(whole, 'spec') };
      const failure = await failureOf(
        replicaClient.request({ method: 'PUT', path, query: { dryRun: 'All' }, body: repaired }),
      );
      expect(failure?.message).toContain('paramKind');
    }, patience);
    replicaClient.close();
    await new Applier(client).apply(role);
  },
);

test('the leader reports that the limits are gone', { timeout: 120_000 }, async () => {
  const limits =
    install.find((each) => describeObject(each) === 'ValidatingAdmissionPolicyBinding/lockwarden-limits') ??
    {};
  await new Applier(client).delete(limits);
  await replicas.close();
  replicas = await createReplicas([]);
  await replicas.start(1);
  const { process } = replicas.replicas[0]!;
  expect((await process.untilLine('account not confined'))['reason']).toContain('lockwarden-limits');
  expect(await process.metric('lockwarden_account_unconfined')).toBe(1);
  expect(await replicas.end(replicas.replicas[0]!.name)).toBe(0);
  await new Applier(client).apply(limits);
});

test('replicas with a certificate of cert-manager need only that Secret', { timeout: 120_000 }, async () => {
  const objects = await objectsWith(['cert-manager']);
  const role = objects.find((each) => describeObject(each) === 'Role/lockwarden') ?? {};
  const applier = new Applier(client);
  await applier.apply(role);
  const { certPem, keyPem, caPem } = await loopbackCertificate();
  await client.request({
    method: 'POST',
    path: collectionPath({ ...secrets, namespace: ownNamespace }),
    body: {
      metadata: { name: 'lockwarden-tls' },
      stringData: { 'tls.crt': certPem, 'tls.key': keyPem, 'ca.crt': caPem },
    },
  });
  const before = (await uses()).length;
  await replicas.close();
  replicas = await createReplicas(['--tls-secret=lockwarden-tls']);
  await replicas.start(1);
  await replicas.untilReady();
  await untilCalled(client);
  const requests = (await uses()).slice(before);
  const ofSecrets = requests.filter(({ resource }) => resource === 'secrets');
  expect(ofSecrets.filter(({ code }) => code >= 300)).toEqual([]);
  const granted = grantsOf(role).filter(({ resource }) => resource === 'secrets');
  expect(granted.length).toBeGreaterThan(1);
  expect(unused(granted, requests)).toEqual([]);
});

test('the comparison detects unused grants, and needlessly cluster-wide ones', () => {
  const role: JsonObject = {
    kind: 'Role',
    metadata: { namespace: ownNamespace },
    rules: [{ apiGroups: [''], resources: ['secrets'], resourceNames: ['a', 'b'], verbs: ['get'] }],
  };
  const requests = {
    group: '',
    resource: 'secrets',
    verb: 'get',
    name: 'a',
    code: 200,
    message: '',
    uri: '',
  };
  expect(unused(grantsOf(role), [{ ...requests, namespace: ownNamespace }])).toEqual(['Role: get secrets b']);
  const everywhere = { ...role, kind: 'ClusterRole', metadata: {} };
  const both = [...grantsOf(role), ...grantsOf(everywhere)];
  expect(unused(both, [{ ...requests, namespace: ownNamespace }])).toEqual([
    'Role: get secrets b',
    'ClusterRole: get secrets a',
    'ClusterRole: get secrets b',
  ]);
});
