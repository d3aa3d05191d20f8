/** A control plane with lockwarden and candidate pods. Each test file needs its own, because the webhook configuration has a fixed name. */
import { Agent } from 'node:https';

import { afterAll, beforeAll, vi } from 'vitest';

import {
  startControlPlane,
  type ControlPlane,
  type ControlPlaneOptions,
} from '../../../support/audited-plane.ts';
import type { Plural } from '../../../support/kube-client/cluster.ts';
import { createTestNamespace } from '../../../support/identities.ts';
import { patience } from '../../../support/patience.ts';
import { binaries } from '../../support/binaries.ts';
import { startInProcessServer, type InProcessServer, type LogLine } from '../../support/in-process-server.ts';
import { TestLock, type TestLockPorts } from './test-lock.ts';
import { Writer, type Place } from './writer.ts';

export interface TestCluster {
  readonly kubeconfig: string;
  readonly namespace: string;
  readonly admin: Writer;
  /** Candidates of one election: pods under one ServiceAccount. */
  readonly a: Writer;
  readonly b: Writer;
  readonly c: Writer;
  /** Another pod; one of the same name is replaced, with a new uid. */
  pod(name: string): Promise<Writer>;
  /** The uid of a pod, for owner references. */
  uidOf(pod: string): Promise<string>;
  deletePod(name: string): Promise<void>;
  /** A lock that no other case uses. */
  lock(name: string, where?: { readonly plural?: Plural; readonly namespace?: string }): TestLock;
  /** Lets the candidates write in another namespace, which is created. */
  openNamespace(name: string): Promise<void>;
  /** The server's log so far. */
  lines(): readonly LogLine[];
  /** The API server's audit log, or empty. */
  readonly auditLog: string;
  /** Replaces the server by one with an empty memory. */
  restartServer(options: { readonly inspectRenewals: boolean }): Promise<void>;
  stop(): Promise<void>;
}

const serviceAccount = 'candidate';
const lockRules = [
  { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['*'] },
  { apiGroups: [''], resources: ['configmaps', 'endpoints'], verbs: ['*'] },
];

export interface TestClusterOptions extends Pick<ControlPlaneOptions, 'audit'> {
  /** Starts the component under test. Default: lockwarden. */
  readonly protectWith?: (
    kubeconfig: string,
    options: { inspectRenewals?: boolean },
    plane: ControlPlane,
  ) => Promise<InProcessServer>;
  /** Creates a lock with the assertions for that component. */
  readonly createLock?: (place: Place, ports: TestLockPorts) => TestLock;
}

/** Keeps one cluster for all cases of a file. */
export function useCluster(start: () => Promise<TestCluster>, maxConcurrency = 16): () => TestCluster {
  // Most of a case's time is waiting until a lease has expired.
  vi.setConfig({ maxConcurrency });
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await start();
  });
  afterAll(() => cluster.stop());
  return () => cluster;
}

/** `flags` are passed to the API server. */
export async function startTestCluster(
  prefix: string,
  flags: ControlPlaneOptions['apiserverFlags'] = [],
  options: TestClusterOptions = {},
): Promise<TestCluster> {
  const { audit = false, protectWith = startInProcessServer } = options;
  const { createLock = (place: Place, ports: TestLockPorts) => new TestLock(place, ports) } = options;
  const controlPlane = await startControlPlane({ binaries, apiserverFlags: flags, audit });
  const { kubeconfig } = controlPlane;
  const agent = new Agent({ keepAlive: true });
  let server: InProcessServer | null = null;
  const stop = async (): Promise<void> => {
    await server?.stop();
    agent.destroy();
    await controlPlane.stop();
  };
  try {
    const namespace = await createTestNamespace(kubeconfig, prefix);
    await namespace.serviceAccount(serviceAccount);
    const { core, config } = namespace.admin;
    const admin = new Writer(config, agent);
    const pod = async (name: string): Promise<Writer> =>
      new Writer((await namespace.pod(name, serviceAccount)).config, agent);
    const [a, b, c] = await Promise.all([pod('a'), pod('b'), pod('c')]);
    server = await protectWith(kubeconfig, {}, controlPlane);
    const rejections = (): ReturnType<InProcessServer['rejections']> => server?.rejections() ?? [];
    const untilLogged = async (): Promise<void> => server?.untilLogged?.();
    return {
      kubeconfig,
      namespace: namespace.name,
      admin,
      a,
      b,
      c,
      pod,
      stop,
      auditLog: controlPlane.auditLog ?? '',
      lines: () => server?.lines() ?? [],
      uidOf: async (name) =>
        (await core.readNamespacedPod({ namespace: namespace.name, name })).metadata?.uid ?? '',
      deletePod: async (name) => {
        await core.deleteNamespacedPod({ namespace: namespace.name, name, gracePeriodSeconds: 0 });
      },
      lock: (name, { plural = 'leases', namespace: where = namespace.name } = {}) =>
        createLock(
          { plural, namespace: where, name },
          { admin, rejections, untilLogged, shown: (lock) => server?.shown?.(lock) },
        ),
      openNamespace: async (name) => {
        const metadata = { name: serviceAccount, namespace: name };
        const rbac = `/apis/rbac.authorization.k8s.io/v1/namespaces/${name}`;
        const subjects = [{ kind: 'ServiceAccount', name: serviceAccount, namespace: namespace.name }];
        const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: serviceAccount };
        await admin.send('POST', '/api/v1/namespaces', { body: { metadata: { name } } });
        await admin.send('POST', `${rbac}/roles`, { body: { metadata, rules: lockRules } });
        await admin.send('POST', `${rbac}/rolebindings`, { body: { metadata, roleRef, subjects } });
        // The authorizer learns of the binding through a watch.
        const leases = `/apis/coordination.k8s.io/v1/namespaces/${name}/leases`;
        await vi.waitUntil(async () => (await a.send('GET', leases)).status === 200, patience);
      },
      restartServer: async (options) => {
        await server?.stop();
        server = await protectWith(kubeconfig, options, controlPlane);
      },
    };
  } catch (error) {
    await stop();
    throw error;
  }
}
