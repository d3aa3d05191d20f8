/** Sends thefts as dry runs, to see whether any part of lockwarden rejects them after `lockwarden suspend` or `resume`. */
import type { KubeClient, KubeRequest } from '../../kube-client/client.ts';
import { KubeError } from '../../kube-client/errors.ts';
import { lockLocation, lockResources } from '../../kube-client/lock-resources.ts';
import type { Lease } from '../../kube-client/objects.ts';
import { collectionPath, objectPath } from '../../kube-client/paths.ts';
import { dryRunHolderIdentity as identity } from '../../core/names/canary.ts';
import { expiryOf } from '../../core/time/expiry.ts';
import { emptyLockMemory, memoryOfListed } from '../../core/memory/lock-memory.ts';
import type { LockRef } from '../../core/lock.ts';
import { oneSecondIntervalFrom } from '../../core/time/time.ts';
import { protectionWhileCalled } from '../../features/protection/protection.ts';
import type { TheftTarget } from '../../features/protection/thefts.ts';
import { formatMicroTime } from '../../core/locks/recorded-time.ts';
import { readLock } from '../../core/locks/registry.ts';
import { classifyNamespaces } from '../../policy/classes.ts';
import type { EffectivePolicy } from '../../policy/effective.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { rejecterOf, type Rejecter } from '../../inspect/cluster/checks/rejecter.ts';
import { readServerTimeMs } from '../../inspect/cluster/reading/installation.ts';
import type { SuspensionTarget } from './target.ts';
import { warningIfForbidden, forEachListed } from '../../inspect/cluster/reading/read.ts';

interface TheftDryRun {
  readonly lock: LockRef;
  readonly request: KubeRequest;
  /** Whether lockwarden would reject the write, or warn about it, when it is not suspended. */
  readonly isViolation: boolean;
}

export interface TheftDryRunResult extends TheftDryRun {
  /** What rejected the write, or `passed`. `failed` is an unrelated error, such as an RBAC denial. */
  readonly outcome: Rejecter | 'passed' | 'failed';
  readonly message: string;
}

/**
 * LIMIT: one takeover is sent for each distinct set of policies, up to this many. Locks with the same policies get the same checks, and a
 * few sets cover each kind of webhook entry.
 */
const takeoversMax = 6;

const query = { dryRun: 'All', fieldManager: identity };

/**
 * Chooses the thefts to try: takeovers of unexpired Leases, and creations of a Lease with a renew time in the past, which work even if no
 * lock exists.
 * @param skipped the namespaces in which a dry run would prove nothing
 * @throws KubeError
 */
export async function chooseTheftDryRuns(
  client: KubeClient,
  store: PolicyStore,
  target: SuspensionTarget,
  skipped: Pick<ReadonlySet<string>, 'has'> = new Set(),
): Promise<readonly TheftDryRun[]> {
  const nowMs = await readServerTimeMs(client);
  const byPolicies = new Map<EffectivePolicy, TheftDryRun>();
  const leases = {
    ...lockResources.Lease,
    ...(target.namespace !== undefined && { namespace: target.namespace }),
  };
  const listed = forEachListed(client, leases, ({ namespace, name, object }) => {
    const lock = { kind: 'Lease', namespace, name } as const;
    const effective = store.effectiveFor(lock);
    if (effective === null || byPolicies.has(effective) || skipped.has(namespace)) return;
    const state = readLock('Lease', object);
    const isLive =
      expiryOf(state, null, oneSecondIntervalFrom(nowMs), effective.settings.toleranceMs).verdict === 'live';
    const memory = memoryOfListed(state);
    if (isLive && rejectsTakeovers({ lock, memory, now: oneSecondIntervalFrom(nowMs) }, effective))
      byPolicies.set(effective, takeover(lock, nowMs));
  });
  await warningIfForbidden('', listed);
  const namespaces = namespacesForCreations(store, target).filter((each) => !skipped.has(each));
  const creations = namespaces.map((namespace) => staleCreation(namespace, store));
  return [...[...byPolicies.values()].slice(0, takeoversMax), ...creations];
}

/** The team's namespace. For the cluster, `default` and one namespace for each webhook that fails closed. */
function namespacesForCreations(
  store: PolicyStore,
  { ownNamespace, namespace }: SuspensionTarget,
): readonly string[] {
  if (namespace !== undefined) return [namespace];
  const { special } = classifyNamespaces(store, ['Lease'], ownNamespace);
  const closed = special.filter(({ failurePolicy }) => failurePolicy === 'Fail');
  return [...new Set(['default', ...closed.flatMap(({ namespaces }) => namespaces.slice(0, 1))])];
}

function rejectsTakeovers(target: TheftTarget, { settings }: EffectivePolicy): boolean {
  return protectionWhileCalled(target, settings).gaps.every(({ ways }) => !ways.includes('Take'));
}

function takeover(lock: LockRef, nowMs: number): TheftDryRun {
  const path = objectPath(lockLocation(lock));
  const body: Lease = {
    spec: {
      holderIdentity: identity,
      acquireTime: formatMicroTime(nowMs),
      renewTime: formatMicroTime(nowMs),
    },
  };
  const contentType = 'application/merge-patch+json';
  return { lock, isViolation: true, request: { method: 'PATCH', path, query, body, contentType } };
}

function staleCreation(namespace: string, store: PolicyStore): TheftDryRun {
  const lock = { kind: 'Lease', namespace, name: identity } as const;
  const spec: Lease['spec'] = {
    holderIdentity: identity,
    leaseDurationSeconds: 15,
    renewTime: '2020-01-01T00:00:00.000000Z',
  };
  const path = collectionPath(lockLocation(lock));
  const effective = store.resolve(lock);
  const isEnforced =
    effective !== null && rejectsTakeovers({ lock, memory: emptyLockMemory, now: null }, effective);
  const isViolation = isEnforced && effective.settings.enforcement.StaleRenewTime !== 'Audit';
  return {
    lock,
    isViolation,
    request: { method: 'POST', path, query, body: { metadata: { name: identity }, spec } },
  };
}

/**
 * Sends the dry runs, and says what rejected each. Sends all at once, because a replica that hangs makes each wait for the webhook's
 * timeout.
 */
export function sendTheftDryRuns(
  client: KubeClient,
  probes: readonly TheftDryRun[],
): Promise<readonly TheftDryRunResult[]> {
  return Promise.all(
    probes.map(async (probe): Promise<TheftDryRunResult> => {
      try {
        const { warnings } = await client.request(probe.request);
        // A warning counts like a rejection. A creation usually gets only a warning, but a suspended replica would not warn either.
        const warning = warnings.find((each) => each.includes('[lockwarden '));
        return { ...probe, outcome: warning === undefined ? 'passed' : 'replica', message: warning ?? '' };
      } catch (error) {
        if (!(error instanceof KubeError)) throw error;
        return { ...probe, outcome: rejecterOf(error) ?? 'failed', message: error.message };
      }
    }),
  );
}
