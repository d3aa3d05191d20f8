/** How `lockwarden serve` creates, updates and repairs the objects of the stand-in. */
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';

import { runRenderCommand } from '../../src/commands/render/render.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import {
  kindSlashNameOf,
  isAdmissionPolicy,
  isBinding,
} from '../../src/webhook/registration/admission-paths.ts';
import { standInPolicyNames } from '../../src/webhook/replica/names.ts';
import { noOpStandInObjects } from '../../src/features/stand-in/policies.ts';
import { failureOf, microTime, Namespace, withSpec } from '../support/kube-client/cluster.ts';
import { read } from '../project/style/tree.ts';
import { systemClock } from '../../src/runtime/clock.ts';
import { specDrift } from '../../src/webhook/registration/webhook-drift.ts';
import { objectsIn, objectsWith } from '../../tools/render.ts';
import { startCluster } from './support/cluster.ts';
import { installCrds } from './support/crds.ts';
import { Applier, kubeconfigOfServiceAccount } from './support/manifests.ts';
import { createOwnNamespace, ownNamespace, ReplicaSet } from './support/replica-set.ts';
import {
  configurationPath,
  createPolicy,
  findObject,
  getObject,
  mergePatch,
  nameOf,
} from './support/requests.ts';
import {
  onAnyPort,
  startServe,
  untilCalled,
  untilInCharge,
  type ServeProcess,
} from './support/serve-process.ts';
import { allAre, patience, policyNamed, states, untilAll } from './support/stand-in-objects.ts';
import { testIo } from '../support/commands/io.ts';
import { withSyntaxTrees } from '../support/syntax-trees.ts';
import { admissionObjectPathOf, admissionCollectionPathOf } from '../support/paths.ts';
import { readStatusReport } from './support/status-report.ts';

const objects = noOpStandInObjects;
const install = objectsIn(read('manifests/install.yaml'));
const isStandInObject = (object: JsonObject): boolean =>
  textAt(object, 'kind').startsWith('ValidatingAdmission');
const timeout = 180_000;

const ownRole = install.find((object) => kindSlashNameOf(object) === 'clusterrole/lockwarden') ?? {};
const confining = objects.filter(isBinding);

let controlPlane: ControlPlane;
let client: KubeClient;

async function beginControlPlane(): Promise<void> {
  ({ controlPlane, client } = await startCluster());
}

async function endControlPlane(): Promise<void> {
  client.close();
  await controlPlane.stop();
}

beforeAll(beginControlPlane);
afterAll(endControlPlane);

const found = (object: JsonObject): Promise<JsonObject | null> =>
  findObject(client, admissionObjectPathOf(object));

const versionOf = (object: JsonObject | null): string =>
  textAt(objectAt(object, 'metadata'), 'resourceVersion');

const versions = async (): Promise<readonly string[]> =>
  Promise.all(objects.map(async (object) => versionOf(await found(object))));

/** Expects that the objects are not written needlessly. */
async function expectQuiet(): Promise<void> {
  await sleep(1_500);
  const before = await versions();
  await sleep(2_000);
  expect(await versions()).toEqual(before);
}

async function createReplicas(...args: readonly string[]): Promise<ReplicaSet> {
  const kubeconfig = await kubeconfigOfServiceAccount(controlPlane, client);
  return ReplicaSet.create({ kubeconfig, client, args, withNamespace: false });
}

describe('several replicas, with the manifests and their permissions', () => {
  let applier: Applier;
  let replicas: ReplicaSet | null = null;
  const linesOf = (message: string): readonly unknown[] =>
    (replicas?.history ?? []).flatMap(({ process }) => process.lines).filter(({ msg }) => msg === message);

  beforeAll(async () => {
    applier = new Applier(client);
    for (const object of install) await applier.apply(object);
  }, timeout);

  beforeEach(async () => {
    replicas = await createReplicas();
  });

  afterEach(async () => {
    await replicas?.close();
    await applier.apply(ownRole);
    for (const object of install.filter(isStandInObject)) {
      await failureOf(applier.delete(object));
      await applier.apply(object);
    }
  });

  async function start(): Promise<void> {
    // Otherwise the new replicas would wait for the lease of the leader that was killed before.
    await failureOf(new Namespace(client, ownNamespace).delete('leases', 'lockwarden'));
    await replicas?.start(2);
    await replicas?.untilReady();
    await untilCalled(client);
  }

  test('the installed objects are inert', async () => expect(await states(client)).toEqual(allAre('inert')));

  test(
    'the leader activates the objects without needless writes, and a second apply changes nothing',
    { timeout },
    async () => {
      await start();
      await untilAll(client, 'active');
      await expectQuiet();
      const before = await versions();
      for (const object of install.filter(isStandInObject)) await applier.apply(object);
      expect(before).toHaveLength(4);
      expect(await versions()).toEqual(before);
      expect(linesOf('switch put back')).toEqual([]);
      expect(linesOf('switch not written')).toEqual([]);
    },
  );

  test('the leader writes what manifests/reference shows', { timeout }, async () => {
    await start();
    await untilAll(client, 'active');
    const [configuration = {}, ...standIn] = objectsIn(read('manifests/reference/admission.yaml'));
    // These replicas are called by a URL.
    const entriesOf = (object: JsonObject) =>
      listAt(object, 'webhooks').map((entry) =>
        withSyntaxTrees({ ...(entry as JsonObject), clientConfig: null }),
      );
    expect(entriesOf(configuration)).toHaveLength(6);
    expect(entriesOf(await getObject(client, configurationPath))).toEqual(entriesOf(configuration));
    expect(standIn).toHaveLength(4);
    for (const object of standIn)
      expect(specDrift(withSyntaxTrees((await found(object))!), withSyntaxTrees(object))).toEqual([]);
    // The API server compiles each expression, so its own parser accepts them too.
    for (const object of [configuration, ...standIn.filter(isAdmissionPolicy)]) {
      const path = object === configuration ? configurationPath : admissionObjectPathOf(object);
      const body = { ...object, metadata: objectAt(await getObject(client, path), 'metadata') };
      await client.request({ method: 'PUT', path, body, query: { dryRun: 'All' } });
    }
  });

  test('the leader goes by the stored binding', { timeout }, async () => {
    await start();
    await untilAll(client, 'active');
    const lock = { spec: { holderIdentity: 'a', leaseDurationSeconds: 600, renewTime: microTime() } };
    const system = new Namespace(client, 'kube-system');
    await system.post('leases', 'add-on', lock);
    const match = { namespaces: ['kube-system'], names: ['add-on'] };
    const policy = await createPolicy(client, { name: 'own' }, { match });
    // The limits let only a Service be called for kube-system, and these replicas have a URL.
    const limits = install.find(
      (each) => kindSlashNameOf(each) === 'validatingadmissionpolicybinding/lockwarden-limits',
    );
    await applier.delete(limits!);
    const untilCondition = (text: string) =>
      vi.waitFor(
        async () => expect(JSON.stringify(await getObject(client, policy))).toContain(text),
        patience,
      );
    try {
      await untilCondition('binding leaves out the lock’s namespace');
      const { summary } = await readStatusReport({
        client,
        clock: systemClock(),
        namespace: null,
        ownNamespace,
      });
      expect(summary.causes.find(({ kind }) => kind === 'Unbound')?.remedy).toContain('kube-system-stand-in');
      const widened = await objectsWith(['../kube-system-stand-in']);
      await applier.apply(widened.find((each) => nameOf(each) === 'lockwarden-stand-in')!);
      await untilCondition('protected by: the stand-in for 1');
      const misplaced = { spec: { paramRef: { namespace: 'former' } } };
      await mergePatch(client, admissionObjectPathOf(confining[0]!), misplaced);
      await untilCondition('protected by: nothing for 1');
      expect(JSON.stringify(linesOf('switch missing'))).toContain('installed for another namespace');
      await client.request({ method: 'DELETE', path: admissionObjectPathOf(confining[0]!) });
      await vi.waitFor(
        () => expect(JSON.stringify(linesOf('switch missing'))).toContain('deleted'),
        patience,
      );
      await untilCondition('protected by: nothing for 1');
      expect(JSON.stringify(linesOf('switch missing'))).toContain('lockwarden-stand-in');
      await applier.apply(widened.find((each) => nameOf(each) === 'lockwarden-stand-in')!);
      await untilCondition('protected by: the stand-in for 1');
      expect([...linesOf('switch not written'), ...linesOf('switch put back')]).toEqual([]);
    } finally {
      await client.request({ method: 'DELETE', path: policy });
      await system.delete('leases', 'add-on');
    }
  });

  test('an edit of a policy is reverted and logged', { timeout }, async () => {
    await start();
    await untilAll(client, 'active');
    const policy = policyNamed(standInPolicyNames.locks);
    const before = objectAt(await found(policy), 'spec');
    const spec = { matchConditions: [{ name: 'nobody', expression: 'false' }] };
    await mergePatch(client, admissionObjectPathOf(policy), { spec });
    await vi.waitFor(async () => expect(objectAt(await found(policy), 'spec')).toEqual(before), patience);
    await vi.waitFor(() => {
      const changed = ['spec.matchConditions[0].name', 'spec.matchConditions[0].expression'];
      expect(linesOf('switch put back')).toMatchObject([{ object: kindSlashNameOf(policy), changed }]);
    }, patience);
  });

  test(
    'deleted objects are logged once, and stay deleted until they are applied again',
    { timeout },
    async () => {
      await start();
      await untilAll(client, 'active');
      for (const object of objects)
        await client.request({ method: 'DELETE', path: admissionObjectPathOf(object) });
      await vi.waitFor(
        () => expect(JSON.stringify(linesOf('switch missing'))).toContain('install lockwarden again'),
        patience,
      );
      await sleep(3_000);
      expect(await states(client)).toEqual(allAre(null));
      // Each deletion may cause one line.
      const deletions = linesOf('switch missing').filter((line) => JSON.stringify(line).includes('deleted'));
      expect(deletions.length).toBeLessThanOrEqual(objects.length);
      for (const object of install.filter(isStandInObject)) await applier.apply(object);
      await untilAll(client, 'active');
    },
  );

  test('--stand-in=false makes the objects inert', { timeout }, async () => {
    await start();
    await untilAll(client, 'active');
    await replicas?.close();
    replicas = await createReplicas('--stand-in=false');
    await start();
    await untilAll(client, 'inert');
  });

  test('--generate-policies=false leaves the objects to the user', { timeout }, async () => {
    await replicas?.close();
    replicas = await createReplicas('--generate-policies=false');
    await start();
    await expectQuiet();
    expect(await states(client)).toEqual(allAre('inert'));
    const io = testIo({ stderr: { write: (line) => expect.fail(line) } });
    const { kubeconfig } = controlPlane;
    const named = { namespace: ownNamespace, serviceAccount: 'lockwarden', output: 'yaml' as const };
    await runRenderCommand({ files: [], kubeconfig, ...named }, io);
    const rendered = objectsIn(io.text);
    for (const object of rendered) await applier.apply(object);
    expect(await states(client)).toEqual(allAre('active'));
    await replicas.close();
    replicas = await createReplicas();
    const before = await versions();
    await start();
    await replicas.replicas[0]?.process.untilLine('canary proven');
    // The rendered objects equal those that the leader would write.
    await expectQuiet();
    expect(await versions()).toEqual(before);
  });

  test(
    'a missing permission for the objects is logged once, and everything else works',
    { timeout },
    async () => {
      const role = install.find((object) => kindSlashNameOf(object) === 'clusterrole/lockwarden') ?? {};
      const rules = (role['rules'] as readonly JsonObject[]).filter(
        (rule) => !JSON.stringify(rule).includes('validatingadmissionpolicies'),
      );
      await applier.apply({ ...role, rules });
      try {
        await start();
        const leader = await vi.waitFor(async () => {
          const leads = await replicas?.leader();
          if (leads == null) throw new Error('nobody leads');
          return leads;
        }, patience);
        const logged = await leader.process.untilLine('switch not written');
        expect(logged['reason']).toContain('validatingadmissionpolicies');
        await sleep(3_000);
        expect(leader.process.lines.filter(({ msg }) => msg === 'switch not written')).toHaveLength(1);
        expect(await states(client)).toEqual(allAre('inert'));
      } finally {
        await applier.apply(role);
      }
    },
  );
});

describe('a standalone process', () => {
  let process: ServeProcess | null = null;
  let team: Namespace;

  beforeAll(async () => {
    await endControlPlane();
    await beginControlPlane();
    await createOwnNamespace(client);
    team = await Namespace.create(client, 'team');
  }, timeout);

  afterEach(() => process?.kill());

  const serve = (...args: readonly string[]): ServeProcess => {
    process = startServe({ kubeconfig: controlPlane.kubeconfig, args: [...onAnyPort, ...args] });
    return process;
  };

  const end = async (): Promise<void> => {
    process?.signal('SIGTERM');
    expect((await process?.exit)?.code).toBe(0);
  };

  /** Lets `b` take a lock that `a` has just acquired. Returns the rejection, or null. */
  async function theft(name: string): ReturnType<typeof failureOf> {
    const renewTime = microTime();
    const spec = { holderIdentity: 'a', leaseDurationSeconds: 600, renewTime, acquireTime: renewTime };
    await team.post('leases', name, { spec });
    const taken = { holderIdentity: 'b', renewTime: microTime(), acquireTime: microTime() };
    return failureOf(team.put('leases', name, (object) => withSpec(object, taken)));
  }

  // NB: this test must be first. An API server that has had no binding with a Lease parameter for a while stops seeing changes of
  // Leases until it restarts: https://github.com/kubernetes/kubernetes/issues/130887
  test(
    'leaves the stand-in active if it is killed, and its successor makes it inert at shutdown',
    { timeout },
    async () => {
      await serve().untilReady();
      await untilAll(client, 'active');
      await untilInCharge(client);
      expect((await theft('guarded'))?.message).toContain('admission webhook');
      await process?.kill();
      // The heartbeat is still fresh, so the stand-in is asleep, and the webhook does not answer.
      expect((await theft('unanswered'))?.message).toContain('failed calling webhook "not-expired.');
      // Stamps have whole seconds, so the theft's stamp may be up to a second in the past.
      await sleep(11_500);
      const rejected = await theft('stood-in-for');
      expect(rejected?.status).toBe(403);
      expect(rejected?.message).toContain('lockwarden is down: lease/team/stood-in-for');
      await client.request({ method: 'DELETE', path: configurationPath });
      await serve().untilReady();
      await untilInCharge(client);
      await untilAll(client, 'active');
      await end();
      expect(await states(client)).toEqual(allAre('inert'));
      let thefts = 0;
      await vi.waitFor(async () => {
        thefts += 1;
        expect(await theft(`nobody-stands-in-${thefts}`)).toBeNull();
      }, patience);
      for (const object of objects)
        await client.request({ method: 'DELETE', path: admissionObjectPathOf(object) });
    },
  );

  test('creates the objects once it is registered, and deletes them at shutdown', { timeout }, async () => {
    await serve().untilReady();
    await untilAll(client, 'active');
    await expectQuiet();
    await end();
    expect(await states(client)).toEqual(allAre(null));
  });

  test('binds the stand-in in kube-system while a policy covers that namespace', { timeout }, async () => {
    await installCrds(client);
    await serve().untilReady();
    await untilAll(client, 'active');
    const spares = async () =>
      JSON.stringify(objectAt(await found(confining[0]!), 'spec')).includes('kube-system');
    expect(await spares()).toBe(true);
    const policy = await createPolicy(client, { name: 'own' }, { match: { namespaces: ['kube-system'] } });
    await expect.poll(spares, patience).toBe(false);
    await client.request({ method: 'DELETE', path: policy });
    await expect.poll(spares, patience).toBe(true);
    await end();
  });

  test('creates no objects if the stand-in is disabled', { timeout }, async () => {
    await serve('--stand-in=false').untilReady();
    await sleep(2_000);
    expect(await states(client)).toEqual(allAre(null));
    await end();
  });

  test('recreates a deleted object', { timeout }, async () => {
    await serve().untilReady();
    await untilAll(client, 'active');
    await client.request({
      method: 'DELETE',
      path: admissionObjectPathOf(policyNamed(standInPolicyNames.heartbeat)),
    });
    await untilAll(client, 'active');
    await end();
    expect(await states(client)).toEqual(allAre(null));
  });
});

test('the manifests grant access to the resources of all objects', () => {
  const role = install.find((object) => kindSlashNameOf(object) === 'clusterrole/lockwarden');
  for (const object of objects)
    expect(JSON.stringify(role)).toContain(admissionCollectionPathOf(object).split('/').at(-1));
});
