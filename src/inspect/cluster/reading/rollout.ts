/** Reads why lockwarden's own pods do not start. */
import type { KubeClient } from '../../../kube-client/client.ts';
import { list, listWithoutPaging } from '../../../kube-client/list.ts';
import type { Deployment, CoreEvent } from '../../../kube-client/objects.ts';
import { get } from '../../../kube-client/requests.ts';
import { coreEvents, pods, replicaSets, secrets } from '../../../kube-client/resources.ts';
import { objectAt, textAt } from '../../../general/json.ts';
import { replicaSelector } from '../../../webhook/replica/names.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { foundOrNull } from '../snapshot/object-read.ts';
import type { NoPods, HealthObjects } from '../snapshot/own-objects.ts';
import { programSecretsOf } from '../snapshot/program-secrets.ts';
import { rejectionOfPods, obstacleOfPod, type Obstacle } from '../checks/pod-obstacles.ts';
import { deploymentPlace } from './installation.ts';

/** What is wrong with lockwarden's pods. Empty if nothing is known. */
export type PodTrouble = Pick<HealthObjects, 'podFailure' | 'podRestart'>;

export interface Progress {
  readonly isDone: boolean;
  /** The new pods that are ready. */
  readonly ready: number;
  readonly obstacle: Obstacle | null;
}

/** LIMIT: an installation creates the Deployment last, within seconds of the empty webhook configuration. */
const installingMsMax = 30_000;
const revisionKey = 'deployment.kubernetes.io/revision';

/**
 * Reads why lockwarden has no pods, and will get none. Null if it may have some, or runs outside the cluster.
 *
 * @throws KubeError
 */
export async function readNoPods(
  client: KubeClient,
  { namespace, configuration, nowMs }: Pick<HealthObjects, 'namespace' | 'configuration' | 'nowMs'>,
): Promise<NoPods | null> {
  const called = foundOrNull(configuration)?.webhooks?.[0]?.clientConfig;
  if (called?.url !== undefined) return null;
  const deployment = await get(client, deploymentPlace(namespace));
  if (deployment?.spec?.replicas === 0) return 'is scaled to zero';
  const ageMs = nowMs - Date.parse(foundOrNull(configuration)?.metadata?.creationTimestamp ?? '');
  const isInstalled = called !== undefined || ageMs > installingMsMax;
  if (deployment !== null || !isInstalled) return null;
  const left = await listWithoutPaging(client, { ...pods, namespace, labelSelector: replicaSelector });
  return left.length === 0 ? 'has no Deployment' : null;
}

/** Reads why new pods cannot start, or which one restarts. @throws KubeError */
export async function readPodTrouble(client: KubeClient, namespace: string): Promise<PodTrouble> {
  const deployment = await get(client, deploymentPlace(namespace));
  if (deployment === null) return {};
  const { obstacle } = await progressOf(client, namespace, deployment);
  if (obstacle?.restart !== undefined) return { podRestart: obstacle.restart };
  // A pod that waits for a node is routine while another one serves.
  const isOutage = (deployment.status?.readyReplicas ?? 0) === 0;
  const prolongsOutage = isOutage && obstacle?.isProbe !== true;
  if (obstacle !== null && (obstacle.isError || prolongsOutage)) return { podFailure: obstacle.reason };
  const needed = programSecretsOf(deployment);
  if (needed.length === 0) return {};
  const stored = await list(client, { ...secrets, namespace, metadataOnly: true });
  const missing = needed.find((name) => !stored.some(({ metadata }) => metadata?.name === name));
  if (missing === undefined) return {};
  return {
    podFailure: `the program’s Secret ${missing} is missing; ${inlineStep`lockwarden install`} restores it`,
  };
}

/**
 * Reads how far the rollout of lockwarden's Deployment has come, and what holds it up.
 *
 * @throws KubeError
 */
export async function readProgress(client: KubeClient, namespace: string): Promise<Progress> {
  return progressOf(client, namespace, await get(client, deploymentPlace(namespace)));
}

async function progressOf(
  client: KubeClient,
  namespace: string,
  deployment: Deployment | null,
): Promise<Progress> {
  const count = (part: string, key: string): number => Number(objectAt(deployment, part)[key] ?? 0);
  if (deployment === null || count('status', 'observedGeneration') < count('metadata', 'generation'))
    return { isDone: false, ready: 0, obstacle: null };
  const wanted = count('spec', 'replicas');
  if (['replicas', 'updatedReplicas', 'availableReplicas'].every((key) => count('status', key) === wanted))
    return { isDone: true, ready: wanted, obstacle: null };

  // The pods of an earlier, failed run are still there for a while, and must not count.
  const revisionOf = (object: unknown): string => textAt(object, 'metadata', 'annotations', revisionKey);
  const sets = await listWithoutPaging(client, { ...replicaSets, namespace, labelSelector: replicaSelector });
  const newest = objectAt(sets.find((each) => revisionOf(each) === revisionOf(deployment)));
  const hash = textAt(newest, 'metadata', 'labels', 'pod-template-hash');
  const newPods = await listWithoutPaging(client, {
    ...pods,
    namespace,
    labelSelector: `${replicaSelector},pod-template-hash=${hash}`,
  });
  const events = await listPodEvents(client, namespace);
  const obstacles = [rejectionOfPods(newest), ...newPods.map((pod) => obstacleOfPod(pod, events))].filter(
    (each) => each !== null,
  );
  const errors = obstacles.filter(({ isError }) => isError);
  return {
    isDone: false,
    ready: Number(objectAt(newest, 'status')['readyReplicas'] ?? 0),
    obstacle: errors.find(({ restart }) => restart === undefined) ?? errors[0] ?? obstacles[0] ?? null,
  };
}

export function listPodEvents(client: KubeClient, namespace: string): Promise<readonly CoreEvent[]> {
  return listWithoutPaging(client, { ...coreEvents, namespace, fieldSelector: 'involvedObject.kind=Pod' });
}
