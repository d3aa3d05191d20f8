/**
 * Measures the cost of fences for a leader that changes a ConfigMap, compared with a controller-runtime webhook that allows each change.
 * The ways take turns. Those without a fence use a separate API server that has no fences.
 *
 * `--writes N`: writes per way. Default: 4,000.
 */
import '../test/support/cut-off.ts';
import { parseArgs } from 'node:util';

import { createKubeClient } from '../src/kube-client/client.ts';
import { fenceObjects, fencePolicyName } from '../src/extras/fences/objects.ts';
import { Namespace } from '../test/support/kube-client/cluster.ts';
import { createFencedTeam, install, podNames } from '../test/integration/extras/fences/fenced-team.ts';
import { allPermissions, createTestNamespace } from '../test/support/identities.ts';
import { startPlane } from './support/control-plane.ts';
import { startControllerRuntime } from './support/peer.ts';
import { registerPeer } from './support/registration.ts';
import { printRow, writeResult } from './support/result.ts';
import { takeTurns } from './support/turns.ts';
import { configMapWrites, type Write } from './support/writes.ts';

const { values: flags } = parseArgs({ options: { writes: { type: 'string', default: '4000' } } });
const turns = Number(flags.writes);
const [leader] = podNames;

const fenced = await startPlane();
const plain = await startPlane();
await using webhook = await startControllerRuntime();

/** A leader whose writes are covered by `count` fences. For 0, one fence covers another namespace. */
async function leaderWithFences(count: number): Promise<Write> {
  const elsewhere = { writes: [{ resources: ['configmaps'], namespaces: ['elsewhere'] }] };
  const team = await createFencedTeam(
    fenced.kubeconfig,
    fenced.client,
    'bench',
    count === 0 ? elsewhere : {},
  );
  for (let index = 1; index < count; index += 1)
    for (const object of fenceObjects({ ...team.fence, name: `operator-${index}` }, 'lockwarden-system'))
      await install(fenced.client, object);
  return leaderOf(team);
}

/** The least that an admission policy with a parameter costs: a fence whose match condition is `false`. */
async function leaderWithEmptyPolicy(): Promise<Write> {
  const team = await createFencedTeam(fenced.kubeconfig, fenced.client, 'bench', {});
  await fenced.client.request({
    method: 'PATCH',
    path: `/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/${fencePolicyName(team.fence)}`,
    contentType: 'application/merge-patch+json',
    body: {
      spec: {
        matchConditions: [{ name: 'never', expression: 'false' }],
        variables: null,
        validations: [{ expression: 'true' }],
      },
    },
  });
  return leaderOf(team);
}

async function leaderOf(team: Awaited<ReturnType<typeof createFencedTeam>>): Promise<Write> {
  await team.hold(leader, { leaseDurationSeconds: 3_600 });
  return configMapWrites(await team.pod(leader), 1);
}

async function leaderWithoutFences(hasWebhook: boolean): Promise<Write> {
  const namespace = await createTestNamespace(plain.kubeconfig, 'bench');
  await namespace.serviceAccount('operator', allPermissions);
  const { config } = await namespace.pod(leader, 'operator');
  const pod = new Namespace(createKubeClient(config), namespace.name);
  if (hasWebhook)
    await registerPeer(plain.client, webhook, { namespace: namespace.name, resources: ['configmaps'] });
  return configMapWrites(pod, 1);
}

try {
  const ways = new Map([
    ['no fence', await leaderWithoutFences(false)],
    ['a fence elsewhere', await leaderWithFences(0)],
    ['an empty policy', await leaderWithEmptyPolicy()],
    ['one fence', await leaderWithFences(1)],
    ['ten fences', await leaderWithFences(10)],
    ['webhook', await leaderWithoutFences(true)],
  ]);
  const rows = (await takeTurns(ways, { turns, warmUp: 400 })).map(printRow);
  await writeResult('fences', { turns, rows });
} finally {
  await Promise.all([fenced.stop(), plain.stop()]);
}
