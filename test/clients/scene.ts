/** What people, thieves and the kubelet do to one election. */
import { expect, vi } from 'vitest';

import { textAt, type JsonObject } from '../../src/general/json.ts';
import { clientFor, mergePatch } from '../integration/support/requests.ts';
import { runLockwarden } from '../integration/support/serve-process.ts';
import type { TestNamespace } from '../support/identities.ts';
import {
  failureOf,
  leaderAnnotation,
  Namespace,
  withRecord,
  type Plural,
} from '../support/kube-client/cluster.ts';
import type { ProtectedCluster } from './cluster.ts';
import { lockName, patience, type Election, type Term } from './election.ts';

export interface Scene {
  readonly cluster: ProtectedCluster;
  readonly team: TestNamespace;
  /** The team's namespace, for an administrator. */
  readonly locks: Namespace;
  /** The objects of the lock. A dual lock's Lease comes first: client-go renews it last, and docs/reference/recovery.md releases it first. */
  readonly resources: readonly [Plural, ...Plural[]];
  readonly election: Election;
}

/** Another pod of the candidates' ServiceAccount puts its own name into the record. Resolves to the rejection. */
export async function steal({ team, locks }: Scene, resource: Plural, holder: string): Promise<string> {
  const { kubeconfig, pod } = await team.pod(`thief-of-${resource}`, 'candidate');
  const client = clientFor(kubeconfig);
  const record = textAt(await locks.get(resource, lockName), 'metadata', 'annotations', leaderAnnotation);
  const patch: JsonObject =
    resource === 'leases' ? { spec: { holderIdentity: pod } } : withRecord({}, record.replace(holder, pod));
  const failure = await failureOf(
    new Namespace(client, team.name).patch(resource, lockName, 'merge', patch, 'thief'),
  );
  client.close();
  return failure?.message ?? 'the theft was stored';
}

/** Resolves once lockwarden has kept a standby from creating the lock again. */
export async function deleteLock({ cluster, locks, resources }: Scene): Promise<void> {
  const rejections = (): number =>
    cluster.lockwarden
      .rejections()
      .filter(({ namespace, reason }) => namespace === locks.name && reason === 'PrematureRecreation').length;
  const before = rejections();
  for (const resource of resources) await locks.delete(resource, lockName);
  await vi.waitFor(() => expect(rejections(), 'rejected standbys').toBeGreaterThan(before), patience);
}

export async function release(
  { cluster, team, resources }: Scene,
  ...flags: readonly string[]
): Promise<void> {
  for (const resource of resources) {
    const args = ['release', `${resource}/${lockName}`, '-n', team.name, '--reason=drill', ...flags];
    const { code, stdout, stderr } = await runLockwarden(args, {
      KUBECONFIG: cluster.controlPlane.kubeconfig,
    });
    expect(code, `${stdout}${stderr}`).toBe(0);
  }
}

/** No kubelet runs here, so this reports the end of a killed leader's pod as a kubelet would. */
export async function reportEnd({ cluster, team }: Scene, { pod, fromMs, toMs }: Term): Promise<void> {
  const [startedAt, finishedAt] = [fromMs, toMs].map((atMs) => new Date(atMs).toISOString());
  const terminated = { containerID: 'containerd://1', exitCode: 137, reason: 'Error', startedAt, finishedAt };
  const container = { name: 'candidate', image: 'candidate', imageID: '', ready: false, restartCount: 0 };
  const status = { phase: 'Failed', containerStatuses: [{ ...container, state: { terminated } }] };
  await mergePatch(cluster.client, `/api/v1/namespaces/${team.name}/pods/${pod}/status`, { status });
}

/** Resolves just after a renewal, so the leader has no request under way. It first waits for a deleted lock to come back. */
export async function untilPresentAndRenewed({ locks, resources: [resource] }: Scene): Promise<void> {
  const version = async () => textAt(await locks.get(resource, lockName), 'metadata', 'resourceVersion');
  const before = await vi.waitFor(version, patience);
  await vi.waitFor(async () => expect(await version(), 'a renewal').not.toBe(before), patience);
}
