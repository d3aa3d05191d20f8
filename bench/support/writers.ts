/** The users who write to locks in thefts.ts. Its pods never run, but have tokens, and the status that a kubelet would report. */
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { clientFromKubeconfig, reportPodRunning, writePodKubeconfig } from '../../src/extras/demo/cluster.ts';
import { formatKubeconfig } from '../../src/sandbox/kubeconfig.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import { createServiceAccount, requestToken } from '../../src/kube-client/login/identity.ts';
import { create, patch } from '../../src/kube-client/requests.ts';
import { pods } from '../../src/kube-client/resources.ts';
import { Namespace } from '../../test/support/kube-client/cluster.ts';
import type { ConnectedPlane } from './control-plane.ts';

/** A pod, or a person. Its name is its identity. */
export interface Writer {
  readonly name: string;
  readonly locks: Namespace;
}

export interface PodWriter extends Writer, Disposable {
  /** Reports that the pod's container has ended for good. */
  end(): Promise<unknown>;
  /** Reports that its readiness probe fails. */
  becomeUnready(): Promise<unknown>;
}

/** The ServiceAccount of all pods. */
export const account = 'orders';

export async function createPodWriter(
  plane: ConnectedPlane,
  namespace: string,
  name: string,
  nodeName: string,
): Promise<PodWriter> {
  const container = { name: 'main', image: 'none' };
  const spec = { nodeName, serviceAccountName: account, containers: [container] };
  const { metadata } = await create(plane.client, { ...pods, namespace }, { metadata: { name }, spec });
  await reportPodRunning(plane.client, name, { namespace });
  const pod = { namespace, name, uid: metadata?.uid ?? '' };
  const { signal } = new AbortController();
  const client = clientFromKubeconfig(
    await writePodKubeconfig(plane, plane.client, { pod, account, signal }),
  );
  const place = { ...pods, namespace, name, subresource: 'status' };
  return {
    name,
    locks: new Namespace(client, namespace),
    end: () => {
      const terminated = { containerID: 'bench://1', exitCode: 137, finishedAt: new Date().toISOString() };
      const containerStatuses = [
        { ...container, imageID: '', ready: false, restartCount: 0, state: { terminated } },
      ];
      return patch(plane.client, place, { status: { phase: 'Failed', containerStatuses } });
    },
    becomeUnready: () =>
      patch(plane.client, place, { status: { conditions: [{ type: 'Ready', status: 'False' }] } }),
    [Symbol.dispose]: () => client.close(),
  };
}

/** Logs in as the garbage collector, whose permissions the API server creates itself. */
export async function connectAsCollector({
  client,
  kubeconfig,
  server,
  authority,
}: ConnectedPlane): Promise<KubeClient> {
  const collector = { namespace: 'kube-system', name: 'generic-garbage-collector' };
  await createServiceAccount(client, collector);
  const token = await requestToken(client, collector, { pod: null, expirationSeconds: 3_600 });
  const file = join(dirname(kubeconfig), collector.name);
  await writeFile(file, formatKubeconfig({ name: collector.name, server, authority, user: { token } }), {
    mode: 0o600,
  });
  return clientFromKubeconfig(file);
}
