/** The locks of a cluster with their policies and pods, for `locks`, `status` and `ui`. Denied reads become caveats, and the rest is shown. */
import type { WatchedResource } from '../../api-server/resource.ts';
import { configurationPath } from '../../cel/webhook-configuration.ts';
import type { MonotonicMs } from '../../core/time.ts';
import type { Diagnosed, Hazards } from '../../history/lock-findings.ts';
import { briefOf } from './brief-diagnosis.ts';
import { rowsAt, type LockRow, type RowSources } from '../../history/lock-rows.ts';
import { LockStore } from '../../history/lock-store.ts';
import type { Workloads } from '../../history/lock-workloads.ts';
import { PodIndex } from '../../history/pods.ts';
import { PolicyStore } from '../../policy/store.ts';
import { readFences, readObject } from './installation.ts';
import { listLocks, readFacts } from './locks.ts';
import { readPolicies, type RiskyPolicy } from './policies.ts';
import { caveatIfDenied, type ClusterScope } from './read.ts';
import { readHazards } from './hazards.ts';
import { caveatIfUnlisted, listRunningPods } from './running-pods.ts';

/** LIMIT: it lists Events, which is too much for every redraw. */
const diagnoseEveryMs = 30_000;

export class ClusterView implements RowSources {
  readonly scope: ClusterScope;
  readonly ownNamespace: string;
  readonly locks = new LockStore();
  store: PolicyStore;
  pods = new PodIndex([]);
  /** The collection that `pods` was listed from; null if RBAC denied that. */
  podResource: WatchedResource | null = null;
  workloads: Workloads | null = null;
  registered: boolean | null = null;
  /** Why `store` may lack policies or labels; null if all could be read. */
  policyDoubt: string | null = null;
  riskyPolicies: readonly RiskyPolicy[] = [];
  fences: RowSources['fences'] = null;
  diagnosed = new Map<string, Diagnosed>();
  hazards: ReadonlyMap<string, Hazards> = new Map();
  #hazardCaveats: readonly string[] = [];
  /** When the locks were listed; null once a watch keeps them up to date. A listed lock must not age during later reads. */
  listedAt: MonotonicMs | null = null;
  #diagnosedAt = -Infinity;
  #caveats: string[] = [];
  /** Limits that remain when the context is reloaded. */
  readonly #lastingCaveats: string[] = [];

  constructor(scope: ClusterScope) {
    this.scope = scope;
    this.ownNamespace = scope.ownNamespace;
    this.store = new PolicyStore(scope.ownNamespace);
  }

  get caveats(): readonly string[] {
    return [...this.#caveats, ...this.#lastingCaveats, ...this.#hazardCaveats];
  }

  rows(): readonly LockRow[] {
    return rowsAt(this.listedAt ?? this.scope.clock.monotonicMs(), this);
  }

  /** @throws KubeError if no kind of lock can be listed */
  async load(): Promise<void> {
    const caveats = await listLocks(this.scope, this.locks);
    this.listedAt = this.scope.clock.monotonicMs();
    await this.reloadContext();
    this.#caveats.unshift(...caveats.values());
    if (this.locks.evictions > 0)
      this.#lastingCaveats.push('there are more locks than are looked at: give -n');
    // Pods come after locks, so that the pod of a new holder is already in the list.
    const pods = this.#listPods(this.scope.namespace);
    this.#lastingCaveats.push(...(await caveatIfUnlisted(pods)));
  }

  /** Reloads the policies, shared facts, fences and webhook registration. */
  async reloadContext(): Promise<void> {
    const { client, namespace, ownNamespace } = this.scope;
    const [policies, factCaveats, configuration, fences] = await Promise.all([
      readPolicies(client, namespace, ownNamespace),
      caveatIfDenied('which pods took locks is not known but from identities', this.#loadFacts()),
      readObject(client, configurationPath),
      readFences(client),
    ]);
    this.store = policies.store;
    this.policyDoubt = policies.caveats[0] ?? null;
    this.riskyPolicies = policies.risky;
    this.fences = fences;
    this.registered = configuration.kind === 'refused' ? null : configuration.kind === 'found';
    this.#caveats = [...policies.caveats, ...factCaveats];
    if (configuration.kind === 'refused')
      this.#caveats.push(`whether lockwarden is registered is not known: ${configuration.why}`);
  }

  /** Finds out why locks have lost their leaders, and which are at risk, unless it has just done so. */
  async diagnose(): Promise<void> {
    const at = this.scope.clock.monotonicMs();
    if (at - this.#diagnosedAt < diagnoseEveryMs) return;
    this.#diagnosedAt = at;
    const { incidents, restarts } = await briefOf(this.scope, this.locks);
    const entries = [...Map.groupBy(incidents, ({ lock }) => lock)].map(
      ([lock, all]): [string, Diagnosed] => [
        lock,
        { open: all.filter(({ ongoing }) => ongoing), restarts: restarts.get(lock) ?? null },
      ],
    );
    this.diagnosed = new Map(entries);
    ({ byLock: this.hazards, caveats: this.#hazardCaveats } = await readHazards(this));
  }

  async #loadFacts(): Promise<void> {
    const at = this.scope.clock.monotonicMs();
    for (const { lock, facts } of await readFacts(this.scope)) this.locks.applyFacts(lock, facts, at);
  }

  async #listPods(namespace: string | null): Promise<void> {
    const { pods, workloads, resource } = await listRunningPods(this.scope.client, namespace);
    this.pods = pods;
    this.workloads = workloads;
    this.podResource = resource;
    // A holder's pod may run in a different namespace from its lock.
    if (namespace !== null && this.rows().some(({ pod }) => pod?.state === 'unknown'))
      await this.#listPods(null);
  }
}
