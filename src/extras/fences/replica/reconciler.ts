/**
 * Reconciles the admission policies of all LockFences while this replica leads. Policies that users applied themselves, from the output of
 * `lockwarden fence`, are left alone.
 */
import type { NamespaceSuspensions } from '../../../webhook/judge/suspension.ts';
import { admissionPolicies, admissionPolicyBindings } from '../../../kube-client/resources.ts';
import { get, patch } from '../../../kube-client/requests.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';
import { isTransientError, isKubeError, nullOnErrorKind } from '../../../kube-client/errors.ts';
import { ObjectReconciler, withoutForeignLabels } from '../../../kube-client/object-reconciler.ts';
import { list } from '../../../kube-client/list.ts';
import { Loop } from '../../../runtime/loop.ts';
import { untilAborted, type Logger, type MonotonicClock } from '../../../runtime/ports.ts';
import { formatMetaV1Time } from '../../../core/locks/recorded-time.ts';
import {
  kindSlashNameOf,
  isBinding,
  isAdmissionPolicy,
  metadataNameOf,
  admissionObjectPlaceOf,
  type AdmissionObject,
} from '../../../webhook/registration/admission-paths.ts';
import { specDrift } from '../../../webhook/registration/webhook-drift.ts';
import { leaderWriteOptions, type LeaderTask } from '../../../election/leader-task.ts';
import type { Term } from '../../../election/term.ts';
import { messageOf } from '../../../runtime/errors.ts';
import { lockFenceResource, type FenceStatus, type LockFence } from '../api.ts';
import { ImpersonationCache } from '../impersonation.ts';
import { installedFences, type InstalledFence } from '../installed.ts';
import type { FenceLeases } from '../lease-facts.ts';
import { FenceQuota } from '../limits.ts';
import { isFence, listFences, type ListedFence } from './listed.ts';
import { fenceObjects, fencePolicyName } from '../objects.ts';
import { readServedResources, type ServedResources } from '../served.ts';
import {
  lastValidCondition,
  notReadyCondition,
  overQuotaCondition,
  readyConditionOf,
  unwrittenReasons,
  type ReadyCondition,
} from '../status.ts';

/**
 * Why no fence rejects anything. The API server notices `Suspended` by itself. For `TurnedOff`, lockwarden rewrites all fences to only
 * audit.
 */
type FencesDisabledReason = keyof typeof disabledMessages;

const disabledMessages = {
  Suspended: 'lockwarden is suspended, so the fence rejects nothing',
  TurnedOff: 'lockwarden’s webhook configuration is deleted, so the fence only audits',
};

interface FenceReconcilerOptions extends PickDependencies<'client' | 'sleep'> {
  readonly clock: MonotonicClock;
  /** The API server's time, in Unix milliseconds; null: not known yet. */
  readonly nowMs: () => number | null;
  readonly logger: Logger;
  /** Reads what is known about the Leases of a fence's namespace. Default: nothing is known. */
  readonly leaseFactsOf?: (fence: LockFence, signal: AbortSignal) => Promise<FenceLeases>;
  /** Whether a namespace is exempt from the quota. Default: none is. */
  readonly isUnlimited?: (namespace: string) => boolean;
  /** Whether a namespace is known not to exist. Default: every namespace may exist. */
  readonly lacksNamespace?: (name: string) => boolean;
  /** lockwarden's namespace, whether lockwarden is suspended or turned off, and which single namespaces are suspended. */
  readonly stops: {
    readonly namespace: string;
    readonly current: () => FencesDisabledReason | null;
    readonly suspendedNamespaces?: () => NamespaceSuspensions;
  };
  /** Resolves once the replica has listed all locks and namespaces. */
  readonly synced?: Promise<unknown>;
}

/**
 * The usual pause between two passes.
 * LIMIT: within this time, a new fence is in force, and a fence whose lease has expired stops rejecting. Three list requests in that time
 * cost an API server next to nothing.
 */
const tickMs = 10_000;
/** Labels the policies and bindings that lockwarden has generated from a LockFence, and deletes with it. */
const keptBy = 'lockwarden.dev/kept-by';
/**
 * LIMIT: the pause between two passes is at least this many times as long as listing the LockFences takes. So even if a tenant makes that
 * list slow, the leader spends only a fifth of its time on it.
 */
const restFactor = 4;

/** One reconciliation of all fences in the cluster. */
interface Pass {
  readonly term: Term;
  readonly served: ServedResources;
  /** The valid fences of the current namespace. */
  readonly fences: readonly LockFence[];
  /**
   * The generated objects that no LockFence has needed so far, by policy name. They are deleted at the end, bindings first, so that no
   * binding outlives its policy.
   */
  readonly unclaimed: Map<string, readonly AdmissionObject[]>;
}

export class FenceReconciler implements LeaderTask {
  readonly #options: FenceReconcilerOptions;
  readonly #impersonation: ImpersonationCache;
  #loop: Loop | null = null;
  /** Why fences were disabled at the last pass; null if they were not. */
  #disabledBy: FencesDisabledReason | null = null;
  #suspendedNamespaces: NamespaceSuspensions | undefined;
  #lastListMs = 0;

  constructor(options: FenceReconcilerOptions) {
    this.#options = options;
    this.#impersonation = new ImpersonationCache(options);
  }

  wake(): void {
    // Only a suspension, turning off, or the end of either affects fences.
    const { current, suspendedNamespaces } = this.#options.stops;
    if (current() !== this.#disabledBy || suspendedNamespaces?.() !== this.#suspendedNamespaces)
      this.#loop?.wake();
  }

  async run(term: Term): Promise<void> {
    const { logger, sleep, synced } = this.#options;
    await Promise.race([synced, untilAborted(term.signal)]);
    this.#loop = new Loop({
      check: () => this.#check(term),
      onError: (error, retryInMs) =>
        logger.warn({ reason: messageOf(error), retryInMs }, 'fences not written'),
      // Wait at least the usual interval: each pass lists three kinds in the whole cluster, which would burden an API server in trouble.
      retryAfterMs: (error) => (isTransientError(error) ? Math.max(tickMs, error.retryAfterMs) : 0),
      sleep,
    });
    await this.#loop.run(term.signal);
  }

  async #check(term: Term): Promise<number> {
    const { client, clock, isUnlimited = () => false } = this.#options;
    this.#disabledBy = this.#options.stops.current();
    this.#suspendedNamespaces = this.#options.stops.suspendedNamespaces?.();
    const startedAt = clock.monotonicMs();
    const byNamespace = await listFences(client, isUnlimited, term.signal);
    const listMs = clock.monotonicMs() - startedAt;
    // The pause grows only if the list was slow twice in a row, as it is with a tenant's large fences. A single slow list may have waited
    // out an outage, and new fences must not then wait four times as long.
    const usualListMs = Math.min(listMs, this.#lastListMs);
    this.#lastListMs = listMs;
    const unclaimed = await this.#managedObjects(term.signal);
    const all = [...byNamespace.values()].flat();
    const versions = all.flatMap((listed) =>
      isFence(listed.content) ? listed.content : storedVersionsOf(unclaimed.get(fencePolicyName(listed))),
    );
    const served = await readServedResources(client, versions, term.signal);
    for (const [namespace, ofNamespace] of byNamespace) {
      const quota = isUnlimited(namespace) ? null : new FenceQuota(served);
      const fences = ofNamespace.flatMap(({ content }) => (isFence(content) ? content : []));
      const pass = { term, unclaimed, served, fences };
      for (const listed of ofNamespace)
        await this.#writeStatus(listed, await this.#reconcileFence(listed, quota, pass), term);
    }
    for (const object of [...unclaimed.values()].flat()) await this.#remove(object, term);
    return Math.max(tickMs, restFactor * usualListMs);
  }

  async #managedObjects(signal: AbortSignal): Promise<Pass['unclaimed']> {
    const { client } = this.#options;
    const labelSelector = `${keptBy}=lockwarden`;
    const bindings = await list(client, { ...admissionPolicyBindings, labelSelector }, signal);
    const policies = await list(client, { ...admissionPolicies, labelSelector }, signal);
    // The items of a list response have no `kind`.
    const found: readonly AdmissionObject[] = [
      ...bindings.map((each) => ({ ...each, kind: 'ValidatingAdmissionPolicyBinding' })),
      ...policies.map((each) => ({ ...each, kind: 'ValidatingAdmissionPolicy' })),
    ];
    return Map.groupBy(found, (object) =>
      isAdmissionPolicy(object) ? metadataNameOf(object) : (object.spec?.policyName ?? ''),
    );
  }

  /** Writes the objects of one fence, and takes those that it needs out of `unclaimed`. */
  async #reconcileFence(listed: ListedFence, quota: FenceQuota | null, pass: Pass): Promise<ReadyCondition> {
    const { content, namespace } = listed;
    const policyName = fencePolicyName(listed);
    const stored = pass.unclaimed.get(policyName) ?? [];
    const addToQuota = (fence: LockFence): string | null => quota?.add(fence) ?? null;
    const limit = isFence(content) ? addToQuota(content) : null;
    if (limit !== null) return overQuotaCondition(namespace, limit);
    const ready = isFence(content) ? await this.#enforce(content, pass) : content;
    // After a mistake, the previous policy stays in force, and so counts against the quota.
    const isMistake = ready.reason === 'Invalid' || ready.reason === 'Refused';
    if (isMistake && storedVersionsOf(stored).every((fence) => addToQuota(fence) === null))
      pass.unclaimed.delete(policyName);
    return ready;
  }

  async #enforce(fence: LockFence, { term, served, fences, unclaimed }: Pass): Promise<ReadyCondition> {
    const stored = new Map(
      unclaimed.get(fencePolicyName(fence))?.map((object) => [kindSlashNameOf(object), object]),
    );
    const leases = await this.#options.leaseFactsOf?.(fence, term.signal);
    // Keep a renew time that the stored policy already treats as expired. It is harmless once the lock has been renewed, and a new leader
    // may not know the lock's state yet.
    const expiredRenewal =
      leases?.holder?.expiredRenewal ?? storedVersionsOf([...stored.values()])[0]?.expiredRenewal;
    const desired = this.#desired(fence, expiredRenewal);
    try {
      for (const object of desired)
        if (!stored.has(kindSlashNameOf(object)) && (await this.#isAppliedByHand(object, term)))
          return notReadyCondition(
            'AppliedByHand',
            `${kindSlashNameOf(object)} was applied by hand, and stays as it is. Delete it, or give this LockFence another name`,
          );
      for (const object of desired) {
        const found = stored.get(kindSlashNameOf(object));
        if (found === undefined || specDrift(found, withoutForeignLabels(found, object)).length > 0)
          await this.#write(object, term);
        stored.delete(kindSlashNameOf(object));
      }
      unclaimed.set(fencePolicyName(fence), [...stored.values()]);
      if (this.#disabledBy !== null)
        return notReadyCondition(this.#disabledBy, disabledMessages[this.#disabledBy]);
      if (this.#suspendedNamespaces?.has(fence.namespace))
        return notReadyCondition('Suspended', 'its namespace is suspended, so the fence rejects nothing');
      const { lacksNamespace } = this.#options;
      const mayImpersonate = await this.#impersonation.mayImpersonate(fence, term.signal);
      const facts = { served, fences, lacksNamespace, mayImpersonate, holder: null, ...leases };
      return readyConditionOf({ ...fence, expiredRenewal }, facts, leases?.holder !== null);
    } catch (error) {
      // One rejected fence must not keep the others from being reconciled.
      if (!isKubeError(error, 'invalid', 'forbidden')) throw error;
      return notReadyCondition('Refused', error.message);
    }
  }

  #desired(fence: LockFence, expiredRenewal: string | undefined): readonly AdmissionObject[] {
    const { stops } = this.#options;
    const enforced: LockFence = this.#disabledBy === 'TurnedOff' ? { ...fence, enforcement: 'Audit' } : fence;
    return fenceObjects(enforced, stops.namespace, expiredRenewal).map(withLabel);
  }

  async #isAppliedByHand(object: AdmissionObject, { signal }: Term): Promise<boolean> {
    const found = await get(this.#options.client, admissionObjectPlaceOf(object), { signal });
    return found !== null && !isManaged(found);
  }

  async #write(desired: AdmissionObject, term: Term): Promise<void> {
    const result = await this.#objectOf(desired).keep(desired, {
      ...leaderWriteOptions(term),
      mayCreate: true,
    });
    if (result.kind === 'missing' && result.rejection !== null) throw result.rejection;
    this.#options.logger.info({ object: kindSlashNameOf(desired) }, 'fence written');
  }

  async #remove(object: AdmissionObject, term: Term): Promise<void> {
    term.guard();
    await this.#objectOf(object).remove(isManaged, term.signal);
    this.#options.logger.info({ object: kindSlashNameOf(object) }, 'fence removed');
  }

  #objectOf(object: AdmissionObject): ObjectReconciler<AdmissionObject> {
    const { client, clock } = this.#options;
    // An object without lockwarden's label is never overwritten: somebody may have applied one of this name since the list.
    const drift = (stored: AdmissionObject, desired: AdmissionObject): readonly string[] =>
      isManaged(stored) ? specDrift(stored, desired) : [];
    return new ObjectReconciler({ client, clock, place: admissionObjectPlaceOf(object), drift });
  }

  /** Writes a fence's status if it has changed. `ofContent` is the condition of the version that this pass has tried to enforce. */
  async #writeStatus(listed: ListedFence, ofContent: ReadyCondition, term: Term): Promise<void> {
    const { client, nowMs, logger } = this.#options;
    const { namespace, name, status, fallback, generation: observedGeneration } = listed;
    const ready = fallback ? lastValidCondition(fallback.invalid, fallback.generation, ofContent) : ofContent;
    const lastValid = unsavedVersionOf(listed, ofContent);
    const before = status.conditions?.[0];
    const isSame =
      before?.status === ready.status && before.reason === ready.reason && before.message === ready.message;
    const now = nowMs();
    const isWritten = isSame && status.observedGeneration === observedGeneration;
    if ((isWritten && lastValid === undefined) || now === null) return;
    const fields = { fence: `${namespace}/${name}`, reason: ready.message };
    if (!isWritten && ready.status === 'False' && ready.reason !== this.#disabledBy)
      logger.warn(fields, unwrittenReasons.includes(ready.reason) ? 'fence not written' : 'fence has a gap');
    const lastTransitionTime =
      before?.status === ready.status ? before.lastTransitionTime : formatMetaV1Time(now);
    const conditions = [{ type: 'Ready', ...ready, observedGeneration, lastTransitionTime }];
    term.guard();
    const place = { ...lockFenceResource, namespace, name, subresource: 'status' };
    // A LockFence that was deleted meanwhile must not stop the others.
    await patch(client, place, {
      status: { observedGeneration, conditions, lastValid },
    }).catch(nullOnErrorKind('not-found'));
  }
}

/** The version whose admission policy is stored, if `status.lastValid` does not have it yet. */
function unsavedVersionOf(listed: ListedFence, ofContent: ReadyCondition): FenceStatus['lastValid'] {
  const { content, fallback, savedGeneration } = listed;
  const generation = fallback?.generation ?? listed.generation ?? 0;
  const isInForce = isFence(content) && !unwrittenReasons.includes(ofContent.reason);
  if (!isInForce || generation === savedGeneration) return undefined;
  return { generation, spec: JSON.stringify({ ...content, name: undefined, namespace: undefined }) };
}

function withLabel(object: AdmissionObject): AdmissionObject {
  const labels = { ...object.metadata?.labels, [keptBy]: 'lockwarden' };
  return { ...object, metadata: { ...object.metadata, labels } };
}

function isManaged(object: AdmissionObject): boolean {
  return object.metadata?.labels?.[keptBy] === 'lockwarden';
}

function storedVersionsOf(objects: readonly AdmissionObject[] = []): readonly InstalledFence[] {
  return installedFences(objects.filter(isAdmissionPolicy), objects.filter(isBinding));
}
