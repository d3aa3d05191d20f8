/** The admission policy `lockwarden-limits` and the confinement, for a renamed account in another namespace. permissions.test.ts runs replicas under it. */
import { writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { KubeClient, KubeRequest } from '../../src/kube-client/client.ts';
import { requestToken } from '../../src/kube-client/login/identity.ts';
import { listAt, objectAt, type JsonObject } from '../../src/general/json.ts';
import { formatKubeconfig } from '../../src/sandbox/kubeconfig.ts';
import { checkConfinement, checkParamKinds } from '../../src/features/stand-in/confinement.ts';
import { runStatusCommand } from '../../src/commands/status/status.ts';
import { admissionObjectPathOf } from '../support/paths.ts';
import { testIo } from '../support/commands/io.ts';
import { objectsWith } from '../../tools/render.ts';
import { failureOf, Namespace } from '../support/kube-client/cluster.ts';
import { startCluster, type Cluster } from './support/cluster.ts';
import { Applier, describeObject, limitsForHost } from './support/manifests.ts';
import { bindClusterRole, clientFor, configurationPath, getObject, mergePatch } from './support/requests.ts';

const account = { kind: 'ServiceAccount', namespace: 'platform', name: 'renamed' };
const namesake = { namespace: 'default', name: 'lockwarden' };
const installer = { namespace: 'default', name: 'installer' };
const rejection = "ValidatingAdmissionPolicy 'lockwarden-limits'";
let cluster: Cluster;
let limited: KubeClient;
let other: KubeClient;
let objects: readonly JsonObject[];

async function clientOf({ namespace, name }: typeof namesake): Promise<KubeClient> {
  const { client, controlPlane } = cluster;
  await new Applier(client).apply({
    apiVersion: 'v1',
    kind: 'ServiceAccount',
    metadata: { namespace, name },
  });
  const token = await requestToken(client, { namespace, name }, { pod: null, expirationSeconds: 3_600 });
  const file = `${controlPlane.kubeconfig}-${name}`;
  await writeFile(file, formatKubeconfig({ ...controlPlane, name, user: { token } }));
  return clientFor(file);
}

type Write = () => Promise<KubeRequest>;

function create(resource: string, name: string, fields: JsonObject = {}): Write {
  const body = { metadata: { name }, ...fields };
  return () => Promise.resolve({ method: 'POST', path: `/api/v1/namespaces/platform/${resource}`, body });
}

function register(webhooks: readonly JsonObject[], finalizers: readonly string[] = []): Write {
  return async () => {
    const { metadata } = await getObject(cluster.client, configurationPath);
    return {
      method: 'PUT',
      path: configurationPath,
      body: { metadata: { ...(metadata as JsonObject), finalizers }, webhooks },
    };
  };
}

const withFinalizer = (name: string): JsonObject => ({
  metadata: { name, finalizers: ['example.com/stay'] },
});

const service = { namespace: 'platform', name: 'missing' };

function byName(operator: string, ...values: readonly string[]): JsonObject {
  return { matchExpressions: [{ key: 'kubernetes.io/metadata.name', operator, values }] };
}

const ownService = { service: { namespace: 'platform', name: 'lockwarden' } };

/** An entry for the Leases of all namespaces, as the leader writes it, with some changes. */
function forSystem(changes: JsonObject = {}): JsonObject {
  const usual = { namespaceSelector: {}, failurePolicy: 'Ignore', timeoutSeconds: 2 };
  return { ...entry(['coordination.k8s.io'], ['leases'], ownService), ...usual, ...changes };
}

const closedFor = (namespaceSelector: JsonObject): Write =>
  register([forSystem({ failurePolicy: 'Fail', namespaceSelector })]);
const named = (...names: readonly string[]) =>
  names.map((name) => forSystem({ name: `${name}.lockwarden.dev` }));

function entry(
  apiGroups: readonly string[],
  resources: readonly string[],
  clientConfig: JsonObject = { service },
): JsonObject {
  const rules = [{ apiGroups, resources, apiVersions: ['*'], operations: ['CREATE'] }];
  return {
    name: 'test.lockwarden.dev',
    rules,
    clientConfig,
    namespaceSelector: byName('NotIn', 'kube-node-lease', 'kube-system'),
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
  };
}

async function answerTo(client: KubeClient, write: Write): Promise<string> {
  return (
    (await failureOf(client.request({ ...(await write()), query: { dryRun: 'All' } })))?.message ?? 'allowed'
  );
}

beforeAll(async () => {
  objects = await objectsWith([], 'platform');
  cluster = await startCluster();
  const { client } = cluster;
  await bindClusterRole(client, { name: 'installer' }, 'cluster-admin', installer);
  for (const object of objects)
    await new Applier(client).apply('subjects' in object ? { ...object, subjects: [account] } : object);
  await mergePatch(client, configurationPath, { webhooks: [entry([''], ['pods'])] });
  limited = await clientOf(account);
  other = await clientOf(installer);
  // LIMIT: kustomize may have to be built.
}, 600_000);

afterAll(async () => {
  for (const each of [limited, other, cluster.client]) each.close();
  await cluster.controlPlane.stop();
});

test.each([
  ['review Secrets', register([entry([''], ['configmaps', 'secrets'])])],
  ['review everything', register([entry(['*'], ['*/*'])])],
  ['review a second API group', register([entry(['lockwarden.dev', ''], ['*'])])],
  [
    'redirect an administrator’s entry',
    register([entry([''], ['pods'], { service: { ...service, name: 'other' } })]),
  ],
  ['fail closed everywhere', closedFor({})],
  ['fail closed for kube-system', closedFor(byName('In', 'team', 'kube-system'))],
  ['fail closed for nodes', closedFor(byName('NotIn', 'kube-system'))],
  ['fail closed by a label', closedFor({ matchLabels: { 'kubernetes.io/metadata.name': 'kube-system' } })],
  ['fail closed wherever there is a name', closedFor(byName('Exists'))],
  [
    'fail closed for the ConfigMaps of kube-system',
    register([{ ...entry([''], ['configmaps'], ownService), namespaceSelector: {} }]),
  ],
  ['delay the control plane', register([forSystem({ timeoutSeconds: 3 })])],
  ['send its writes to a URL', register([forSystem({ clientConfig: { url: 'https://127.0.0.1' } })])],
  ['send them to a URL without a host', register([forSystem({ clientConfig: { url: 'https://:9443' } })])],
  ['send them to another Service', register([forSystem({ clientConfig: { service } })])],
  ['send them to a namesake', register([forSystem({ clientConfig: { service: namesake } })])],
  ['send them three times', register(named('a', 'b', 'c'))],
  ['add a finalizer', register([], ['lockwarden.dev/stay'])],
  ['create its Secret with a finalizer', create('secrets', '', withFinalizer('lockwarden-certs'))],
  ['create a ConfigMap with a finalizer', create('configmaps', '', withFinalizer('lockwarden-replicas'))],
  ['create an immutable Secret', create('secrets', 'lockwarden-certs', { immutable: true })],
  ['create an immutable ConfigMap', create('configmaps', 'lockwarden-replicas', { immutable: true })],
  ['create another Secret', create('secrets', 'other')],
  ['choose the type of its Secret', create('secrets', 'lockwarden-certs', { type: 'other' })],
  ['write the client CA', create('configmaps', 'webhook-client-ca')],
])('only lockwarden’s account may not %s', async (_, write) => {
  // An API server takes a second to load a policy.
  await expect.poll(() => answerTo(limited, write), { timeout: 30_000 }).toContain(rejection);
  expect(await answerTo(limited, write)).toContain("denied request: lockwarden's");
  for (const client of [other, cluster.client]) expect(await answerTo(client, write)).toBe('allowed');
});

test.each([
  ['register a URL', register([entry(['coordination.k8s.io'], ['leases'], { url: 'https://127.0.0.1' })])],
  [
    'repair the CA bundle of an administrator’s entry',
    register([entry([''], ['pods'], { service, caBundle: 'AAAA' })]),
  ],
  ['check the locks of kube-system', register(named('a', 'b'))],
  ['fail closed for a team', closedFor(byName('In', 'team'))],
  ['create its Secret', create('secrets', 'lockwarden-certs')],
  ['create its ConfigMaps', create('configmaps', 'lockwarden-replicas')],
])('lockwarden’s account may %s', async (_, write) => expect(await answerTo(limited, write)).toBe('allowed'));

test('lockwarden’s account may repair only the CA bundle of an administrator’s entry for kube-system', async () => {
  const closed = forSystem({
    failurePolicy: 'Fail',
    matchConditions: [{ name: 'never', expression: 'false' }],
  });
  await mergePatch(cluster.client, configurationPath, { webhooks: [closed] });
  const repaired = { ...closed, clientConfig: { ...ownService, caBundle: 'AAAA' } };
  expect(await answerTo(limited, register([repaired]))).toBe('allowed');
  expect(await answerTo(limited, register([{ ...closed, matchConditions: [] }]))).toContain(rejection);
  await mergePatch(cluster.client, configurationPath, { webhooks: null });
});

test.each([
  ['secrets', 'lockwarden-certs'],
  ['configmaps', 'lockwarden-replicas'],
])(
  'lockwarden’s account may keep what others have set on its %s, but not add to it',
  async (resource, name) => {
    const { client } = cluster;
    const path = `/api/v1/namespaces/platform/${resource}/${name}`;
    const update =
      (fields: JsonObject, ...more: readonly string[]): Write =>
      async () => {
        const stored = await getObject(client, path);
        const finalizers = [...listAt(stored, 'metadata', 'finalizers'), ...more];
        const metadata = { ...objectAt(stored, 'metadata'), finalizers, labels: { changed: 'true' } };
        return { method: 'PUT', path, body: { ...stored, metadata, ...fields } };
      };
    await client.request(await create(resource, name, withFinalizer(name))());
    expect(await answerTo(limited, update({ data: { key: 'AAAA' } }))).toBe('allowed');
    expect(await answerTo(limited, update({}, 'example.com/more'))).toContain('may not add a finalizer');
    expect(await answerTo(limited, update({ immutable: true }))).toContain('immutable');
    await mergePatch(client, path, { immutable: true });
    await client.request({ method: 'DELETE', path });
    expect(await answerTo(limited, update({}))).toBe('allowed');
    await mergePatch(client, path, { metadata: { finalizers: null } });
  },
);

const shipped = (name: string): JsonObject => objects.find((each) => describeObject(each) === name)!;

test('an account named lockwarden is limited under any role, but for Secrets and ConfigMaps only in its own namespace', async () => {
  const own = { namespace: 'platform', name: 'lockwarden' };
  for (const each of [own, namesake])
    await bindClusterRole(cluster.client, { name: `of-${each.namespace}` }, 'cluster-admin', each);
  const ofOwn = await clientOf(own);
  const ofNamesake = await clientOf(namesake);
  for (const write of [create('secrets', 'other'), create('configmaps', 'webhook-client-ca')]) {
    await expect.poll(() => answerTo(ofOwn, write), { timeout: 30_000 }).toContain(rejection);
    await expect.poll(() => answerTo(ofNamesake, write), { timeout: 30_000 }).toBe('allowed');
  }
  expect(await answerTo(ofOwn, register([entry([''], ['secrets'])]))).toContain(rejection);
  // An installer of that name keeps the entries, as Helm and kubectl do.
  const closed = forSystem({
    failurePolicy: 'Fail',
    matchConditions: [{ name: 'never', expression: 'false' }],
  });
  await mergePatch(cluster.client, configurationPath, { webhooks: [closed] });
  expect(await answerTo(ofNamesake, register([closed]))).toBe('allowed');
  await mergePatch(cluster.client, configurationPath, { webhooks: null });
  for (const each of [ofOwn, ofNamesake]) each.close();
});

test('lockwarden’s account may send the writes of kube-system to a host that an administrator has named', async () => {
  const applier = new Applier(cluster.client);
  const answerFor = (url: string, changes: JsonObject = {}) =>
    answerTo(limited, register([forSystem({ clientConfig: { url }, ...changes })]));
  await applier.apply(limitsForHost(objects, '127.0.0.1'));
  await expect.poll(() => answerFor('https://127.0.0.1:9443'), { timeout: 30_000 }).toBe('allowed');
  expect(await answerFor('https://127.0.0.10:9443')).toContain(rejection);
  expect(await answerFor('https://127.0.0.1:9443', { failurePolicy: 'Fail' })).toContain(rejection);
  await applier.apply(shipped('ValidatingAdmissionPolicy/lockwarden-limits'));
  await expect.poll(() => answerFor('https://127.0.0.1:9443'), { timeout: 30_000 }).toContain(rejection);
});

const binding = (name: string): JsonObject => shipped(`ValidatingAdmissionPolicyBinding/lockwarden-${name}`);
const edited = (object: JsonObject, spec: JsonObject) => ({
  ...object,
  spec: { ...objectAt(object, 'spec'), ...spec },
});
const standInWith = (changes: JsonObject) =>
  edited(binding('stand-in'), {
    matchResources: { ...objectAt(binding('stand-in'), 'spec', 'matchResources'), ...changes },
  });

function roleWith(verb: string, resource: string, resourceNames: readonly string[] = []): JsonObject {
  const role = shipped('ClusterRole/lockwarden');
  const rule = {
    apiGroups: ['admissionregistration.k8s.io'],
    resources: [resource],
    verbs: [verb],
    resourceNames,
  };
  return { ...role, rules: [...listAt(role, 'rules'), rule] };
}

const confinement = async (): Promise<string> =>
  Object.values(await checkConfinement(limited, 'platform')).join(': ');
const untilConfinement = (pattern: RegExp) => expect.poll(confinement, { timeout: 30_000 }).toMatch(pattern);
const bindings = 'validatingadmissionpolicybindings';

test('kustomize moves the stand-in’s parameter to the namespace, and no other', () => {
  expect(objectAt(binding('stand-in'), 'spec', 'paramRef')).toMatchObject({ namespace: 'platform' });
  expect(objectAt(binding('anchor'), 'spec', 'paramRef')).toMatchObject({ namespace: 'default' });
  expect(objects.map(({ kind }) => kind)).not.toContain('Lease');
});

test.each<[string, () => JsonObject, RegExp]>([
  [
    'limits that only audit',
    () => edited(binding('limits'), { validationActions: ['Audit'] }),
    /^Unconfined.*lockwarden-limits/,
  ],
  ['a binding for all kinds', () => standInWith({ resourceRules: [] }), /^Unconfined.*lockwarden-stand-in/],
  ['a binding for nodes', () => standInWith({ namespaceSelector: {} }), /^Unconfined.*lockwarden-stand-in/],
  [
    'the permission to update a binding',
    () => roleWith('update', bindings, ['lockwarden-stand-in']),
    /^Unconfined.*lockwarden-stand-in/,
  ],
  [
    'a binding for kube-system',
    () => standInWith({ namespaceSelector: byName('NotIn', 'kube-node-lease') }),
    /^Widened.*kube-system/,
  ],
  ['the permissions for fences', () => roleWith('delete', bindings), /^Widened.*fences/],
  ['all permissions', () => roleWith('*', '*'), /^Widened.*administrator/],
])('the test of the confinement notices %s', async (_, change, pattern) => {
  const applier = new Applier(cluster.client);
  const object = change();
  await applier.apply(object);
  await untilConfinement(pattern);
  await applier.apply(shipped(describeObject(object)));
  await untilConfinement(/^Confined/);
});

test.each(['lockwarden-switch', 'lockwarden-guard'])(
  'a left-over binding %s ends the confinement, until it is deleted',
  async (name) => {
    const applier = new Applier(cluster.client);
    const spec = { policyName: name, validationActions: ['Deny'] };
    const leftOver = { ...binding('stand-in'), metadata: { name }, spec };
    await applier.apply(leftOver);
    await untilConfinement(new RegExp(`^Unconfined: the binding ${name} `));
    await applier.delete(leftOver);
    await untilConfinement(/^Confined/);
  },
);

test('a wildcard widens the account only if it holds for get in the whole cluster', async () => {
  const applier = new Applier(cluster.client);
  const role = shipped('ClusterRole/lockwarden');
  const grant = async (verb: string, kind: string, namespace?: string) => {
    const rules = [{ apiGroups: ['metrics.k8s.io'], resources: ['*'], verbs: [verb] }];
    await applier.apply({ ...role, metadata: { name: verb }, rules });
    const granted = {
      apiVersion: role['apiVersion'],
      kind,
      metadata: { name: verb, namespace },
      roleRef: { kind: 'ClusterRole', name: verb },
      subjects: [{ kind: 'Group', name: 'system:authenticated' }],
    } as JsonObject;
    await applier.apply(granted);
    return granted;
  };
  const why = async () => (await checkParamKinds(limited, 'platform'))?.why ?? 'confined';
  await grant('list', 'ClusterRoleBinding');
  await grant('get', 'RoleBinding', 'platform');
  const everywhere = await grant('get', 'ClusterRoleBinding');
  await expect.poll(why, { timeout: 30_000 }).toContain('get * in the API group "metrics.k8s.io"');
  await applier.delete(everywhere);
  await expect.poll(why, { timeout: 30_000 }).toBe('confined');
});

test('status tests the account, and without impersonation reports only what it can read', async () => {
  const { client, controlPlane } = cluster;
  const applier = new Applier(client);
  const spec = { template: { spec: { serviceAccountName: account.name, serviceAccount: account.name } } };
  await mergePatch(client, '/apis/apps/v1/namespaces/platform/deployments/lockwarden', { spec });
  const reader = { namespace: 'default', name: 'reader' };
  const rules = [{ apiGroups: ['*'], resources: ['*'], verbs: ['get', 'list'] }];
  await applier.apply({ ...shipped('ClusterRole/lockwarden'), metadata: { name: 'reader' }, rules });
  await bindClusterRole(client, { name: 'reader' }, 'reader', reader);
  (await clientOf(reader)).close();
  const texts = (): Promise<readonly string[]> =>
    Promise.all(
      ['', '-reader'].map(async (user) => {
        const io = testIo();
        const kubeconfig = controlPlane.kubeconfig + user;
        await runStatusCommand(
          { kubeconfig, namespace: 'platform', output: 'table', wait: false, timeout: '1s' },
          io,
        );
        return io.text.replaceAll(/\s+/g, ' ');
      }),
    );
  const [ofAdministrator, ofReader] = await texts();
  expect(ofAdministrator).not.toContain('confine');
  expect(ofReader).not.toMatch(/confine|impersonate/);
  await applier.delete(binding('limits'));
  await untilConfinement(/^Unconfined/);
  for (const text of await texts())
    expect(text).toMatch(/account is not confined\..* lockwarden-limits does not apply/);

  // Limits that only audit look like limits that are not loaded yet, until the time for loading them is over.
  await applier.apply(edited(binding('limits'), { validationActions: ['Audit'] }));
  const accountState = async (): Promise<unknown> => {
    const io = testIo();
    const { kubeconfig } = controlPlane;
    await runStatusCommand(
      { kubeconfig, namespace: 'platform', output: 'json', wait: false, timeout: '1s' },
      io,
    );
    return objectAt(JSON.parse(io.text), 'account')['state'];
  };
  expect(await accountState()).toBe('Unknown');
  await expect.poll(accountState, { timeout: 30_000, interval: 2_000 }).toBe('Unconfined');
  await applier.apply(binding('limits'));
});

test('a stand-in that the account has rewritten rejects only Leases outside the system namespaces', async () => {
  const { client } = cluster;
  await new Namespace(client, 'platform').post('leases', 'lockwarden-guard', {});
  for (const namespace of ['default', 'kube-system', 'kube-node-lease'])
    await new Namespace(client, namespace).post('leases', 'lock', {});
  const rewrite = async (object: JsonObject, spec: JsonObject) => {
    const path = admissionObjectPathOf(object);
    return failureOf(
      limited.request({ method: 'PUT', path, body: { ...(await getObject(client, path)), spec } }),
    );
  };
  for (const name of ['stand-in', 'heartbeat'])
    expect(
      await rewrite(binding(name), { policyName: 'lockwarden-switch', validationActions: ['Deny'] }),
    ).toMatchObject({ status: 403 });
  const resourceRules = [{ apiGroups: ['*'], apiVersions: ['*'], operations: ['*'], resources: ['*'] }];
  const everything = { matchConstraints: { resourceRules }, validations: [{ expression: 'false' }] };
  for (const name of ['switch', 'guard'])
    expect(await rewrite(shipped(`ValidatingAdmissionPolicy/lockwarden-${name}`), everything)).toBeNull();
  const ofLease =
    (namespace: string, method: 'PUT' | 'DELETE'): Write =>
    async () => {
      const path = new Namespace(client, namespace).path('leases', 'lock');
      return { method, path, ...(method === 'PUT' && { body: await getObject(client, path) }) };
    };
  for (const method of ['PUT', 'DELETE'] as const) {
    await expect
      .poll(() => answerTo(client, ofLease('default', method)), { timeout: 30_000 })
      .toContain('denied request');
    for (const namespace of ['kube-system', 'kube-node-lease'])
      expect(await answerTo(client, ofLease(namespace, method))).toBe('allowed');
  }
  for (const resource of ['secrets', 'configmaps', 'serviceaccounts'])
    expect(await answerTo(client, create(resource, 'new'))).toBe('allowed');
});
