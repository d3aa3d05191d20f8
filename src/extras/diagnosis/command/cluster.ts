/** Reads the evidence for `diagnose` from a cluster: locks, Events, pods, nodes and logs. RBAC denials become warnings. */
import type { Pod } from '../../../kube-client/objects.ts';
import { get } from '../../../kube-client/requests.ts';
import { labelsOf } from '../../../kube-client/resource.ts';
import { namespaces } from '../../../kube-client/resources.ts';
import type { Labels } from '../../../policy/selector.ts';
import { isMarkedAsTest } from '../../../policy/test-namespaces.ts';
import { parseLockRef, describeLock, type LockRef } from '../../../core/lock.ts';
import { lastRenewalStamp } from '../../../core/time/stamps.ts';
import { withoutExpiredMarks } from '../../../webhook/policies/test-marks.ts';
import { readCurrentLockouts } from '../../../inspect/cluster/reading/lockouts.ts';
import { addLockEvidence } from '../../diagnosis/evidence/elections.ts';
import { isCandidateFact, type DiagnosisEvidence } from '../../diagnosis/evidence/evidence.ts';
import { addLossEvidence } from '../../diagnosis/incidents/incident-record.ts';
import type { LockLossIncident } from '../../diagnosis/incidents/incident.ts';
import { KnownPods, withPodsCorrected } from '../../diagnosis/evidence/known-pods.ts';
import { isLockNameIncomplete, withLocksCompleted } from '../../diagnosis/evidence/lock-names.ts';
import { toObservedLockout } from '../lockouts/incidents.ts';
import { mergeLosses } from '../../diagnosis/evidence/merge.ts';
import { factsFromNodeLease } from '../../diagnosis/evidence/pod-facts.ts';
import type { PodWithWorkload, WorkloadObject } from '../../diagnosis/remedies/deployed.ts';
import { addRestartLosses } from '../findings/restarts.ts';
import { brokenRecordIncident, durationlessIncidents } from './stuck-locks.ts';
import { withUnseen, type TimeCoverage } from '../../../features/summary/coverage.ts';
import type { LockHistory } from '../../../inspect/locks/lock-history.ts';
import type { LockHistoryStore } from '../../../inspect/locks/lock-store.ts';
import { recordClockSkew } from '../../../inspect/cluster/snapshot/clocks.ts';
import { heartbeatLocation, readIfPermitted } from '../../../inspect/cluster/reading/installation.ts';
import { describeUnreadData, demandUnknownMessage } from '../../../inspect/cluster/snapshot/limits.ts';
import { LockLoader } from '../../../inspect/cluster/reading/lock-loader.ts';
import { namedHolderClues } from '../../../inspect/cluster/reading/holder-pods.ts';
import type { HolderPodClues } from '../../../inspect/cluster/snapshot/pods/holder.ts';
import { addCandidateFacts } from '../findings/workload-facts.ts';
import {
  warningIfForbidden,
  listReplicaPods,
  readNodeLease,
  type ReadScope,
} from '../../../inspect/cluster/reading/read.ts';
import type { ClusterReader } from '../../../inspect/cluster/reading/cluster-reader.ts';
import { addReleasers } from '../findings/brief-diagnosis.ts';
import { readStoredLockLosses } from '../../../inspect/logs/summary.ts';
import type { LoggedEvidence } from './log-evidence.ts';
import type { AllowedDeletion } from './deleters.ts';
import { forEachConcurrently } from './for-each.ts';
import { likelyCandidatesFirst, sketchPod } from './likely-pods.ts';
import { holdersInNamespace, listLeasesElsewhere } from './locks-elsewhere.ts';
import { NamespaceReader } from './namespaces.ts';
import { PodLogSearch } from './pod-logs.ts';
import { readWorkloadOfPod } from './workloads.ts';
import { dropUntiedLogs } from './log-ties.ts';
import { leasesOnlyComponent } from '../../../policy/leases-only.ts';
import { foundOrNull } from '../../../inspect/cluster/snapshot/object-read.ts';
import { nullOnKubeError } from '../../../kube-client/errors.ts';
import { mayBeElectionLock } from '../../../policy/election-locks.ts';
import type { LockLoss } from '../../../symptoms/loss.ts';

/** Which locks to diagnose in a cluster, and how far back. */
export interface ClusterQuestion extends ReadScope {
  readonly isWanted: (lock: string) => boolean;
  /** Whether the user has named a single lock. */
  readonly isNamed: boolean;
  readonly sinceAgoMs: number;
}

/** LIMIT: the node and workload are read for at most this many pods that have lost a lock, because each costs two requests. */
const podsMax = 100;
/**
 * LIMIT: a ConfigMap or Endpoints lock counts as left behind if the Lease of the same name was renewed this much later. A client that still
 * uses both locks writes them within a moment of each other.
 */
const leftBehindMs = 5_000;

const olderLocksUnwatched = `lockwarden has no record of the ConfigMap and Endpoints locks for the time in which the component ${leasesOnlyComponent} was installed`;

/** Adds what a cluster shows about lost locks to the evidence, and keeps what it has read for the rest of the report. */
export class ClusterEvidenceReader {
  readonly caveats: string[] = [];
  readonly logs: PodLogSearch;
  /** The periods in which lockwarden's logs and stored records would show every loss. Null until they are read. */
  coverage: TimeCoverage | null = null;
  /** The API server's time when the locks were listed. */
  nowMs = 0;
  /** The present holder of each diagnosed lock; null for a free one. */
  readonly holders = new Map<string, string | null>();
  /** The lease duration of each diagnosed lock; null if it has none. */
  readonly leasesMs = new Map<string, number | null>();
  /** The outages that a lock's present state shows without any log, such as a broken leader annotation. */
  readonly stuck: LockLossIncident[] = [];
  /** All loaded locks, not only the diagnosed ones, with what the replicas have recorded. */
  readonly locks: LockHistoryStore;
  /** All pods of each namespace that has a diagnosed lock or a candidate, by `NAMESPACE/NAME`. */
  readonly pods: ReadonlyMap<string, Pod>;
  readonly reading: ClusterReader;
  readonly loader: LockLoader;
  /** The holder's pod of each diagnosed lock, as `NAMESPACE/NAME`; null if it is free or the pod is not known. */
  readonly presentPods = new Map<string, string | null>();
  /** The locks in other namespaces that pods of the diagnosed namespace hold, or have held. */
  readonly #elsewhere = new Set<string>();
  #searchesOtherNamespaces = false;
  /** The labels of lockwarden's namespace, which mark the namespaces of policy tests. Read only for `-A`. */
  #ownLabels: Labels = {};
  readonly #namespaces: NamespaceReader;
  readonly #workloads = new Map<Pod, WorkloadObject | null>();
  /** The consequences of denied reads that a caveat already names. */
  readonly #warnedOf = new Set<string>();
  readonly #question: ClusterQuestion;
  readonly #evidence: LoggedEvidence;
  /** Whether lockwarden has any pod. Null if the user may not list its pods. */
  #hasReplicas: boolean | null = null;

  constructor(question: ClusterQuestion, reading: ClusterReader, evidence: DiagnosisEvidence) {
    this.#question = question;
    this.reading = reading;
    this.#evidence = evidence;
    this.loader = new LockLoader(reading);
    this.locks = this.loader.locks;
    this.#namespaces = new NamespaceReader(question.client, evidence);
    this.pods = this.#namespaces.pods;
    this.logs = new PodLogSearch(question, evidence);
  }

  /**
   * Reads the locks, and then the logs, pods, Events and nodes that may explain their losses.
   *
   * @throws KubeError if no kind of lock can be listed
   */
  async read(): Promise<void> {
    await this.#readLocks();
    this.#evidence.findPod = this.loader.pods.finder(this.locks, this.loader.now());
    await this.#findPods(this.loader.holders());
    addReleasers(this.#evidence, this.loader, this.holders);
    await this.#warnIfForbidden(
      'lockwarden’s log was not read, so only its summary and its Events of the last hour count',
      this.#readOwnLogs(),
    );
    await this.#readSummary();
    await this.#readLockouts();
    await this.#findPods(this.#earlierHolders());
    await this.#readFormerHolders();
    await this.#searchLogs();
    this.caveats.push(...(await dropUntiedLogs(this.#evidence, this)));
    this.#includeMentioned();
    this.#notePresentPods();
    await this.#warnIfForbidden('whether nodes report is not known', this.#readNodes());
    addRestartLosses(this.#evidence, this.holders, this.pods, (lock) => this.presentPods.get(lock) ?? null);
    await this.#warnIfForbidden('remedies have no command for the workload', this.#readWorkloads());
    const demand = addCandidateFacts(this.#evidence.facts, this.reading, this.loader, this.losses());
    await this.#warnIfForbidden(demandUnknownMessage, demand);
    for (const [lock, found] of this.loader.durationless.found)
      if (this.holders.has(lock))
        this.stuck.push(...durationlessIncidents(found, this.#evidence.facts, this.nowMs));
  }

  /** The deletions of held locks that Events show. A lock that is still gone was cleaned up, so it is left out. */
  deletions(): readonly AllowedDeletion[] {
    return this.#namespaces.deletions.filter(({ lock }) => this.holders.has(lock));
  }

  hasListedPods(namespace: string): boolean {
    return this.#namespaces.hasListed(namespace);
  }

  /** Whether the user asked about the lock, or pods of the diagnosed namespace use it in another one. */
  covers(lock: string): boolean {
    if (isMarkedAsTest(lock.split('/')[1] ?? '', this.#ownLabels)) return false;
    return this.#question.isWanted(lock) || this.#elsewhere.has(lock);
  }

  /** The pod that lost the lock or, if that is gone, the present holder's. */
  candidateOf(loss: LockLoss): PodWithWorkload | null {
    const pod = this.#podOf(loss);
    return pod === undefined ? null : { pod, workload: this.#workloads.get(pod) ?? null };
  }

  #podOf({ lock, pod }: LockLoss): Pod | undefined {
    return this.pods.get(pod ?? '') ?? this.pods.get(this.presentPods.get(lock) ?? '');
  }

  async #readWorkloads(): Promise<void> {
    const faults = this.losses().filter(({ ending }) => ending !== 'released');
    const pods = new Set(faults.map((loss) => this.#podOf(loss)).filter((pod) => pod !== undefined));
    await forEachConcurrently([...pods].slice(0, podsMax), async (pod) =>
      this.#workloads.set(pod, await readWorkloadOfPod(this.#question.client, pod)),
    );
  }

  async #warnIfForbidden(consequence: string, read: Promise<unknown>): Promise<void> {
    const caveats = await warningIfForbidden(consequence, read);
    if (caveats.length === 0 || this.#warnedOf.has(consequence)) return;
    this.#warnedOf.add(consequence);
    this.caveats.push(...caveats);
  }

  async #readLocks(): Promise<void> {
    const { namespace, ownNamespace, isNamed } = this.#question;
    const { reading, loader, locks } = this;
    const error = await loader.list(reading);
    if (error !== null) throw error;
    recordClockSkew(
      locks,
      foundOrNull(await readIfPermitted(reading.client, heartbeatLocation(ownNamespace))),
      reading.time(),
    );
    this.nowMs = loader.now().min;
    if (namespace === null) {
      const own = await nullOnKubeError(get(reading.client, { ...namespaces, name: ownNamespace }));
      this.#ownLabels = withoutExpiredMarks(labelsOf(own ?? {}), this.nowMs);
    }
    for (const history of locks.all()) if (this.#isDiagnosed(history.lock)) this.#addLock(history);
    const isNamedLockFound = isNamed && this.holders.size > 0;
    this.#searchesOtherNamespaces = namespace !== null && !isNamedLockFound;
    if (this.#searchesOtherNamespaces && !loader.unlisted.includes('Lease'))
      await listLeasesElsewhere(reading, locks);
    await this.#readSharedFacts();
    await loader.addDurationless(reading);
    for (const [key, { lock, holders }] of loader.durationless.found)
      if (this.#isDiagnosed(lock)) this.holders.set(key, holders[0]?.identity ?? null);
    this.caveats.push(...reading.takeLimits().map(describeUnreadData));
  }

  #isDiagnosed(lock: LockRef): boolean {
    return mayBeElectionLock(lock, this.#question.ownNamespace) && this.covers(describeLock(lock));
  }

  #addLock({ lock, last, record }: LockHistory): void {
    if (last === null) return;
    this.holders.set(describeLock(lock), record?.holder ?? null);
    this.leasesMs.set(describeLock(lock), record?.leaseDurationMs ?? null);
    addLockEvidence(this.#evidence, lock, last.state, this.nowMs);
    const broken = brokenRecordIncident(lock, last, this.nowMs);
    // If the Lease of the same name was renewed later, the program has migrated to it, and the broken lock is only left behind.
    const renewedMs = this.locks.get({ ...lock, kind: 'Lease' })?.record?.renewTime?.at ?? 0;
    if (broken !== null && renewedMs <= Date.parse(broken.time) + leftBehindMs) this.stuck.push(broken);
  }

  async #readSharedFacts(): Promise<void> {
    // The shared facts say which pod acquired which lock. Warn that they are unreadable only if a diagnosed Lease has no duration, which is
    // rare. For most other locks, the identity names the pod.
    const isNeeded = [...this.locks.all()].some(
      ({ lock, record }) =>
        lock.kind === 'Lease' &&
        record?.holder != null &&
        record.leaseDurationMs === null &&
        this.#isDiagnosed(lock),
    );
    const read = this.loader.addFacts(this.reading);
    await (isNeeded
      ? this.reading.attempt('which pods hold Leases without a duration is not known', read)
      : nullOnKubeError(read));
  }

  async #readOwnLogs(): Promise<void> {
    const { client, ownNamespace } = this.#question;
    const replicas = await listReplicaPods(client, ownNamespace);
    this.#hasReplicas = replicas.length > 0;
    await this.logs.readReplicas(replicas.map(sketchPod), this.nowMs);
  }

  /** Reads which candidates lockwarden keeps rejecting. A failure is ignored, because the candidates' logs show that too. */
  async #readLockouts(): Promise<void> {
    for (const each of (await nullOnKubeError(readCurrentLockouts(this.reading, this.nowMs))) ?? [])
      (this.#evidence.lockouts ??= []).push(toObservedLockout(each, null));
  }

  /** Whether lockwarden keeps rejecting the candidates of the lock. */
  isLockedOut(lock: string): boolean {
    return this.#evidence.lockouts?.some((each) => each.lock === lock) === true;
  }

  /** The API server's stamp of the lock's last renewal. Null if the lock has no holder, or no such stamp. */
  renewedMsOf(lock: string): number | null {
    const { last, record } = this.locks.get(parseLockRef(lock)) ?? {};
    return last == null || record?.holder == null ? null : lastRenewalStamp(last.state);
  }

  /** Reads the losses that the replicas have stored in a ConfigMap, which outlive their logs. */
  async #readSummary(): Promise<void> {
    const { ownNamespace, sinceAgoMs } = this.#question;
    const { observed, freeings, coverage, leasesOnly, isFound, caveats } = await readStoredLockLosses(
      this.#question,
      {
        fromMs: this.nowMs - sinceAgoMs,
        toMs: this.nowMs,
      },
    );
    for (const each of observed) addLossEvidence(this.#evidence, each);
    (this.#evidence.freeings ??= []).push(...freeings);
    const older = [...this.holders.keys()].filter((lock) => parseLockRef(lock).kind !== 'Lease');
    const isUnwatched = older.length > 0 && leasesOnly.length > 0;
    this.coverage =
      isUnwatched && older.length === this.holders.size ? withUnseen(coverage, leasesOnly) : coverage;
    this.caveats.push(...caveats, ...(isUnwatched ? [olderLocksUnwatched] : []));
    if (this.#hasReplicas === false && !isFound)
      this.caveats.push(
        `no pod of lockwarden runs in ${ownNamespace}. Without its log, only the last term of each lock, the last restart of each container, the logs of existing pods and the Events of the last hour are known`,
      );
  }

  /**
   * Finds the pods of these holders, and reads the pods and Events of the namespaces involved. Also includes a lock of another namespace if
   * its holder runs in the diagnosed one.
   */
  async #findPods(holders: readonly HolderPodClues[]): Promise<void> {
    const { namespace, ownNamespace } = this.#question;
    const asked = holders.filter(({ lock }) => this.#isDiagnosed(lock));
    await this.loader.pods.find(this.reading, asked);
    const others = holders.filter(({ lock }) => this.#mayInclude(lock));
    for (const { lock } of await holdersInNamespace(this.reading, others, this.loader.pods))
      this.#include(lock);
    this.#includeMentioned();
    await this.#readNamespaces([
      namespace ?? ownNamespace,
      ...(namespace === null ? [...this.holders.keys()].map((lock) => parseLockRef(lock).namespace) : []),
      ...asked.flatMap((holder) => this.loader.pods.index.resolve(holder)?.namespace ?? []),
    ]);
    this.#notePresentPods();
  }

  #earlierHolders(): readonly HolderPodClues[] {
    return [...this.#evidence.losses, ...this.#evidence.acquisitions].flatMap(({ lock, holder, atMs }) =>
      holder === null || isLockNameIncomplete(lock)
        ? []
        : namedHolderClues(this.locks, { lock, identity: holder, heldMs: atMs }, this.loader.now()),
    );
  }

  #notePresentPods(): void {
    const pods = new KnownPods(this.#evidence);
    const renewals = new Map(this.loader.holders().map(({ lock, heldMs }) => [describeLock(lock), heldMs]));
    for (const [lock, holder] of this.holders)
      this.presentPods.set(lock, pods.ofHolder({ lock, holder, atMs: renewals.get(lock) ?? this.nowMs }));
  }

  /** Whether a lock matches the query in all but its namespace. It is then diagnosed if a pod of the diagnosed namespace uses it. */
  #mayInclude(lock: LockRef): boolean {
    const { namespace, ownNamespace, isWanted } = this.#question;
    if (
      !this.#searchesOtherNamespaces ||
      this.covers(describeLock(lock)) ||
      !mayBeElectionLock(lock, ownNamespace)
    )
      return false;
    return isWanted(describeLock({ ...lock, namespace: namespace ?? '' }));
  }

  #include(lock: LockRef): void {
    if (!this.#mayInclude(lock)) return;
    this.#elsewhere.add(describeLock(lock));
    const history = this.locks.get(lock);
    if (history?.last == null) return;
    this.#addLock(history);
    this.loader.durationless.saw(lock, history.last.object, { isWhole: true });
  }

  /**
   * Adds the locks of other namespaces that the logs of the diagnosed namespace's pods mention. This finds locks that are free now, that
   * the user may not list, or whose holder's identity names no pod.
   */
  #includeMentioned(): void {
    if (!this.#searchesOtherNamespaces) return;
    const { losses, acquisitions, facts } = withPodsCorrected(withLocksCompleted(this.#evidence));
    for (const { lock, pod } of [...losses, ...acquisitions, ...facts.filter(isCandidateFact)])
      if (!isLockNameIncomplete(lock) && pod?.startsWith(`${this.#question.namespace ?? ''}/`) === true)
        this.#include(parseLockRef(lock));
  }

  async #readPods(namespaces: readonly string[]): Promise<void> {
    await forEachConcurrently(namespaces, (each) =>
      this.#warnIfForbidden('pods were not read', this.#namespaces.readPods(each, this.nowMs)),
    );
  }

  async #readNamespaces(ofPods: readonly string[]): Promise<void> {
    await this.#readPods(ofPods);
    const ofLocks = [...this.#elsewhere].map((lock) => parseLockRef(lock).namespace);
    for (const each of this.#question.namespace === null ? [null] : [...ofPods, ...ofLocks])
      await this.#warnIfForbidden('Events were not read', this.#namespaces.readEvents(each));
  }

  /** The losses of the diagnosed locks in the evidence so far, with duplicates merged. */
  losses(): readonly LockLoss[] {
    return mergeLosses(withPodsCorrected(withLocksCompleted(this.#evidence))).filter(({ lock }) =>
      this.covers(lock),
    );
  }

  #losingPods(): readonly string[] {
    return this.losses().flatMap(({ pod }) => pod ?? []);
  }

  /**
   * Searches the logs of likely candidates. In the diagnosed namespace, any pod may be a candidate. Elsewhere, only the workloads of
   * diagnosed locks are searched.
   */
  async #searchLogs(): Promise<void> {
    const { namespace } = this.#question;
    const { sketches, caveats } = await this.#namespaces.sketchPods(namespace === null);
    const likely = likelyCandidatesFirst(sketches, {
      losers: this.#losingPods(),
      holders: [...this.presentPods.values()].filter((pod) => pod !== null),
      lockNamespaces: [...this.holders.keys()].map((lock) => parseLockRef(lock).namespace),
      unclearNamespaces: [...this.presentPods].flatMap(([lock, pod]) =>
        pod === null && this.holders.get(lock) !== null ? parseLockRef(lock).namespace : [],
      ),
    }).filter((pod) => namespace === null || pod.namespace === namespace || pod.isOfElection);
    await this.logs.search(likely, this.nowMs);
    this.caveats.push(...caveats, ...this.logs.caveats);
    await this.#readPods([...this.logs.electingNamespaces]);
  }

  /** Lists the pods in former holders' namespaces, to see whether their workloads still have pods, or hold a lock there. */
  async #readFormerHolders(): Promise<void> {
    const namespaces = new Set(
      this.#losingPods().flatMap((pod) => (pod.includes('/') ? pod.split('/', 1) : [])),
    );
    const unread = [...namespaces].filter((each) => !this.hasListedPods(each));
    const holders = this.loader.holders().filter(({ lock }) => unread.includes(lock.namespace));
    await this.#readPods(unread);
    await this.loader.pods.find(this.reading, holders);
  }

  async #readNodes(): Promise<void> {
    const { client } = this.#question;
    await forEachConcurrently([...new Set(this.#losingPods())].slice(0, podsMax), async (pod) => {
      const lease = await readNodeLease(client, this.pods.get(pod));
      this.#evidence.facts.push(...factsFromNodeLease(pod, lease, this.nowMs));
    });
  }
}
