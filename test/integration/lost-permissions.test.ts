/**
 * Takes rules of the roles away from two running replicas, and compares the claims of protection with real thefts.
 *
 * By default only the rule for pods is taken, and in the trials that for shared facts. `LOCKWARDEN_RULES` is a pattern for the names of others: `.` takes each in
 * turn, which needs a quarter of an hour.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { systemClock } from '../../src/runtime/clock.ts';
import { readLockExplanation } from '../../src/commands/explain/read-explanation.ts';
import { listAt, textAt } from '../../src/general/json.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { objectsIn } from '../../tools/render.ts';
import { failureOf, withSpec } from '../support/kube-client/cluster.ts';
import { read } from '../project/style/tree.ts';
import { createTestNamespace } from '../support/identities.ts';
import { createCandidate, type Candidate } from './support/candidate.ts';
import { startAuditedCluster } from './support/cluster.ts';
import { Applier, kubeconfigOfServiceAccount } from './support/manifests.ts';
import { ownNamespace, ReplicaSet } from './support/replica-set.ts';
import { createPolicy, getObject, nameOf } from './support/requests.ts';
import { untilCalled } from './support/serve-process.ts';
import { untilShared } from './support/shared-lock.ts';
import { isTrial } from '../support/effort.ts';
import { readStatusReport } from './support/status-report.ts';

const patience = { timeout: 60_000, interval: 1_000 };
const noticeMs = 30_000;

/** The rules without which thefts pass, and the cause that must be named. */
const causes: Readonly<Partial<Record<string, RegExp>>> = {
  'ClusterRole pods': /may not (get|watch) pods in the whole cluster/,
  'Role configmaps': /may not (create|update) configmaps/,
};

const usual = Object.keys(causes).filter((name) => (name === 'ClusterRole pods') !== isTrial);

const install = objectsIn(read('manifests/install.yaml'));
const wanted = process.env['LOCKWARDEN_RULES'];
const rules = install
  .filter((each) => nameOf(each) === 'lockwarden' && textAt(each, 'kind').endsWith('Role'))
  .flatMap((role) =>
    listAt(role, 'rules').map((rule) => ({
      name: [textAt(role, 'kind'), ...listAt(rule, 'resources'), ...listAt(rule, 'resourceNames')].join(' '),
      role,
      reduced: { ...role, rules: listAt(role, 'rules').filter((each) => each !== rule) },
    })),
  )
  .filter(({ name }) => (wanted === undefined ? usual.includes(name) : new RegExp(wanted).test(name)));

let controlPlane: ControlPlane;
let client: KubeClient;
let replicas: ReplicaSet;
let namespace: string;
let holder: Candidate;
let thief: Candidate;
let policy: string;
let count = 0;

beforeAll(async () => {
  ({ controlPlane, client } = await startAuditedCluster('lost-rights', 'nobody'));
  const applier = new Applier(client);
  for (const object of install) await applier.apply(object);
  const kubeconfig = await kubeconfigOfServiceAccount(controlPlane, client);
  // The test closes connections, and calls that are lost that way can keep the stand-in awake for longer than the short form may take.
  const args = wanted === undefined ? ['--stand-in=false'] : [];
  replicas = await ReplicaSet.create({ kubeconfig, client, args, withNamespace: false });
  await replicas.start(2);
  await replicas.untilReady();
  await untilCalled(client);
  const team = await createTestNamespace(controlPlane.kubeconfig, 'lost-rights');
  namespace = team.name;
  await team.serviceAccount('operator');
  holder = await createCandidate(team, 'operator', 'holder');
  thief = await createCandidate(team, 'operator', 'thief');
  policy = await createPolicy(client, { namespace, name: 'watched' }, { match: { names: ['watched'] } });
  expect(await holder.create('watched', 3_000)).toBeNull();
  await untilClaims('Enforcing');
}, 240_000);

afterAll(async () => {
  await (replicas as ReplicaSet | undefined)?.close();
  client.close();
  await controlPlane.stop();
  for (const each of [holder, thief]) each.close();
});

const scope = () => ({ client, clock: systemClock(), namespace, ownNamespace });
const lease = (name: string) => ({ kind: 'Lease', namespace, name }) as const;

/** Waits until the condition, the metrics, `explain` and `status` agree. Resolves to the texts that can name a cause. */
function untilClaims(state: 'Enforcing' | 'Partial'): Promise<readonly string[]> {
  return vi.waitFor(async () => {
    const conditions = listAt(await getObject(client, policy), 'status', 'conditions');
    const condition = conditions.find((each) => textAt(each, 'type') === 'Enforcing');
    expect(textAt(condition, 'reason')).toBe(state);
    // Each replica notices a lost permission by itself, and a command may ask either.
    for (const { process } of replicas.replicas) {
      const tasks = ['PodLookups', 'FactWrites'].map((task) =>
        process.metric('lockwarden_failing', { task }),
      );
      expect((await Promise.all(tasks)).includes(1)).toBe(state === 'Partial');
    }
    const leader = await replicas.leader();
    const counted = await leader?.process.metric('lockwarden_locks_by_protection', { state: 'Enforcing' });
    expect(Math.sign(counted ?? NaN)).toBe(Number(state === 'Enforcing'));
    const { protection, gaps } = await readLockExplanation(scope(), lease('watched'));
    expect(protection).toBe(state);
    const status = await readStatusReport(scope());
    expect(status.failures.length === 0).toBe(state === 'Enforcing');
    expect(status.protection.locks[state]).toBeGreaterThan(0);
    return [textAt(condition, 'message'), JSON.stringify(gaps), status.why ?? ''];
  }, patience);
}

/** Sends the next calls to one replica. */
async function callOnly(index: number | null): Promise<void> {
  replicas.balancer.pin(index === null ? null : replicas.replicas[index]!.name);
  if (index === null) return;
  replicas.balancer.hangUp();
  await untilCalled(client);
  // The API server notices closed connections with a delay, and loses the calls until then.
  await sleep(500);
}

async function hold(): Promise<string> {
  const name = `lock-${(count += 1)}`;
  expect(await holder.create(name, 3_000)).toBeNull();
  return name;
}

/** The first step of each theft goes to one replica, and the second to the other. Resolves to the thefts that pass. */
async function steal(): Promise<readonly string[]> {
  await callOnly(0);
  const taken = await hold();
  const emptied = await hold();
  const deleted = await hold();
  await failureOf(thief.locks.delete('leases', deleted));
  await callOnly(1);
  await failureOf(thief.locks.put('leases', emptied, (lock) => withSpec(lock, { holderIdentity: '' })));
  const rejections = {
    Take: await thief.take(taken),
    EmptyAndTake: await thief.take(emptied),
    DeleteAndCreate: await thief.create(deleted, 3_000),
  };
  await callOnly(null);
  return Object.entries(rejections).flatMap(([way, rejection]) => (rejection === null ? way : []));
}

test.for(rules)(
  'no theft passes against the claims without $name',
  { timeout: 240_000 },
  async ({ name, role, reduced }) => {
    const applier = new Applier(client);
    const cause = causes[name];
    await applier.apply(reduced);
    let takenMeanwhile: string;
    try {
      if (cause === undefined) await sleep(noticeMs);
      else for (const text of await untilClaims('Partial')) expect(text).toMatch(cause);
      const { gaps } = await readLockExplanation(scope(), lease('watched'));
      const passed = await steal();
      expect(gaps.flatMap(({ ways }) => ways)).toEqual(expect.arrayContaining([...passed]));
      expect(passed.length > 0).toBe(cause !== undefined);
      takenMeanwhile = await hold();
    } finally {
      await applier.apply(role);
    }
    await untilShared(client, lease(takenMeanwhile));
    await untilClaims('Enforcing');
  },
);
