/** Reads the webhooks, pods and Events that show an election to be at risk. A read that fails becomes a caveat, never an all-clear. */
import { KubeError } from '../../../../api-server/errors.ts';
import { readPodNamed } from '../../../../api-server/pod-reports.ts';
import { apiVersion } from '../../../../enforcement/cel/admission-objects.ts';
import { configurationName } from '../../../../enforcement/cel/webhook-configuration.ts';
import { describeLock } from '../../../../core/lock.ts';
import { promisedAt } from '../../../../core/stamps.ts';
import type { Interval } from '../../../../core/time.ts';
import { graceMs } from '../../../../reports/diagnosis/classify.ts';
import { mayElect } from '../../../../reports/diagnosis/elections.ts';
import { holderAt, holderOf } from '../pods/holder.ts';
import type { Hazards } from '../../../history/lock-findings.ts';
import type { LockHistory } from '../../../history/lock-history.ts';
import type { LockStore } from '../../../history/lock-store.ts';
import { webhookHazard, type ForeignWebhook } from './other-webhooks.ts';
import {
  idleCandidates,
  isSuccessor,
  stuckRollout,
  type ReadReplica,
  type Replica,
  type Workloads,
} from '../pods/workloads.ts';
import type { PodIndex } from '../pods/pod-index.ts';
import { isObject, listAt, textAt } from '../../../../core/locks/json.ts';
import type { PolicyStore } from '../../../../policy/store.ts';
import { counted } from '../../../../text/print/words.ts';
import { getObject, listEach, type ClusterScope } from '../read.ts';
import { readLockEvents, type LockEvents } from './lock-events.ts';

export interface HazardSources {
  readonly scope: ClusterScope;
  readonly locks: LockStore;
  readonly store: PolicyStore;
  /** Not null if `store` may lack the labels of namespaces. */
  readonly policyDoubt: string | null;
  readonly pods: PodIndex;
  /** Null if pods could not be listed. `HolderPods` reports that. */
  readonly workloads: Workloads | null;
}

export interface FoundHazards {
  readonly byLock: ReadonlyMap<string, Hazards>;
  /** Sentences about the findings that were not checked. */
  readonly caveats: readonly string[];
  /** Clauses about what no request can show, whatever the user may read. */
  readonly blindSpots: readonly string[];
}

/** client-go's default, for a free lock whose holder was never seen. */
const usualLeaseMs = 15_000;
/** The lease that client-go, the Java clients and `lockwarden release` leave in a released lock. A mutex usually keeps its own. */
const releasedLeaseMs = 1_000;
/** LIMIT: one small request each, for pods that are already suspect. */
const podReadsMax = 200;

/** SOURCE: https://github.com/kubernetes/kubernetes/blob/v1.37.0/pkg/features/kube_features.go (ManifestBasedAdmissionControlConfig) */
const webhooksFromFilesMinor = 37;

export function readHazards(sources: HazardSources): Promise<FoundHazards> {
  return new HazardReader(sources).read();
}

class HazardReader {
  readonly #sources: HazardSources;
  readonly #now: Interval | null;
  readonly #nowMs: number;
  readonly #caveats = new Set<string>();
  #podReads = 0;
  #unknownHolders = 0;

  constructor(sources: HazardSources) {
    const { clock } = sources.scope;
    this.#sources = sources;
    this.#now = sources.locks.serverTimeAt(clock.monotonicMs());
    this.#nowMs = this.#now?.min ?? clock.wallMs();
  }

  async read(): Promise<FoundHazards> {
    const { scope, locks, workloads } = this.#sources;
    const byLock = new Map<string, Hazards>();
    const elections = [...locks.all()].filter(
      ({ lock, record }) => record !== null && mayElect(lock, scope.ownNamespace),
    );
    if (elections.length === 0) return { byLock, caveats: [], blindSpots: [] };
    const webhooks = await this.#attempt('other webhooks were not checked', this.#readWebhooks());
    const events = await this.#attempt('earlier near misses were not checked', readLockEvents(scope));
    const unchecked = 'stuck rollouts and idle candidates were not checked';
    for (const history of elections) {
      const key = describeLock(history.lock);
      const webhook = webhooks && this.#webhookHazard(history, webhooks);
      const nearMiss = events?.nearMisses.get(key);
      const ofPods = workloads && (await this.#attempt(unchecked, this.#ofPods(history, workloads, events)));
      byLock.set(key, {
        ...(webhook !== null && { webhook }),
        ...(nearMiss !== undefined && { 'near-miss': nearMiss }),
        ...ofPods,
      });
    }
    if (this.#unknownHolders > 0)
      this.#caveats.add(
        `idle candidates were not checked for ${counted(this.#unknownHolders, 'released lock')}, because the last holder’s pod is not known`,
      );
    return { byLock, caveats: [...this.#caveats], blindSpots: await this.#blindSpots() };
  }

  async #blindSpots(): Promise<readonly string[]> {
    const version = await getObject(this.#sources.scope.client, '/version').catch((error: unknown) => {
      if (error instanceof KubeError) return null;
      throw error;
    });
    // Providers append to it, as in `37+`. An API server that does not say its version may be a new one.
    const isOlder = Number.parseInt(textAt(version, 'minor')) < webhooksFromFilesMinor;
    return isOlder
      ? []
      : ['webhooks that the API server loads from files, because the API does not list them'];
  }

  /** Null if the read fails. These findings are extras, and must not keep the locks from being shown. */
  async #attempt<T>(consequence: string, read: Promise<T>): Promise<T | null> {
    try {
      return await read;
    } catch (error) {
      if (!(error instanceof KubeError)) throw error;
      if (![...this.#caveats].some((each) => each.startsWith(consequence)))
        this.#caveats.add(`${consequence}: ${error.message}`);
      return null;
    }
  }

  async #readWebhooks(): Promise<readonly ForeignWebhook[]> {
    const webhooks: ForeignWebhook[] = [];
    for (const type of ['validating', 'mutating']) {
      const path = `/apis/${apiVersion}/${type}webhookconfigurations`;
      await listEach(this.#sources.scope.client, { path }, ({ name, object }) => {
        if (type === 'validating' && name === configurationName) return;
        const configuration = `${type}webhookconfiguration/${name}`;
        for (const entry of listAt(object, 'webhooks').filter(isObject))
          webhooks.push({ configuration, entry });
      });
    }
    return webhooks;
  }

  #webhookHazard(history: LockHistory, webhooks: readonly ForeignWebhook[]): string | null {
    const { store, policyDoubt } = this.#sources;
    const { lock, last } = history;
    const namespaceLabels = policyDoubt === null ? store.labelsOf(lock.namespace) : null;
    const leaseMs = leaseMsOf(history);
    return last && webhookHazard(webhooks, { lock, object: last.object, leaseMs, namespaceLabels });
  }

  async #ofPods(history: LockHistory, workloads: Workloads, events: LockEvents | null): Promise<Hazards> {
    const isHeld = history.record?.holder != null;
    const message = await (isHeld
      ? this.#stuckRollout(history, workloads)
      : this.#idleCandidates(history, workloads, events));
    return message === null ? {} : { [isHeld ? 'stuck-rollout' : 'no-candidate']: message };
  }

  async #stuckRollout(history: LockHistory, workloads: Workloads): Promise<string | null> {
    const holder = holderOf(history, this.#now);
    const pod = holder && this.#sources.pods.resolve(holder);
    if (pod === null) return null;
    const replicas = workloads.around(pod.namespace, pod.name);
    const [first] = replicas;
    if (first?.name !== pod.name || !replicas.some((each) => isSuccessor(each, first))) return null;
    const [leader, ...others] = await this.#readPods(pod.namespace, replicas);
    return leader?.name === pod.name ? stuckRollout(leader, others, this.#nowMs) : null;
  }

  async #idleCandidates(
    history: LockHistory,
    workloads: Workloads,
    events: LockEvents | null,
  ): Promise<string | null> {
    const { lock, last, record, lastHeld, memory } = history;
    const releasedMs = last && promisedAt(last.state);
    const times = { graceMs: graceMs(leaseMsOf(history)), nowMs: this.#nowMs };
    if (releasedMs === null || record?.leaseDurationMs !== releasedLeaseMs) return null;
    if (times.nowMs - releasedMs < times.graceMs) return null;
    const judged = memory.known.asserted.findLast(({ uid }) => uid === last?.state.uid);
    const holder = lastHeld?.record.holder ?? events?.lastLeaders.get(describeLock(lock)) ?? null;
    const pod =
      judged?.pod ??
      (holder === null ? null : this.#sources.pods.resolve(holderAt(history, holder, releasedMs, this.#now)));
    if (pod === null) {
      this.#unknownHolders += 1;
      return null;
    }
    const replicas = await this.#readPods(pod.namespace, workloads.around(pod.namespace, pod.name));
    return idleCandidates(replicas, { ...times, releasedMs });
  }

  async #readPods(namespace: string, replicas: readonly Replica[]): Promise<readonly ReadReplica[]> {
    if (this.#podReads + replicas.length > podReadsMax) {
      this.#caveats.add(
        'some workloads were not checked for stuck rollouts and idle candidates: they have too many pods',
      );
      return [];
    }
    this.#podReads += replicas.length;
    const read: ReadReplica[] = [];
    for (const replica of replicas) {
      const pod = await readPodNamed(this.#sources.scope.client, { namespace, name: replica.name });
      if (pod !== null && textAt(pod, 'metadata', 'deletionTimestamp') === '') read.push({ ...replica, pod });
    }
    return read;
  }
}

function leaseMsOf({ lastHeld }: LockHistory): number {
  return lastHeld?.record.leaseDurationMs ?? usualLeaseMs;
}
