/**
 * The webhook that fails closed for provable thefts, on a real API server. An error in its condition would reject a write even while
 * lockwarden is healthy. `npm run test:oldest` runs this on the oldest Kubernetes.
 */
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { Agent, request, type RequestOptions } from 'node:https';
import { dirname, join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, inject, test, vi } from 'vitest';

import { decide } from '../../src/core/decide.ts';
import { emptyDecisionFacts } from '../../src/core/facts.ts';
import { objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { readLock } from '../../src/core/locks/registry.ts';
import { isExempt } from '../../src/core/holder/identity.ts';
import { theftSettingsFor } from '../../src/features/stand-in/provable-thefts.ts';
import { readTheftTable } from '../../src/features/stand-in/theft-table.ts';
import { loadKubeconfig } from '../../src/kube-client/login/kubeconfig.ts';
import { classifyNamespaces, ignoredLeases } from '../../src/policy/classes.ts';
import type { PolicyStore } from '../../src/policy/store.ts';
import {
  desiredWebhookConfiguration,
  theftWebhookName,
} from '../../src/webhook/registration/webhook-configuration.ts';
import { certainTheftsUnder, ownNamespace } from '../support/certain-thefts.ts';
import { isTrial } from '../support/effort.ts';
import { patience } from '../support/patience.ts';
import { microTime, Namespace, withMetadata, withSpec } from '../support/kube-client/cluster.ts';
import { startCountingWebhook, type CountingWebhook } from '../support/kube-client/counting-webhook.ts';
import { cluster as forCluster, local, storeWith } from '../support/policy/policies.ts';
import { startCluster, type Cluster } from './support/cluster.ts';
import { clusterPolicies, plainTheft, writes, type Write } from './support/generated-writes.ts';
import { configurationsPath } from './support/requests.ts';
import { holderOf } from '../support/holder.ts';

const teamPolicies = [
  local('mild', 'own', { exempt: { users: ['rival'] } }),
  local('inspected', 'own', { inspectRenewals: true }),
  local('mild-inspected', 'own', { inspectRenewals: true, enforcement: 'Warn' }),
  local('closed', 'own', { failurePolicy: 'Fail' }),
];
const namespaces = ['team', 'openshift-new', ...teamPolicies.map(({ ref }) => ref.namespace)];
const rbac = `/apis/rbac.authorization.k8s.io/v1/namespaces/${ownNamespace}/rolebindings`;

const many = (count: number, prefix: string) =>
  Array.from({ length: count }, (_, index) => `${prefix}${index}`);

const largeUser = { username: 'u'.repeat(10_000), groups: many(1_500, 'g') };
const hugeUser = { ...largeUser, groups: many(20_000, 'g') };

/**
 * The users that log in with a token, because impersonation takes a header for each group.
 * SOURCE: since Go 1.27, a server accepts 500 header values (`DefaultMaxHeaderValueCount` in net/http).
 */
const tokens = new Map<Write['user'], string>([
  [largeUser, 'large'],
  [hugeUser, 'huge'],
]);

let cluster: Cluster;
let webhook: CountingWebhook;
let agent: Agent;
let admin: Pick<RequestOptions, 'cert' | 'key'>;
let registrations = 0;

async function bind(name: string): Promise<void> {
  const subjects = [{ kind: 'ServiceAccount', name, namespace: ownNamespace }];
  const body = { metadata: { name }, roleRef: { kind: 'ClusterRole', name: 'cluster-admin' }, subjects };
  await cluster.client.request({ method: 'POST', path: rbac, body });
}

const unbind = (name: string) => cluster.client.request({ method: 'DELETE', path: `${rbac}/${name}` });

/** Every webhook fails closed here, so that an error in any condition shows. */
async function register(store: PolicyStore, clockSkewMs = 0): Promise<void> {
  const calls = { renewals: 'skip', ...classifyNamespaces(store, ['Lease'], ownNamespace) } as const;
  const desired = desiredWebhookConfiguration({
    address: { kind: 'url', url: webhook.url },
    caBundle: webhook.caBundle,
    ownNamespace,
    leases: calls,
    records: { ...calls, special: [] },
    notLocks: ignoredLeases(store),
    certainThefts: certainTheftsUnder(store, clockSkewMs),
  });
  registrations += 1;
  const webhooks = desired.webhooks.map((each) => ({
    ...each,
    failurePolicy: 'Fail',
    clientConfig: { ...each.clientConfig, url: `${webhook.url}/${registrations}/${each.name ?? ''}` },
  }));
  await cluster.client.request({ method: 'DELETE', path: configurationsPath });
  await cluster.client.request({ method: 'POST', path: configurationsPath, body: { ...desired, webhooks } });
  await vi.waitUntil(async () => (await send(plainTheft)).entries.length > 0, patience);
}

/** Stores the old Lease, and sends the write as a dry run. `entries` are the webhooks that were called for it. */
async function send({ name, old, ageMs, entries, change, forged, user }: Write, namespace = 'team') {
  const locks = new Namespace(cluster.client, namespace);
  let before = await locks.post('leases', name, { spec: { renewTime: microTime(-ageMs), ...old } });
  try {
    if (entries !== null)
      before = await locks.putWhole('leases', name, withMetadata(before, { managedFields: entries }));
    await locks.untilCached('leases', name);
    const changed = withSpec(before, { renewTime: microTime(1), ...change });
    const body = forged === null ? changed : withMetadata(changed, { managedFields: forged });
    webhook.take();
    const after = await putAs(user, locks.path('leases', name), body);
    const paths = webhook.take().map(({ path }) => path.split(/[/?]/u));
    return {
      before,
      after,
      entries: paths.filter(([, number]) => number === String(registrations)).map((each) => each[2]),
    };
  } finally {
    await locks.delete('leases', name);
  }
}

function loginOf(user: Write['user']): RequestOptions {
  const token = tokens.get(user);
  if (token !== undefined) return { headers: { authorization: `Bearer ${token}` } };
  const groups = [...user.groups, 'system:masters'];
  return { ...admin, headers: { 'impersonate-user': user.username, 'impersonate-group': groups } };
}

async function writeTokenFile(): Promise<string> {
  const file = join(dirname(inject('kubeconfig')), 'tokens-certain-thefts.csv');
  const rows = [...tokens].map(
    ([{ username, groups }, token]) => `${token},${username},${token},"system:masters,${groups.join()}"\n`,
  );
  await writeFile(file, rows.join(''));
  return file;
}

async function putAs(user: Write['user'], path: string, body: JsonObject): Promise<JsonObject> {
  const call = request(`${cluster.client.server}${path}?dryRun=All&fieldManager=rival`, {
    method: 'PUT',
    agent,
    ...loginOf(user),
  });
  call.setHeader('content-type', 'application/json');
  const [response] = (await once(call.end(JSON.stringify(body)), 'response')) as [IncomingMessage];
  const answer = objectAt(await json(response));
  expect(response.statusCode, textAt(answer, 'message').slice(-500)).toBe(200);
  return answer;
}

const isSelected = async (write: Write, namespace?: string) =>
  (await send(write, namespace)).entries.includes(theftWebhookName);

beforeAll(async () => {
  const apiserverFlags = [`--token-auth-file=${await writeTokenFile()}`];
  [cluster, webhook] = await Promise.all([startCluster({ apiserverFlags }), startCountingWebhook()]);
  const options: RequestOptions = {};
  await loadKubeconfig({ file: cluster.controlPlane.kubeconfig }).applyToHTTPSOptions(options);
  agent = new Agent({ keepAlive: true, ca: options.ca });
  admin = { cert: options.cert, key: options.key };
  for (const name of [ownNamespace, ...namespaces]) await Namespace.create(cluster.client, name);
  await bind('lockwarden');
});

afterAll(async () => {
  agent.destroy();
  cluster.client.close();
  await Promise.all([cluster.controlPlane.stop(), webhook.close()]);
});

/** Resolves to whether the write was selected. */
async function check(store: PolicyStore, write: Write, namespace: string): Promise<boolean> {
  const { before, after, entries } = await send(write, namespace);
  const isChange = holderOf(before) !== holderOf(after);
  const recorded = entries.filter((name = '') => name !== theftWebhookName && !name.startsWith('fail.'));
  expect(recorded.length).toBeOneOf(isChange || entries.length > 0 ? [1] : [0]);
  expect(entries.length).toBeLessThanOrEqual(2);
  if (!entries.includes(theftWebhookName)) return false;
  expect(isChange).toBe(true);
  // A replica that knows nothing but the request rejects it too, unless the holder's own clock calls the lease expired.
  const lock = { kind: 'Lease', namespace, name: write.name } as const;
  const states = {
    before: readLock('Lease', withSpec(before, { renewTime: microTime() })),
    after: readLock('Lease', after),
  };
  const requester = { ...write.user, pod: null };
  const decision = decide(
    { operation: 'UPDATE', lock, ...states, requester, dryRun: false },
    emptyDecisionFacts,
    store.effectiveFor(lock)!.settings,
  );
  expect(decision.violations).toContainEqual(expect.objectContaining({ clause: 'U15', enforcement: 'Deny' }));
  return true;
}

test(
  'no write meets an error, one webhook records each, and only thefts fail closed',
  { timeout: 600_000 },
  async () => {
    let selected = 0;
    const places = fc.oneof(fc.constant('team'), fc.constantFrom(...namespaces));
    for (const policies of [[], ...(await fc.sample(clusterPolicies, { numRuns: isTrial ? 15 : 5 }))]) {
      const store = storeWith(
        ...teamPolicies,
        ...policies.map((spec, index) => forCluster(`p${index}`, spec)),
      );
      await register(store);
      const property = fc.property(writes, places, async (write, namespace) => {
        selected += Number(await check(store, write, namespace));
      });
      await fc.assert(property, { numRuns: 100 });
    }
    expect(selected).toBeGreaterThan(10);
  },
);

/** More than fit. Their rows are longer than those of generated policies, so they are the ones that are left out. */
const crowd = Array.from({ length: 25 }, (_, index) =>
  local(`crowd-${index}`, 'own', {
    exempt: { users: ['a', 'b', 'c', 'd'].map((each) => `${index}'\\"${each.repeat(240)}`) },
  }),
);

test(
  'nor under the policies of teams in a full table, which weaken only what they name',
  { timeout: 600_000 },
  async () => {
    const outcomes = new Set<boolean>();
    const places = ['team', 'mild', 'inspected'];
    const cases = fc.tuple(fc.oneof(fc.constant([]), clusterPolicies), ...places.map(() => clusterPolicies));
    for (const [ofCluster, ...ofTeams] of await fc.sample(cases, { numRuns: isTrial ? 15 : 4 })) {
      const store = storeWith(
        ...crowd,
        ...ofCluster.map((spec, index) => forCluster(`p${index}`, spec)),
        ...ofTeams.flatMap((specs, team) =>
          specs.map((spec, index) => local(places[team]!, `p${index}`, spec)),
        ),
      );
      await register(store);
      const thefts = certainTheftsUnder(store);
      const property = fc.property(writes, fc.constantFrom(...places), async (write, namespace) => {
        await check(store, write, namespace);
        const { name, user } = write;
        if (user.username.startsWith('system:')) return;
        // What `explain` promises.
        const promised =
          thefts?.leftOut.includes(namespace) === false
            ? theftSettingsFor(readTheftTable(thefts.condition)!, { kind: 'Lease', namespace, name })
            : null;
        const isDue = promised !== null && !isExempt({ ...user, pod: null }, promised.exempt);
        expect(await check(store, { ...plainTheft, name, user }, namespace)).toBe(isDue);
        outcomes.add(isDue);
      });
      await fc.assert(property, { numRuns: 40 });
    }
    expect(outcomes.size).toBe(2);
    expect(certainTheftsUnder(storeWith(...crowd))?.leftOut).toContain('crowd-24');
  },
);

test('the largest settings, names and users stay within the cost limit', async () => {
  const named = many(24, 'n').map((name, index) =>
    forCluster(name, {
      match: { names: many(3, `${name}-${'x'.repeat(180)}`) },
      tolerance: `${1_100 + index}ms`,
    }),
  );
  const milder = many(750, 'm'.repeat(59)).map((name) => local(name, 'own', { enforcement: 'Warn' }));
  const write = {
    ...plainTheft,
    name: 'l'.repeat(253),
    old: { ...plainTheft.old, holderIdentity: 'h'.repeat(512) },
    user: largeUser,
  };
  const groups = forCluster('groups', { exempt: { groups: many(64, 'exempt-') } });
  const patterns = ['a', 'b'].map((each) =>
    forCluster(each, { match: { names: many(39, each.repeat(242)) }, enforcement: 'Warn' }),
  );
  for (const policies of [named, [...named, ...crowd], [groups, ...patterns], [groups]]) {
    await register(storeWith(...policies, ...milder));
    expect(await isSelected({ ...write, change: { holderIdentity: 'h'.repeat(1_000_000) } })).toBe(true);
  }
  expect(await isSelected({ ...write, user: hugeUser })).toBe(false);
});

test('a lease is not selected once it may have expired', async () => {
  await register(storeWith());
  const locks = new Namespace(cluster.client, 'team');
  const lease = await locks.post('leases', 'short', {
    spec: { ...plainTheft.old, leaseDurationSeconds: 4, renewTime: microTime(3_600_000) },
  });
  // The tolerance is one second.
  await sleep(3_000);
  webhook.take();
  await putAs(plainTheft.user, locks.path('leases', 'short'), withSpec(lease, plainTheft.change));
  expect(webhook.take().map(({ path }) => path.includes(theftWebhookName))).toEqual([false]);
});

test('the difference between the clocks of API servers is tolerated', async () => {
  await register(storeWith(), 60_000);
  expect(await isSelected(plainTheft)).toBe(false);
  expect(await isSelected({ ...plainTheft, old: { ...plainTheft.old, leaseDurationSeconds: 120 } })).toBe(
    true,
  );
});

test.for([
  ['in a suspension', () => bind('lockwarden-suspended'), () => unbind('lockwarden-suspended')],
  ['once lockwarden’s namespace is emptied', () => unbind('lockwarden'), () => bind('lockwarden')],
] as const)('a theft goes to the webhook that fails open %s', async ([, begin, end]) => {
  await register(storeWith());
  await begin();
  await vi.waitFor(
    async () => expect((await send(plainTheft)).entries).toEqual(['leases.lockwarden.dev']),
    patience,
  );
  await end();
  await vi.waitUntil(() => isSelected(plainTheft), patience);
});
