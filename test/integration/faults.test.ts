/** How lockwarden handles faults in its environment: outages, bad configuration, missing permissions and wrong clocks. */
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { uptime } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

import type { V1PolicyRule } from '@kubernetes/client-node';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';

import { systemClock, type Clock } from '../../src/runtime/clock.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import { listAt, objectAt, type JsonObject } from '../../src/general/json.ts';
import { callKeyIn, withoutCallKey } from '../../src/core/names/call-path.ts';
import { writeRejectedLogMessage } from '../../src/webhook/log/record.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { failureOf } from '../support/kube-client/cluster.ts';
import { createTestNamespace, type PodIdentity, type TestNamespace } from '../support/identities.ts';
import { createCandidate, readHolder, type Candidate } from './support/candidate.ts';
import { startCluster } from './support/cluster.ts';
import { createRecordedServer } from './support/in-process-server.ts';
import {
  bindClusterRole,
  configurationPath,
  createOwnNamespace,
  findObject,
  ownNamespace,
} from './support/requests.ts';
import {
  onAnyPort,
  runLockwarden,
  startServe,
  untilCalled,
  untilInCharge,
  type LogLine,
  type ServeProcess,
} from './support/serve-process.ts';

const lockKinds = ['Lease', 'ConfigMap', 'Endpoints'];
const leaseDurationSeconds = 3;
/** LIMIT: a busy machine takes several times what an idle one does. */
const patience = { timeout: 30_000, interval: 100 };

let controlPlane: ControlPlane;
let client: KubeClient;
let namespace: TestNamespace;
let alice: Candidate;
let bob: Candidate;
let lockwarden: ServeProcess;

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  namespace = await createTestNamespace(controlPlane.kubeconfig, 'faults');
  await createOwnNamespace(client);
  await namespace.serviceAccount('candidate');
  alice = await createCandidate(namespace, 'candidate', 'alice');
  bob = await createCandidate(namespace, 'candidate', 'bob');
});

afterAll(async () => {
  alice.close();
  bob.close();
  client.close();
  await controlPlane.stop();
});

/** The webhook configuration, or null if there is none. */
const registered = (): Promise<JsonObject | null> => findObject(client, configurationPath);

function linesOf(message: string): readonly LogLine[] {
  return lockwarden.lines.filter(({ msg }) => msg === message);
}

/** Kills lockwarden and deletes its webhook configuration. */
async function killLockwarden(): Promise<void> {
  await lockwarden.kill();
  await failureOf(client.request({ method: 'DELETE', path: configurationPath }));
}

describe('the API server', () => {
  afterAll(killLockwarden);

  test('is down at startup: lockwarden logs each attempt and backs off until it is up', async () => {
    await controlPlane.apiserver.kill();
    const message = 'API server not reached';
    try {
      lockwarden = startServe({ kubeconfig: controlPlane.kubeconfig });
      await expect.poll(() => linesOf(message).length, { timeout: 20_000 }).toBeGreaterThanOrEqual(3);
      expect(await lockwarden.get('/livez')).toMatchObject({ status: 200 });
      const reason = `the API server at \`${controlPlane.server}\` cannot be reached: nothing listens there`;
      expect(await lockwarden.get('/readyz')).toMatchObject({
        status: 503,
        text: expect.stringContaining(`[-]certificate ${reason}\n`) as string,
      });
      const [first, , third] = linesOf(message);
      expect(first).toEqual({
        level: 'warn',
        time: expect.any(String) as string,
        reason,
        retryInMs: expect.any(Number) as number,
        msg: message,
      });
      expect(Number(third?.['retryInMs'])).toBeGreaterThan(Number(first?.['retryInMs']));
    } finally {
      await controlPlane.apiserver.start();
    }
    await lockwarden.untilReady();
    await lockwarden.untilLine('canary proven');
    expect(lockwarden.output).not.toMatch(/stack|\\n {4}at /);
    // While an API server starts, it answers 503 for a kind that it does not know yet, and 404 only later.
    const starting = 'watch on policies interrupted';
    // These follow the canary's proof.
    const later = ['switch asleep', 'switch written'];
    const messages = lockwarden.lines
      .map(({ msg }) => msg)
      .filter((msg) => msg !== starting && !later.includes(msg));
    expect(new Set(messages)).toEqual(
      new Set([
        'health port listening',
        message,
        'no serving certificate yet',
        'authority step',
        'serving certificate loaded',
        'webhook listening',
        'webhook registered',
        'lockwarden registered',
        'canary proven',
      ]),
    );
  });
});

describe.concurrent('lockwarden exits with an error if', () => {
  /** Expects `serve` to exit with a one-line error. */
  async function expectExit(
    args: readonly string[],
    end: { readonly code: number; readonly sentence: RegExp },
  ): Promise<void> {
    const { code, stderr } = await runLockwarden(['serve', ...args]);
    expect(stderr).toMatch(end.sentence);
    expect(stderr.trim().split('\n')).toHaveLength(1);
    expect(code).toBe(end.code);
  }

  test.for(['--port', '--health-port'])('%s is taken', async (flag) => {
    const other = createServer().listen(0, '127.0.0.1');
    await new Promise((resolve) => other.once('listening', resolve));
    const address = other.address();
    const port = typeof address === 'object' && address !== null ? address.port : 0;
    try {
      const kubeconfig = `--kubeconfig=${controlPlane.kubeconfig}`;
      await expectExit([kubeconfig, ...onAnyPort, `${flag}=${port}`], {
        code: 1,
        sentence: new RegExp(
          `^lockwarden: cannot listen on \`127\\.0\\.0\\.1:${port}\`: the port is taken; .* ${flag}\n$`,
        ),
      });
    } finally {
      other.close();
    }
    expect(await registered()).toBeNull();
  });

  test('the kubeconfig is missing', () =>
    expectExit(['--kubeconfig=/nowhere/config'], {
      code: 2,
      sentence: /^lockwarden: the kubeconfig `\/nowhere\/config` does not exist; check --kubeconfig\n$/,
    }));

  test('the user of the kubeconfig authenticates in a way that is not supported', async () => {
    const file = join(dirname(controlPlane.kubeconfig), 'gcp');
    const config = {
      'current-context': 'c',
      clusters: [{ name: 'c', cluster: { server: controlPlane.server } }],
      users: [{ name: 'u', user: { 'auth-provider': { name: 'gcp' } } }],
      contexts: [{ name: 'c', context: { cluster: 'c', user: 'u' } }],
    };
    await writeFile(file, JSON.stringify(config));
    await expectExit([`--kubeconfig=${file}`], {
      code: 2,
      sentence: /^lockwarden: the user `u` authenticates through `gcp`, which is not supported; use .*\n$/,
    });
  });
});

/** The permissions that lockwarden needs. */
const permissions = {
  leases: { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['list', 'watch'] },
  configmaps: { apiGroups: [''], resources: ['configmaps'], verbs: ['list', 'watch'] },
  /** In its own namespace only. */
  facts: { apiGroups: [''], resources: ['configmaps'], verbs: ['get', 'create', 'update'] },
  endpoints: { apiGroups: [''], resources: ['endpoints'], verbs: ['list', 'watch'] },
  pods: { apiGroups: [''], resources: ['pods'], verbs: ['get'] },
  webhooks: {
    apiGroups: ['admissionregistration.k8s.io'],
    resources: ['validatingwebhookconfigurations'],
    verbs: ['get', 'list', 'watch', 'create', 'update', 'delete'],
  },
  policies: {
    apiGroups: ['lockwarden.dev'],
    resources: ['lockpolicies', 'clusterlockpolicies'],
    verbs: ['list', 'watch'],
  },
  statuses: {
    apiGroups: ['lockwarden.dev'],
    resources: ['lockpolicies/status', 'clusterlockpolicies/status'],
    verbs: ['patch'],
  },
  namespaces: { apiGroups: [''], resources: ['namespaces'], verbs: ['list', 'watch'] },
} as const satisfies Record<string, V1PolicyRule>;

/** Further permissions in its own namespace. */
const canaryPermissions = [
  { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['create'] },
  {
    apiGroups: ['coordination.k8s.io'],
    resources: ['leases'],
    resourceNames: ['lockwarden-canary'],
    verbs: ['get', 'update', 'delete'],
  },
  {
    apiGroups: ['coordination.k8s.io'],
    resources: ['leases'],
    resourceNames: ['lockwarden-guard'],
    verbs: ['get', 'update'],
  },
] as const satisfies readonly V1PolicyRule[];

async function grantCanary(): Promise<void> {
  const metadata = { name: 'lockwarden' };
  const { rbac } = namespace.admin;
  await rbac.createNamespacedRole({
    namespace: ownNamespace,
    body: { metadata, rules: [...canaryPermissions] },
  });
  await rbac.createNamespacedRoleBinding({
    namespace: ownNamespace,
    body: {
      metadata,
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'lockwarden' },
      subjects: [{ kind: 'ServiceAccount', name: 'lockwarden', namespace: namespace.name }],
    },
  });
}

/** `rights` with some verbs taken away. */
function without(lacking: Partial<Record<keyof typeof permissions, readonly string[]>>): V1PolicyRule[] {
  return Object.entries(permissions).map(([name, rule]) => ({
    ...rule,
    verbs: rule.verbs.filter((verb) => lacking[name as keyof typeof permissions]?.includes(verb) !== true),
  }));
}

describe('with minimal permissions', () => {
  let account: Omit<PodIdentity, 'pod' | 'podUid'>;

  beforeAll(async () => {
    const metadata = { name: 'lockwarden' };
    const { rbac } = namespace.admin;
    await namespace.serviceAccount('lockwarden', []);
    await rbac.createClusterRole({
      body: { metadata, rules: without({ endpoints: ['list'], webhooks: ['create'] }) },
    });
    await bindClusterRole(client, metadata, 'lockwarden', { name: 'lockwarden', namespace: namespace.name });
    await grantCanary();
    account = await namespace.unbound('lockwarden');
    lockwarden = startServe({ kubeconfig: account.kubeconfig });
  });

  afterAll(killLockwarden);

  const grant = async (rules: V1PolicyRule[]): Promise<void> => {
    const body = { metadata: { name: 'lockwarden' }, rules };
    await namespace.admin.rbac.replaceClusterRole({ name: 'lockwarden', body });
  };

  test('it names a missing permission, keeps serving, and becomes ready once that is granted', async () => {
    const unlisted = await lockwarden.untilLine('watch on locks interrupted');
    expect(unlisted).toMatchObject({
      level: 'warn',
      lockKind: 'Endpoints',
      reason: `\`${account.user}\` may not list endpoints in the whole cluster; grant it the verb \`list\` on \`endpoints\` of the core API group`,
    });
    const missing = await lockwarden.untilLine('webhook configuration missing');
    const rejection = `\`${account.user}\` may not create validatingwebhookconfigurations in the whole cluster; grant it the verb \`create\` on \`validatingwebhookconfigurations\` of the API group \`admissionregistration.k8s.io\``;
    const reason = `the ValidatingWebhookConfiguration \`lockwarden\` does not exist: install lockwarden again (with \`lockwarden install\`, or with your own tool as in docs/install.md#repair) to have locks protected, or let it create one (${rejection})`;
    expect(missing).toMatchObject({ level: 'error', reason });
    const text = `[+]certificate ok\n[+]caches going on without Endpoints\n[-]webhook ${reason}\n[+]serving ok\n[~]canary not proven yet\nreadyz check failed\n`;
    // The other caches may still be filling.
    await vi.waitFor(
      async () => expect(await lockwarden.get('/readyz')).toEqual({ status: 503, text }),
      patience,
    );
    await grant(without({}));
    await lockwarden.untilReady();
    expect(await registered()).not.toBeNull();
    await lockwarden.untilLine('canary proven');
  });

  test.for([
    ['is set to fail writes', 'webhooks[0].failurePolicy', { failurePolicy: 'Fail' }],
    ['trusts another authority', 'webhooks[0].clientConfig.caBundle', 'caBundle'],
    ['has lost a rule', 'webhooks[0].rules[0].operations[2]', 'rule'],
    ['has lost an entry', 'webhooks[5]', 'entry'],
    ['is gone', 'the whole object', 'object'],
  ] as const)(
    'a registration that %s is restored, and the log names the change: %s',
    async ([, path, edit]) => {
      const before = linesOf('webhook configuration put back').length;
      const object = (await registered()) ?? {};
      const [first, ...rest] = listAt(object, 'webhooks') as JsonObject[];
      await change(object, edit, first ?? {}, rest);
      await expect
        .poll(() => linesOf('webhook configuration put back').length, { timeout: 10_000 })
        .toBe(before + 1);
      expect(linesOf('webhook configuration put back').at(-1)).toMatchObject({
        level: 'warn',
        configuration: 'lockwarden',
        changed: [path],
      });
      const [was = '', is = ''] = [object, await registered()].map((each) =>
        JSON.stringify(listAt(each, 'webhooks')),
      );
      expect(withoutCallKey(is)).toBe(withoutCallKey(was));
      expect(callKeyIn(is) === callKeyIn(was)).toBe(edit !== 'object');
      expect((await lockwarden.get('/readyz')).status).toBe(200);
    },
  );

  async function change(
    object: JsonObject,
    edit: string | JsonObject,
    first: JsonObject,
    rest: readonly JsonObject[],
  ): Promise<void> {
    if (edit === 'object') {
      await client.request({ method: 'DELETE', path: configurationPath });
      return;
    }
    const clientConfig = { ...objectAt(first, 'clientConfig'), caBundle: btoa(controlPlane.authority) };
    const [rule] = listAt(first, 'rules') as JsonObject[];
    const operations = listAt(rule, 'operations').slice(0, 2);
    const changed = {
      caBundle: [{ ...first, clientConfig }, ...rest],
      rule: [{ ...first, rules: [{ ...rule, operations }] }, ...rest],
      entry: [first, ...rest.slice(0, -1)],
    };
    const webhooks =
      typeof edit === 'string' ? changed[edit as keyof typeof changed] : [{ ...first, ...edit }, ...rest];
    await client.request({ method: 'PUT', path: configurationPath, body: { ...object, webhooks } });
  }

  test('a lost watch shows in the metrics, and no legitimate write is rejected', async () => {
    await untilCalled(client);
    expect(await alice.create('outage', leaseDurationSeconds)).toBeNull();
    expect(await alice.create('long', 3_600)).toBeNull();
    await grant(without({ leases: ['watch'] }));
    controlPlane.apiserver.pause();
    await sleep(500);
    await controlPlane.apiserver.kill();
    for (const kind of lockKinds) {
      await lockwarden.untilMetric('lockwarden_watch_connected', { kind }, (value) => value === 0);
    }
    await controlPlane.apiserver.start();
    await untilCalled(client);
    await lockwarden.untilLine('watch on locks interrupted', ({ reason }) =>
      String(reason).includes('may not watch leases'),
    );

    expect((await lockwarden.get('/readyz')).text).toMatch(
      /^\[~\]watch .*Lease not connected: .* may not watch leases/m,
    );

    // Now only the API server's stamps show whether the lease has expired.
    expect(await bob.take('outage')).toBeNull();
    expect(await bob.renew('outage')).toBeNull();
    expect(await alice.renew('long')).toBeNull();
    expect(await bob.take('long')).toMatchObject({ status: 403 });
    expect(await lockwarden.metric('lockwarden_watch_connected', { kind: 'Lease' })).toBe(0);

    await grant(without({}));
    for (const kind of lockKinds) {
      await lockwarden.untilMetric('lockwarden_watch_connected', { kind }, (value) => value === 1);
      await lockwarden.untilMetric('lockwarden_watch_restarts_total', { kind }, (value) => Number(value) > 0);
    }
    expect(await alice.renew('long')).toBeNull();
    expect(await bob.take('long')).toMatchObject({ status: 403 });
    // The stand-in was awake from the outage until the first proof, and may have rejected the first attempt. Nobody else was
    // rejected.
    const rejections = lockwarden.rejections().map(({ name, pod }) => [name, pod]);
    expect(rejections.filter(([name, pod]) => name !== 'long' || pod !== 'bob')).toEqual([]);
  });
});

const hourMs = 3_600_000;

describe('this machine’s clock', () => {
  const stopping: Promise<void>[] = [];
  let wallOffsetMs = 0;
  const clock: Clock = systemClock({
    runningMs: () => performance.now(),
    bootMs: () => uptime() * 1_000,
    wallMs: () => Date.now() + wallOffsetMs,
  });

  afterAll(() => Promise.all(stopping));

  test.for([
    ['is right', [0, 0, 0]],
    ['is an hour fast', [hourMs, hourMs, hourMs]],
    ['is an hour slow', [-hourMs, -hourMs, -hourMs]],
    ['steps ahead, and back', [0, hourMs, -hourMs]],
  ] as const)(
    '%s: a takeover is rejected before the lease expires, and allowed afterwards',
    async ([how, [atFirst, then, atLast]]) => {
      const lock = how.replaceAll(/\W+/g, '-');
      wallOffsetMs = atFirst;
      const options = { kubeconfig: controlPlane.kubeconfig, webhookUrl: 'https://127.0.0.1' };
      const { server, lines } = createRecordedServer(options, { clock, level: 'info' });
      await server.start();
      await untilInCharge(client);
      try {
        expect(await alice.create(lock, leaseDurationSeconds)).toBeNull();
        expect(await bob.take(lock)).toMatchObject({ status: 403 });
        wallOffsetMs = then;
        expect(await bob.take(lock)).toMatchObject({ status: 403 });
        expect(await alice.renew(lock)).toBeNull();
        wallOffsetMs = atLast;
        expect(await bob.take(lock)).toMatchObject({ status: 403 });
        await sleep(leaseDurationSeconds * 1_000);
        expect(await bob.take(lock)).toBeNull();
        expect(await readHolder(bob.locks, lock)).toBe('bob');
      } finally {
        wallOffsetMs = 0;
        // The next test need not wait for this server's connections to close.
        stopping.push(server.stop());
        await expect.poll(registered, { timeout: 20_000 }).toBeNull();
      }
      // Grouped rejections are logged at shutdown.
      const rejected = (): number =>
        lines
          .filter(
            ({ msg, name, reason }) =>
              msg === writeRejectedLogMessage && name === lock && reason === 'PrematureTakeover',
          )
          .reduce((sum, { count }) => sum + Number(count), 0);
      await expect.poll(rejected, { timeout: 20_000 }).toBe(3);
    },
  );
});
