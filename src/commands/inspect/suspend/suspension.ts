/** Stores and ends a suspension, and finds out whether that has taken effect. */
import { randomBytes } from 'node:crypto';
import type { KubeClient } from '../../../api-server/client.ts';
import { isKubeErrorOfKind, KubeError, nullOnErrorKind } from '../../../api-server/errors.ts';
import { eventName, buildEventObject, eventCollectionFor } from '../../../api-server/event.ts';
import { readOwnUsername } from '../../../api-server/own-user.ts';
import { create, remove, update } from '../../../api-server/requests.ts';
import { roles } from '../../../api-server/resources.ts';
import type { MonotonicClock } from '../../../runtime/ports.ts';
import { describeLock } from '../../../core/lock.ts';
import {
  readSuspension,
  suspensionEvent,
  suspensionRoleBinding,
  suspensionRoleBindingPlace,
  suspensionRole,
  type Suspension,
} from '../../../enforcement/judge/suspension.ts';
import { formatRfc3339Seconds } from '../../../text/print/words.ts';
import { readServerTimeMs } from '../cluster/installation.ts';
import { requireOwnNamespace } from '../cluster/own-namespace.ts';
import { readPolicies } from '../cluster/policies.ts';
import { readHealthOnlySnapshot } from '../cluster/read-cluster.ts';
import type { ClientAndNamespaces } from '../cluster/read.ts';
import { objectsIgnoringSuspension, describeRejectionsWhileSuspended } from './leftovers.ts';
import { chooseTheftDryRuns, sendTheftDryRuns, type TheftDryRunResult } from './probes.ts';

/**
 * LIMIT: a suspension is promised to take effect within this time. Replicas and the API servers' caches of RBAC usually need a tenth of it.
 */
const settleMs = 3_000;
const retryMs = 200;

/** Creates the RoleBinding, or replaces the annotations of an earlier one. @throws KubeError, LockwardenError */
export async function storeSuspension(
  client: KubeClient,
  namespace: string,
  reason: string,
  forMs: number | null,
): Promise<Suspension> {
  const [by, nowMs] = await Promise.all([
    readOwnUsername(client),
    readServerTimeMs(client),
    requireOwnNamespace(client, namespace),
  ]);
  const until = forMs === null ? null : formatRfc3339Seconds(nowMs + forMs + 999);
  const place = suspensionRoleBindingPlace(namespace);
  const body = suspensionRoleBinding(namespace, { by, reason, until });
  try {
    // The manifests have the Role, but an installation without them does not.
    await create(client, { ...roles, namespace }, suspensionRole)
      .catch(nullOnErrorKind('already-exists'))
      .catch(nullOnErrorKind('forbidden'));
    const created = await create(client, place, body).catch(nullOnErrorKind('already-exists'));
    return readSuspension(created ?? (await update(client, place, body)));
  } catch (error) {
    if (isKubeErrorOfKind(error, 'forbidden'))
      throw new KubeError('forbidden', `nothing was suspended: ${error.message}`);
    if (!isKubeErrorOfKind(error, 'not-found')) throw error;
    const why = `the namespace \`${namespace}\` does not exist; if it runs in another, name that with -n`;
    throw new KubeError('not-found', `nothing was suspended, because lockwarden is not installed: ${why}`);
  }
}

export interface SuspensionVerificationResult {
  /** Clauses about what still rejects, or could not be checked. */
  readonly problems: readonly string[];
  /** The number of dry runs that passed. */
  readonly passed: number;
}

/** Tries dry runs until nothing rejects, or the time is over. A failed check is a problem too: the suspension is stored by now. */
export async function verifySuspensionTookEffect(
  client: KubeClient,
  namespace: string,
  { clock, sleep }: { readonly clock: MonotonicClock; readonly sleep: (ms: number) => Promise<unknown> },
): Promise<SuspensionVerificationResult> {
  const deadline = clock.monotonicMs() + settleMs;
  try {
    const { store } = await readPolicies(client, null, namespace);
    const probes = await chooseTheftDryRuns(client, store, namespace);
    for (;;) {
      const isLast = clock.monotonicMs() >= deadline;
      const [results, deaf] = await Promise.all([
        sendTheftDryRuns(client, probes),
        objectsIgnoringSuspension(client, namespace),
      ]);
      const rejections = describeRejectionsWhileSuspended(results);
      const passed = results.filter(({ outcome }) => outcome === 'passed').length;
      if (isLast || rejections.length + deaf.length === 0)
        return { problems: [...rejections, ...deaf, ...unchecked(results)], passed };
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

/** Replicas record an Event too, but none may be running. It is only a record, so a failure is ignored. */
export async function recordSuspensionEvent(
  client: KubeClient,
  namespace: string,
  suspension: Suspension,
): Promise<void> {
  const content = suspensionEvent(namespace, suspension);
  const name = eventName(content, randomBytes(8).toString('hex'));
  const record = async (): Promise<unknown> => {
    const atMs = await readServerTimeMs(client);
    const body = buildEventObject(
      { content, name, count: 1, firstMs: atMs, lastMs: atMs },
      'lockwarden-suspend',
    );
    return create(client, eventCollectionFor(content), body);
  };
  await record().catch(() => undefined);
}

/** Resolves to whether there was a suspension. @throws KubeError, LockwardenError */
export async function endSuspension(client: KubeClient, namespace: string): Promise<boolean> {
  await requireOwnNamespace(client, namespace);
  try {
    return (
      (await remove(client, suspensionRoleBindingPlace(namespace)).catch(nullOnErrorKind('not-found'))) !==
      null
    );
  } catch (error) {
    throw isKubeErrorOfKind(error, 'forbidden')
      ? new KubeError('forbidden', `nothing was resumed: ${error.message}`)
      : error;
  }
}

/**
 * The proof of protection that is still to be waited for, or null. The canary is rejected during a suspension too, so thefts of other locks
 * must be tried. Without an installation there is nothing to wait for. @throws KubeError
 */
export async function readPendingResumeCondition(scope: ClientAndNamespaces): Promise<string | null> {
  const { client, ownNamespace: namespace } = scope;
  const { store } = await readPolicies(client, null, namespace);
  const { obstacle, suspension } = (await readHealthOnlySnapshot(scope)).own;
  if (suspension !== null) return `the end of a new suspension by ${suspension.by}`;
  if (obstacle !== null) return obstacle.kind === 'NotInstalled' ? null : obstacle.awaited;
  const thefts = (await chooseTheftDryRuns(client, store, namespace)).filter(
    ({ isViolation }) => isViolation,
  );
  const results = await sendTheftDryRuns(client, thefts);
  const [first] = results;
  // One rejection is enough: the others may have passed because the user is exempt.
  if (first === undefined || results.some(({ outcome }) => outcome === 'replica')) return null;
  const why = first.outcome === 'failed' ? ` (${first.message})` : '';
  return `lockwarden to object to a dry run on ${describeLock(first.lock)}${why}`;
}
