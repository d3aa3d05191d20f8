/** `lockwarden status` as it is called, against an API server that answers what each test says. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { pathOf } from '../../../src/cel/admission-paths.ts';
import { inertObjects } from '../../../src/cel/switch-policies.ts';
import { status, type StatusOptions } from '../../../src/cli/status/status.ts';
import type { ClusterStatus } from '../../../src/cli/status/report.ts';
import type { JsonObject } from '../../../src/locks/json.ts';
import {
  failure,
  kubeconfigText,
  startFakeApiServer,
  type Asked,
  type FakeApiServer,
} from '../../api-server/support/fake-api-server.ts';
import { ManualTime } from '../../api-server/support/manual-time.ts';
import { lease, orders, t0 } from '../../history/support/leases.ts';
import { testIo } from '../support/io.ts';

const own = '/api/v1/namespaces/lockwarden-system';
const leases = '/apis/coordination.k8s.io/v1';
const heartbeat = `${leases}/namespaces/lockwarden-system/leases/lockwarden-guard`;
const configuration = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/lockwarden';
const clusterPolicies = '/apis/lockwarden.dev/v1alpha1/clusterlockpolicies';

const wrongPolicy = { metadata: { name: 'wrong', resourceVersion: '1' }, spec: { tolerance: 'soon' } };

let server: FakeApiServer;
let folder: string;
/** What is there, by path. Everything else is missing. */
let objects: Map<string, JsonObject>;
let forbidden: Set<string>;
let written: { out: string; err: string };
let time: ManualTime;
/** What happens while the command waits. */
let meanwhile: () => void;

beforeEach(async () => {
  server = await startFakeApiServer();
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-status-'));
  time = new ManualTime();
  meanwhile = () => undefined;
  written = { out: '', err: '' };
  forbidden = new Set();
  objects = new Map<string, JsonObject>([
    [own, {}],
    ['/version', {}],
    [configuration, { webhooks: [{ name: 'leases', clientConfig: { url: 'https://localhost' } }] }],
    [heartbeat, proof(2)],
    ...[
      `${leases}/leases`,
      '/api/v1/configmaps',
      '/api/v1/endpoints',
      '/api/v1/pods',
      '/api/v1/namespaces',
    ].map((path) => [path, list()] as const),
  ]);
  void (async () => {
    for (;;) answer(await server.next());
  })();
});

afterEach(async () => {
  await server.close();
  await rm(folder, { recursive: true });
});

function list(...items: readonly object[]): JsonObject {
  return { metadata: { resourceVersion: '1' }, items };
}

/** The guard Lease, renewed so many seconds ago. */
function proof(agoSeconds: number, holderIdentity = 'replica-a'): JsonObject {
  const renewTime = new Date(t0 - agoSeconds * 1_000).toISOString().replace('Z', '000Z');
  return { spec: { holderIdentity, leaseDurationSeconds: 10, renewTime, leaseTransitions: 0 } };
}

function answer(asked: Asked): void {
  const { pathname } = asked.url;
  const object = objects.get(pathname);
  if (forbidden.has(pathname)) asked.reply(403, failure(403, 'Forbidden', `${pathname} is forbidden`));
  else if (object === undefined) asked.reply(404, failure(404, 'NotFound'));
  else asked.reply(200, object, { date: new Date(t0).toUTCString() });
}

async function run(options: Partial<StatusOptions> = {}): Promise<number> {
  const kubeconfig = join(folder, 'kubeconfig');
  await writeFile(kubeconfig, kubeconfigText(server.url));
  const stream = (name: 'out' | 'err') => ({ write: (text: string) => (written[name] += text) });
  return status(
    {
      ...{ kubeconfig, namespace: 'lockwarden-system', output: 'table', wait: false, timeout: '1m' },
      ...options,
    },
    {
      ...testIo(),
      ...{ stdout: stream('out'), stderr: stream('err'), env: {} },
      clock: { monotonicMs: () => time.monotonicMs(), wallMs: () => t0 },
      sleep: (ms) => {
        time.advance(ms);
        meanwhile();
        return Promise.resolve();
      },
    },
  );
}

async function data(): Promise<ClusterStatus> {
  await run({ output: 'json' });
  return JSON.parse(written.out) as ClusterStatus;
}

describe('lockwarden status', () => {
  it('ends with 0 where an API server has just asked lockwarden', async () => {
    expect(await run()).toBe(0);
    expect(written.out).toMatch(/^protected +yes: an API server asked lockwarden 2s ago$/m);
  });

  it.each<[string, () => void, RegExp]>([
    [
      'its namespace is missing',
      () => [own, heartbeat].forEach((path) => objects.delete(path)),
      /namespace `lockwarden-system` does not exist/,
    ],
    [
      'it is not registered',
      () => objects.delete(configuration),
      /configuration `lockwarden` does not exist/,
    ],
    ['its registration is empty', () => objects.set(configuration, { webhooks: [] }), /has no entries yet/],
    ['there is no proof', () => objects.delete(heartbeat), /`lease\/lockwarden-guard` does not exist/],
    ['the proof is old', () => objects.set(heartbeat, proof(11)), /has asked lockwarden for 11s/],
    ['it was stopped', () => objects.set(heartbeat, proof(5, '')), /the last replica was stopped 5s ago/],
    ['the proof may not be read', () => forbidden.add(heartbeat), /the last proof cannot be read: /],
  ])('ends with 1 where %s', async (_, change, why) => {
    change();
    expect(await run()).toBe(1);
    expect(written.out).toMatch(/^protected +no: /m);
    expect(written.out).toMatch(why);
  });

  it('names invalid policies and locks with problems, which leave the cluster protected', async () => {
    objects.set(clusterPolicies, list(wrongPolicy));
    objects.set(`${leases}/leases`, list(lease(orders, { holder: 'a', renewedAgoMs: 3_600_000 })));
    const { protected: isProtected, invalidPolicies, locks } = await data();
    expect(isProtected).toBe(true);
    expect(invalidPolicies).toMatchObject([{ policy: 'clusterlockpolicy/wrong' }]);
    expect(locks).toMatchObject({ count: 1, problems: [{ lock: 'lease/team/orders', code: 'expired' }] });
  });

  it('shows the rest to somebody who may not list locks', async () => {
    for (const path of [`${leases}/leases`, '/api/v1/configmaps', '/api/v1/endpoints']) forbidden.add(path);
    objects.set(clusterPolicies, list(wrongPolicy));
    const { protected: isProtected, limits, invalidPolicies } = await data();
    expect(isProtected).toBe(true);
    expect(limits.join()).toMatch(/locks are left out: /);
    expect(invalidPolicies).toHaveLength(1);
  });

  it.each([
    [2, 'Ready'],
    [11, 'Awake'],
  ])('goes by the last proof for the switch: after %i s it is %s', async (agoSeconds, state) => {
    for (const object of inertObjects) objects.set(pathOf(object), { ...object, spec: { validations: [] } });
    objects.delete(configuration);
    objects.set(heartbeat, proof(agoSeconds));
    expect(await data()).toMatchObject({ protected: false, switch: state });
  });

  it('waits until the cluster is protected', async () => {
    objects.set(heartbeat, proof(60));
    meanwhile = () => objects.set(heartbeat, proof(1));
    expect(await run({ wait: true })).toBe(0);
    expect(written.err).toMatch(/^waiting for /);
  });

  it('says after the wait why the cluster is still not protected', async () => {
    objects.delete(configuration);
    expect(await run({ wait: true })).toBe(1);
    expect(written.out).toMatch(/configuration `lockwarden` does not exist/);
  });
});
