/** A control plane with lockwarden and candidate pods. Each test file needs its own, because the webhook configuration has a fixed name. */
import { Agent } from 'node:https';

import { inject } from 'vitest';

import { startControlPlane, type StartControlPlaneOptions } from '../../../../src/sandbox/control-plane.ts';
import type { Plural } from '../../../api-server/support/cluster.ts';
import { createTestNamespace } from '../../../support/identities.ts';
import { startInProcessServer, type InProcessServer, type LogLine } from '../../support/in-process-server.ts';
import { Trial, type TrialPorts } from './trial.ts';
import { Writer, type Place } from './writer.ts';

export interface Ground {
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
  trial(name: string, where?: { readonly plural?: Plural; readonly namespace?: string }): Trial;
  /** Lets the candidates write in another namespace, which is created. */
  openNamespace(name: string): Promise<void>;
  /** The server's log so far. */
  lines(): readonly LogLine[];
  /** The API server's audit log, or empty. */
  readonly auditLog: string;
  /** Replaces the server by one with an empty memory. */
  restartGuard(options: { readonly inspectRenewals: boolean }): Promise<void>;
  stop(): Promise<void>;
}

const serviceAccount = 'candidate';
const lockRules = [
  { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['*'] },
  { apiGroups: [''], resources: ['configmaps', 'endpoints'], verbs: ['*'] },
];

export interface GroundOptions extends Pick<StartControlPlaneOptions, 'audit'> {
  /** Starts the component under test. Default: lockwarden. */
  readonly guardWith?: (kubeconfig: string) => Promise<InProcessServer>;
  /** Creates a lock with the assertions for that component. */
  readonly trialOf?: (place: Place, ports: TrialPorts) => Trial;
}

/** `flags` are passed to the API server. */
export async function startGround(
  prefix: string,
  flags: StartControlPlaneOptions['apiserverFlags'] = [],
  options: GroundOptions = {},
): Promise<Ground> {
  const { audit = false, guardWith = startInProcessServer } = options;
  const { trialOf = (place: Place, ports: TrialPorts) => new Trial(place, ports) } = options;
  const binaries = inject('binaries');
  const controlPlane = await startControlPlane({ binaries, apiserverFlags: flags, audit });
  const { kubeconfig } = controlPlane;
  const agent = new Agent({ keepAlive: true });
  let guarded: InProcessServer | null = null;
  const stop = async (): Promise<void> => {
    await guarded?.stop();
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
    guarded = await guardWith(kubeconfig);
    const rejections = (): ReturnType<InProcessServer['rejections']> => guarded?.rejections() ?? [];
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
      lines: () => guarded?.lines() ?? [],
      uidOf: async (name) =>
        (await core.readNamespacedPod({ namespace: namespace.name, name })).metadata?.uid ?? '',
      deletePod: async (name) => {
        await core.deleteNamespacedPod({ namespace: namespace.name, name, gracePeriodSeconds: 0 });
      },
      trial: (name, { plural = 'leases', namespace: where = namespace.name } = {}) =>
        trialOf({ plural, namespace: where, name }, { admin, rejections }),
      openNamespace: async (name) => {
        const metadata = { name: serviceAccount, namespace: name };
        const rbac = `/apis/rbac.authorization.k8s.io/v1/namespaces/${name}`;
        const subjects = [{ kind: 'ServiceAccount', name: serviceAccount, namespace: namespace.name }];
        const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: serviceAccount };
        await admin.send('POST', '/api/v1/namespaces', { body: { metadata: { name } } });
        await admin.send('POST', `${rbac}/roles`, { body: { metadata, rules: lockRules } });
        await admin.send('POST', `${rbac}/rolebindings`, { body: { metadata, roleRef, subjects } });
      },
      restartGuard: async (options) => {
        await guarded?.stop();
        guarded = await startInProcessServer(kubeconfig, options);
      },
    };
  } catch (error) {
    await stop();
    throw error;
  }
}
