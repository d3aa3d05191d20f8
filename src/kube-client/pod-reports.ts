/** Reads and watches pods, to find out whether a holder's processes still run. */
import type { PodRef, ProcessLookup } from '../core/facts.ts';
import { uuidsIn } from '../core/holder/pod-names.ts';
import { isHolderPod, type ContainerRunStatus, type PodProcessStatus } from '../core/holder/process.ts';
import { responseBytesMax, type KubeClient } from './client.ts';
import { kubeErrorFromWatch } from './errors.ts';
import { parseJsonLines } from './json-lines.ts';
import type { Container, ContainerState, ContainerStatus, ObjectMeta, Pod } from './objects.ts';
import { collectionPath } from './paths.ts';
import { get, type RequestOptions } from './requests.ts';
import { acceptHeaderFor } from './resource.ts';
import { pods } from './resources.ts';
import { timestampToUnixMs } from './unix-ms.ts';
import { jsonValueAt, fieldsOf } from '../general/json.ts';

export interface PodWatch {
  /** The state of a pod after each change. Iterating throws a KubeError when the watch fails or is closed. */
  readonly changes: AsyncIterable<{ readonly object: Pod; readonly isDeleted: boolean }>;
  close(): void;
}

/** Watches one pod from `version` on, or from its current state if that is null. @throws KubeError */
export async function watchPod(
  client: KubeClient,
  { namespace, name }: Pick<PodRef, 'namespace' | 'name'>,
  version: string | null,
  options: RequestOptions,
): Promise<PodWatch> {
  const from = version === null ? {} : { resourceVersion: version };
  const query = { watch: 'true', fieldSelector: `metadata.name=${name}`, ...from };
  const path = collectionPath({ ...pods, namespace });
  const stream = await client.stream({ ...options, method: 'GET', path, query });
  return { changes: changesIn(stream.chunks), close: () => stream.close() };
}

/** The field selector for pods that have not finished. Finished pods remain, but hold no locks. */
export const unfinishedPods = 'status.phase!=Succeeded,status.phase!=Failed';

/** Watches the metadata of a namespace's unfinished pods, beginning with the pods in the API server's cache. @throws KubeError */
export function watchRunningPods(
  client: KubeClient,
  namespace: string,
  options: RequestOptions,
): Promise<PodWatch> {
  return watchPodMetadata(client, namespace, unfinishedPods, options);
}

/** Likewise watches the unfinished pods of all namespaces that have this address, and are not on their node's network. @throws KubeError */
export function watchPodsAt(client: KubeClient, address: string, options: RequestOptions): Promise<PodWatch> {
  return watchPodMetadata(
    client,
    null,
    `status.podIP=${address},spec.hostNetwork=false,${unfinishedPods}`,
    options,
  );
}

async function watchPodMetadata(
  client: KubeClient,
  namespace: string | null,
  fieldSelector: string,
  options: RequestOptions,
): Promise<PodWatch> {
  const query = { watch: 'true', resourceVersion: '0', fieldSelector };
  const path = collectionPath({ ...pods, namespace });
  const accept = acceptHeaderFor({ metadataOnly: true }, 'watch');
  const stream = await client.stream({ ...options, method: 'GET', path, query, accept });
  return { changes: changesIn(stream.chunks), close: () => stream.close() };
}

async function* changesIn(chunks: AsyncIterable<Buffer>): PodWatch['changes'] {
  for await (const event of parseJsonLines(chunks, responseBytesMax)) {
    const { type, object } = fieldsOf(event);
    if (type === 'ERROR') throw kubeErrorFromWatch(object);
    yield { object: fieldsOf(object), isDeleted: type === 'DELETED' };
  }
}

/**
 * Yields the status of the holder's pod after each change, until the watch ends or the pod is deleted. It starts at `version`, so it also
 * finds a pod that was deleted since; null starts at the current state.
 *
 * @throws KubeError, also if `signal` aborts
 */
export async function* watchHolderPod(
  client: KubeClient,
  { pod, holderTerm, version }: ProcessLookup,
  signal: AbortSignal,
): AsyncGenerator<PodProcessStatus, void, void> {
  const watch = await watchPod(client, pod, version === null ? null : String(version), { signal });
  try {
    for await (const { object, isDeleted } of watch.changes) {
      const report = podProcessesOf(object, isDeleted);
      if (report === null || !isHolderPod(report, pod, holderTerm)) continue;
      yield report;
      if (report.isDeleted) return;
    }
  } finally {
    watch.close();
  }
}

/** Reads the pod with this name and uid. Null if the pod is gone, or another has taken its name. @throws KubeError */
export async function readSamePod(
  client: KubeClient,
  pod: PodRef,
  signal?: AbortSignal,
): Promise<Pod | null> {
  const found = await readPodByName(client, pod, signal);
  return found?.metadata?.uid === pod.uid ? found : null;
}

/** Reads the pod with this name, whatever its uid. Null if there is none. @throws KubeError */
export function readPodByName(
  client: KubeClient,
  { namespace, name }: Pick<PodRef, 'namespace' | 'name'>,
  signal?: AbortSignal,
): Promise<Pod | null> {
  return get(client, { ...pods, namespace, name }, { signal });
}

/**
 * Whether a pod has succeeded or failed, so that its containers will not start again.
 * SOURCE: https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#pod-phase
 */
export function isInFinalPhase({ status }: Pod): boolean {
  return status?.phase === 'Succeeded' || status?.phase === 'Failed';
}

/** Extracts from a pod what shows whether its processes still run. Null if there is no pod. With `isDeleted`, `pod` is its last state. */
export function podProcessesOf(pod: Pod | null | undefined, isDeleted = false): PodProcessStatus | null {
  if (!pod?.metadata?.uid) return null;
  const { metadata, spec = {}, status = {} } = pod;
  const isEnding = isDeleted || metadata.deletionTimestamp != null;
  return {
    name: metadata.name ?? '',
    uid: pod.metadata.uid,
    createdAt: timestampToUnixMs(metadata.creationTimestamp),
    reportedAt: reportedAt(metadata),
    isDeleted,
    isLast: isEnding || isInFinalPhase(pod),
    // A terminating pod with `restartPolicy: Always` succeeds only because it was told to stop, so it has not completed its work.
    hasCompleted:
      status.phase === 'Succeeded' &&
      (!isEnding || ['Never', 'OnFailure'].includes(spec.restartPolicy ?? '')),
    isScheduled: Boolean(spec.nodeName),
    node: spec.nodeName,
    containers: [...statusesOf(pod), ...debuggersOf(pod)].map(containerReport),
    uuids: uuidsIn(JSON.stringify([metadata, spec])),
    hostNames: hostNamesOf(pod),
    restartsAll: containersOf(pod)
      .flatMap((container) => container.restartPolicyRules ?? [])
      .some((rule) => rule.action === 'RestartAllContainers'),
  };
}

/**
 * The host names that a pod's processes may see besides the pod's name. Null on the host's network. Several pods can have the same one, so
 * only a UUID beside it ties an identity to one process.
 * SOURCE: https://kubernetes.io/docs/concepts/workloads/pods/pod-hostname/
 */
function hostNamesOf({ spec = {} }: Pod): readonly string[] | null {
  if (spec.hostNetwork === true) return null;
  return [spec.hostnameOverride ?? spec.hostname ?? '', spec.nodeName ?? ''];
}

/** When the kubelet last wrote the containers' statuses. */
function reportedAt({ managedFields }: ObjectMeta): number | null {
  const stamp = managedFields?.find(
    (each) => jsonValueAt(each.fieldsV1, 'f:status', 'f:containerStatuses') !== undefined,
  );
  return timestampToUnixMs(stamp?.time);
}

/** A pod's sidecars, the only init containers that keep running. */
function sidecarsOf({ spec }: Pod): readonly Container[] {
  return spec?.initContainers?.filter((each) => each.restartPolicy === 'Always') ?? [];
}

/** The containers that may run an election: regular ones and sidecars. */
export function containersOf(pod: Pod): readonly Container[] {
  return [...(pod.spec?.containers ?? []), ...sidecarsOf(pod)];
}

/** The statuses of `containersOf(pod)`. */
export function statusesOf(pod: Pod): readonly ContainerStatus[] {
  const sidecars = sidecarsOf(pod).map(({ name }) => name);
  return [
    ...(pod.status?.containerStatuses ?? []),
    ...(pod.status?.initContainerStatuses?.filter(({ name }) => sidecars.includes(name)) ?? []),
  ];
}

/**
 * The statuses of the ephemeral containers (`kubectl debug`) that have not exited, and so may run the holder. They are never restarted, so
 * one that has exited says nothing about the holder.
 */
function debuggersOf({ status }: Pod): readonly ContainerStatus[] {
  return status?.ephemeralContainerStatuses?.filter((each) => !hasExited(each)) ?? [];
}

/**
 * Whether an ephemeral container has exited. Even the otherwise doubtful code 255 counts, because a debug shell exits with it after a
 * failed `ssh`, for example.
 */
function hasExited({ state }: ContainerStatus): boolean {
  return Object.keys(state?.terminated ?? {}).length > 0;
}

function containerReport(status: ContainerStatus): ContainerRunStatus {
  const endedAt = endOf(status.state);
  return {
    name: status.name ?? '',
    endedAt: endedAt ?? endOf(status.lastState),
    isOver: endedAt !== null,
    runningSince: timestampToUnixMs(status.state?.running?.startedAt),
  };
}

/**
 * When a container exited, in Unix milliseconds. Null unless the runtime really observed the exit. One that the kubelet only inferred has
 * no container id or time.
 *
 * Exit codes 255 and -1 are not trusted, because a runtime reports them when it has lost track of a process that may still run: containerd
 * after its own restart, with the reason `Unknown`, and CRI-O after an error of `runc state`. A program that really exits with 255 looks
 * the same.
 * SOURCE: https://github.com/containerd/containerd/blob/main/internal/cri/server/helpers.go (unknownExitCode)
 * SOURCE: https://github.com/cri-o/cri-o/issues/5929
 */
function endOf(state: ContainerState | undefined): number | null {
  const { containerID = '', reason = '', exitCode = 0, finishedAt } = state?.terminated ?? {};
  const isGuessed = containerID === '' || guessedReasons.includes(reason) || guessedCodes.includes(exitCode);
  return isGuessed ? null : timestampToUnixMs(finishedAt);
}

const guessedReasons: readonly string[] = ['Unknown', 'ContainerStatusUnknown', 'RestartingAllContainers'];
const guessedCodes: readonly number[] = [255, -1];
