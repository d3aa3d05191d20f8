/** The text of the commands about locks, in every state of lockwarden. A change of wording shows in the snapshot files. */
import { describe, expect, it, vi } from 'vitest';
import { objectPath } from '../../../../src/kube-client/paths.ts';
import type { CommandIo } from '../../../../src/commands/cli/io.ts';
import { runLocksCommand } from '../../../../src/commands/locks/locks.ts';
import { runRenderCommand } from '../../../../src/commands/render/render.ts';
import { runPreflightCommand } from '../../../../src/extras/preflight/preflight/preflight.ts';
import { runReleaseCommand } from '../../../../src/commands/release/release.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { messageOf } from '../../../../src/runtime/errors.ts';
import { suspensionPlace, suspensionRoleBinding } from '../../../../src/webhook/judge/suspension.ts';
import { enforcementLabel } from '../../../../src/policy/built-in.ts';
import { failure } from '../../../support/kube-client/fake-api-server.ts';
import { t0 } from '../../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import {
  heartbeat,
  install,
  metadataOf,
  own,
  ownNamespace,
  proof,
  standIn,
} from '../../../support/inspect/installed.ts';
import { testIo } from '../../../support/commands/io.ts';
import { patience } from '../../../support/patience.ts';
import {
  ownWebhookConfigurationApiPath,
  webhookConfigurationsApiPath,
  admissionObjectPathOf,
} from '../../../support/paths.ts';
import { deploymentPlace } from '../../../../src/inspect/cluster/reading/installation.ts';

const leader = 'orders-controller-manager-7d4b9c6f5d-x2b4k';
const holder = `${leader}_0d9a1c1e-7f5a-4a51-9d0e-2f3a4b5c6d7e`;

let cluster: Cluster;

const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
  cluster.leases('team', { orders: { holder } });
  cluster.leases('kube-system', { 'kube-scheduler': {}, 'kube-controller-manager': {} });
  cluster.leases('kube-node-lease', { 'node-a': {}, 'node-b': {} });
  cluster.lists.set('/api/v1/namespaces/team/pods', [
    { metadata: { ...metadataOf(leader), namespace: 'team' } },
  ]);
  cluster.onWrite = (asked) => asked.reply(201, { status: { userInfo: { username: 'jane' } } });
});

/** The user may use the objects that can be locks, except in lockwarden's namespace, and nothing else. */
function restrict(): void {
  const { intercept } = cluster;
  cluster.intercept = (asked) => {
    const path = /^\/(?:api|apis\/([^/]+))\/[^/]+\/(?:namespaces\/([^/]+)\/)?([^/]+)(\/.*)?$/;
    const [, group = '', namespace, resource = '', name] = path.exec(asked.url.pathname) ?? [];
    const isLock = ['', 'leases', 'configmaps', 'endpoints'].includes(resource) && namespace !== ownNamespace;
    if (isLock || asked.method !== 'GET') return intercept(asked);
    const where = namespace === undefined ? 'at the cluster scope' : `in the namespace "${namespace}"`;
    const said = `User "jane" cannot ${name === undefined ? 'list' : 'get'} resource "${resource}" in API group "${group}"`;
    asked.reply(403, failure(403, 'Forbidden', `${resource} is forbidden: ${said} ${where}`));
    return true;
  };
}

const states: Readonly<Record<string, () => unknown>> = {
  'not-installed': () =>
    [own, heartbeat, ownWebhookConfigurationApiPath, ...standIn.map(admissionObjectPathOf)].map((path) =>
      cluster.objects.delete(path),
    ),
  starting: () => cluster.objects.set(ownWebhookConfigurationApiPath, { webhooks: [] }).delete(heartbeat),
  'audit-only': () =>
    cluster.objects.set(own, {
      metadata: { ...metadataOf(ownNamespace), labels: { [enforcementLabel]: 'Audit' } },
    }),
  enforcing: () => undefined,
  suspended: () =>
    cluster.objects.set(objectPath(suspensionPlace(ownNamespace)), {
      ...suspensionRoleBinding(ownNamespace, { by: '', reason: '', until: null }),
    }),
  down: () => {
    cluster.objects.set(objectPath(deploymentPlace(ownNamespace)), { spec: { replicas: 2 } });
    cluster.objects.set(heartbeat, proof(60));
    cluster.lists.set(`/apis/coordination.k8s.io/v1/namespaces/${ownNamespace}/leases`, [proof(60)]);
  },
  'without-permissions': restrict,
  'with-problems': () => {
    cluster.leases('shop', { cart: { renewedAgoMs: 300_000 }, search: { holder: 'node-a' } });
    cluster.lists.set('/api/v1/pods', cluster.lists.get('/api/v1/namespaces/team/pods'));
    cluster.runElector('shop');
    const rules = [{ operations: ['*'], apiGroups: ['*'], apiVersions: ['*'], resources: ['*'] }];
    const webhooks = [{ name: 'validate.example.com', failurePolicy: 'Fail', rules }];
    cluster.objects.set(`${webhookConfigurationsApiPath}/policy-engine`, {
      metadata: metadataOf('policy-engine'),
      webhooks,
    });
  },
};

const common = { kubeconfig, lockwardenNamespace: ownNamespace };
const releasing = { ...common, lock: 'lease/orders', reason: 'it hangs', output: 'text' } as const;

const commands: Readonly<Record<string, (io: CommandIo) => Promise<number>>> = {
  'locks -A': (io) =>
    runLocksCommand({ ...common, allNamespaces: true, watch: false, output: 'table', sortBy: 'name' }, io),
  preflight: (io) => {
    const interrupted = () => vi.waitUntil(() => cluster.watches.size === 3, patience);
    return runPreflightCommand({ ...common, for: '1m', output: 'table' }, { ...io, interrupted });
  },
  'release lease/orders': (io) => runReleaseCommand({ ...releasing, force: false, dryRun: false }, io),
  'release lease/orders --force --dry-run': (io) =>
    runReleaseCommand({ ...releasing, force: true, dryRun: true }, io),
  'release lease/orders --force': (io) => runReleaseCommand({ ...releasing, force: true, dryRun: false }, io),
  'render > stand-in.yaml': (io) => {
    const options = {
      kubeconfig,
      files: [],
      namespace: ownNamespace,
      serviceAccount: 'lockwarden',
      output: 'yaml' as const,
    };
    return runRenderCommand(options, { ...io, stdout: { write: () => undefined } });
  },
};

/** Both streams, in the order in which a terminal shows them. */
async function transcriptOf(command: (io: CommandIo) => Promise<number>): Promise<string> {
  let text = '';
  const stream = { write: (part: string) => (text += part.includes('looking at locks') ? '' : part) };
  const clock = { monotonicMs: () => monotonicMs(0), wallMs: () => t0 };
  const end = await command(testIo({ stdout: stream, stderr: stream, clock })).then(
    (exitCode) => `[exit code ${exitCode}]`,
    (error: unknown) => `[error] ${messageOf(error)}`,
  );
  return `${text}${end}\n`.replaceAll(cluster.server.url, 'https://api.example.com');
}

describe('the text of locks, preflight, release and render', () =>
  it.each(Object.entries(states))('in the state %s', async (state, enter) => {
    enter();
    const transcripts: string[] = [];
    for (const [line, command] of Object.entries(commands))
      transcripts.push(`$ lockwarden ${line}\n${await transcriptOf(command)}`);
    const text = transcripts.join('\n');
    await expect(text).toMatchFileSnapshot(`../snapshots/locks-${state}.txt`);
    const rows = text.split('\n').filter((line) => /\S {2,}\S.* {2,}\S/.test(line));
    expect(rows.length).toBeGreaterThan(2);
    expect(rows.filter(({ length }) => length > 100)).toEqual([]);
  }));
