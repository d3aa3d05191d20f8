/**
 * Checks whether a fence would reject a holder's writes after it has lost its lock. If so, the lock can be released without proof of the
 * holder's death.
 */
import type { KubeClient } from '../../kube-client/client.ts';
import { list } from '../../kube-client/list.ts';
import type { AdmissionPolicyBinding } from '../../kube-client/objects.ts';
import type { Resource } from '../../kube-client/paths.ts';
import { readSamePod } from '../../kube-client/pod-reports.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import { admissionPolicies, admissionPolicyBindings, namespaces } from '../../kube-client/resources.ts';
import type { PodRef } from '../../core/facts.ts';
import type { LockRef } from '../../core/lock.ts';
import {
  fenceLabelSelector,
  installedFences,
  fenceWouldRejectPod,
  type InstalledFence,
} from '../fences/installed.ts';
import { readServedResources } from '../fences/served.ts';
import type { FenceCheckResult } from './plan.ts';

export interface HolderFenceQuery {
  readonly lock: LockRef;
  readonly holder: string;
  readonly pod: PodRef;
  /** Lists the bindings again, instead of using the cached list. */
  readonly isFresh?: boolean;
}

/** The bindings with the action `Deny`, by `NAMESPACE/NAME` of their lock. */
type Bindings = ReadonlyMap<string, readonly AdmissionPolicyBinding[]>;

/** LIMIT: the bindings are listed once in this time, however many renewals are late, and again before a release for missed renewals. */
const bindingsMs = 10_000;

export class HolderFenceChecker {
  readonly #client: KubeClient;
  readonly #clock: MonotonicClock;
  #listed: { readonly until: number; readonly bindings: Promise<Bindings> } | null = null;

  constructor({ client, clock }: { readonly client: KubeClient; readonly clock: MonotonicClock }) {
    this.#client = client;
    this.#clock = clock;
  }

  /**
   * Whether a fence would reject the holder's writes, and if not, why.
   * @throws KubeError
   */
  async of(
    { lock, holder, pod, isFresh = false }: HolderFenceQuery,
    signal: AbortSignal,
  ): Promise<FenceCheckResult> {
    // A fence recognises a pod by its pod-bound token. A pod that lockwarden only found by its name, and never saw write, may use a
    // kubeconfig instead.
    if (pod.isFound === true)
      return unfenced('lockwarden has not seen its pod write, so a fence may miss it');
    const bindings = (await this.#bindings(isFresh)).get(`${lock.namespace}/${lock.name}`) ?? [];
    // A fence applies only to pods in the namespace of its lock.
    if (bindings.length === 0 || pod.namespace !== lock.namespace)
      return unfenced('no fence denies its late writes');
    const names = new Set(bindings.map((binding) => binding.spec?.policyName ?? ''));
    const [object, ...policies] = await Promise.all([
      readSamePod(this.#client, pod, signal),
      ...[...names].map((name) => this.#named(admissionPolicies, name, signal)),
    ]);
    if (object === null) return unfenced('its pod is gone');
    const fences = installedFences(
      policies.filter((policy) => policy !== null),
      bindings,
    );
    const served = await readServedResources(this.#client, fences, signal);
    const writer = {
      name: pod.name,
      serviceAccount: object.spec?.serviceAccountName ?? '',
      identity: holder,
    };
    for (const fence of fences)
      if (fenceWouldRejectPod(fence, writer, served) && (await this.#hasNamespaces(fence, signal)))
        return { rejects: true };
    return unfenced('its fence does not match its pod, or names a resource or namespace that does not exist');
  }

  /** Whether each entry of `writes` covers a namespace that exists. */
  async #hasNamespaces({ namespace: own, writes }: InstalledFence, signal: AbortSignal): Promise<boolean> {
    // The fence's own namespace exists. For each other entry, namespaces are read until one is found.
    let unproven = writes.map((entry) => entry.namespaces ?? [own]).filter((names) => !names.includes(own));
    for (const name of new Set(unproven.flat())) {
      if (!unproven.some((names) => names.includes(name))) continue;
      const found = await this.#named(namespaces, name, signal);
      if (found !== null) unproven = unproven.filter((names) => !names.includes(name));
    }
    return unproven.length === 0;
  }

  #bindings(isFresh: boolean): Promise<Bindings> {
    if (isFresh || this.#listed === null || this.#clock.monotonicMs() >= this.#listed.until) {
      const listed = { until: Infinity, bindings: this.#listBindings() };
      this.#listed = listed;
      // A slow or failed list is cached too, so that an API server in trouble gets no further lists.
      const keep = (): void => void (listed.until = this.#clock.monotonicMs() + bindingsMs);
      listed.bindings.then(keep, keep);
    }
    return this.#listed.bindings;
  }

  async #listBindings(): Promise<Bindings> {
    // No signal: the checks of several locks wait for the list, so none of them may abort it.
    const all = await list(this.#client, {
      ...admissionPolicyBindings,
      labelSelector: fenceLabelSelector,
    });
    return Map.groupBy(
      all.filter(({ spec }) => spec?.validationActions?.includes('Deny')),
      ({ spec }) => `${spec?.paramRef?.namespace ?? ''}/${spec?.paramRef?.name ?? ''}`,
    );
  }

  /** Reads one object by listing it, because lockwarden may list these resources, but not get them. */
  async #named<T>(resource: Resource<T>, name: string, signal: AbortSignal): Promise<T | null> {
    const [found = null] = await list(
      this.#client,
      { ...resource, fieldSelector: `metadata.name=${name}` },
      signal,
    );
    return found;
  }
}

function unfenced(why: string): FenceCheckResult {
  return { rejects: false, why };
}
