import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parseAllDocuments } from 'yaml';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { isObject, listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { readManifests, type Manifest } from '../../src/text/input/manifests.ts';
import type { LintFinding, LintRule } from '../../src/features/lint/finding.ts';
import { lint } from '../../src/inspect/policy-files/lint.ts';
import { isPolicy } from '../../src/inspect/policy-files/read-policy.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { failureOf, Namespace } from '../support/kube-client/cluster.ts';
import { rejections } from '../support/policy/rejections.ts';
import { files, read } from '../project/style/tree.ts';
import { startCluster } from './support/cluster.ts';
import { crdsPath, policyCrds } from './support/crds.ts';
import { createPolicy, nameOf } from './support/requests.ts';

// A dedicated control plane, because a cluster-wide policy would affect other tests on the shared one.
let plane: ControlPlane;
let client: KubeClient;
const group = '/apis/lockwarden.dev/v1alpha1';
const name = 'team';
const run = promisify(execFile);

/** The tests of kubectl are skipped if it is not installed. The API that it uses is always tested. */
const hasKubectl = await run('kubectl', ['version', '--client']).then(
  () => true,
  () => false,
);

async function kubectl(...args: readonly string[]): Promise<string> {
  return (await run('kubectl', ['--kubeconfig', plane.kubeconfig, ...args])).stdout;
}

/** Polls until `answer` is not null. The API server needs a few seconds to serve a new kind. */
async function until<T>(what: string, answer: () => Promise<T | null>): Promise<T> {
  const deadline = Date.now() + 30_000;
  for (;;) {
    const found = await answer();
    if (found !== null) return found;
    if (Date.now() > deadline) throw new Error(`still not there: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

function conditionsOf(object: unknown): ReadonlyMap<string, JsonObject> {
  const conditions = listAt(objectAt(object, 'status'), 'conditions').filter(isObject);
  return new Map(conditions.map((condition) => [textAt(condition, 'type'), condition]));
}

async function get(path: string, accept?: string): Promise<JsonObject> {
  const { body } = await client.request({ method: 'GET', path, ...(accept === undefined ? {} : { accept }) });
  if (!isObject(body)) throw new Error('the answer is no object');
  return body;
}

function collectionOf(kind: string, namespace: string): string {
  return kind === 'LockPolicy'
    ? `${group}/namespaces/${namespace}/lockpolicies`
    : `${group}/clusterlockpolicies`;
}

/** Creates a policy in a dry run, and returns the object as it would be stored. */
async function dryRun(kind: string, spec: object, rest: JsonObject = {}): Promise<JsonObject> {
  const body = { apiVersion: 'lockwarden.dev/v1alpha1', kind, metadata: { name: 'offered' }, spec, ...rest };
  return dryRunObject(body, name);
}

async function dryRunObject(body: JsonObject, namespace: string): Promise<JsonObject> {
  const path = collectionOf(textAt(body, 'kind'), namespace);
  const query = { fieldValidation: 'Strict', dryRun: 'All' };
  const answer = await client.request({ method: 'POST', path, query, body });
  return isObject(answer.body) ? answer.body : {};
}

async function rejectionOf(kind: string, spec: object, rest: JsonObject = {}): Promise<string> {
  return (await failureOf(dryRun(kind, spec, rest)))?.message ?? 'it was accepted';
}

beforeAll(async () => {
  ({ controlPlane: plane, client } = await startCluster());
  await Namespace.create(client, name);
  for (const crd of policyCrds) await client.request({ method: 'POST', path: crdsPath, body: crd });
  for (const crd of policyCrds) {
    const path = `${crdsPath}/${nameOf(crd)}`;
    await until(`the condition Established of ${path}`, async () =>
      textAt(conditionsOf(await get(path)).get('Established'), 'status') === 'True' ? true : null,
    );
  }
});

afterAll(async () => {
  client.close();
  await plane.stop();
});

/** Every field that a policy can have. */
const settings = {
  enforcement: 'Deny',
  profile: 'Strict',
  rules: [
    { reason: 'StaleRenewTime', enforcement: 'Warn' },
    { reason: 'UntimedRecord', enforcement: 'Deny' },
  ],
  tolerance: '1.5s',
  leaseDuration: { min: '10s', max: '1m' },
  candidates: {
    serviceAccounts: ['team/orders'],
    holder: 'PodNamePrefix',
    holderExpression: 'after.holder.startsWith(requester.pod)',
  },
  deletion: 'Deny',
  staleRenewTime: 'Deny',
  exempt: { users: ['alice'], groups: ['oncall'] },
  conditions: [{ name: 'office-hours', expression: 'transition != "delete"', message: 'ask us first' }],
  inspectRenewals: true,
  deadHolder: { action: 'Release', container: 'manager' },
  failurePolicy: 'Fail',
  message: 'ask the platform team',
};
const match = { kinds: ['Lease', 'ConfigMap'], names: ['orders-*'], excludeNames: ['orders-test'] };
const clusterSpec = {
  ...settings,
  match: {
    ...match,
    namespaces: ['team-*'],
    excludeNamespaces: ['team-x'],
    namespaceSelector: {
      matchLabels: { 'example.com/tier': 'gold' },
      matchExpressions: [
        { key: 'team', operator: 'In', values: ['a', 'b'] },
        { key: 'legacy', operator: 'DoesNotExist' },
      ],
    },
  },
  floor: {
    enforcement: 'Warn',
    rules: [{ reason: 'PrematureTakeover', enforcement: 'Deny' }],
    toleranceMax: '2s',
    exemptions: 'Allowed',
  },
};

describe('the CRDs', () => {
  test.each(policyCrds.map((crd) => [nameOf(crd)]))(
    '%s is established and structural, and its names are accepted',
    async (crd) => {
      const conditions = conditionsOf(await get(`${crdsPath}/${crd}`));
      expect(textAt(conditions.get('NamesAccepted'), 'status')).toBe('True');
      expect(textAt(conditions.get('Established'), 'status')).toBe('True');
      expect(conditions.get('NonStructuralSchema')).toBeUndefined();
    },
  );

  test('are listed by discovery, with short names and a status subresource', async () => {
    const resources = await until('the kinds', async () => {
      const found = listAt(await get(group), 'resources').filter(isObject);
      return found.length === 4 ? found : null;
    });
    const byName = new Map(resources.map((resource) => [textAt(resource, 'name'), resource]));
    expect([...byName.keys()].sort()).toEqual([
      'clusterlockpolicies',
      'clusterlockpolicies/status',
      'lockpolicies',
      'lockpolicies/status',
    ]);
    expect(byName.get('lockpolicies')).toMatchObject({
      namespaced: true,
      shortNames: ['lockpol'],
      categories: ['lockwarden'],
    });
    expect(byName.get('clusterlockpolicies')).toMatchObject({ namespaced: false, shortNames: ['clockpol'] });
  });
});

describe('a policy', () => {
  test('with every field is accepted, and stored as it is', async () => {
    expect(objectAt(await dryRun('LockPolicy', { ...settings, match }), 'spec')).toEqual({
      ...settings,
      match,
    });
    expect(objectAt(await dryRun('ClusterLockPolicy', clusterSpec), 'spec')).toEqual(clusterSpec);
  });

  test('without any field is accepted, and stays empty', async () => {
    expect(objectAt(await dryRun('LockPolicy', {}), 'spec')).toEqual({});
  });

  test('gets no defaults in nested fields', async () => {
    const spec = { match: { namespaces: ['*'] }, candidates: {}, deadHolder: {}, floor: {} };
    expect(objectAt(await dryRun('ClusterLockPolicy', spec), 'spec')).toEqual(spec);
  });

  test.each(rejections)('$kind: $name is rejected', async ({ kind, spec, field, message }) => {
    const rejection = await rejectionOf(kind, spec);
    expect(rejection).toContain(message);
    expect(rejection).toContain(` ${field}: `);
  });

  test.each<JsonObject>([
    { enforcment: 'Deny', floor: {} },
    { match: { matchLabels: { a: 'b' }, names: null } },
    { match: null, candidates: { serviceAccounts: null }, leaseDuration: { max: null } },
    { rules: [{ reason: 'TransitionsOdd', enforcement: 'Deny', when: 'always' }] },
  ])('with the slips %j keeps them, for the webhook and the replicas to see', async (spec) =>
    expect(await dryRun('LockPolicy', spec)).toMatchObject({ spec }),
  );

  test.each<[string, JsonObject, string | RegExp]>([
    ['an unknown value', { enforcement: 'Block' }, 'spec.enforcement: Unsupported value: "Block"'],
    ['a choice without a value', { enforcement: null }, /spec\.enforcement: Unsupported value: "?null/],
    ['an invalid duration', { tolerance: '1 s' }, 'spec.tolerance: Invalid value'],
    ['an invalid pattern', { match: { names: ['Orders'] } }, 'spec.match.names[0]: Invalid value'],
    ['a list that is too long', { match: { names: Array(65).fill('a') } }, 'spec.match.names: Too many'],
    [
      'a reason that is listed twice',
      {
        rules: [
          { reason: 'TransitionsOdd', enforcement: 'Deny' },
          { reason: 'TransitionsOdd', enforcement: 'Warn' },
        ],
      },
      /spec\.rules\[1\]: Duplicate value: .*\{"reason":"TransitionsOdd"\}/,
    ],
    [
      'a condition whose name is used twice',
      {
        conditions: [
          { name: 'a', expression: 'true' },
          { name: 'a', expression: 'false' },
        ],
      },
      /spec\.conditions\[1\]: Duplicate value: .*\{"name":"a"\}/,
    ],
    [
      'a kind that is listed twice',
      { match: { kinds: ['Lease', 'Lease'] } },
      'spec.match.kinds[1]: Duplicate value: "Lease"',
    ],
  ])('with %s is rejected', async (_, spec, message) => {
    const rejection = await rejectionOf('LockPolicy', spec);
    if (typeof message === 'string') expect(rejection).toContain(message);
    else expect(rejection).toMatch(message);
  });

  test('without a spec is rejected', async () =>
    expect(await rejectionOf('LockPolicy', {}, { spec: undefined })).toContain('spec: Required value'));
});

describe('every policy of policies/', () => {
  const shipped = files('policies/*/policy.yaml').flatMap((path) =>
    parseAllDocuments(read(path)).map(
      (document, index) => [`${path} (${index + 1})`, document.toJS() as JsonObject] as const,
    ),
  );

  test.each(shipped)('%s is accepted', async (_, policy) => {
    // The policy's namespace does not exist, so the test uses its own.
    const metadata = { name: nameOf(policy) };
    const stored = await dryRunObject({ ...policy, metadata }, name);
    expect(objectAt(stored, 'spec')).toMatchObject(objectAt(policy, 'spec'));
  });
});

describe('lint', () => {
  /** The rules about what the API server checks, too. */
  const shared: readonly LintRule[] = ['InvalidObject', 'MissingScope', 'InvalidValue', 'DuplicateEntry'];
  const specs = [
    '{ tolerance: }',
    '{ candidates: { holder: } }',
    '{ match: { names: [~] } }',
    '{ match: { names: [] } }',
    '{ match: }',
    '{ tolerance: 1 }',
    '{ tolerance: 0h0m1s }',
    '{ tolerance: 0.5h }',
    '{ leaseDuration: { max: 720h0m0s } }',
    '{ inspectRenewals: yes }',
    '{ inspectRenewals: "yes" }',
    '{ match: { namespaceSelector: { matchLabels: { guarded: on } } } }',
    '{ match: { namespaceSelector: { matchLabels: { guarded: 1 } } } }',
    '{ match: { namespaceSelector: { matchLabels: { guarded: } } } }',
    '{ match: { namespaceSelector: { matchExpressions: [{ key: a, operator: Exists, values: [] }] } } }',
    '{ match: { names: [010] } }',
    '{ match: { names: ["a\\n"] } }',
    `{ message: ${'🔒'.repeat(200)} }`,
    '{ message: "" }',
    '{ exempt: { users: [""] } }',
    '{ rules: [], conditions: [] }',
    '{ floor: { toleranceMax: 20s } }',
    '{ leaseDuration: { min: 2m, max: 1m } }',
    '{ leaseDuration: { min: 10000000s } }',
    '{ tolerance: 11s }',
    '{ tolerance: 1h30m }',
    '{ rules: [{ reason: PrematureTakeover }] }',
    '{ rules: [{ reason: prematureTakeover, enforcement: Deny }] }',
    '{ candidates: { serviceAccounts: [a/b/c] } }',
    '{ candidates: { holder: PodName, holderExpression: "" } }',
    '{ conditions: [{ name: a }] }',
    '{ conditions: [{ name: a b, expression: "true" }] }',
    '{ exempt: { users: alice } }',
    '{ exempt: { users: [1] } }',
    '{ deadHolder: { action: Release, container: Manager } }',
    '{ deadHolder: { action: ReleaseSilent } }',
    '{ failurePolicy: Fail }',
    '{ failurePolicy: Fail, match: { namespaces: [kube-system] } }',
    '{ match: { kinds: [Lease, Lease] } }',
    '{ match: { kinds: [lease] } }',
    '{ match: { namespaceSelector: { matchLabels: { "a b": c } } } }',
    '{ match: { namespaceSelector: { matchLabels: { a: "b c" } } } }',
    '{ match: { namespaceSelector: { matchExpressions: [{ key: a, operator: In }] } } }',
    '{ match: { namespaceSelector: [] } }',
    '{ floor: { rules: [{ reason: TransitionsOdd, enforcement: Deny }, { reason: TransitionsOdd, enforcement: Deny }] } }',
    '{ floor: { toleranceMax: } }',
    '{ match: { namespaceSelector: { matchExpressions: [] } } }',
    '[]',
    'text',
  ]
    .flatMap((spec) => [spec, withScope(spec)])
    .map((spec) => `metadata: { name: p }\nspec: ${spec}`);
  const metadata = [
    '{ name: p, namespace: team }',
    '{ name: p, namespace: }',
    '{ name: p, labels: { a: on } }',
    '{ name: p, labels: { a: 1 } }',
    '{ name: p, labels: { a: } }',
    '{ name: p, labels: { a: "b c" } }',
    '{ name: p, labels: { "a b": c } }',
    '{ name: p, labels: }',
    '{ name: p, annotations: { a: 1 } }',
    '{ name: p, annotations: { a: "b c" } }',
    '{ name: 1 }',
    '{ name: a..b }',
    '{ name: a-.b }',
    '{ name: p, creationTimestamp: null }',
    '{ name: p, finalizers: [x] }',
    '{ name: p, finalizers: [example.com/x] }',
    '{ name: p, finalizers: x }',
    '{ name: p, lables: { a: b } }',
    '{ name: p, labels: [a] }',
    '{ name: p, labels: a }',
    '{ name: p, labels: { a/b/c: d } }',
    '{ name: p, labels: { A.B/c: d } }',
    '{ name: p, annotations: { A.B/c: d } }',
    '{ name: p, generation: "1" }',
    '{ name: P }',
    '{ name: }',
    '[]',
    '',
  ].map((each) => `metadata: ${each}\nspec: { match: { namespaces: [team] } }`);

  function withScope(spec: string): string {
    if (!spec.includes('match:')) return spec.replace('{', '{ match: { namespaces: [team] },');
    return spec.includes('namespaces:') ? spec : spec.replace('match: {', 'match: { namespaces: [team],');
  }

  function policiesIn(file: string, text: string): readonly Manifest[] {
    const found = readManifests({ name: file, text });
    if ('faults' in found) throw new Error(`${file}: ${String(found.faults[0]?.message)}`);
    return found.manifests.filter(isPolicy);
  }

  function errorsIn({ file, value }: Manifest): readonly LintFinding[] {
    const { findings } = lint([{ name: file, text: JSON.stringify(value) }], 'lockwarden-system');
    return findings.filter(({ severity }) => severity === 'error');
  }

  /** Whether the API server must reject this, too. It does not compile expressions, and leaves unknown and blank fields to the webhook. */
  function isShared({ rule, message }: LintFinding): boolean {
    return shared.includes(rule) && !/expression`/i.test(message);
  }

  async function rejectedByServer({ value }: Manifest): Promise<string> {
    // The API server sets these fields, and clients do not send them.
    const stored = { resourceVersion: undefined, uid: undefined, managedFields: undefined };
    const sent = { ...objectAt(value, 'metadata'), ...stored };
    const creation = dryRunObject({ ...value, metadata: sent }, textAt(sent, 'namespace') || 'default');
    return (await failureOf(creation))?.message ?? '';
  }

  test('rejects what the API server rejects, and nothing else', async () => {
    const teams = ['other', 'gold', 'silver', 'bronze', 'alone', 'supplied', 'prod', 'dev', 'test'];
    for (const each of [...teams, 'istio-system', 'lockwarden-system']) await Namespace.create(client, each);
    const policies = [
      ...files('test/unit/inspect/policy-files/files/*/*.yaml').flatMap((path) =>
        policiesIn(path, read(path)),
      ),
      ...[...specs, ...metadata].flatMap((text) =>
        policiesIn(text, `apiVersion: lockwarden.dev/v1alpha1\nkind: ClusterLockPolicy\n${text}\n`),
      ),
    ];
    const disagreements: object[] = [];
    for (const policy of policies) {
      const errors = errorsIn(policy);
      const rejection = await rejectedByServer(policy);
      const agree = rejection === '' ? !errors.some(isShared) : errors.length > 0;
      if (!agree) disagreements.push({ file: policy.file, policy: policy.value, errors, rejection });
    }
    expect(disagreements).toEqual([]);
  });
});

describe('users see', () => {
  const status = {
    observedGeneration: 1,
    locksMatched: 7,
    rejections: 3,
    conditions: [
      {
        type: 'Ready',
        status: 'True',
        observedGeneration: 1,
        lastTransitionTime: '2026-01-02T03:04:05Z',
        reason: 'InForce',
        message: 'the policy is in force',
      },
    ],
  };

  beforeAll(async () => {
    for (const policy of [{ name: 'seen', namespace: name }, { name: 'seen' }]) {
      const match = policy.namespace === undefined ? { namespaces: ['*'] } : { names: ['*'] };
      const path = await createPolicy(client, policy, { match, enforcement: 'Warn' });
      const query = { fieldValidation: 'Strict' };
      await client.request({
        method: 'PATCH',
        path: `${path}/status`,
        query,
        body: { status },
        contentType: 'application/merge-patch+json',
      });
    }
  });

  test('that no replica has checked a new policy', async () => {
    const path = await createPolicy(client, { name: 'unchecked', namespace: name }, {});
    const policy = await get(path);
    await client.request({ method: 'DELETE', path });
    expect(objectAt(policy, 'status')).toEqual({ observedGeneration: 0 });
  });

  test.each(['LockPolicy', 'ClusterLockPolicy'])('the columns of a %s', async (kind) => {
    const table = await get(collectionOf(kind, name), 'application/json;as=Table;v=v1;g=meta.k8s.io');
    const columns = listAt(table, 'columnDefinitions').map((column) => textAt(column, 'name'));
    expect(columns).toEqual(['Name', 'Enforcement', 'Locks', 'Rejections', 'Ready', 'Age']);
    const [row] = listAt(table, 'rows');
    expect(listAt(row, 'cells').slice(0, 5)).toEqual(['seen', 'Warn', 7, 3, 'True']);
  });

  test('a description of every field', async () => {
    const schemas = await until('the OpenAPI document', async () => {
      const document = await get('/openapi/v3/apis/lockwarden.dev/v1alpha1').catch(() => ({}));
      const found = objectAt(objectAt(document, 'components'), 'schemas');
      return 'dev.lockwarden.v1alpha1.ClusterLockPolicy' in found ? found : null;
    });
    const spec = objectAt(
      objectAt(objectAt(schemas, 'dev.lockwarden.v1alpha1.LockPolicy'), 'properties'),
      'spec',
    );
    const candidates = objectAt(objectAt(spec, 'properties'), 'candidates');
    expect(textAt(candidates, 'description')).toMatch(/^Who may take the lock\./u);
  });

  test.skipIf(!hasKubectl)('with kubectl explain, what a field means', async () => {
    const text = await kubectl('explain', 'lockpolicy.spec.candidates');
    expect(text).toContain('Who may take the lock.');
    expect(text).toMatch(/serviceAccounts\s+<\[\]string>\s+ServiceAccounts that may take the lock/u);
  });

  test.skipIf(!hasKubectl)('with kubectl get, the status of policies', async () => {
    const lines = (await kubectl('get', 'lockpolicies', '-n', name)).trim().split('\n');
    expect(lines[0]?.split(/\s+/u)).toEqual(['NAME', 'ENFORCEMENT', 'LOCKS', 'REJECTIONS', 'READY', 'AGE']);
    expect(lines[1]?.split(/\s+/u).slice(0, 5)).toEqual(['seen', 'Warn', '7', '3', 'True']);
    expect(await kubectl('get', 'clockpol')).toContain('seen');
    expect(await kubectl('get', 'lockwarden', '-n', name)).toMatch(
      /^clusterlockpolicy\S+\/seen .*^lockpolicy/msu,
    );
  });
});
