/** Waits for the installer: for deletions to end, for the rollout, and for the first call of an API server. Words each timeout. */
import { describeDeletionWaits } from '../../inspect/cluster/checks/lost-namespace.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import type { Namespace } from '../../kube-client/objects.ts';
import { get } from '../../kube-client/requests.ts';
import { namespaces } from '../../kube-client/resources.ts';
import { policyResources } from '../../policy/api.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { inlineStep, shellStep } from '../../text/print/advice.ts';
import { printable } from '../../text/print/text.ts';
import type { CommandIo } from '../cli/io.ts';
import { readStatusWait, readStatus } from '../status/read-status.ts';
import { crdPlace } from '../cli/crds.ts';
import type { PinnedCluster } from './kubectl.ts';
import { awaitRollout } from './rollout.ts';
import type { Obstacle } from '../../inspect/cluster/checks/pod-obstacles.ts';
import { waitUntil } from '../cli/wait.ts';

/** What every step of one installer run needs: the cluster, lockwarden's namespace, and a way to report. */
export interface Run extends CommandIo {
  readonly client: KubeClient;
  readonly cluster: PinnedCluster;
  readonly namespace: string;
  readonly say: (line: string) => void;
}

/** LIMIT: the pods of an earlier installation take up to 110 s to stop. */
const deletionMs = 180_000;
/** LIMIT: a new leader registers the webhook within seconds, and proves the stand-in within 30. Milder old pods take up to 110 s to stop. */
const callMs = 120_000;

/** LIMIT: the kubelet's message for a failed pull is the longest line. */
export const lineMax = 4_096;

/**
 * Waits while the namespace or a CRD is being deleted, because what is applied meanwhile is rejected or deleted too. Resolves to the
 * namespace as it was last seen, or to null if it was not being deleted.
 */
export async function untilDeletionsEnd(run: Run): Promise<Namespace | null> {
  const { client, namespace: name } = run;
  let deleted: Namespace | null = null;
  const check = async (): Promise<string | null> => {
    const own = await get(client, { ...namespaces, name });
    if (own?.metadata?.deletionTimestamp === undefined) return awaitedCrd(client);
    deleted = own;
    const waits = describeDeletionWaits(own);
    return `the deletion of the namespace \`${name}\` to end${waits === '' ? '' : ` (${printable(waits)})`}`;
  };
  const missing = await waitUntil(check, { ...run, timeoutMs: deletionMs });
  if (missing === null) return deleted;
  throw new LockwardenError(
    'ToolFailed',
    `gave up waiting for ${missing}; nothing was changed. To see the next step, and what that means for your locks, run ${inlineStep`lockwarden status`}`,
  );
}

async function awaitedCrd(client: KubeClient): Promise<string | null> {
  for (const place of Object.values(policyResources).map(crdPlace))
    if ((await get(client, place))?.metadata?.deletionTimestamp !== undefined)
      return `the deletion of the CRD \`${place.name}\` to end`;
  return null;
}

export async function untilRolledOut(run: Run): Promise<void> {
  const obstacle = await awaitRollout(run.namespace, run);
  if (obstacle === null) return;
  throw new LockwardenError('ToolFailed', failureText(obstacle, run.namespace));
}

function failureText({ reason, pod }: Obstacle, namespace: string): string {
  const lines = [
    `the new pods do not get ready: ${reason}`,
    'The manifests stay applied, and Kubernetes keeps trying. Ready pods of an earlier run go on serving, and any change of audit-only already holds for them.',
  ];
  if (/ErrImagePull|ImagePullBackOff/.test(reason))
    lines.push(
      'For a mirror or a registry with a password, see docs/platforms.md#if-the-nodes-cannot-pull-the-image.',
    );
  else if (pod !== null)
    lines.push(
      `If the pod has started, read its log: ${shellStep`kubectl -n ${namespace} logs ${pod} --all-containers`}`,
    );
  if (pod !== null)
    lines.push(
      `After a repair, this skips the pause before the next attempt: ${shellStep`kubectl -n ${namespace} delete pod ${pod}`}`,
    );
  return lines.join('\n');
}

/** Waits until an API server calls lockwarden, prints the answer of `lockwarden status`, and resolves to the exit code. */
export async function untilCalled(run: Run): Promise<number> {
  const scope = { client: run.client, clock: run.clock, namespace: null, ownNamespace: run.namespace };
  const check = () => readStatusWait(scope, { enforcing: false });
  const missing = await waitUntil(check, { ...run, timeoutMs: callMs });
  const { summary } = (await readStatus(scope, null, { isThorough: false })).report;
  const outcome =
    missing === null
      ? 'lockwarden is installed.'
      : `The pods are ready, but the wait for ${missing} has timed out.`;
  // This quick report has not looked for every problem of the locks.
  const next =
    summary.causes.length === 0 ? `To check the locks too: ${shellStep`lockwarden status`}` : summary.next;
  for (const line of [outcome, summary.headline, next, summary.further])
    if (line !== null) run.stdout.write(`${printable(line, lineMax)}\n`);
  return missing === null ? 0 : 1;
}
