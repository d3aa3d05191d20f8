/** Verifies that a suspension or its end has taken effect, and announces a suspension. */
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError } from '../../kube-client/errors.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import { describeLock } from '../../core/lock.ts';
import {
  suspensionEvents,
  suspensionIn,
  type StoredSuspension,
  type Suspension,
} from '../../webhook/judge/suspension.ts';
import { readServerTimeMs } from '../../inspect/cluster/reading/installation.ts';
import { readPolicies } from '../../inspect/cluster/reading/policies.ts';
import { readHealthSnapshot } from '../../inspect/cluster/reading/read-cluster.ts';
import type { ReadScope } from '../../inspect/cluster/reading/read.ts';
import { findLeftovers } from './leftovers.ts';
import { chooseTheftDryRuns, sendTheftDryRuns, type TheftDryRunResult } from './probes.ts';
import type { EventContent } from '../../kube-client/event.ts';
import type { SuspensionTarget } from './target.ts';
import { createEvent } from '../../kube-client/event-recorder.ts';

/** LIMIT: the documented maximum for a suspension to take effect. Replicas and the API servers' RBAC caches usually need a tenth of it. */
const settleMs = 3_000;
const retryMs = 200;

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
export async function recordSuspensionEvents(client: KubeClient, stored: StoredSuspension): Promise<void> {
  const record = async (content: EventContent) =>
    createEvent(client, content, await readServerTimeMs(client), 'lockwarden-suspend');
  await Promise.allSettled(suspensionEvents(stored, 'begun').map(record));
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
