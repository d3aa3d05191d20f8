/** `lockwarden serve` as a user runs it: flags, ports, registration, log and shutdown. */
import { X509Certificate } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';

import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { callKeyIn, withoutCallKey } from '../../src/core/names/call-path.ts';
import { secondsLeftIn } from '../../src/core/message.ts';
import { writeRejectedLogMessage } from '../../src/webhook/log/record.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { freePorts } from '../../src/sandbox/free-port.ts';
import { createTestNamespace, type PodIdentity, type TestNamespace } from '../support/identities.ts';
import { withoutSpans } from './cases/support/test-lock.ts';
import { createCandidate, type Candidate } from './support/candidate.ts';
import { startCluster } from './support/cluster.ts';
import { getText } from './support/https.ts';
import {
  bindClusterRole,
  configurationPath,
  configurationsPath,
  findObject,
  getObject,
} from './support/requests.ts';
import {
  onAnyPort,
  runLockwarden,
  startServe,
  untilInCharge,
  type ServeOptions,
  type ServeProcess,
} from './support/serve-process.ts';

let controlPlane: ControlPlane;
let client: KubeClient;
let namespace: TestNamespace;
/** An administrator who authenticates with a token. */
let administrator: Omit<PodIdentity, 'pod' | 'podUid'>;
const served: ServeProcess[] = [];

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  namespace = await createTestNamespace(controlPlane.kubeconfig, 'serve');
  await namespace.serviceAccount('candidate');
  await namespace.serviceAccount('lockwarden', []);
  const account = { name: 'lockwarden', namespace: namespace.name };
  await bindClusterRole(client, { name: 'lockwarden' }, 'cluster-admin', account);
  administrator = await namespace.unbound('lockwarden');
});

afterAll(async () => {
  await Promise.all(served.map((each) => each.kill()));
  client.close();
  await controlPlane.stop();
});

function serve(options: ServeOptions = {}): ServeProcess {
  const lockwarden = startServe(options);
  served.push(lockwarden);
  return lockwarden;
}

/** The registered webhooks, or null if there is no configuration. */
async function registered(): Promise<readonly JsonObject[] | null> {
  const configuration = await findObject(client, configurationPath);
  return configuration === null ? null : (listAt(configuration, 'webhooks') as readonly JsonObject[]);
}

async function leasesEntry(): Promise<JsonObject> {
  const [leases = {}] = (await registered()) ?? [];
  return leases;
}

function skipsRenewals(leases: JsonObject): boolean {
  return JSON.stringify(listAt(leases, 'matchConditions')).includes('not-a-plain-renewal');
}

/** Expects a graceful shutdown: the process wakes the stand-in if it was asleep, removes the registration, and exits. */
async function expectShutdown(lockwarden: ServeProcess, signal: NodeJS.Signals): Promise<void> {
  lockwarden.signal(signal);
  expect(await lockwarden.exit).toEqual({ code: 0, signal: null });
  expect(await registered()).toBeNull();
  expect(lockwarden.lines.filter(({ msg }) => msg !== 'switch awake').slice(-3)).toMatchObject([
    { msg: 'stopping', signal },
    { msg: 'webhook removed' },
    { msg: 'stopped' },
  ]);
}

describe.concurrent('the command line', () => {
  test('lists every flag with its variable in the help', async () => {
    const { code, stdout, stderr } = await runLockwarden(['serve', '--help']);
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    const flags = [
      '--kubeconfig',
      '--context',
      '--namespace',
      '--port',
      '--health-port',
      '--bind-address',
      '--webhook-url',
      '--inspect-renewals',
      '--stand-in',
      '--generate-policies',
      '--log-level',
    ];
    for (const flag of flags) {
      expect(stdout).toContain(` ${flag} `);
      expect(stdout).toContain(`LOCKWARDEN_${flag.slice(2).toUpperCase().replaceAll('-', '_')}`);
    }
  });

  test.for([
    [
      ['serve', '--nonsense'],
      {},
      /^error: unknown option '--nonsense'\n\(see `lockwarden serve --help`\)\n$/,
    ],
    [
      ['serve', '--port=1'],
      { LOCKWARDEN_LOG_LEVEL: 'all' },
      /^lockwarden: LOCKWARDEN_LOG_LEVEL does not take `all`: give one of .*\n$/,
    ],
  ] as const)('rejects %j %j with one sentence and exit code 2', async ([args, env, sentence]) => {
    const { code, stdout, stderr } = await runLockwarden(args, env);
    expect({ code, stdout }).toEqual({ code: 2, stdout: '' });
    expect(stderr).toMatch(sentence);
  });
});

describe('serving', () => {
  let lockwarden: ServeProcess;
  let alice: Candidate;
  let bob: Candidate;

  beforeAll(async () => {
    lockwarden = serve({ kubeconfig: administrator.kubeconfig });
    alice = await createCandidate(namespace, 'candidate', 'alice');
    bob = await createCandidate(namespace, 'candidate', 'bob');
  });

  afterAll(() => {
    alice.close();
    bob.close();
  });

  test('it creates the namespace that it needs', async () => {
    await lockwarden.untilLine('namespace created', (line) => line['namespace'] === 'lockwarden-system');
  });

  test('it is live at once, and ready when it has a certificate, its caches and its registration', async () => {
    await lockwarden.untilLine('health port listening');
    expect(await lockwarden.get('/livez')).toEqual({ status: 200, text: 'ok\n' });
    await lockwarden.untilReady();
    await lockwarden.untilLine('canary proven');
    expect(await lockwarden.get('/readyz?verbose')).toEqual({
      status: 200,
      text: '[+]certificate ok\n[+]caches ok\n[+]webhook ok\n[+]serving ok\n[+]canary ok\nreadyz check passed\n',
    });
    expect(await registered()).not.toBeNull();
    for (const kind of ['Lease', 'ConfigMap', 'Endpoints']) {
      await lockwarden.untilMetric('lockwarden_watch_connected', { kind }, (value) => value === 1);
    }
  });

  test('its registration has its URL, and a CA that verifies its certificate', async () => {
    const { port } = await lockwarden.untilLine('webhook listening');
    const entries = (await registered()) ?? [];
    expect(entries.map((entry) => [textAt(entry, 'name'), entry['failurePolicy']])).toEqual([
      ['leases.lockwarden.dev', 'Ignore'],
      ['not-expired.leases.lockwarden.dev', 'Fail'],
      ['records.lockwarden.dev', 'Ignore'],
      ['policies.lockwarden.dev', 'Ignore'],
      ['canary.lockwarden.dev', 'Ignore'],
      ['canary-cause.lockwarden.dev', 'Fail'],
    ]);
    for (const entry of entries) {
      const { url, caBundle } = objectAt(entry, 'clientConfig');
      expect(withoutCallKey(String(url))).toBe(`https://127.0.0.1:${String(port)}/validate`);
      expect(callKeyIn(String(url)) === null).toBe(entry['failurePolicy'] === 'Fail');
      expect(entry).toMatchObject({ timeoutSeconds: 2 });
      const ca = Buffer.from(String(caBundle), 'base64').toString();
      expect(new X509Certificate(ca).ca).toBe(true);
      expect(await answerOf(String(url), ca)).toMatchObject({
        status: 405,
        review: { kind: 'AdmissionReview', response: { allowed: false } },
      });
    }
  });

  test('a rejected takeover gives one log line with the documented keys, and one sentence to the client', async () => {
    await untilInCharge(client);
    expect(await alice.create('taken', 15)).toBeNull();
    const lock = await alice.locks.get('leases', 'taken');
    const rejection = await bob.take('taken');
    expect(rejection).toMatchObject({ status: 403 });
    expect(rejection?.message).toMatch(
      /lease\/\S+\/taken: .*`alice`.*; \[lockwarden U15 PrematureTakeover, built-in defaults\]$/,
    );
    expect(secondsLeftIn(rejection?.message ?? '')).toBeGreaterThan(0);
    await lockwarden.untilLine(writeRejectedLogMessage, ({ name }) => name === 'taken');
    const labels = { kind: 'Lease', outcome: 'Deny', reason: 'PrematureTakeover' };
    expect(await lockwarden.metric('lockwarden_admission_decisions_total', labels)).toBe(1);
    expect(
      await lockwarden.metric('lockwarden_admission_evidence_total', { verdict: 'live' }),
    ).toBeGreaterThan(0);
    expect(await lockwarden.metric('lockwarden_decision_duration_seconds_count')).toBeGreaterThan(0);
    expect(await lockwarden.metric('lockwarden_held_locks', { kind: 'Lease' })).toBeGreaterThan(0);
    expect(await lockwarden.metric('lockwarden_lock_holders', { kind: 'Lease' })).toBeGreaterThan(0);
    expect(await lockwarden.metric('lockwarden_watch_lag_seconds_count', { kind: 'Lease' })).toBeGreaterThan(
      0,
    );
    expect(await lockwarden.metric('lockwarden_ready')).toBe(1);
    expect(lockwarden.rejections()).toEqual([
      {
        level: 'warn',
        time: matching(/^\d{4}-\d\d-\d\dT[\d:.]+Z$/),
        msg: 'lock write rejected',
        recordVersion: 1,
        lockKind: 'Lease',
        namespace: namespace.name,
        name: 'taken',
        lockNamespace: namespace.name,
        lockName: 'taken',
        lockUid: textAt(objectAt(lock, 'metadata'), 'uid'),
        operation: 'UPDATE',
        transition: 'takeover',
        holder: 'alice',
        wouldBeHolder: 'bob',
        wouldBeDurationMs: 15_000,
        requester: bob.user,
        pod: 'bob',
        podUid: bob.podUid,
        rule: 'U15',
        reason: 'PrematureTakeover',
        alsoViolated: [],
        policy: 'built-in defaults',
        detail: expect.any(String) as string,
        evidence: 'observed',
        elapsedMinMs: expect.any(Number) as number,
        elapsedMaxMs: expect.any(Number) as number,
        leaseDurationMs: 15_000,
        remainingMinMs: expect.any(Number) as number,
        remainingMaxMs: expect.any(Number) as number,
        reviewUid: matching(/^[\da-f-]{36}$/),
        dryRun: false,
        enforcement: 'Deny',
        instance: hostname(),
        count: 1,
        firstSeen: matching(/^\d{4}-\d\d-\d\dT[\d:.]{12}Z$/),
        lastSeen: lockwarden.rejections()[0]?.['firstSeen'],
      },
    ]);
    const told = rejection?.message.replace(/^.*denied the request: /, '') ?? '';
    expect(withoutSpans(textAt(lockwarden.rejections()[0], 'detail'))).toBe(withoutSpans(told));
    const msOf = (key: string): number => Number(lockwarden.rejections()[0]?.[key]);
    expect(msOf('elapsedMinMs') + msOf('remainingMaxMs')).toBe(15_000);
    expect(msOf('elapsedMaxMs') + msOf('remainingMinMs')).toBe(15_000);
    expect(msOf('elapsedMinMs')).toBeLessThanOrEqual(msOf('elapsedMaxMs'));
  });

  test('on SIGTERM it removes its registration, and exits with 0', () =>
    expectShutdown(lockwarden, 'SIGTERM'));
});

describe('shutdown', () =>
  test('on a second signal it exits at once, and logs what it leaves behind and how to remove it', async () => {
    const lockwarden = serve({ kubeconfig: administrator.kubeconfig });
    await lockwarden.untilReady();
    controlPlane.apiserver.pause();
    try {
      lockwarden.signal('SIGTERM');
      await lockwarden.untilLine('stopping');
      const secondAtMs = Date.now();
      lockwarden.signal('SIGTERM');
      await lockwarden.exit;
      // LIMIT: without the second signal it would wait 10 s for the API server, and 2.5 s for the last caller.
      expect(Date.now() - secondAtMs).toBeLessThan(5_000);
      expect(lockwarden.lines).toContainEqual(
        expect.objectContaining({
          level: 'error',
          msg: 'webhook configuration not removed',
          remedy: `kubectl --kubeconfig=${administrator.kubeconfig} delete validatingwebhookconfiguration lockwarden`,
        }),
      );
    } finally {
      controlPlane.apiserver.resume();
    }
    await client.request({ method: 'DELETE', path: configurationPath });
  }));

describe('next to an installation', () => {
  const webhooks = [
    {
      name: 'leases.lockwarden.dev',
      clientConfig: { service: { namespace: 'lockwarden-system', name: 'lockwarden' } },
      rules: [],
      sideEffects: 'None',
      admissionReviewVersions: ['v1'],
      failurePolicy: 'Ignore',
    },
  ];
  const stored = (): Promise<JsonObject> => getObject(client, configurationPath);
  const install = async (fields: JsonObject): Promise<JsonObject> => {
    await client.request({
      method: 'POST',
      path: configurationsPath,
      body: { metadata: { name: 'lockwarden' }, ...fields },
    });
    return stored();
  };

  test.for([
    ['under a URL of its own', onAnyPort],
    ['as a replica, though it is not a pod', ['--port=0', '--health-port=0', '--bind-address=127.0.0.1']],
  ] as const)('%s, it exits with an error and changes nothing', async ([, args]) => {
    const before = await install({ webhooks });
    try {
      const lockwarden = serve({ kubeconfig: administrator.kubeconfig, args });
      expect(await lockwarden.exit).toEqual({ code: 1, signal: null });
      expect(lockwarden.output).toMatch(
        /lockwarden: another lockwarden protects this cluster already, through the Service lockwarden in namespace lockwarden-system, .*\n/,
      );
      expect(await stored()).toEqual(before);
    } finally {
      await client.request({ method: 'DELETE', path: configurationPath });
    }
  });

  test('it empties a configuration that it did not create, and does not delete it', async () => {
    const before = await install({});
    const lockwarden = serve({ kubeconfig: administrator.kubeconfig });
    await lockwarden.untilReady();
    expect(await registered()).toHaveLength(6);
    lockwarden.signal('SIGTERM');
    await lockwarden.exit;
    expect(await registered()).toEqual([]);
    expect(objectAt(await stored(), 'metadata')['uid']).toBe(objectAt(before, 'metadata')['uid']);
    await client.request({ method: 'DELETE', path: configurationPath });
  });
});

describe('environment variables', () => {
  /** A kubeconfig that works only with an explicit context. */
  let kubeconfig: string;

  beforeAll(async () => {
    const config = JSON.parse(await readFile(administrator.kubeconfig, 'utf8')) as JsonObject;
    kubeconfig = `${administrator.kubeconfig}.elsewhere`;
    await writeFile(kubeconfig, JSON.stringify({ ...config, 'current-context': 'elsewhere' }));
  });

  test('each replaces its flag, and SIGINT works like SIGTERM', async () => {
    const [port = 0, healthPort = 0] = await freePorts(2);
    const lockwarden = serve({
      args: [],
      env: {
        LOCKWARDEN_KUBECONFIG: kubeconfig,
        LOCKWARDEN_CONTEXT: administrator.config.currentContext,
        LOCKWARDEN_NAMESPACE: 'guards',
        LOCKWARDEN_PORT: String(port),
        LOCKWARDEN_HEALTH_PORT: String(healthPort),
        LOCKWARDEN_BIND_ADDRESS: '127.0.0.1',
        LOCKWARDEN_WEBHOOK_URL: `https://127.0.0.1:${port}`,
        LOCKWARDEN_INSPECT_RENEWALS: 'true',
        LOCKWARDEN_ENFORCMENT: 'never-logged',
        LOCKWARDEN_SERVICE_HOST: '127.0.0.1',
      },
    });
    await lockwarden.untilReady();
    expect(lockwarden.lines[0]?.msg).toBe('health port listening');
    expect(lockwarden.lines.filter(({ msg }) => msg === 'unknown variable ignored')).toMatchObject([
      { level: 'warn', variable: 'LOCKWARDEN_ENFORCMENT', nearest: 'LOCKWARDEN_ENFORCEMENT' },
    ]);
    expect(JSON.stringify(lockwarden.lines)).not.toContain('never-logged');
    expect(await lockwarden.untilLine('health port listening')).toMatchObject({ healthPort });
    expect(await lockwarden.untilLine('webhook listening')).toMatchObject({ port });
    const leases = await leasesEntry();
    expect(withoutCallKey(textAt(leases, 'clientConfig', 'url'))).toBe(`https://127.0.0.1:${port}/validate`);
    expect(JSON.stringify(leases['namespaceSelector'])).toContain('"guards"');
    expect(skipsRenewals(leases)).toBe(false);
    for (const message of ['switch written', 'switch asleep']) await lockwarden.untilLine(message);
    await expectShutdown(lockwarden, 'SIGINT');
  });

  test('a flag wins over its variable', async () => {
    const lockwarden = serve({
      kubeconfig: administrator.kubeconfig,
      args: [...onAnyPort, '--namespace=flags', '--log-level=error'],
      env: { LOCKWARDEN_KUBECONFIG: 'nowhere', LOCKWARDEN_NAMESPACE: 'guards', LOCKWARDEN_LOG_LEVEL: 'info' },
    });
    await expect.poll(registered, { timeout: 20_000 }).not.toBeNull();
    const leases = await leasesEntry();
    expect(JSON.stringify(leases['namespaceSelector'])).toContain('"flags"');
    expect(skipsRenewals(leases)).toBe(true);
    expect(lockwarden.lines).toEqual([]);
  });
});

test('no process has printed a secret, or anything but JSON lines', () => {
  const output = served.map((each) => each.output).join('');
  expect(output.length).toBeGreaterThan(1_000);
  for (const part of administrator.token.split('.')) expect(output).not.toContain(part);
  expect(output).not.toMatch(/PRIVATE KEY|Bearer/);
  const lines = served.flatMap((each) => each.lines);
  expect(lines.filter(({ level, time }) => level === '' || time === '')).toEqual([]);
  // A startup error is plain text for the user.
  const rejection = 'lockwarden: another lockwarden protects this cluster already';
  const written = served
    .flatMap((each) => each.output.split('\n'))
    .filter((line) => line !== '' && !line.startsWith(rejection));
  expect(written).toHaveLength(lines.length);
});

function matching(pattern: RegExp): string {
  return expect.stringMatching(pattern) as string;
}

/** Sends a request to `url`, and verifies the server with `ca`. */
async function answerOf(
  url: string,
  ca: string,
): Promise<{ readonly status: number; readonly review: unknown }> {
  const { status, text } = await getText(url, { ca });
  return { status, review: JSON.parse(text) };
}
