/** Stores and ends a suspension, which a RoleBinding marks, and verifies that the change has taken effect. */
import type { KubeClient } from '../../kube-client/client.ts';
import { isKubeError, KubeError, nullOnErrorKind, nullOnKubeError } from '../../kube-client/errors.ts';
import { readOwnUsername } from '../../kube-client/own-user.ts';
import { create, remove, update } from '../../kube-client/requests.ts';
import { roles } from '../../kube-client/resources.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import { describeLock } from '../../core/lock.ts';
import {
  readSuspension,
  suspensionEvents,
  suspensionIn,
  suspensionRoleBinding,
  suspensionPlace,
  suspensionRole,
  type Suspension,
} from '../../webhook/judge/suspension.ts';
import { formatRfc3339Seconds } from '../../text/print/words.ts';
import { readServerTimeMs } from '../../inspect/cluster/reading/installation.ts';
import { readPolicies } from '../../inspect/cluster/reading/policies.ts';
import { readHealthSnapshot } from '../../inspect/cluster/reading/read-cluster.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import { describeLeftOverEntry, describeWayOut, findLeftovers } from './leftovers.ts';
import { chooseTheftDryRuns, sendTheftDryRuns, type TheftDryRunResult } from './probes.ts';
import type { EventContent } from '../../kube-client/event.ts';
import type { SuspensionTarget } from './target.ts';
import { createEvent } from '../../kube-client/event-recorder.ts';

/** LIMIT: the documented maximum for a suspension to take effect. Replicas and the API servers' RBAC caches usually need a tenth of it. */
const settleMs = 3_000;
const retryMs = 200;

/**
 * Stores a suspension: creates its RoleBinding, or replaces an existing one.
 * @throws KubeError, LockwardenError
 */
export async function storeSuspension(
  client: KubeClient,
  { ownNamespace, namespace }: SuspensionTarget,
  reason: string,
  forMs: number | null,
): Promise<Suspension> {
  const [by, nowMs] = await Promise.all([readOwnUsername(client), readServerTimeMs(client)]);
  // The stored time has whole seconds, so the end is rounded up.
  const until = forMs === null ? null : formatRfc3339Seconds(nowMs + forMs + 999);
  const place = suspensionPlace(ownNamespace, namespace);
  const body = suspensionRoleBinding(ownNamespace, { namespace, by, reason, until });
  try {
    // The Role is missing if lockwarden was installed without its manifests.
    await create(client, { ...roles, namespace: ownNamespace }, suspensionRole).catch(
      nullOnErrorKind('already-exists', 'forbidden'),
    );
    const created = await create(client, place, body).catch(nullOnErrorKind('already-exists'));
    return readSuspension(created ?? (await update(client, place, body)));
  } catch (error) {
    if (!isKubeError(error, 'forbidden', 'not-found')) throw error;
    const leftOver =
      (await nullOnKubeError(describeWayOut(client))) ??
      (await nullOnKubeError(describeLeftOverEntry(client, ownNamespace)));
    const advice = leftOver === null ? '' : `. ${leftOver}`;
    // A namespace that is being deleted forbids new objects.
    if (error.kind === 'forbidden')
      throw new KubeError('forbidden', `nothing was suspended: ${describeDenial(error)}${advice}`);
    const why = `the namespace \`${ownNamespace}\` does not exist${advice || '; if it runs in another, name that in the variable LOCKWARDEN_NAMESPACE'}`;
    throw new KubeError('not-found', `nothing was suspended, because lockwarden is not installed: ${why}`);
  }
}

/** Words a 403. If a permission is missing, it points to the role that has no more than these commands need. */
function describeDenial({ message, missing }: KubeError): string {
  if (missing === null) return message;
  return `${message} (for the on-call role, see docs/operations.md#a-role-for-suspend-and-resume)`;
}

interface SuspensionCheck {
  /** A sentence for each part of lockwarden that still rejects, or could not be checked. */
  readonly problems: readonly string[];
  /** How many dry runs were allowed. */
  readonly passed: number;
}

/**
 * Repeats dry runs until nothing rejects them, or the time is up. An API error is returned as a problem, because the suspension is already
 * stored.
 */
export async function verifySuspension(
  client: KubeClient,
  target: SuspensionTarget,
  { clock, sleep }: { readonly clock: MonotonicClock; readonly sleep: (ms: number) => Promise<unknown> },
): Promise<SuspensionCheck> {
  const deadline = clock.monotonicMs() + settleMs;
  try {
    const { store } = await readPolicies(client, target.namespace ?? null, target.ownNamespace);
    const probes = await chooseTheftDryRuns(client, store, target);
    for (;;) {
      const isLast = clock.monotonicMs() >= deadline;
      const results = await sendTheftDryRuns(client, probes);
      const leftovers = await findLeftovers(client, target, results);
      const passed = results.filter(({ outcome }) => outcome === 'passed').length;
      if (isLast || leftovers.length === 0)
        return { problems: [...leftovers, ...unchecked(results)], passed };
      await sleep(retryMs);
    }
  } catch (error) {
    if (!(error instanceof KubeError)) throw error;
    return { problems: [`its effect could not be checked: ${error.message}`], passed: 0 };
  }
}

function unchecked(results: readonly TheftDryRunResult[]): readonly string[] {
  const isInconclusive = results.every(({ outcome }) => outcome === 'failed');
  return isInconclusive ? [`no dry run was possible: ${results[0]?.message ?? ''}`] : [];
}

/**
 * Records the Events about the suspension. Replicas record them too, but perhaps none is running. A failure is ignored, because the
 * suspension does not depend on them.
 */
export async function recordSuspensionEvents(
  client: KubeClient,
  ownNamespace: string,
  suspension: Suspension,
): Promise<void> {
  const record = async (content: EventContent) =>
    createEvent(client, content, await readServerTimeMs(client), 'lockwarden-suspend');
  await Promise.allSettled(suspensionEvents(ownNamespace, suspension, 'begun').map(record));
}

/**
 * Deletes the suspension's RoleBinding, and resolves to whether there was one.
 * @throws KubeError
 */
export async function endSuspension(
  client: KubeClient,
  { ownNamespace, namespace }: SuspensionTarget,
): Promise<boolean> {
  try {
    return (
      (await remove(client, suspensionPlace(ownNamespace, namespace)).catch(nullOnErrorKind('not-found'))) !==
      null
    );
  } catch (error) {
    throw isKubeError(error, 'forbidden')
      ? new KubeError('forbidden', `nothing was resumed: ${describeDenial(error)}`)
      : error;
  }
}

/**
 * Says what `resume` still waits for. Null once thefts are rejected again, if there is no theft to try, or if lockwarden is not installed.
 * It tries real locks, because the webhook objects to thefts of the canary even during a suspension.
 * @throws KubeError
 */
export async function readResumeWait(scope: ReadScope): Promise<string | null> {
  const { client, ownNamespace, namespace } = scope;
  const { store } = await readPolicies(client, namespace, ownNamespace);
  const { obstacle, suspension, installation } = (await readHealthSnapshot(scope)).own;
  const { suspendedNamespaces = new Map<string, Suspension>() } = installation;
  const other = suspensionIn({ suspension, suspendedNamespaces }, namespace ?? '');
  if (other !== null) return `the end of a new suspension by ${other.by}`;
  if (obstacle !== null) return obstacle.kind === 'NotInstalled' ? null : obstacle.awaited;
  const target = { ownNamespace, namespace: namespace ?? undefined };
  const dryRuns = await chooseTheftDryRuns(client, store, target, suspendedNamespaces);
  const thefts = dryRuns.filter(({ isViolation }) => isViolation);
  const results = await sendTheftDryRuns(client, thefts);
  const [first] = results;
  // One rejected dry run proves that the suspension has ended. The others may have passed because the user is exempt.
  if (first === undefined || results.some(({ outcome }) => outcome === 'replica')) return null;
  const why = first.outcome === 'failed' ? ` (${first.message})` : '';
  return `lockwarden to object to a dry run on ${describeLock(first.lock)}${why}`;
}
