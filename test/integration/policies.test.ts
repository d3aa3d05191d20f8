/** Policies on a real API server: their effect on writes, how soon it starts, and what happens if they are invalid or deleted. */
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';

import { runExplainCommand } from '../../src/commands/explain/explain.ts';
import { isObject, listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { startTestCluster, type TestCluster } from './cases/support/test-cluster.ts';
import { clientGo } from './cases/support/leases.ts';
import type { TestLock } from './cases/support/test-lock.ts';
import { messageOf, type Answer } from './cases/support/writer.ts';
import { testIo } from '../support/commands/io.ts';
import { crdsPath, policyCrds } from './support/crds.ts';
import { configurationPath, nameOf } from './support/requests.ts';
import { startPatientServer } from './support/patient-server.ts';

const group = '/apis/lockwarden.dev/v1alpha1';
/** LIMIT: a new kind is served and watched within seconds, or later on a busy machine. */
const eventually = { timeout: 90_000, interval: 100 };
/** The time within which a change must take effect. */
const inForce = { timeout: 2_000, interval: 20 };

let cluster: TestCluster;
let locks = 0;

beforeAll(async () => {
  cluster = await startTestCluster('policies', [], { audit: true, protectWith: startPatientServer });
  await install();
});

afterAll(() => cluster.stop());

async function install(): Promise<void> {
  for (const crd of policyCrds) await accepted(cluster.admin.send('POST', crdsPath, { body: crd }));
  await vi.waitFor(async () => {
    for (const crd of policyCrds) {
      const name = nameOf(crd).split('.')[0] ?? '';
      expect((await cluster.admin.send('GET', `${group}/${name}`)).status).toBe(200);
    }
  }, eventually);
  await put(local('ready'), {});
  await status(local('ready'), ({ conditions }) => expect(conditions.get('Ready')).toBe('True InForce'));
  await remove(local('ready'));
}

async function accepted(answer: Promise<Answer>): Promise<Answer> {
  const given = await answer;
  expect([200, 201], messageOf(given)).toContain(given.status);
  return given;
}

interface PolicyLocation {
  readonly kind: 'LockPolicy' | 'ClusterLockPolicy';
  readonly collection: string;
  readonly name: string;
}

function local(name: string): PolicyLocation {
  return { kind: 'LockPolicy', collection: `${group}/namespaces/${cluster.namespace}/lockpolicies`, name };
}

function clusterPolicy(name: string): PolicyLocation {
  return { kind: 'ClusterLockPolicy', collection: `${group}/clusterlockpolicies`, name };
}

/** Creates the policy, or replaces its spec. */
async function put({ kind, collection, name }: PolicyLocation, spec: object): Promise<Answer> {
  const path = `${collection}/${name}`;
  const body = { apiVersion: 'lockwarden.dev/v1alpha1', kind, metadata: { name }, spec };
  // A server-side apply, because an update would conflict with the leader, which writes the status at any moment.
  const query = { fieldManager: 'test' };
  return accepted(
    cluster.admin.send('PATCH', path, { query, body, contentType: 'application/apply-patch+yaml' }),
  );
}

async function remove({ collection, name }: PolicyLocation): Promise<void> {
  await accepted(cluster.admin.send('DELETE', `${collection}/${name}`));
}

interface Status {
  readonly locksMatched: unknown;
  readonly rejections: unknown;
  readonly observedGeneration: unknown;
  readonly conditions: ReadonlyMap<string, string>;
  readonly messages: string;
}

/** Waits until the policy's status passes `check`. */
async function status({ collection, name }: PolicyLocation, check: (status: Status) => void): Promise<void> {
  await vi.waitFor(async () => {
    const { body } = await cluster.admin.send('GET', `${collection}/${name}`);
    const { locksMatched, rejections, observedGeneration, conditions } = objectAt(body, 'status');
    const all = listAt({ conditions }, 'conditions').filter(isObject);
    check({
      locksMatched,
      rejections,
      observedGeneration,
      conditions: new Map(
        all.map((each) => [textAt(each, 'type'), `${textAt(each, 'status')} ${textAt(each, 'reason')}`]),
      ),
      messages: all.map((each) => textAt(each, 'message')).join('\n'),
    });
  }, eventually);
}

/** A lock that `a` holds for ten minutes. */
async function held(name = `lock-${(locks += 1)}`): Promise<TestLock> {
  const lock = cluster.lock(name);
  await accepted(clientGo(cluster.a).create(lock, { holder: 'a', durationS: 600 }));
  return lock;
}

/** Lets `b` take the lock, by default in a dry run. */
function tryTheft(lock: TestLock, dryRun = true): Promise<Answer> {
  const now = new Date().toISOString().replace('Z', '000Z');
  const spec = { holderIdentity: 'b', acquireTime: now, renewTime: now, leaseTransitions: 1 };
  return cluster.b.patch(lock, 'merge', { spec }, { dryRun });
}

it('the status dates a policy’s checks by its last edit that was not of a message', async () => {
  const policy = local('edited');
  const edit = async (generation: number, spec: object) => {
    await put(policy, spec);
    await status(policy, ({ observedGeneration }) => expect(observedGeneration).toBe(generation));
    const { body } = await cluster.admin.send('GET', `${policy.collection}/${policy.name}`);
    return (
      textAt(body, 'status', 'lastValid', 'checks', 'since') === textAt(body, 'metadata', 'creationTimestamp')
    );
  };
  await edit(1, { deletion: 'Deny' });
  // These times have whole seconds, and a replica's may be a second early.
  await sleep(2_100);
  expect(await edit(2, { deletion: 'Deny', message: 'one' })).toBe(true);
  expect(await edit(3, { deletion: 'Deny' })).toBe(true);
  expect(await edit(4, { deletion: 'Tombstone' })).toBe(false);
  await remove(policy);
});

describe('enforcement', () => {
  it('Deny rejects, Warn warns, Audit records, and a change takes effect in time', async () => {
    const lock = await held();
    expect((await tryTheft(lock)).status).toBe(403);

    await put(local('team'), { enforcement: 'Warn' });
    await vi.waitFor(async () => {
      const { status: code, warnings } = await tryTheft(lock);
      expect(code).toBe(200);
      expect(warnings.join()).toMatch(new RegExp(`PrematureTakeover, lockpolicy/${cluster.namespace}/team`));
    }, inForce);

    await put(local('team'), { enforcement: 'Audit' });
    await vi.waitFor(
      async () => expect(await tryTheft(lock)).toMatchObject({ status: 200, warnings: [] }),
      inForce,
    );
    expect(
      cluster.lines().filter(({ msg, name }) => msg === 'lock write audited' && name === lock.name),
    ).not.toEqual([]);
    await vi.waitFor(async () => {
      // Until the configuration leaves the namespace out, the key has the name of the webhook for provable thefts.
      await tryTheft(lock);
      const events = (await readFile(cluster.auditLog, 'utf8'))
        .split('\n')
        .filter((line) => line.includes(lock.name));
      expect(events.join('\n')).toContain('"leases.lockwarden.dev/reason":"PrematureTakeover"');
    }, eventually);

    await put(local('team'), { enforcement: 'Deny', message: 'ask the platform team' });
    await vi.waitFor(async () => {
      const answer = await tryTheft(lock);
      expect(answer.status).toBe(403);
      expect(messageOf(answer)).toMatch(
        /; ask the platform team; \[lockwarden U15 PrematureTakeover, lockpolicy\//,
      );
    }, inForce);
    await remove(local('team'));
  });

  it('deleting the policy brings the built-in defaults back', async () => {
    const lock = await held();
    await put(local('team'), { enforcement: 'Audit' });
    await vi.waitFor(async () => expect((await tryTheft(lock)).status).toBe(200), inForce);
    await remove(local('team'));
    await vi.waitFor(
      async () => expect(messageOf(await tryTheft(lock))).toContain('built-in defaults]'),
      inForce,
    );
  });

  it('a rejection by a policy’s own rule names the policy', async () => {
    const p = `lockpolicy/${cluster.namespace}/strict`;
    await put(local('strict'), {
      match: { names: ['only-*'] },
      leaseDuration: { max: '30s' },
      candidates: { holder: 'PodName' },
      conditions: [{ name: 'not-c', expression: 'after.holder != "c"', message: 'c is retired' }],
    });
    const attempt = async (holder: string, durationS: number, name = 'only-1'): Promise<string> =>
      messageOf(
        await clientGo(holder === 'c' ? cluster.c : cluster.a).create(cluster.lock(name), {
          holder,
          durationS,
        }),
      );
    // Until the policy is in force, this creates its lock.
    await vi.waitFor(
      async () =>
        expect(await attempt('a', 60, 'only-0')).toContain(`[lockwarden P1 LeaseDurationOutOfBounds, ${p}]`),
      inForce,
    );
    expect(await attempt('somebody', 15)).toContain('P3 HolderMismatch');
    expect(await attempt('c', 15)).toContain('(c is retired)');
    expect(await attempt('a', 15)).toBe('');
    await remove(local('strict'));
  });
});

describe('explain', () => {
  const explained = async (lock: string): Promise<JsonObject> => {
    const io = testIo();
    const options = { lock, namespace: cluster.namespace, kubeconfig: cluster.kubeconfig };
    await runExplainCommand({ ...options, lockwardenNamespace: 'lockwarden-system', output: 'json' }, io);
    return JSON.parse(io.text) as JsonObject;
  };

  it('agrees with the webhook', async () => {
    const lock = await held();
    await put(local('team'), { match: { names: [lock.name] }, tolerance: '2s' });
    expect(await explained(`lease/${lock.name}`)).toMatchObject({
      holder: 'a',
      guarded: true,
      policies: [`lockpolicy/${cluster.namespace}/team`],
      takeover: { outcome: 'Deny' },
    });
    await vi.waitFor(
      async () => expect(messageOf(await tryTheft(lock))).toContain(`lockpolicy/${cluster.namespace}/team]`),
      inForce,
    );
    await remove(local('team'));
    expect(await explained(`leases/${lock.name}`)).toMatchObject({ policies: [] });
    expect(await explained('cm/nowhere')).toMatchObject({ exists: false, takeover: { outcome: 'Free' } });
  });

  it('rejects an argument that is not a lock', async () => {
    await expect(explained('pod/x')).rejects.toMatchObject({
      code: 'UsageInvalid',
      message: '`pod/x` names no lock: give lease/NAME, configmap/NAME or endpoints/NAME',
    });
  });
});

it('an edit that would make a policy invalid is rejected, with the field', async () => {
  await put(local('team'), { enforcement: 'Warn' });
  const conditions = [{ name: 'wrong', expression: 'requester.role == "x"' }];
  await expect(put(local('team'), { conditions })).rejects.toThrow(
    'spec.conditions[0].expression: No such key: role',
  );
  await remove(local('team'));
});

describe('the status', () =>
  it('counts locks and rejections, and reports conflicting policies', async () => {
    const lock = await held('counted-1');
    await held('counted-2');
    const match = { names: ['counted-*'] };
    await put(local('one'), { match, tolerance: '1s' });
    await put(local('two'), { match, tolerance: '2s' });
    await status(local('one'), ({ locksMatched, conditions }) => {
      expect(locksMatched).toBe(2);
      expect(conditions.get('Conflicted')).toBe('True EquallySpecific');
    });
    for (const dryRun of [true, false]) await tryTheft(lock, dryRun);
    await status(local('two'), ({ rejections, messages }) => {
      expect(rejections).toBe(1);
      expect(messages).toContain('is as specific and disagrees');
    });
    await remove(local('one'));
    await status(local('two'), ({ conditions }) =>
      expect(conditions.get('Conflicted')).toBe('False Undisputed'),
    );
    await remove(local('two'));
  }));

describe('the webhook configuration', () => {
  const entries = async (): Promise<Readonly<Record<string, string>>> => {
    const { body } = await cluster.admin.send('GET', configurationPath);
    const all = listAt(body, 'webhooks').filter(isObject);
    return Object.fromEntries(
      all.map((each) => [
        textAt(each, 'name'),
        `${textAt(each, 'failurePolicy')} ${JSON.stringify(each['namespaceSelector'])}`,
      ]),
    );
  };

  it('has an entry for a namespace with stricter settings while its policy exists', async () => {
    // The configuration may still reflect the policies of the test before.
    const before = await vi.waitFor(async () => {
      const now = await entries();
      expect(JSON.stringify(now)).not.toContain(cluster.namespace);
      return now;
    }, eventually);
    expect(Object.keys(before)).toEqual([
      'leases.lockwarden.dev',
      'not-expired.leases.lockwarden.dev',
      'records.lockwarden.dev',
      'policies.lockwarden.dev',
      'canary.lockwarden.dev',
      'canary-cause.lockwarden.dev',
    ]);
    await put(local('closed'), { match: { kinds: ['Lease'] }, failurePolicy: 'Fail', inspectRenewals: true });
    await vi.waitFor(async () => {
      const now = await entries();
      expect(now['fail-inspect.leases.lockwarden.dev']).toBe(
        `Fail {"matchExpressions":[{"key":"kubernetes.io/metadata.name","operator":"In","values":["${cluster.namespace}"]}]}`,
      );
      expect(now['fail-renewals.leases.lockwarden.dev']).toMatch(/^Ignore/);
      expect(now['leases.lockwarden.dev']).toContain(`"${cluster.namespace}"`);
      for (const same of ['records.lockwarden.dev', 'canary.lockwarden.dev'])
        expect(now[same]).toBe(before[same]);
    }, eventually);
    await remove(local('closed'));
    await vi.waitFor(async () => expect(await entries()).toEqual(before), eventually);
  });

  it('covers kube-system only once a ClusterLockPolicy names it', async () => {
    const inSystem = { plural: 'leases', namespace: 'kube-system' } as const;
    const lock = cluster.lock('system-lock', inSystem);
    await accepted(clientGo(cluster.admin).create(lock, { holder: 'a', durationS: 60 }));
    const theft = (): Promise<Answer> =>
      cluster.admin.patch(lock, 'merge', { spec: { holderIdentity: 'b' } }, { dryRun: true });
    await put(clusterPolicy('all'), { match: { namespaces: ['*'] }, enforcement: 'Deny' });
    expect((await theft()).status).toBe(200);
    await put(clusterPolicy('system'), { match: { namespaces: ['kube-system'] }, enforcement: 'Deny' });
    await vi.waitFor(
      async () => expect(messageOf(await theft())).toContain('clusterlockpolicy/system]'),
      eventually,
    );
    await remove(clusterPolicy('system'));
    await remove(clusterPolicy('all'));
    await vi.waitFor(async () => expect((await theft()).status).toBe(200), eventually);
  });
});

describe('the Leases of nodes', () =>
  it('are checked, and counted, once a ClusterLockPolicy names their namespace', async () => {
    const lock = cluster.lock('node-1', { plural: 'leases', namespace: 'kube-node-lease' });
    await accepted(clientGo(cluster.admin).create(lock, { holder: 'node-1', durationS: 60 }));
    await put(clusterPolicy('nodes'), { match: { namespaces: ['kube-node-lease'] }, enforcement: 'Deny' });
    await status(clusterPolicy('nodes'), ({ locksMatched }) => expect(locksMatched).toBe(1));
    const theft = (): Promise<Answer> =>
      cluster.admin.patch(lock, 'merge', { spec: { holderIdentity: 'b' } }, { dryRun: true });
    await vi.waitFor(
      async () => expect(messageOf(await theft())).toContain('clusterlockpolicy/nodes]'),
      eventually,
    );
    await remove(clusterPolicy('nodes'));
    await vi.waitFor(async () => expect((await theft()).status).toBe(200), eventually);
  }));

describe('a floor', () =>
  it('overrides a weaker policy of a namespace', async () => {
    const lock = await held();
    await put(clusterPolicy('floor'), { match: { namespaces: ['*'] }, floor: { enforcement: 'Warn' } });
    await put(local('team'), { enforcement: 'Audit' });
    await vi.waitFor(async () => {
      const { status: code, warnings } = await tryTheft(lock);
      expect(code).toBe(200);
      expect(warnings.join()).toContain('PrematureTakeover');
    }, inForce);
    await remove(local('team'));
    await remove(clusterPolicy('floor'));
  }));

describe('a CRD that is removed', () =>
  it('removes its policies, does not stop decisions, and can be installed again', async () => {
    const lock = await held();
    await put(local('team'), { enforcement: 'Audit' });
    await vi.waitFor(async () => expect((await tryTheft(lock)).status).toBe(200), inForce);
    for (const crd of policyCrds) {
      await accepted(cluster.admin.send('DELETE', `${crdsPath}/${nameOf(crd)}`));
    }
    await vi.waitFor(
      async () => expect(messageOf(await tryTheft(lock))).toContain('built-in defaults]'),
      eventually,
    );
    await vi.waitFor(async () => {
      for (const crd of policyCrds) {
        const { status: code } = await cluster.admin.send('GET', `${crdsPath}/${nameOf(crd)}`);
        expect(code).toBe(404);
      }
    }, eventually);
    await install();
    await put(local('team'), { enforcement: 'Audit' });
    await vi.waitFor(async () => expect((await tryTheft(lock)).status).toBe(200), eventually);
  }));
