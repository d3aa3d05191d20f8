/** The locks of a cluster with their policies and pods, for `locks`, `status` and `ui`. Denied reads become caveats, and the rest is shown. */
import { KubeError, nullIf } from '../../../api-server/errors.ts';
import { requesterOf } from '../../../api-server/holder-requester.ts';
import { configurationPath } from '../../../enforcement/cel/webhook-configuration.ts';
import { resolvePod } from '../../../core/holder-pod.ts';
import { describeLock, type LockRef, type Requester } from '../../../core/lock.ts';
import type { MonotonicMs } from '../../../core/time.ts';
import { mayElect } from '../../../reports/diagnosis/elections.ts';
import { isCamel } from '../../history/client-form.ts';
import { holderOf, holdersIn, type Holder } from './pods/holder.ts';
import type { Hazards } from '../../history/lock-findings.ts';
import type { Diagnosed } from './rows/row-findings.ts';
import { briefOf } from './rows/brief-diagnosis.ts';
import { rowsAt, type LockRow, type RowSources } from './rows/lock-rows.ts';
import { LockStore } from '../../history/lock-store.ts';
import type { Workloads } from './pods/workloads.ts';
import type { PodIndex } from './pods/pod-index.ts';
import type { LeaselessLock } from '../../../core/locks/leaseless-holders.ts';
import { PolicyStore } from '../../../policy/store.ts';
import { readFences, readObject } from './installation.ts';
import { LeaselessLocks } from './leaseless-locks.ts';
import { readSharedIdentities } from './rows/lock-events.ts';
import { listLocks, readFacts } from './locks.ts';
import { readPolicies, type RiskyPolicy } from './policies.ts';
import { caveatIfDenied, type ClusterScope } from './read.ts';
import { readHazards } from './rows/hazards.ts';
import { HolderPods } from './pods/holder-pods.ts';

/** LIMIT: it lists Events, which is too much for every redraw. */
const diagnoseEveryMs = 30_000;
/** LIMIT: each is one request. Further locks get a policy that needs no name. */
const accountsMax = 100;

export class ClusterView implements RowSources {
  readonly scope: ClusterScope;
  readonly ownNamespace: string;
  readonly locks = new LockStore();
  readonly leaselessLocks = new LeaselessLocks();
  accounts: ReadonlyMap<string, Requester> = new Map();
  store: PolicyStore;
  readonly holderPods: HolderPods;
  registered: boolean | null = null;
  /** Why `store` may lack policies or labels; null if all could be read. */
  policyDoubt: string | null = null;
  riskyPolicies: readonly RiskyPolicy[] = [];
  fences: RowSources['fences'] = null;
  diagnosed = new Map<string, Diagnosed>();
  abandoned: ReadonlyMap<string, string> = new Map();
  hazards: ReadonlyMap<string, Hazards> = new Map();
  sharedIdentities: ReadonlyMap<string, string> = new Map();
  /** Sentences about what no request can show. */
  blindSpots: readonly string[] = [];
  #hazardCaveats: readonly string[] = [];
  #sharingCaveats: readonly string[] = [];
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
    this.holderPods = new HolderPods(scope);
  }

  get pods(): PodIndex {
    return this.holderPods.index;
  }

  get workloads(): Workloads | null {
    return this.holderPods.workloads;
  }

  get caveats(): readonly string[] {
    return [...this.#caveats, ...this.#lastingCaveats, ...this.#hazardCaveats, ...this.#sharingCaveats];
  }

  get leaseless(): ReadonlyMap<string, LeaselessLock> {
    return this.leaselessLocks.found;
  }

  holders(): readonly Holder[] {
    return holdersIn(this.locks, this.locks.serverTimeAt(this.listedAt ?? this.scope.clock.monotonicMs()));
  }

  rows(): readonly LockRow[] {
    return rowsAt(this.listedAt ?? this.scope.clock.monotonicMs(), this);
  }

  /** @throws KubeError if no kind of lock can be listed */
  async load(): Promise<void> {
    const caveats = await listLocks(this.scope, this.locks, this.leaselessLocks);
    this.listedAt = this.scope.clock.monotonicMs();
    await this.reloadContext();
    this.#caveats.unshift(...caveats.values());
    if (this.locks.evictions > 0)
      this.#lastingCaveats.push('there are more locks than are looked at: give -n');
    // Pods come after locks, so that the pod of a new holder is already in the list.
    await this.holderPods.find(this.holders());
    this.#lastingCaveats.push(...this.holderPods.caveats);
  }

  /** Reloads the policies, shared facts, fences, webhook registration, and the holders that only their pods tell about. */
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
    this.#caveats = [...policies.caveats, ...factCaveats, ...(await this.#readLeaseless())];
    this.accounts = await this.#readAccounts();
    if (configuration.kind === 'refused')
      this.#caveats.push(`whether lockwarden is registered is not known: ${configuration.why}`);
  }

  /** Finds out why locks have lost their leaders, and which are at risk, unless it has just done so. */
  async diagnose(): Promise<void> {
    const at = this.scope.clock.monotonicMs();
    if (at - this.#diagnosedAt < diagnoseEveryMs) return;
    this.#diagnosedAt = at;
    const { incidents, restarts, abandoned } = await briefOf(this.scope, this.locks, this.holderPods);
    const entries = [...Map.groupBy(incidents, ({ lock }) => lock)].map(
      ([lock, all]): [string, Diagnosed] => [
        lock,
        { open: all.filter(({ ongoing }) => ongoing), restarts: restarts.get(lock) ?? null },
      ],
    );
    this.abandoned = abandoned;
    this.diagnosed = new Map(entries);
    ({
      byLock: this.hazards,
      caveats: this.#hazardCaveats,
      blindSpots: this.blindSpots,
    } = await readHazards(this));
    await this.reloadSharedIdentities();
  }

  /** The part of `diagnose` that tells an abandoned lock from an outage. It makes no request while all locks have leaders. */
  async findAbandoned(): Promise<void> {
    const { scope, locks, holderPods } = this;
    const now = locks.serverTimeAt(scope.clock.monotonicMs());
    const hasVacant = [...locks.all()].some(
      (each) => mayElect(each.lock, scope.ownNamespace) && holderOf(each, now)?.isLive !== true,
    );
    if (hasVacant) this.abandoned = (await briefOf(scope, locks, holderPods)).abandoned;
  }

  /** Reads which identities the replicas report as shared. A read that fails becomes a caveat. */
  async reloadSharedIdentities(): Promise<void> {
    const mayHaveAny = this.registered !== false && this.locks.size > 0;
    try {
      this.sharedIdentities = mayHaveAny ? await readSharedIdentities(this.scope, this.#nowMs()) : new Map();
      this.#sharingCaveats = [];
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      this.sharedIdentities = new Map();
      this.#sharingCaveats = [`shared identities were not checked: ${error.message}`];
    }
  }

  #nowMs(): number {
    const { clock } = this.scope;
    return this.locks.serverTimeAt(clock.monotonicMs())?.min ?? clock.wallMs();
  }

  #readLeaseless(): Promise<readonly string[]> {
    const holderPodOf = (lock: LockRef) => this.locks.get(lock)?.holderPod() ?? null;
    return this.leaselessLocks.read(this.scope, { nowMs: this.#nowMs(), holderPodOf });
  }

  async #readAccounts(): Promise<ReadonlyMap<string, Requester>> {
    const accounts = new Map<string, Requester>();
    for (const history of [...this.locks.all()]
      .filter(({ last }) => isCamel(last?.object))
      .slice(0, accountsMax)) {
      const { lock, record } = history;
      const pod = record?.holder == null ? null : resolvePod(lock, record.holder, history.holderPod());
      const account = pod && (await requesterOf(this.scope.client, pod).catch(nullIf('forbidden')));
      if (account !== null) accounts.set(describeLock(lock), account);
    }
    return accounts;
  }

  async #loadFacts(): Promise<void> {
    const at = this.scope.clock.monotonicMs();
    for (const { lock, facts } of await readFacts(this.scope)) this.locks.applyFacts(lock, facts, at);
  }
}
