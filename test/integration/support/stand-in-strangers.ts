/** Compares whom the stand-in and the webhook take for a stranger. As in `stand-in-table.ts`, each write goes to two equal Leases. */
import { setTimeout as sleep } from 'node:timers/promises';

import * as fc from 'fast-check';
import { expect, test } from 'vitest';

import { releasersGroup } from '../../../src/core/holder/identity.ts';
import {
  containsNodeName,
  containsPodName,
  hostInIdentity,
  hostNameOf,
  isSameWorkload,
} from '../../../src/core/holder/pod-names.ts';
import type { LockWrite, Requester } from '../../../src/core/lock.ts';
import type { JsonObject } from '../../../src/general/json.ts';
import { readLease } from '../../../src/core/locks/lease.ts';
import { releaseFieldManager } from '../../../src/core/locks/write.ts';
import { createKubeClient } from '../../../src/kube-client/client.ts';
import { loadKubeconfig } from '../../../src/kube-client/login/kubeconfig.ts';
import { judge } from '../../support/decisions.ts';
import { isTrial } from '../../support/effort.ts';
import { at, facts, pod, update, user } from '../../support/locks.ts';
import { failureOf, microTime, Namespace, withSpec } from '../../support/kube-client/cluster.ts';

const uuid = '0b1f7c52-9d3e-4a68-8C41-5e2f6a7b8c9d';
const times = (): JsonObject => ({ acquireTime: microTime(), renewTime: microTime() });
const emptied = { holderIdentity: '' };

/** The ways to end a lease that get a stamp. */
const endings = [
  () => ({ ...emptied, leaseDurationSeconds: 1, ...times() }),
  () => ({ holderIdentity: null, leaseDurationSeconds: 1 }),
  () => ({ holderIdentity: null, renewTime: microTime(5) }),
  () => emptied,
  () => ({ leaseDurationSeconds: 1 }),
  () => ({ leaseDurationSeconds: 1, ...times() }),
];

/** As controllers name the pods of a workload, with few values, so that names often contain each other. */
function podNamesOf(workload: string): readonly fc.Arbitrary<string>[] {
  const generated = (prefix: string) =>
    fc.constantFrom('x7k2p', 'b4d5f', '24567').map((end) => prefix.slice(0, 58) + end);
  return [
    fc.constantFrom('5f9cb6d774', 'bc87d9').chain((hash) => generated(`${workload}-${hash}-`)),
    generated(`${workload}-`),
    fc.constantFrom('0', '1', '10', '11', '1-0', 'main').map((end) => `${workload}-${end}`),
  ];
}

const workloads = ['db', 'db-webhook', 'a.db', ...[46, 47, 52, 57, 61].map((length) => 'o'.repeat(length))];
const families = workloads.flatMap(podNamesOf);
const podPairs = fc.oneof(
  { weight: 4, arbitrary: fc.constantFrom(...families).chain((names) => fc.tuple(names, names)) },
  fc
    .constantFrom(...workloads)
    .map((each) => fc.oneof(...podNamesOf(each)))
    .chain((names) => fc.tuple(names, names)),
  fc.tuple(fc.oneof(...families), fc.oneof(...families)),
);
const nodes = fc.constantFrom('', 'node-1', 'b', 'db', 'db-1', 'db-1.example.com', '10.0.0.1');
const identityForms = fc.oneof(
  { weight: 3, arbitrary: fc.constantFrom('HOST', `HOST_${uuid}`) },
  fc.constantFrom(`NODE_${uuid}`, uuid, `HOST-${uuid}`, 'HOST.shop.svc', 'ü(HOST', 'HOST_1'),
);

const podOn = (name: string, node = ''): Requester => ({ ...pod(name), pod: { name, uid: name, node } });

function webhookRejects(write: LockWrite, holderPodName?: string): boolean {
  const holderPod =
    holderPodName === undefined ? null : { namespace: 'team', name: holderPodName, uid: holderPodName };
  const holderPods = holderPod === null ? {} : ({ holderPod, holderProcess: 'running' } as const);
  return judge(write, facts({ serverNow: at(Date.now()), holderPods })).outcome === 'Deny';
}

interface Cluster {
  readonly locks: Namespace;
  readonly kubeconfig: string;
}

/** Declares the tests. The stand-in must be awake, exempt the group `break-glass`, and ignore the names that begin with `ignored`. */
export function strangersComparedWithWebhook(cluster: () => Cluster, ignored: string): void {
  let count = 0;

  async function create(fields: JsonObject, manager?: string): Promise<string> {
    const name = `stranger-${(count += 1)}`;
    const spec = {
      holderIdentity: 'db-0',
      leaseDurationSeconds: 180,
      leaseTransitions: 0,
      ...times(),
      ...fields,
    };
    await Promise.all(
      [name, ignored + name].map((each) => cluster().locks.post('leases', each, { spec }, manager)),
    );
    return name;
  }

  /** Resolves to the stand-in's rejection or null, and to the write as the webhook would get it. */
  async function attempt(name: string, requester: Requester, fields: JsonObject, manager = 'elector') {
    const token = { 'pod-name': requester.pod?.name, 'node-name': requester.pod?.node };
    const extra = Object.fromEntries(
      Object.entries(token).flatMap(([key, value]) =>
        value ? [[`authentication.kubernetes.io/${key}`, value] as const] : [],
      ),
    );
    const impersonate = { user: requester.username, groups: [...requester.groups, 'system:masters'], extra };
    const client = createKubeClient(loadKubeconfig({ file: cluster().kubeconfig }), { impersonate });
    const locks = new Namespace(client, cluster().locks.name);
    const put = (lock: string) => locks.put('leases', lock, (object) => withSpec(object, fields), manager);
    try {
      const before = readLease(await locks.get('leases', ignored + name));
      const write = { ...update(before, readLease(await put(ignored + name)), requester), manager };
      const rejection = (await failureOf(put(name)))?.message ?? null;
      if (rejection !== null) expect(rejection).toMatch(/ForeignRelease, switch\]$/);
      return { rejection, write };
    } finally {
      client.close();
    }
  }

  test('tells other pods from the holder, whatever their names', { timeout: 300_000 }, async () => {
    const numRuns = isTrial ? 500 : 120;
    let rejected = 0;
    await fc.assert(
      fc.property(
        podPairs,
        nodes,
        identityForms,
        fc.constantFrom(...endings),
        async ([holderPod, writer], node, form, ending) => {
          const holder = form.replace('HOST', hostNameOf(holderPod)).replace('NODE', node);
          const name = await create({ holderIdentity: holder });
          const { rejection, write } = await attempt(name, podOn(writer, node), ending());
          const host = hostInIdentity(holder);
          const isSibling = isSameWorkload(
            { namespace: '', name: writer },
            { namespace: '', name: host ?? holder },
          );
          const isRejected = rejection !== null;
          expect(isRejected).toBe(
            isSibling && !containsPodName(holder, writer) && !containsNodeName(holder, node),
          );
          // For `HOST_UUID`, the webhook needs no knowledge of the holder's pod either.
          if (host !== null) expect(isRejected).toBe(webhookRejects(write));
          if (!isRejected) return;
          rejected += 1;
          expect(webhookRejects(write, holderPod)).toBe(true);
        },
      ),
      { numRuns },
    );
    expect(rejected).toBeGreaterThan(numRuns / 10);
  });

  test.each([
    ['a pod whose name only begins the identity', true, { holderIdentity: 'db-10' }, podOn('db-1')],
    ['a pod whose node’s name is only part of a word', true, {}, podOn('db-1', 'b')],
    ['a pod on the node that the identity names', false, {}, podOn('db-1', 'db-0.example.com')],
    ['a pod of another workload', false, {}, podOn('operator-0')],
    ['an exempt pod', false, {}, { ...podOn('db-1'), groups: ['break-glass'] }],
    ['a releaser', false, {}, { ...podOn('db-1'), groups: [releasersGroup] }],
    ['a pod, of a long lease', false, { leaseDurationSeconds: 181 }, podOn('db-1')],
    ['a pod, of a lock that counts no transitions', false, { leaseTransitions: null }, podOn('db-1')],
    ['a pod, of a huge identity', false, { holderIdentity: `${'o'.repeat(1_000_000)}-0` }, podOn('db-1')],
  ])('checks a release by %s (rejected: %s)', async (_, isRejected, fields, requester) => {
    const { rejection } = await attempt(await create(fields), requester, emptied);
    expect(rejection !== null).toBe(isRejected);
  });

  test('names the safe steps, and lets `lockwarden release` pass from the same pod', async () => {
    const name = await create({});
    const { rejection } = await attempt(name, podOn('db-1'), emptied);
    expect(rejection).toContain(
      `for a new leader, stop its process; once it has ended: lockwarden release lease/${name} -n ${cluster().locks.name} --reason TEXT;`,
    );
    expect(rejection).toContain('[lockwarden U11 ');
    expect(
      (await attempt(name, podOn('db-1'), { ...emptied, ...times() }, releaseFieldManager)).rejection,
    ).toBeNull();
  });

  test('lets a release without a stamp pass', async () =>
    expect((await attempt(await create({}), podOn('db-1'), { holderIdentity: null })).rejection).toBeNull());

  const renewal = (): JsonObject => ({ renewTime: microTime() });

  test.concurrent.each([
    { what: 'a running election', isRejected: true },
    { what: 'an election without an acquire time', fields: { acquireTime: null }, isRejected: true },
    { what: 'an election whose renew time a person has edited', renewer: 'kubectl-patch', isRejected: true },
    { what: 'a lock that was never renewed', fields: { acquireTime: microTime(-5_000) }, next: () => ({}) },
    { what: 'a mutex that was taken again', next: times },
    { what: 'the lock of a script', creator: 'kubectl-create', renewer: 'kubectl-patch' },
    { what: 'a long lease', fields: { leaseDurationSeconds: 181 } },
    { what: 'an election, from a pod', requester: podOn('hook') },
  ])('checks kubectl’s release of $what', async (each) => {
    const { fields = {}, creator, renewer, next = renewal, requester = user(), isRejected = false } = each;
    const name = await create(fields, creator);
    await sleep(1_100);
    for (const lock of [name, ignored + name])
      await cluster().locks.patch('leases', lock, 'merge', { spec: next() }, renewer);
    const { rejection, write } = await attempt(name, requester, emptied, 'kubectl-patch');
    expect([rejection !== null, webhookRejects(write)]).toEqual([isRejected, isRejected]);
  });

  test.concurrent.each(endings)('lets another pod clear an expired lock (%#)', async (ending) => {
    const name = await create({ leaseDurationSeconds: 3 });
    await sleep(3_000);
    expect((await attempt(name, podOn('db-1'), ending())).rejection).toBeNull();
  });
}
