/** Policy test suites must give the same results on a real cluster as offline. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, request as forward, type RequestOptions } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, it, onTestFinished, vi } from 'vitest';
import { parse } from 'yaml';
import { runTestCommand, type TestCommandIo, type TestCommandOptions } from '../../src/commands/test/test.ts';
import { systemClock } from '../../src/runtime/clock.ts';
import { createKubeClient, type KubeClient } from '../../src/kube-client/client.ts';
import { isObject, listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { loadKubeconfig } from '../../src/kube-client/login/kubeconfig.ts';
import { startControlPlane, type ControlPlane } from '../../src/sandbox/control-plane.ts';
import { LiveCluster } from '../../src/commands/test/live/cluster.ts';
import { TestSession } from '../../src/commands/test/live/session.ts';
import { ApiServerModel, type SimulatedLockRequest } from '../../src/commands/test/model/api-server.ts';
import type { Actor } from '../../src/commands/test/test-case.ts';
import { formatKubeconfig } from '../../src/sandbox/kubeconfig.ts';
import { createServiceAccount, createUnscheduledPod } from '../../src/kube-client/login/identity.ts';
import * as company from '../support/kube-client/company.ts';
import { files, read, root } from '../project/style/tree.ts';
import { FaultyProxy } from '../support/faulty-proxy.ts';
import {
  onAnyPort,
  runLockwarden,
  startServe,
  untilInCharge,
  type ServeProcess,
} from './support/serve-process.ts';
import { createOwnNamespace, ownNamespace } from './support/requests.ts';
import { testMarkKey, testMarkValue } from '../../src/webhook/policies/test-marks.ts';

const definitions = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const policies = '/apis/lockwarden.dev/v1alpha1/clusterlockpolicies';
/** LIMIT: a new kind is served and watched within seconds, or later on a busy machine. */
const eventually = { timeout: 30_000, interval: 100 };

let plane: ControlPlane;
let admin: KubeClient;
let server: ServeProcess;

beforeAll(async () => {
  plane = await startControlPlane({ binaries: inject('binaries') });
  admin = createKubeClient(loadKubeconfig({ file: plane.kubeconfig }));
  for (const path of files('manifests/crds/lockwarden.dev_*.yaml')) {
    await admin.request({ method: 'POST', path: definitions, body: parse(read(path)) });
  }
  await vi.waitFor(() => admin.request({ method: 'GET', path: policies }), eventually);
  await createOwnNamespace(admin);
  // It needs its own process, because the command computes for seconds in this one, and calls would time out meanwhile.
  server = startServe({ kubeconfig: plane.kubeconfig, args: [...onAnyPort, '--log-level=debug'] });
  await server.untilReady();
  await untilInCharge(admin);
});

afterAll(async () => {
  await server.kill();
  admin.close();
  await plane.stop();
});

interface Report {
  readonly passed: number;
  readonly suites: readonly {
    readonly name: string;
    readonly tests: readonly {
      readonly name: string;
      readonly why: string | null;
      readonly cause?: string;
      readonly steps: readonly { readonly got: string | null; readonly message: string | null }[];
    }[];
  }[];
}

interface RunResult {
  readonly code: number;
  readonly report: Report;
  readonly progress: string;
}

async function run(
  options: Partial<TestCommandOptions>,
  signal = new AbortController().signal,
  onProgress: (line: string) => void = () => undefined,
): Promise<RunResult> {
  let stdout = '';
  let stderr = '';
  const io: TestCommandIo = {
    stdin: process.stdin,
    stdout: { write: (text) => (stdout += text) },
    stderr: {
      write: (text) => {
        onProgress(text);
        return (stderr += text);
      },
    },
    env: {},
    clock: systemClock(),
    signal,
  };
  const code = await runTestCommand(
    { paths: [], output: 'json', watch: false, cluster: false, scale: '1', ...options },
    io,
  );
  return { code, report: JSON.parse(stdout === '' ? '{}' : stdout) as Report, progress: stderr };
}

function onCluster(paths: readonly string[], signal?: AbortSignal): Promise<RunResult> {
  return run({ paths, cluster: true, kubeconfig: plane.kubeconfig, scale: '0.2' }, signal);
}

/** The outcome of each step, by suite and test. To a client, an audited write looks like an allowed one. */
function outcomes({ suites }: Report): ReadonlyMap<string, readonly unknown[]> {
  return new Map(
    suites.flatMap((suite) =>
      suite.tests.map(({ name, why, steps }): [string, readonly unknown[]] => [
        `${suite.name}/${name}`,
        [why, ...steps.map(({ got }) => (got?.startsWith('audit') === true ? 'allow' : got))],
      ]),
    ),
  );
}

async function names(path: string): Promise<readonly string[]> {
  const { body } = await admin.request({ method: 'GET', path });
  return listAt(body, 'items').map((item) => textAt(objectAt(item, 'metadata'), 'name'));
}

const shipped = files('policies/*/tests/*.locktest.yaml').map((path) => `${root}/${path}`);

describe('the shipped suites', () => {
  it('cover every shipped policy', () => {
    const folders = files('policies/*/policy.yaml').map((path) => path.split('/')[1] ?? '');
    expect(folders.length).toBeGreaterThan(5);
    for (const folder of folders) expect(files(`policies/${folder}/tests/*.locktest.yaml`)).toHaveLength(1);
  });

  // It takes three minutes. CI runs one of these suites in kind.
  it(
    'give the same results on a cluster as offline, and leave nothing behind',
    { tags: 'trial', timeout: 400_000 },
    async () => {
      const offline = await run({ paths: shipped });
      const live = await onCluster(shipped);
      expect(outcomes(live.report)).toEqual(outcomes(offline.report));
      expect([offline.code, live.code]).toEqual([0, 0]);
      expect(live.report.passed).toBeGreaterThan(30);
      expect(live.progress).not.toContain('could not be removed');
      expect(await names(policies)).toEqual([]);
      expect(await names('/api/v1/pods')).toEqual([]);
      const left = await names('/apis/coordination.k8s.io/v1/namespaces/kube-system/leases');
      expect(left.filter((name) => !name.startsWith('apiserver-'))).toEqual([]);
    },
  );
});

describe('a suite on a cluster', () => {
  let folder: string;

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'suites-'));
  });

  afterAll(() => rm(folder, { recursive: true, force: true }));

  async function suite(name: string, text: string): Promise<readonly string[]> {
    const path = join(folder, `${name}.locktest.yaml`);
    await writeFile(path, `apiVersion: lockwarden.dev/v1alpha1\nkind: LockTest\n${text}`);
    return [path];
  }

  const leases = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
  const policyText = (spec: string): string =>
    `policies: [{ apiVersion: lockwarden.dev/v1alpha1, kind: ClusterLockPolicy, metadata: { name: mine }, spec: ${spec} }]\n`;
  const early = `tests:
  - name: early
    lock: { start: { holder: a } }
    steps: [{ at: 5s, actor: b, action: takeOver, expect: allow }, { at: 6s, actor: a, action: renew, expect: allow }]
`;

  it('fails with lockwarden’s message if a step has another outcome', async () => {
    const { code, report } = await onCluster(await suite('early', early));
    expect(code).toBe(1);
    expect(report.suites[0]?.tests[0]?.cause).toBeUndefined();
    expect(report.suites[0]?.tests[0]?.steps).toMatchObject([
      {
        got: 'deny PrematureTakeover',
        message: expect.stringMatching(
          /^lease\/locktest\/lock: .*\[lockwarden U15 PrematureTakeover/,
        ) as string,
      },
      { got: null },
    ]);
  });

  it.each([
    { covered: 'lock', code: 1, cause: expect.stringContaining('LockPolicy `platform`') as string },
    { covered: 'another', code: 0, cause: undefined },
  ])('exits with $code if an engine generates a policy for $covered', async ({ covered, code, cause }) => {
    const old = await names('/api/v1/namespaces');
    const own = policyText('{ tolerance: 1s }').replace('ClusterLockPolicy', 'LockPolicy');
    const test = 'tests: [{ name: free, steps: [{ actor: a, action: acquire, expect: allow }] }]';
    const running = onCluster(await suite('generated', own + test));
    const isNew = (name: string): boolean => !old.includes(name);
    const stage = await vi.waitUntil(async () => (await names('/api/v1/namespaces')).find(isNew), eventually);
    const path = `/apis/lockwarden.dev/v1alpha1/namespaces/${stage}/lockpolicies`;
    const spec = { match: { names: [covered] }, leaseDuration: { max: '60s' } };
    const body = {
      apiVersion: 'lockwarden.dev/v1alpha1',
      kind: 'LockPolicy',
      metadata: { name: 'platform' },
      spec,
    };
    await admin.request({ method: 'POST', path, body });
    onTestFinished(async () => {
      await admin.request({ method: 'DELETE', path });
    });
    const result = await running;
    expect([result.code, result.report.suites[0]?.tests[0]?.cause]).toEqual([code, cause]);
  });

  it('ends at the first suite behind a proxy that accepts only its own tokens', async () => {
    const asAdmin: RequestOptions = {};
    await loadKubeconfig({ file: plane.kubeconfig }).applyToHTTPSOptions(asAdmin);
    const gateway = createServer(
      company.pemOf(company.servingPair(company.intermediate)),
      (request, response) => {
        const { authorization, host: _, ...headers } = request.headers;
        if (authorization !== 'Bearer own') return void response.writeHead(401).end('must authenticate');
        const options = {
          ...asAdmin,
          method: request.method,
          headers: { ...headers, ...(asAdmin.headers as object) },
        };
        const onward = forward(`${plane.server}${request.url}`, options, (answer) =>
          answer.pipe(response.writeHead(answer.statusCode ?? 500, answer.headers)),
        );
        request.pipe(onward.on('error', () => response.destroy()));
      },
    );
    const url = `https://localhost:${await company.listen(gateway)}`;
    const kubeconfig = join(folder, 'gateway.kubeconfig');
    const content = {
      name: 'gateway',
      server: url,
      authority: company.intermediate.pem,
      user: { token: 'own' },
    };
    await writeFile(kubeconfig, formatKubeconfig(content));
    const paths = [...(await suite('first', early)), ...(await suite('second', early))];
    const lines: string[] = [];
    await expect(
      run({ paths, cluster: true, kubeconfig }, undefined, (line) => lines.push(line)),
    ).rejects.toThrow(
      /not the token of a ServiceAccount, so it is probably a proxy .* give a --context that/,
    );
    expect(lines.filter((line) => /playing|could not be removed/.test(line))).toHaveLength(1);
  });

  it('has pods that pass the usual admission rules', async () => {
    const name = 'house-rules';
    const expression = `'app.kubernetes.io/name' in object.metadata.labels && object.spec.containers.all(c,
      c.image.contains(':') && !c.image.endsWith(':latest') && c.securityContext.readOnlyRootFilesystem &&
      ['cpu', 'memory'].all(r, r in c.resources.requests && r in c.resources.limits) && c.livenessProbe != c.readinessProbe)`;
    const resourceRules = [
      { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] },
    ];
    const namespaceSelector = { matchLabels: { 'kubernetes.io/metadata.name': name } };
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    const post = (path: string, body: object) => admin.request({ method: 'POST', path, body });
    const rules = '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic';
    await post('/api/v1/namespaces', { metadata: { name, labels } });
    // Later tests count the pods of the cluster.
    onTestFinished(async () => {
      await admin.request({ method: 'DELETE', path: `/api/v1/namespaces/${name}/pods` });
    });
    await createServiceAccount(admin, { namespace: name, name });
    await post(`${rules}ies`, {
      metadata: { name },
      spec: { validations: [{ expression }], matchConstraints: { resourceRules, namespaceSelector } },
    });
    await post(`${rules}ybindings`, {
      metadata: { name },
      spec: { policyName: name, validationActions: ['Deny'] },
    });
    const { body } = await createUnscheduledPod(admin, { namespace: name, name: 'first' }, name).then(() =>
      admin.request({ method: 'GET', path: `/api/v1/namespaces/${name}/pods/first` }),
    );
    const unlabelled = { metadata: { generateName: 'bare-' }, spec: objectAt(body, 'spec') };
    await vi.waitFor(
      () => expect(post(`/api/v1/namespaces/${name}/pods`, unlabelled)).rejects.toThrow('denied request'),
      eventually,
    );
    await createUnscheduledPod(admin, { namespace: name, name: 'second' }, name);
  });

  it('repeats a test if the cluster was too slow', { tags: 'trial', timeout: 120_000 }, async () => {
    const network = await FaultyProxy.start(admin.server);
    const kubeconfig = join(folder, 'slow.kubeconfig');
    const direct = await readFile(plane.kubeconfig, 'utf8');
    const { port } = new URL(admin.server);
    await writeFile(kubeconfig, direct.replace(`:${port}`, `:${network.port}`));
    const runs: string[] = [];
    // Delay the first run, so that its premature takeover arrives after the lease has expired.
    const delayFirstRun = (line: string): void => {
      const [, done] = /playing early \((\d) of 1 tests/.exec(line) ?? [];
      if (done === undefined || done === runs.at(-1)) return;
      if (runs.push(done) === 1) network.delay(1_000);
      else network.pass();
    };
    try {
      const paths = await suite(
        'early',
        early.replace('expect: allow', 'expect: { deny: PrematureTakeover }'),
      );
      const signal = new AbortController().signal;
      const options = { paths, cluster: true, kubeconfig, scale: '0.2' };
      expect(await run(options, signal, delayFirstRun)).toMatchObject({ code: 0, report: { passed: 1 } });
      // On a busy machine the second time may be too late as well.
      expect(runs.slice(0, 4)).toEqual(['0', '1', '0', '1']);
    } finally {
      await network.close();
    }
  });

  const patch = (path: string, body: object) =>
    admin.request({ method: 'PATCH', path, contentType: 'application/merge-patch+json', body });
  const label = (namespace: string, labels: Record<string, string | null>) =>
    patch(`/api/v1/namespaces/${namespace}`, { metadata: { labels } });
  const rejected = early.replace('expect: allow', 'expect: { deny: PrematureTakeover }');

  it('is enforced in an audit-only cluster, is reported nowhere, and removes its marks', async () => {
    await label(ownNamespace, { 'lockwarden.dev/enforcement': 'Audit' });
    onTestFinished(async () => {
      await label(ownNamespace, { 'lockwarden.dev/enforcement': null });
    });
    const logged = server.lines.length;
    const { code, progress } = await onCluster(await suite('staged', rejected));
    expect(code).toBe(0);
    expect(progress).toContain('this cluster is audit-only');
    expect(server.lines.slice(logged).filter((line) => JSON.stringify(line).includes('locktest-'))).toEqual(
      [],
    );
    const { body } = await admin.request({ method: 'GET', path: `/api/v1/namespaces/${ownNamespace}` });
    expect(Object.keys(objectAt(body, 'metadata', 'labels')).join()).not.toContain('test.lockwarden.dev');
  });

  it('gives a tenant no way to hide a theft: not by a copied mark, nor by one that has expired', async () => {
    const name = 'copied';
    const key = testMarkKey({ kind: 'Lease', namespace: 'default', name });
    const labels = { [key]: testMarkValue(Date.now() + 600_000) };
    await label('default', labels);
    await label(ownNamespace, { [key]: testMarkValue(Date.now() - 5_000) });
    const renewTime = new Date().toISOString().replace('Z', '000Z');
    const spec = { holderIdentity: 'a', leaseDurationSeconds: 600, renewTime };
    await admin.request({
      method: 'POST',
      path: leases,
      body: { metadata: { name, labels, annotations: labels }, spec },
    });
    await vi.waitFor(async () => {
      const theft = {
        method: 'PATCH',
        path: `${leases}/${name}`,
        query: { dryRun: 'All' },
        contentType: 'application/merge-patch+json',
      } as const;
      await expect(admin.request({ ...theft, body: { spec: { holderIdentity: 'b' } } })).rejects.toThrow(
        'Premature',
      );
    }, eventually);
    await expect(patch(`${leases}/${name}`, { spec: { holderIdentity: 'b' } })).rejects.toThrow('Premature');
    await vi.waitFor(
      () => expect(server.rejections()).toContainEqual(expect.objectContaining({ name, dryRun: false })),
      eventually,
    );
  });

  async function install(kind: string, name: string, spec: object, namespace = ''): Promise<void> {
    const path =
      namespace === '' ? policies : policies.replace('clusterlock', `namespaces/${namespace}/lock`);
    const body = { apiVersion: 'lockwarden.dev/v1alpha1', kind, metadata: { name }, spec };
    await admin.request({ method: 'POST', path, body });
    onTestFinished(async () => {
      await admin.request({ method: 'DELETE', path: `${path}/${name}` });
    });
  }

  it(
    'passes twice at once beside the real lock, its policy and the cluster’s floor, and changes none of them',
    { timeout: 120_000 },
    async () => {
      const spec = { holderIdentity: 'somebody', leaseDurationSeconds: 60 };
      const created = await admin.request({
        method: 'POST',
        path: leases,
        body: { metadata: { name: 'theirs' }, spec },
      });
      await install('LockPolicy', 'ours', { enforcement: 'Audit' }, 'default');
      await install('ClusterLockPolicy', 'mine', {
        match: { namespaces: ['*'] },
        conditions: [{ name: 'never', expression: 'false' }],
        floor: { enforcement: 'Deny', exemptions: 'Forbidden' },
      });
      const paths = await suite(
        'theirs',
        `policies:
  - apiVersion: lockwarden.dev/v1alpha1
    kind: ClusterLockPolicy
    metadata: { name: mine }
    spec:
      match: { namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: default } } }
      conditions: [{ name: home, expression: 'lock.namespace == "default" && requester.serviceAccount != "default/ci"' }]
  - apiVersion: lockwarden.dev/v1alpha1
    kind: LockPolicy
    metadata: { name: ours, namespace: default }
    spec: { candidates: { serviceAccounts: [candidate, ci, ops/admin] }, exempt: { users: ['system:serviceaccount:ops:admin'] } }
lock: { namespace: default, name: theirs, leaseDuration: 60s }
actors: { a: {}, ci: { serviceAccount: ci }, admin: { namespace: ops, serviceAccount: admin } }
tests:
  - name: ours
    steps:
      - { actor: ci, action: acquire, expect: { deny: ConditionNotMet, message: 'clusterlockpolicy/mine' } }
      - { actor: a, action: acquire, expect: allow }
      - { at: 1s, actor: admin, action: takeOver, expect: { warn: PrematureTakeover, message: lease/default/theirs } }
  - name: excluded
    lock: { namespace: kube-system, start: { holder: a } }
    coveredBy: []
    steps: [{ actor: ci, action: takeOver, expect: allow }]`,
      );
      for (const ran of await Promise.all([onCluster(paths), onCluster(paths)])) {
        expect(ran, JSON.stringify(ran)).toMatchObject({ code: 0, report: { passed: 2 } });
        expect(JSON.stringify(ran.report)).not.toMatch(/locktest-[0-9a-f]{10}/);
      }
      expect((await admin.request({ method: 'GET', path: `${leases}/theirs` })).body).toEqual(created.body);
      expect(await names(policies)).toEqual(['mine']);
    },
  );

  it(
    'plays beside suites with the same names and opposite policies, and none notices the others',
    { timeout: 120_000 },
    async () => {
      const cases = [
        ['floored', 'floor: { enforcement: Deny }', '{ deny: PrematureTakeover }'],
        ['warned', 'enforcement: Warn', '{ warn: PrematureTakeover }'],
        ['wrong', 'enforcement: Warn', 'deny'],
      ] as const;
      const paths = await Promise.all(
        cases.map(([name, spec, outcome]) =>
          suite(
            name,
            `${policyText(`{ match: { namespaces: [kube-system] }, ${spec} }`)}
lock: { namespace: kube-system, name: same, leaseDuration: 10m, start: { holder: a } }
tests: [{ name: t, steps: [{ at: 5s, actor: b, action: takeOver, expect: ${outcome} }] }]`,
          ),
        ),
      );
      const { code, report, progress } = await onCluster(paths.flat());
      expect([...outcomes(report)]).toEqual([
        ['floored/t', [null, 'deny PrematureTakeover']],
        ['warned/t', [null, 'warn PrematureTakeover']],
        ['wrong/t', [null, 'warn PrematureTakeover']],
      ]);
      expect([code, report.passed]).toEqual([1, 2]);
      expect(progress).toContain('playing 3 suites side by side, round 1 of 1 (3 of 3 tests)');
      // A disturbed suite would pass when it is played again alone.
      expect(progress).not.toMatch(/playing (?:floored|warned)/);
      expect(await names(policies)).toEqual([]);
    },
  );

  it('leaves nothing behind if it is interrupted beside another suite', { timeout: 120_000 }, async () => {
    const stopping = new AbortController();
    const text = policyText('{ deletion: Deny }') + early.replace('5s', '500s').replace('6s', '600s');
    const running = onCluster(
      [...(await suite('one', text)), ...(await suite('two', text))],
      stopping.signal,
    );
    const locks = async () =>
      (await names('/apis/coordination.k8s.io/v1/leases')).filter((name) => name === 'lock');
    await vi.waitFor(async () => expect(await locks()).toHaveLength(2), eventually);
    stopping.abort();
    expect(await running).toMatchObject({
      code: 1,
      progress: expect.stringContaining('interrupted') as string,
    });
    expect([await names(policies), await names('/api/v1/pods'), await locks()]).toEqual([[], [], []]);
    const { body } = await admin.request({ method: 'GET', path: `/api/v1/namespaces/${ownNamespace}` });
    expect(Object.keys(objectAt(body, 'metadata', 'labels')).join()).not.toContain('test.lockwarden.dev');
  });

  it('rejects and reports a theft of the real lock while a test of it only audits', async () => {
    const now = () => new Date().toISOString().replace('Z', '000Z');
    const spec = (holderIdentity: string) => ({
      holderIdentity,
      leaseDurationSeconds: 600,
      renewTime: now(),
    });
    await admin.request({
      method: 'POST',
      path: leases,
      body: { metadata: { name: 'real' }, spec: spec('leader') },
    });
    const steal = () =>
      admin
        .request({
          method: 'PATCH',
          path: `${leases}/real`,
          contentType: 'application/merge-patch+json',
          body: { spec: spec('thief') },
        })
        .then(() => 'stolen', String);
    const paths = await suite(
      'beside',
      `${policyText('{ enforcement: Audit }')}lock: { namespace: default, name: real, start: { holder: a } }
tests: [{ name: t, steps: [{ at: 2s, actor: b, action: takeOver, expect: audit }] }]`,
    );
    const thefts: Promise<string>[] = [];
    const ran = await run({ paths, cluster: true, kubeconfig: plane.kubeconfig }, undefined, (line) => {
      if (line.includes('(0 of 1 tests')) thefts.push(steal());
    });
    expect(ran.code, JSON.stringify(ran)).toBe(0);
    expect(await thefts[0]).toContain('PrematureTakeover');
    expect(server.rejections()).toContainEqual(
      expect.objectContaining({ namespace: 'default', name: 'real' }),
    );
  });

  it(
    'runs twice in a row, also after a test has deleted a live lock, and beside an invalid suite',
    { timeout: 120_000 },
    async () => {
      const deleting = (holder: string): string => `lock: { leaseDuration: 10m, start: { holder: ${holder} } }
tests:
  - { name: existing, lock: { namespace: default }, steps: &steps [{ actor: c, action: delete, expect: audit }] }
  - { name: created, lock: { namespace: twice }, steps: *steps }`;
      const first = await onCluster([
        ...(await suite('invalid', '')),
        ...(await suite('first', deleting('a'))),
      ]);
      expect(first, JSON.stringify(first)).toMatchObject({ code: 2, report: { passed: 2, failed: 1 } });
      const second = await onCluster(await suite('second', deleting('b')));
      expect(second.code, JSON.stringify(second)).toBe(0);
    },
  );

  it(
    'is left out of `locks` and `status`, and leaves nothing behind if it is interrupted',
    { timeout: 120_000 },
    async () => {
      const stopping = new AbortController();
      const paths = await suite(
        'ended',
        policyText('{ deletion: Deny }') + early.replace('5s', '500s').replace('6s', '600s'),
      );
      const running = onCluster(paths, stopping.signal);
      await vi.waitFor(async () => expect(await names('/api/v1/pods')).toEqual(['a', 'b']), eventually);
      expect(await names(policies)).toEqual([expect.stringMatching(/^locktest-\w+-mine$/)]);
      await vi.waitFor(
        async () => expect(await names('/apis/coordination.k8s.io/v1/leases')).toContain('lock'),
        eventually,
      );
      // A killed run would leave this state.
      for (const command of [['locks', '-A'], ['status']]) {
        const { stdout } = await runLockwarden([
          ...command,
          '-o',
          'json',
          `--kubeconfig=${plane.kubeconfig}`,
        ]);
        expect(JSON.stringify(JSON.parse(stdout))).not.toMatch(/locktest-[0-9a-f]{10}/);
      }
      stopping.abort();
      expect(await running).toMatchObject({
        code: 1,
        progress: expect.stringContaining('interrupted') as string,
      });
      expect(await names(policies)).toEqual([]);
      expect(await names('/api/v1/pods')).toEqual([]);
      const { body } = await admin.request({ method: 'GET', path: '/api/v1/namespaces' });
      const own = listAt(body, 'items')
        .map((item) => objectAt(item, 'metadata'))
        .filter((metadata) => textAt(metadata, 'name').startsWith('locktest-'));
      expect(own.length).toBeGreaterThan(0);
      expect(own.filter((metadata) => textAt(metadata, 'deletionTimestamp') === '')).toEqual([]);
    },
  );
});

/** The webhook is not called for this namespace. */
const lock = { kind: 'Lease', namespace: 'kube-system', name: 'model' } as const;

const bare = {
  apiVersion: 'coordination.k8s.io/v1',
  kind: 'Lease',
  metadata: { name: lock.name, namespace: lock.namespace },
};
const planted = (count: number): readonly JsonObject[] =>
  Array.from({ length: count }, (_, index) => ({
    manager: `planted-${String(index).padStart(2, '0')}`,
    operation: 'Update',
    apiVersion: 'coordination.k8s.io/v1',
    time: `2026-01-01T00:00:${String(index).padStart(2, '0')}Z`,
    fieldsType: 'FieldsV1',
    fieldsV1: {
      'f:spec': { [`f:${['holderIdentity', 'renewTime', 'leaseTransitions'][index % 3] ?? ''}`]: {} },
    },
  }));

const time = (second: number): string => `2026-01-01T00:00:0${second}.000000Z`;
const merge = (patch: JsonObject): SimulatedLockRequest => ({ method: 'PATCH', body: patch });

/** Writes in order, each by a field manager. */
const writes: readonly (readonly [what: string, manager: string, request: SimulatedLockRequest])[] = [
  ['a patch of a missing object', 'a', merge({ spec: { holderIdentity: 'a' } })],
  [
    'a creation',
    'a',
    {
      method: 'POST',
      body: {
        ...bare,
        spec: { holderIdentity: 'a', leaseDurationSeconds: 15, renewTime: time(0), leaseTransitions: 0 },
      },
    },
  ],
  ['a second creation', 'b', { method: 'POST', body: bare }],
  ['a renewal', 'a', merge({ spec: { renewTime: time(1) } })],
  ['a takeover', 'b', merge({ spec: { holderIdentity: 'b', renewTime: time(2) } })],
  [
    'labels and annotations',
    'c',
    merge({ metadata: { labels: { x: 'y', z: '1' }, annotations: { n: 'm' } } }),
  ],
  ['one label less, another value', 'b', merge({ metadata: { labels: { x: null, z: '2' } } })],
  ['no annotations', 'b', merge({ metadata: { annotations: null } })],
  ['a time in another zone', 'b', merge({ spec: { renewTime: '2026-01-01T02:00:03.000000+02:00' } })],
  ['a time without a fraction', 'b', merge({ spec: { renewTime: '2026-01-01T00:00:04Z' } })],
  ['the zero time', 'b', merge({ spec: { acquireTime: '0001-01-01T00:00:00.000000Z' } })],
  ['a duration of zero', 'b', merge({ spec: { leaseDurationSeconds: 0 } })],
  ['a text for a number', 'b', merge({ spec: { leaseDurationSeconds: '15' } })],
  ['an unknown field', 'b', merge({ spec: { colour: 'red' } })],
  ['nobody as the holder', 'c', merge({ spec: { holderIdentity: '' } })],
  ['no holder', 'c', merge({ spec: { holderIdentity: null } })],
  ['planted stamps', 'd', merge({ spec: { holderIdentity: 'd' }, metadata: { managedFields: planted(9) } })],
  [
    'stamps of an unknown operation',
    'd',
    merge({ metadata: { managedFields: [{ manager: 'x', operation: 'Steal' }] } }),
  ],
  [
    'too many stamps',
    'd',
    merge({ spec: { holderIdentity: 'e' }, metadata: { managedFields: planted(14) } }),
  ],
  ['another uid', 'd', merge({ metadata: { uid: 'other' } })],
  ['another version', 'd', merge({ metadata: { resourceVersion: '1' } })],
  ['no stamps', 'd', merge({ metadata: { managedFields: [] } })],
  ['a write without stamps', 'd', merge({ spec: { renewTime: time(5) } })],
  ['a finalizer', 'd', merge({ metadata: { finalizers: ['example.com/hold'] } })],
  ['a deletion', 'd', { method: 'DELETE' }],
  ['a change of what is being deleted', 'd', merge({ spec: { renewTime: time(6) } })],
  ['the end of the finalizer', 'd', merge({ metadata: { finalizers: null } })],
  [
    'a creation with an empty entry',
    'a',
    {
      method: 'POST',
      body: { ...bare, metadata: { ...bare.metadata, managedFields: [{}] }, spec: { holderIdentity: 'a' } },
    },
  ],
  ['another deletion', 'a', { method: 'DELETE' }],
  ['a creation with an empty spec', 'a', { method: 'POST', body: { ...bare, spec: {} } }],
  ['a write to what was created empty', 'a', merge({ spec: { holderIdentity: 'a', renewTime: time(7) } })],
  ['the last deletion', 'a', { method: 'DELETE' }],
];

/** Removes the fields that depend on the server or the time. */
function stableFields(object: JsonObject | null): unknown {
  if (object === null) return null;
  const { managedFields, deletionTimestamp, ...metadata } = objectAt(object, 'metadata');
  const changing = ['uid', 'resourceVersion', 'creationTimestamp', 'deletionGracePeriodSeconds'];
  const entries = listAt({ managedFields }, 'managedFields').filter(isObject);
  return {
    ...object,
    metadata: {
      ...Object.fromEntries(Object.entries(metadata).filter(([key]) => !changing.includes(key))),
      isTerminating: deletionTimestamp !== undefined,
      isTracked: managedFields !== undefined,
      managedFields: entries.map((entry) => JSON.stringify(sorted({ ...entry, time: '' }))).sort(),
    },
  };
}

function sorted(object: JsonObject): readonly unknown[] {
  return Object.entries(object).sort(([a], [b]) => (a < b ? -1 : 1));
}

describe('the model of the API server', () =>
  it('stores, stamps and rejects writes like a real one', async () => {
    const { signal } = new AbortController();
    const session = new TestSession(loadKubeconfig({ file: plane.kubeconfig }), systemClock(), signal);
    onTestFinished(() => session.admin.close());
    await session.measureTime();
    const live = new LiveCluster(lock, session, { clientOf: () => admin });
    const model = new ApiServerModel(lock, {
      nowMs: () => session.nowMs(),
      admit: () => Promise.resolve([]),
      onEvent: () => undefined,
    });
    for (const [what, manager, request] of writes) {
      const { status } = await live.write(actorOf(manager), request);
      const handled = await model.handle(request, { userInfo: {}, fieldManager: manager });
      // A real one distinguishes 400 from 422, and 201 from 200, which does not matter to a suite.
      expect([what, handled.status < 300]).toEqual([what, status < 300]);
      expect([what, stableFields(model.object)]).toEqual([what, stableFields(await live.read())]);
    }
  }));

function actorOf(fieldManager: string): Actor {
  const as = { kind: 'user', name: 'admin', groups: [] } as const;
  return { name: 'admin', as, identity: 'admin', clockMs: 0, leaseDurationMs: 15_000, fieldManager };
}
