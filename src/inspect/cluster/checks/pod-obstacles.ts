/** Tells from a ReplicaSet, a pod and its Events why lockwarden's own pods do not start. Pure. */
import { isOlderVersion } from '../../../kube-client/resource.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../../general/json.ts';
import { printable } from '../../../text/print/text.ts';
import { explainPlaceholder } from './no-image.ts';
import type { PodRestart } from '../snapshot/own-objects.ts';

/** Why the rollout does not advance. */
export interface Obstacle {
  readonly reason: string;
  /** Null if no pod is to blame. */
  readonly pod: string | null;
  /** Whether it is an error, which seldom ends by itself. Other obstacles often do, such as a node that is still being added. */
  readonly isError: boolean;
  /** Whether the pod's last Event is about a failed probe. */
  readonly isProbe?: boolean;
  /** Set if a container has ended, and nothing shows that it will do so again. */
  readonly restart?: PodRestart;
}

/** LIMIT: the kubelet's message for a failed pull names the image several times, and the cause comes last. */
const reasonMax = 2_000;

/** LIMIT: the kubelet forgets a container's crashes once it has run for this long. */
const backOffResetMs = 600_000;

/** The exit code after SIGKILL. */
const killedCode = 137;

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
  const error = containers.map((each) => obstacleOfContainer(name, each, own)).find((each) => each !== null);
  if (error !== undefined) return error;
  const versionOf = (event: unknown): string => textAt(event, 'metadata', 'resourceVersion');
  const last = own.reduce(
    (one, other) => (isOlderVersion(versionOf(other), versionOf(one)) ? one : other),
    undefined,
  );
  if (textAt(last, 'type') !== 'Warning') return null;
  const reason = textAt(last, 'reason');
  return {
    ...obstacleOf(name, { isError: reason === 'FailedMount' }, reasonAndMessageOf(last)),
    isProbe: reason === 'Unhealthy',
  };
}

function isReplica(container: unknown): boolean {
  return textAt(container, 'name') === 'lockwarden';
}

/** Why a container cannot be pulled or started, or has crashed. */
function obstacleOfContainer(pod: string, container: unknown, events: readonly unknown[]): Obstacle | null {
  if (objectAt(container)['ready'] === true) return null;
  const ends = ['state', 'lastState'].map((key) => objectAt(container, key, 'terminated'));
  // The reason is `Unknown` after a reboot of the node, which is no crash.
  const end = ends.find((each) => 'exitCode' in each && each['reason'] !== 'Unknown');
  if (end !== undefined) return obstacleOfEnd(pod, container, end);
  const waiting = objectAt(container, 'state', 'waiting');
  if (['', 'ContainerCreating', 'PodInitializing'].includes(textAt(waiting, 'reason'))) return null;
  // During the back-off after a failed pull, older kubelets name the cause only in an Event.
  const pull = events.findLast((each) => textAt(each, 'message').startsWith('Failed to pull image'));
  const isBackOff = textAt(waiting, 'reason') === 'ImagePullBackOff';
  const cause = isBackOff && pull !== undefined ? { ...waiting, message: textAt(pull, 'message') } : waiting;
  return obstacleOf(pod, { isError: true }, reasonAndMessageOf(cause));
}

function obstacleOfEnd(pod: string, container: unknown, end: JsonObject): Obstacle {
  const ended = `${textAt(container, 'name')} has ended with exit code ${String(end['exitCode'])}`;
  const brief = `${ended} (${textAt(end, 'reason')})`;
  // The message is the end of the log, in which a process that is killed cannot say why.
  const text = end['exitCode'] === killedCode ? brief : `${ended} (${reasonAndMessageOf(end)})`;
  const obstacle = obstacleOf(pod, { isError: true }, text);
  if (keepsCrashing(container, end)) return obstacle;
  return { ...obstacle, restart: { pod, message: printable(`pod ${pod} restarts: ${brief}`) } };
}

/** Whether a container ends again and again. Between two pauses of the back-off, only its restarts and its short run show that. */
function keepsCrashing(container: unknown, end: JsonObject): boolean {
  const restarts = objectAt(container)['restartCount'];
  if (textAt(container, 'state', 'waiting', 'reason') === 'CrashLoopBackOff') return restarts !== 0;
  const ranMs = Date.parse(textAt(end, 'finishedAt')) - Date.parse(textAt(end, 'startedAt'));
  return Number(restarts) > 1 && ranMs < backOffResetMs;
}

function trueCondition(object: unknown, type: string): unknown {
  return listAt(object, 'status', 'conditions').find(
    (each) => textAt(each, 'type') === type && textAt(each, 'status') === 'True',
  );
}

function reasonAndMessageOf(state: unknown): string {
  return [textAt(state, 'reason'), textAt(state, 'message').trim()].filter((each) => each !== '').join(': ');
}

export function obstacleOf(
  pod: string | null,
  { isError }: { readonly isError: boolean },
  text: string,
): Obstacle {
  return { pod, isError, reason: printable(pod === null ? text : `pod ${pod}: ${text}`, reasonMax) };
}
