/** Reads the state of a pod's processes from Pod objects. */
import type { PodRef, ProcessQuestion } from '../core/facts.ts';
import { uuidsIn } from '../core/pod-names.ts';
import { isHolderPod, type ContainerReport, type PodReport } from '../core/process.ts';
import { answerBytesMax, type KubeClient } from './client.ts';
import { errorOfEvent, nullIf } from './errors.ts';
import { jsonLines } from './json-lines.ts';
import { at, listAt, objectAt, textAt, timeAt, type JsonObject } from '../core/locks/json.ts';

/**
 * Watches the holder's pod from `version`, even if it has been deleted since. Null starts with its current state. Ends with the watch, or when the pod
 * is deleted. @throws KubeError, also if `signal` aborts
 */
export async function* podReports(
  client: KubeClient,
  { pod, tenancy, version }: ProcessQuestion,
  signal: AbortSignal,
): AsyncGenerator<PodReport, void, void> {
  const stream = await client.stream({
    method: 'GET',
    path: `/api/v1/namespaces/${encodeURIComponent(pod.namespace)}/pods`,
    query: {
      watch: 'true',
      fieldSelector: `metadata.name=${pod.name}`,
      ...(version !== null && { resourceVersion: String(version) }),
    },
    signal,
  });
  try {
    for await (const event of jsonLines(stream.chunks, answerBytesMax)) {
      const [type, object] = [textAt(event, 'type'), objectAt(event, 'object')];
      if (type === 'ERROR') throw errorOfEvent(object);
      const report = podReportOf(object, type === 'DELETED');
      if (report === null || !isHolderPod(report, pod, tenancy)) continue;
      yield report;
      if (report.isDeleted) return;
    }
  } finally {
    stream.close();
  }
}

/** The present state of a pod. Null if it is gone, or another pod has its name. @throws KubeError */
export async function readPod(
  client: KubeClient,
  pod: PodRef,
  signal?: AbortSignal,
): Promise<JsonObject | null> {
  const found = await readPodNamed(client, pod, signal);
  return textAt(found, 'metadata', 'uid') === pod.uid ? found : null;
}

/** The pod that has a name at present, or null. @throws KubeError */
export async function readPodNamed(
  client: KubeClient,
  { namespace, name }: Pick<PodRef, 'namespace' | 'name'>,
  signal?: AbortSignal,
): Promise<JsonObject | null> {
  const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(name)}`;
  const found = await client.request({ method: 'GET', path, signal }).catch(nullIf('not-found'));
  return found && objectAt(found.body);
}

/** SOURCE: https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#pod-phase */
const finalPhases: readonly string[] = ['Succeeded', 'Failed'];

/** Null if `body` is not a pod. `isDeleted` means that the object is gone, and this is its last state. */
export function podReportOf(body: unknown, isDeleted: boolean): PodReport | null {
  const [metadata, spec, status] = ['metadata', 'spec', 'status'].map((key) => objectAt(body, key));
  const uid = textAt(metadata, 'uid');
  if (uid === '') return null;
  const isBeingDeleted = textAt(metadata, 'deletionTimestamp') !== '';
  return {
    name: textAt(metadata, 'name'),
    uid,
    createdAt: timeAt(metadata, 'creationTimestamp'),
    reportedAt: reportedAt(metadata),
    isDeleted,
    isLast: isDeleted || isBeingDeleted || finalPhases.includes(textAt(status, 'phase')),
    // A pod that would be restarted can only succeed when it is told to stop.
    hasCompleted:
      textAt(status, 'phase') === 'Succeeded' &&
      (!(isDeleted || isBeingDeleted) || ['Never', 'OnFailure'].includes(textAt(spec, 'restartPolicy'))),
    isScheduled: textAt(spec, 'nodeName') !== '',
    containers: statusesOf(spec, status).map(containerReport),
    uuids: uuidsIn(JSON.stringify([metadata, spec])),
    hostNames:
      objectAt(spec)['hostNetwork'] === true ? null : [textAt(spec, 'hostname'), textAt(spec, 'nodeName')],
    restartsAll: [...listAt(spec, 'containers'), ...sidecarsOf(spec)]
      .flatMap((container) => listAt(container, 'restartPolicyRules'))
      .some((rule) => textAt(rule, 'action') === 'RestartAllContainers'),
  };
}

/** The stamp of the kubelet, which owns the statuses of the containers. */
function reportedAt(metadata: unknown): number | null {
  const stamps = listAt(metadata, 'managedFields');
  return timeAt(
    stamps.find((each) => at(each, 'fieldsV1', 'f:status', 'f:containerStatuses') !== undefined),
    'time',
  );
}

/** Sidecars are the only init containers that keep running. */
function sidecarsOf(spec: unknown): readonly unknown[] {
  return listAt(spec, 'initContainers').filter((each) => textAt(each, 'restartPolicy') === 'Always');
}

/** An ephemeral container (`kubectl debug`) is never restarted, so one that has ended says nothing about the holder. */
function statusesOf(spec: unknown, status: unknown): readonly unknown[] {
  const sidecars = sidecarsOf(spec).map((each) => textAt(each, 'name'));
  return [
    ...listAt(status, 'containerStatuses'),
    ...listAt(status, 'initContainerStatuses').filter((each) => sidecars.includes(textAt(each, 'name'))),
    ...listAt(status, 'ephemeralContainerStatuses').filter((each) => !hasExited(objectAt(each, 'state'))),
  ];
}

/** Whether a state is `terminated`, with whatever exit code. A shell ends with 255 after a failed `ssh`, for example. */
function hasExited(state: unknown): boolean {
  return Object.keys(objectAt(state, 'terminated')).length > 0;
}

function containerReport(status: unknown): ContainerReport {
  const state = objectAt(status, 'state');
  const endedAt = endOf(state);
  return {
    name: textAt(status, 'name'),
    endedAt: endedAt ?? endOf(objectAt(status, 'lastState')),
    isOver: endedAt !== null,
    runningSince: timeAt(objectAt(state, 'running'), 'startedAt'),
  };
}

/**
 * The time of an end that the runtime has observed. An end that the kubelet only inferred has no container id or time. A runtime that has
 * lost track of a process makes up an end with exit code 255 or -1, while the process may still run: containerd after its own restart, with
 * the reason `Unknown`, and CRI-O after an error of `runc state`. A program that really exits with 255 cannot be told from these.
 * SOURCE: https://github.com/containerd/containerd/blob/main/internal/cri/server/helpers.go (unknownExitCode)
 * SOURCE: https://github.com/cri-o/cri-o/issues/5929
 */
function endOf(state: unknown): number | null {
  const terminated = objectAt(state, 'terminated');
  const isGuessed =
    textAt(terminated, 'containerID') === '' ||
    guessedReasons.includes(textAt(terminated, 'reason')) ||
    guessedCodes.includes(terminated['exitCode']);
  return isGuessed ? null : timeAt(terminated, 'finishedAt');
}

const guessedReasons: readonly string[] = ['Unknown', 'ContainerStatusUnknown', 'RestartingAllContainers'];
const guessedCodes: readonly unknown[] = [255, -1];
