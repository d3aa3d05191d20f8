/** Reads the state of a pod's processes from Pod objects. */
import type { PodRef } from '../core/facts.ts';
import { uuidsIn, type ContainerReport, type PodReport } from '../core/process.ts';
import { answerBytesMax, type KubeClient } from './client.ts';
import { errorOfEvent } from './errors.ts';
import { jsonLines } from './json-lines.ts';
import { arrayAt, objectAt, stringAt } from './json.ts';

/**
 * Watches a pod from `version`, even if it has been deleted since. Null starts with its current state. Ends with the watch, or when the pod
 * is deleted. @throws KubeError, also if `signal` aborts
 */
export async function* podReports(
  client: KubeClient,
  { pod, version }: { readonly pod: PodRef; readonly version: number | null },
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
      const [type, object] = [stringAt(event, 'type'), objectAt(event, 'object')];
      if (type === 'ERROR') throw errorOfEvent(object);
      const report = podReportOf(object, type === 'DELETED');
      if (report?.uid !== pod.uid) continue;
      yield report;
      if (report.isDeleted) return;
    }
  } finally {
    stream.close();
  }
}

/** SOURCE: https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#pod-phase */
const finalPhases: readonly string[] = ['Succeeded', 'Failed'];

/** Null if `body` is not a pod. `isDeleted` means that the object is gone, and this is its last state. */
export function podReportOf(body: unknown, isDeleted: boolean): PodReport | null {
  const [metadata, spec, status] = ['metadata', 'spec', 'status'].map((key) => objectAt(body, key));
  const uid = stringAt(metadata, 'uid');
  if (uid === '') return null;
  const isBeingDeleted = stringAt(metadata, 'deletionTimestamp') !== '';
  return {
    uid,
    isDeleted,
    isLast: isDeleted || isBeingDeleted || finalPhases.includes(stringAt(status, 'phase')),
    isScheduled: stringAt(spec, 'nodeName') !== '',
    containers: statusesOf(spec, status).map(containerReport),
    uuids: uuidsIn(JSON.stringify([metadata, spec])),
  };
}

/** Sidecars are the only init containers that keep running, so the others are left out. */
function statusesOf(spec: unknown, status: unknown): readonly unknown[] {
  const sidecars = arrayAt(spec, 'initContainers')
    .filter((each) => stringAt(each, 'restartPolicy') === 'Always')
    .map((each) => stringAt(each, 'name'));
  return [
    ...arrayAt(status, 'containerStatuses'),
    ...arrayAt(status, 'initContainerStatuses').filter((each) => sidecars.includes(stringAt(each, 'name'))),
    ...arrayAt(status, 'ephemeralContainerStatuses'),
  ];
}

function containerReport(status: unknown): ContainerReport {
  const state = objectAt(status, 'state');
  const endedAt = endOf(state);
  return {
    name: stringAt(status, 'name'),
    endedAt: endedAt ?? endOf(objectAt(status, 'lastState')),
    isOver: endedAt !== null,
    runningSince: timeAt(objectAt(state, 'running'), 'startedAt'),
  };
}

/** A termination that the runtime reported has a container id and a time. One that the kubelet only inferred has neither. */
function endOf(state: unknown): number | null {
  const terminated = objectAt(state, 'terminated');
  const isReported =
    stringAt(terminated, 'containerID') !== '' && stringAt(terminated, 'reason') !== 'ContainerStatusUnknown';
  return isReported ? timeAt(terminated, 'finishedAt') : null;
}

function timeAt(value: unknown, key: string): number | null {
  const ms = Date.parse(stringAt(value, key));
  return Number.isNaN(ms) ? null : ms;
}
