/** Reads why lockwarden's own pods do not start. */
import type { KubeClient } from '../../kube-client/client.ts';
import { isOlderVersion } from '../../kube-client/resource.ts';
import { list, listWithoutPaging } from '../../kube-client/list.ts';
import type { Deployment, ReplicaSet, WebhookConfiguration } from '../../kube-client/objects.ts';
import { get } from '../../kube-client/requests.ts';
import { coreEvents, pods, replicaSets, secrets } from '../../kube-client/resources.ts';
import { listAt, objectAt, textAt } from '../../core/locks/json.ts';
import { replicaSelector } from '../../webhook/replica/names.ts';
import { printable } from '../../text/print/text.ts';
import { deploymentPlace } from './deployment-place.ts';
import { foundOrNull, type ObjectRead } from './installation.ts';
import { explainPlaceholder } from './no-image.ts';

/** Why the rollout does not advance. */
export interface Obstacle {
  readonly reason: string;
  /** Null if no pod is to blame. */
  readonly pod: string | null;
  /** Whether it is an error, which seldom ends by itself. Other obstacles often do, such as a node that is still being added. */
  readonly isError: boolean;
  readonly isProbe?: boolean;
}

/** How far the rollout of lockwarden's Deployment has come. */
export interface Progress {
  readonly isDone: boolean;
  /** The new pods that are ready. */
  readonly ready: number;
  readonly obstacle: Obstacle | null;
}

/** Why lockwarden has no pods, as words that follow its name. */
export type NoPods = 'is scaled to zero' | 'has no Deployment';

/** LIMIT: the kubelet's message for a failed pull names the image several times, and the cause comes last. */
const reasonMax = 2_000;
/** LIMIT: an installation creates the Deployment last, within seconds of the empty webhook configuration. */
const installingMsMax = 30_000;
const revisionKey = 'deployment.kubernetes.io/revision';

/** The names of the Secrets from which the pods get their program. Empty if they get it from an image. */
export function programSecretsOf({ spec }: Deployment | ReplicaSet): readonly string[] {
  return (spec?.template?.spec?.volumes ?? [])
    .filter(({ name }) => name === 'program')
    .flatMap(({ projected }) => projected?.sources ?? [])
    .flatMap(({ secret }) => secret?.name ?? []);
}

/**
 * Reads why lockwarden has no pods, and will get none. Null if it may have some, or runs outside the cluster.
 *
 * @throws KubeError
 */
export async function readNoPods(
  client: KubeClient,
  {
    namespace,
    configuration,
    nowMs,
  }: {
    readonly namespace: string;
    readonly configuration: ObjectRead<WebhookConfiguration>;
    readonly nowMs: number;
  },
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

/** Why new pods cannot start. Null if nothing is known to stop them. @throws KubeError */
export async function readPodFailure(client: KubeClient, namespace: string): Promise<string | null> {
  const deployment = await get(client, deploymentPlace(namespace));
  if (deployment === null) return null;
  const { obstacle } = await progressOf(client, namespace, deployment);
  // A pod that waits for a node is routine while another one serves.
  const isOutage = (deployment.status?.readyReplicas ?? 0) === 0;
  if (obstacle !== null && (obstacle.isError || (isOutage && obstacle.isProbe !== true)))
    return obstacle.reason;
  const needed = programSecretsOf(deployment);
  if (needed.length === 0) return null;
  const stored = await list(client, { ...secrets, namespace, metadataOnly: true });
  const missing = needed.find((name) => !stored.some(({ metadata }) => metadata?.name === name));
  return missing === undefined
    ? null
    : `the program’s Secret ${missing} is missing; \`lockwarden install\` restores it`;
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
  const events = await listWithoutPaging(client, {
    ...coreEvents,
    namespace,
    fieldSelector: 'involvedObject.kind=Pod',
  });
  const obstacles = [rejectionOfPods(newest), ...newPods.map((pod) => obstacleOfPod(pod, events))].filter(
    (each) => each !== null,
  );
  return {
    isDone: false,
    ready: Number(objectAt(newest, 'status')['readyReplicas'] ?? 0),
    obstacle: obstacles.find(({ isError }) => isError) ?? obstacles[0] ?? null,
  };
}

/** The obstacle if an admission rule or a quota does not let a ReplicaSet create its pods. */
export function rejectionOfPods(replicaSet: unknown): Obstacle | null {
  const failure = trueCondition(replicaSet, 'ReplicaFailure');
  if (failure === undefined) return null;
  const message = textAt(failure, 'message');
  // The remedy comes first, because OpenShift's message is so long that it gets cut.
  const remedy = /security context constraint.*runAsUser/s.test(message)
    ? 'OpenShift must choose the user ID, so install with `--component openshift`, the Helm value `openshift=true` or kustomize’s `components/openshift`: '
    : '';
  return obstacleOf(null, { isError: true }, remedy + message);
}

/** Why a pod is not ready, from its containers or its last Event. Null if it is ready or being deleted, or nothing shows a cause. */
export function obstacleOfPod(pod: unknown, events: readonly unknown[]): Obstacle | null {
  const metadata = objectAt(pod, 'metadata');
  if ('deletionTimestamp' in metadata || trueCondition(pod, 'Ready') !== undefined) return null;
  const name = textAt(metadata, 'name');
  const noImage = explainPlaceholder(textAt(listAt(pod, 'spec', 'containers').find(isReplica), 'image'));
  if (noImage !== null) return obstacleOf(name, { isError: true }, noImage);
  const own = events.filter((each) => textAt(each, 'involvedObject', 'uid') === textAt(metadata, 'uid'));
  const containers = ['initContainerStatuses', 'containerStatuses'].flatMap((key) =>
    listAt(pod, 'status', key),
  );
  const error = containers.map((each) => errorOf(each, own)).find((each) => each !== null);
  if (error !== undefined) return obstacleOf(name, { isError: true }, error);
  const versionOf = (event: unknown): string => textAt(event, 'metadata', 'resourceVersion');
  const last = own.reduce(
    (one, other) => (isOlderVersion(versionOf(other), versionOf(one)) ? one : other),
    undefined,
  );
  if (textAt(last, 'type') !== 'Warning') return null;
  const reason = textAt(last, 'reason');
  return {
    ...obstacleOf(name, { isError: reason === 'FailedMount' }, explained(last)),
    isProbe: reason === 'Unhealthy',
  };
}

function isReplica(container: unknown): boolean {
  return textAt(container, 'name') === 'lockwarden';
}

/** Why a container cannot be pulled or started, or has crashed. */
function errorOf(container: unknown, events: readonly unknown[]): string | null {
  if (objectAt(container)['ready'] === true) return null;
  const ends = ['state', 'lastState'].map((key) => objectAt(container, key, 'terminated'));
  // The reason is `Unknown` after a reboot of the node, which is no crash.
  const end = ends.find((each) => 'exitCode' in each && each['reason'] !== 'Unknown');
  if (end !== undefined)
    return `${textAt(container, 'name')} has ended with exit code ${String(end['exitCode'])} (${explained(end)})`;
  const waiting = objectAt(container, 'state', 'waiting');
  if (['', 'ContainerCreating', 'PodInitializing'].includes(textAt(waiting, 'reason'))) return null;
  // During the back-off after a failed pull, older kubelets name the cause only in an Event.
  const pull = events.findLast((each) => textAt(each, 'message').startsWith('Failed to pull image'));
  const isBackOff = textAt(waiting, 'reason') === 'ImagePullBackOff';
  return explained(
    isBackOff && pull !== undefined ? { ...waiting, message: textAt(pull, 'message') } : waiting,
  );
}

function trueCondition(object: unknown, type: string): unknown {
  return listAt(object, 'status', 'conditions').find(
    (each) => textAt(each, 'type') === type && textAt(each, 'status') === 'True',
  );
}

function explained(state: unknown): string {
  return [textAt(state, 'reason'), textAt(state, 'message').trim()].filter((each) => each !== '').join(': ');
}

export function obstacleOf(
  pod: string | null,
  { isError }: { readonly isError: boolean },
  text: string,
): Obstacle {
  return { pod, isError, reason: printable(pod === null ? text : `pod ${pod}: ${text}`, reasonMax) };
}
