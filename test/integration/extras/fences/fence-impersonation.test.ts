/** A candidate that impersonates passes a fence on a real API server, and each report says so. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { createKubeClient, type KubeClient } from '../../../../src/kube-client/client.ts';
import { runExplainCommand } from '../../../../src/commands/explain/explain.ts';
import { runFenceProveCommand } from '../../../../src/extras/fences/command/prove.ts';
import { runFenceSuggestCommand } from '../../../../src/extras/fences/command/suggest.ts';
import { canImpersonate } from '../../../../src/extras/fences/command/read-impersonation.ts';
import type { ControlPlane } from '../../../../src/sandbox/control-plane.ts';
import { listAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { checkImpersonation } from '../../../../src/extras/fences/impersonation.ts';
import { FenceReconciler } from '../../../../src/extras/fences/replica/reconciler.ts';
import { objectsWith } from '../../../../tools/render.ts';
import { Namespace } from '../../../support/kube-client/cluster.ts';
import { RecordingLogger } from '../../../support/kube-client/recorder.ts';
import { resultOf } from '../../../support/commands/io.ts';
import { startCluster } from '../../support/cluster.ts';
import { createFencedTeam, podNames, work, type FencedTeam } from './fenced-team.ts';
import { Applier, kubeconfigOfServiceAccount } from '../../support/manifests.ts';
import { clientFor } from '../../support/requests.ts';

const patience = { timeout: 20_000, interval: 50 };
const [leader, standby] = podNames;
const apiVersion = 'rbac.authorization.k8s.io/v1';
const impersonate = { apiGroups: [''], resources: ['serviceaccounts'], verbs: ['impersonate'] };
const gap = 'the ServiceAccount `flux` may impersonate';

let controlPlane: ControlPlane;
let client: KubeClient;
let applier: Applier;
let team: FencedTeam;

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  applier = new Applier(client);
  const candidates = { serviceAccount: 'flux', workload: 'operator' };
  team = await createFencedTeam(controlPlane.kubeconfig, client, 'tenants', { candidates });
  await team.namespace.serviceAccount('flux', [
    { apiGroups: [''], resources: ['configmaps'], verbs: ['patch'] },
    { apiGroups: ['lockwarden.dev'], resources: ['lockfences'], verbs: ['patch'] },
  ]);
  await team.pod(leader, 'flux');
  await team.hold(leader, { leaseDurationSeconds: 600 });
  const needed = /^(Namespace|ServiceAccount|CustomResourceDefinition|ClusterRole(Binding)?)$/;
  for (const object of await objectsWith(['fences']))
    if (needed.test(String(object['kind']))) await applier.apply(object);
  // A new kind is served a moment later.
  await vi.waitFor(() => applier.apply(manifestNamed('kept')), patience);
});

afterAll(() => client.close());

function manifestNamed(name: string): JsonObject {
  const { namespace, lock, candidates, writes } = team.fence;
  const spec = { lock, candidates, writes };
  return { apiVersion: 'lockwarden.dev/v1alpha1', kind: 'LockFence', metadata: { name, namespace }, spec };
}

/** Binds a rule until the end of the block, in one namespace or, with null, in the whole cluster. */
async function grant(
  rule: JsonObject,
  subject: JsonObject,
  namespace: string | null,
): Promise<AsyncDisposable> {
  const kind = namespace === null ? 'ClusterRole' : 'Role';
  const metadata = { name: 'granted', ...(namespace !== null && { namespace }) };
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind, name: 'granted' };
  const objects = [
    { apiVersion, kind, metadata, rules: [rule] },
    { apiVersion, kind: `${kind}Binding`, metadata, roleRef, subjects: [subject] },
  ];
  for (const object of objects) await applier.apply(object);
  return {
    [Symbol.asyncDispose]: async () => {
      for (const object of objects) await applier.delete(object);
      await vi.waitFor(
        async () => expect(await checkImpersonation(client, team.fence)).toBe(false),
        patience,
      );
    },
  };
}

const account = (name = 'flux'): JsonObject => ({
  kind: 'ServiceAccount',
  name,
  namespace: team.fence.namespace,
});

/** What `prove`, `suggest` and `explain` print. */
async function reports(): Promise<readonly [string, string, string]> {
  const { kubeconfig } = controlPlane;
  const options = { kubeconfig, lock: 'lease/operator', namespace: team.fence.namespace };
  const input = JSON.stringify(manifestNamed('operator'));
  const proof = await resultOf((io) => runFenceProveCommand({ files: ['-'], kubeconfig, server: [] }, io), {
    input,
  });
  expect(proof.exitCode).toBe(proof.text.includes('is proven.') ? 0 : 3);
  const suggestion = await resultOf((io) => runFenceSuggestCommand(options, io));
  const explanation = await resultOf((io) =>
    runExplainCommand({ ...options, lockwardenNamespace: 'lockwarden-system', output: 'json' }, io),
  );
  return [proof.text, suggestion.errors, explanation.text];
}

test('a fence is proven only until its ServiceAccount may impersonate, and then a standby passes it', async () => {
  const { config } = await team.namespace.pod(standby, 'flux');
  const { namespace } = team.fence;
  const own = new Namespace(createKubeClient(config), namespace);
  await vi.waitFor(async () => expect(await work(own)).toContain('NotTheHolder'), patience);
  const before = await reports();
  expect(before[0]).toContain('is proven.');
  expect(before.join()).not.toContain('may impersonate');

  await using _ = await grant({ ...impersonate, resourceNames: ['operator'] }, account(), namespace);
  const user = `system:serviceaccount:${namespace}:operator`;
  const asTenant = new Namespace(createKubeClient(config, { impersonate: { user, groups: [] } }), namespace);
  await vi.waitFor(async () => expect(await work(asTenant)).toBeNull(), patience);
  const after = await reports();
  expect(after[0]).toContain('is only partly proven');
  for (const text of after) expect(text).toContain(gap);
});

const users = { ...impersonate, resources: ['users'] };
const constrained = {
  ...impersonate,
  apiGroups: ['authentication.k8s.io'],
  verbs: ['impersonate:serviceaccount'],
};

test.for<readonly [string, JsonObject, () => JsonObject, string | null, boolean]>([
  ['everything in the cluster', { apiGroups: ['*'], resources: ['*'], verbs: ['*'] }, account, null, true],
  ['one user', { ...users, resourceNames: ['ci'] }, account, null, true],
  ['the accounts of a namespace that the fence does not name', impersonate, account, 'default', true],
  ['constrained impersonation', constrained, account, 'default', true],
  [
    'a permission of its group',
    impersonate,
    () => ({ kind: 'Group', name: 'system:serviceaccounts' }),
    'default',
    true,
  ],
  ['users by a RoleBinding, which has no effect', users, account, 'default', false],
  ['other verbs', { ...impersonate, verbs: ['get', 'patch'] }, account, null, false],
  ['a permission of another account', impersonate, () => account('other'), null, false],
])('an administrator gets the right answer for %s', async ([, rule, subject, namespace, expected]) => {
  await using _ = await grant(rule, subject(), namespace);
  expect(await canImpersonate(client, team.fence)).toBe(expected);
});

test('a member of the team learns of a permission that it can see, and never that there is none', async () => {
  const { config } = await team.namespace.unbound('operator');
  const read = (): Promise<boolean | null> => canImpersonate(createKubeClient(config), team.fence, config);
  await vi.waitFor(async () => expect(await read()).toBeNull(), patience);
  await using _ = await grant({ ...users, resourceNames: ['ci'] }, account(), null);
  await vi.waitFor(async () => expect(await read()).toBe(true), patience);
});

test('`Ready` follows the permission, and with a role that lacks the reviews says that it was not checked', async () => {
  const role = (await objectsWith(['fences'])).find(
    (each) => each['kind'] === 'ClusterRole' && textAt(each, 'metadata', 'name') === 'lockwarden-fences',
  );
  const rules = listAt(role, 'rules').filter(
    (rule) => !listAt(rule, 'resources').includes('subjectaccessreviews'),
  );
  await applier.apply({ ...role, rules });
  const own = clientFor(await kubeconfigOfServiceAccount(controlPlane, client));
  // Each pass takes ten minutes by the reconciler's clock, so no answer is kept.
  let nowMs = 0;
  const reconciler = new FenceReconciler({
    stops: { namespace: 'lockwarden-system', current: () => null },
    client: own,
    clock: { monotonicMs: () => monotonicMs(nowMs) },
    nowMs: Date.now,
    logger: new RecordingLogger(),
    sleep: () => sleep(100).then(() => void (nowMs += 600_000)),
  });
  const stopping = new AbortController();
  const running = reconciler.run({
    signal: stopping.signal,
    fence: 0,
    token: '1',
    guard: () => undefined,
    remainingMs: () => 1e4,
  });
  const untilReady = (reason: string, message: RegExp): Promise<void> =>
    vi.waitFor(async () => {
      const [ready] = listAt((await applier.get(manifestNamed('kept'))).body, 'status', 'conditions');
      expect(ready).toMatchObject({ status: 'True', reason });
      expect(textAt(ready, 'message')).toMatch(message);
    }, patience);
  try {
    await untilReady('InForce', /^the API server enforces the fence; .* was not checked/);
    await applier.apply({ ...role });
    await untilReady('InForce', /^the API server enforces the fence$/);
    await using _ = await grant(impersonate, account(), team.fence.namespace);
    await untilReady('MayImpersonate', new RegExp(gap));
  } finally {
    stopping.abort();
    await running;
    own.close();
  }
});
