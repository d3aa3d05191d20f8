/** Reads evidence from a cluster: locks, Events, pods, nodes and logs. Each denied read becomes a caveat. */
import { KubeError } from '../../api-server/errors.ts';
import { scopedToNamespace } from '../../api-server/resource.ts';
import { describedLock, describeLock, type LockKind, type LockRef } from '../../core/lock.ts';
import { addStored, mayElect } from '../../diagnosis/elections.ts';
import { addEvent } from '../../diagnosis/event-facts.ts';
import type { Evidence, Loss } from '../../diagnosis/evidence.ts';
import type { Incident } from '../../diagnosis/incident.ts';
import { addObserved } from '../../diagnosis/incident-record.ts';
import { withLocksNamed } from '../../diagnosis/lock-names.ts';
import { mergedLosses } from '../../diagnosis/merge.ts';
import { nodeFacts, podFacts, podKey, podOfHolder } from '../../diagnosis/pod-facts.ts';
import type { Candidate, Workload } from '../../diagnosis/remedy/deployed.ts';
import { addRestarts } from '../../diagnosis/restarts.ts';
import { brokenRecordOf, leaselessIncidents } from '../../diagnosis/stuck-locks.ts';
import { LockStore } from '../../history/lock-store.ts';
import { at, listAt, textAt, type JsonObject } from '../../locks/json.ts';
import { counted } from '../../print/words.ts';
import type { Coverage } from '../../records/coverage.ts';
import { LeaselessLocks } from '../cluster/leaseless-locks.ts';
import { listLocks, readFacts } from '../cluster/locks.ts';
import {
  caveatIfDenied,
  listEach,
  listReplicaPods,
  readNodeLease,
  type ClusterScope,
} from '../cluster/read.ts';
import { readKeptIncidents } from '../logs/summary.ts';
import { readLogInto, type Source } from '../logs/log-evidence.ts';
import { readWorkload } from './workloads.ts';

export interface Question extends ClusterScope {
  readonly isWanted: (lock: string) => boolean;
  readonly sinceAgoMs: number;
}

/** LIMIT: reading a log takes a kubelet up to a second. The pods with a sign of trouble come first. */
const [podsMax, readsAtOnce] = [100, 8];
/** LIMIT: a few mebibytes for each container. A leader that gives up says so in its last lines. */
const candidateLinesMax = 20_000;
/** LIMIT: a kubelet finds the beginning of a long log slowly, and one that is gone never answers. */
const logTimeoutMs = 15_000;
/** LIMIT: a client that keeps both locks writes them within a moment of each other. */
const movedMs = 5_000;

export class ClusterEvidence {
  readonly caveats: string[] = [];
  readonly sources: Source[] = [];
  /** The times in which lockwarden's records would show every loss. */
  coverage: Coverage | null = null;
  /** The API server's time. */
  nowMs = 0;
  /** The holder of each lock that is asked about. */
  readonly holders = new Map<string, string | null>();
  readonly leasesMs = new Map<string, number | null>();
  /** The kinds of lock that could not be listed. */
  unlistedKinds: readonly LockKind[] = [];
  /** The incidents that the present state of a lock shows by itself. */
  readonly stuck: Incident[] = [];
  readonly #leaseless = new LeaselessLocks();
  readonly #workloads = new Map<JsonObject, Workload | null>();
  readonly #question: Question;
  readonly #evidence: Evidence;
  readonly #pods = new Map<string, JsonObject>();
  readonly #unread: string[] = [];
  /** Null if lockwarden's pods may not be listed. */
  #hasReplicas: boolean | null = null;

  constructor(question: Question, evidence: Evidence) {
    this.#question = question;
    this.#evidence = evidence;
  }

  /** @throws KubeError if no kind of lock can be listed */
  async read(): Promise<void> {
    const { client, namespace } = this.#question;
    await this.#readLocks();
    const unlisted = await caveatIfDenied('pods were not read', this.#readPods());
    this.caveats.push(...unlisted);
    const staying = new Set(
      [...this.#pods.values()].flatMap((pod) =>
        at(pod, 'metadata', 'deletionTimestamp') == null ? textAt(pod, 'metadata', 'uid') : [],
      ),
    );
    const isGone = (uid: string): boolean => unlisted.length === 0 && uid !== '' && !staying.has(uid);
    const events = scopedToNamespace({ path: '/api/v1/events' }, namespace);
    await this.#ifAllowed(
      'Events were not read',
      listEach(client, events, ({ object }) => addEvent(this.#evidence, object, isGone)),
    );
    await this.#ifAllowed(
      'lockwarden’s log was not read, so only its summary and its Events of the last hour count',
      this.#readOwnLogs(),
    );
    await this.#readSummary();
    const pods = this.#candidates();
    if (pods.length > podsMax)
      this.caveats.push(
        `the logs of ${counted(pods.length - podsMax, 'pod')} were not read: name a namespace or a lock`,
      );
    const read = (pod: JsonObject): Promise<void> =>
      this.#readLogs(pod, { tailLines: String(candidateLinesMax) });
    await this.#ifAllowed('the logs of candidates were not read', forEach(pods.slice(0, podsMax), read));
    await this.#ifAllowed('whether nodes report is not known', this.#readNodes());
    addRestarts(this.#evidence, this.holders, this.#pods);
    await this.#ifAllowed('remedies have no command for the workload', this.#readWorkloads());
    for (const [lock, found] of this.#leaseless.found)
      if (this.holders.has(lock))
        this.stuck.push(...leaselessIncidents(found, this.#evidence.facts, this.nowMs));

    const [first] = this.#unread;
    if (first !== undefined)
      this.caveats.push(`${counted(this.#unread.length, 'log')} could not be read, such as that of ${first}`);
  }

  /** The pod that lost the lock. If that is gone, the present holder's stands in for it. */
  candidateOf(loss: Loss): Candidate | null {
    const pod = this.#podOf(loss);
    return pod === undefined ? null : { pod, workload: this.#workloads.get(pod) ?? null };
  }

  #podOf({ lock, pod }: Loss): JsonObject | undefined {
    return this.#pods.get(pod ?? '') ?? this.#pods.get(podOfHolder(lock, this.holders.get(lock) ?? '') ?? '');
  }

  async #readWorkloads(): Promise<void> {
    const faults = this.#losses().filter(({ ending }) => ending !== 'released');
    const pods = new Set(faults.map((loss) => this.#podOf(loss)).filter((pod) => pod !== undefined));
    await forEach([...pods].slice(0, podsMax), async (pod) =>
      this.#workloads.set(pod, await readWorkload(this.#question.client, pod)),
    );
  }

  async #ifAllowed(consequence: string, read: Promise<unknown>): Promise<void> {
    this.caveats.push(...(await caveatIfDenied(consequence, read)));
  }

  async #readLocks(): Promise<void> {
    const { clock, ownNamespace, isWanted } = this.#question;
    const locks = new LockStore();
    const startedAt = clock.monotonicMs();
    const unlisted = await listLocks(this.#question, locks, this.#leaseless);
    this.unlistedKinds = [...unlisted.keys()];
    this.caveats.push(...unlisted.values());
    // The time before the list, so that a slow list does not make live locks look expired.
    const now = clock.monotonicMs();
    this.nowMs = (locks.serverTimeAt(now)?.min ?? clock.wallMs()) - (now - startedAt);
    const isAsked = (lock: LockRef): boolean => mayElect(lock, ownNamespace) && isWanted(describeLock(lock));
    for (const { lock, last, record } of locks.all()) {
      if (last === null || !isAsked(lock)) continue;
      this.holders.set(describeLock(lock), record?.holder ?? null);
      this.leasesMs.set(describeLock(lock), record?.leaseDurationMs ?? null);
      addStored(this.#evidence, lock, last.state, this.nowMs);
      const broken = brokenRecordOf(lock, last, this.nowMs);
      // A program that has moved to a Lease leaves its old lock behind.
      const renewedMs = locks.get({ ...lock, kind: 'Lease' })?.record?.renewTime?.at ?? 0;
      if (broken !== null && renewedMs <= Date.parse(broken.time) + movedMs) this.stuck.push(broken);
    }
    await this.#readLeaseless(locks, isAsked);
  }

  async #readLeaseless(locks: LockStore, isAsked: (lock: LockRef) => boolean): Promise<void> {
    // Only replicas know the pod behind a Lease without a duration. Most clusters have no such Lease.
    if (
      [...locks.all()].some(
        ({ lock, record }) =>
          lock.kind === 'Lease' && record?.holder != null && record.leaseDurationMs === null,
      )
    )
      await this.#ifAllowed(
        'which pods hold Leases without a duration is not known',
        this.#applyFacts(locks),
      );
    const holderPodOf = (lock: LockRef) => locks.get(lock)?.holderPod() ?? null;
    this.caveats.push(...(await this.#leaseless.read(this.#question, { nowMs: this.nowMs, holderPodOf })));
    for (const [key, { lock, holders }] of this.#leaseless.found)
      if (isAsked(lock)) this.holders.set(key, holders[0]?.identity ?? null);
  }

  async #applyFacts(locks: LockStore): Promise<void> {
    const now = this.#question.clock.monotonicMs();
    for (const { lock, facts } of await readFacts(this.#question)) locks.applyFacts(lock, facts, now);
  }

  async #readOwnLogs(): Promise<void> {
    const { client, ownNamespace } = this.#question;
    const replicas = await listReplicaPods(client, ownNamespace);
    this.#hasReplicas = replicas.length > 0;
    await forEach(replicas, (pod) => this.#readLogs(pod, {}));
  }

  /** The incidents that replicas have kept, which outlive their logs. */
  async #readSummary(): Promise<void> {
    const { ownNamespace, sinceAgoMs } = this.#question;
    const { observed, coverage, isFound, caveats } = await readKeptIncidents(this.#question, {
      fromMs: this.nowMs - sinceAgoMs,
      toMs: this.nowMs,
    });
    for (const each of observed) addObserved(this.#evidence, each);
    this.coverage = coverage;
    this.caveats.push(...caveats);
    if (this.#hasReplicas === false && !isFound)
      this.caveats.push(
        `no pod of lockwarden runs in ${ownNamespace}. Without its log, only the last term of each lock, the last restart of each container, the logs of existing pods and the Events of the last hour are known`,
      );
  }

  async #readPods(): Promise<void> {
    const { client, namespace, ownNamespace } = this.#question;
    const ofLocks = [...this.holders.keys()].map((lock) => describedLock(lock).namespace);
    const namespaces = namespace === null ? new Set([ownNamespace, ...ofLocks]) : [namespace];
    await forEach([...namespaces], (each) =>
      listEach(client, { path: `/api/v1/namespaces/${each}/pods` }, ({ object }) => {
        this.#pods.set(podKey(object), object);
        this.#evidence.facts.push(...podFacts(object, this.nowMs));
      }),
    );
  }

  #losses(): readonly Loss[] {
    return mergedLosses(withLocksNamed(this.#evidence)).filter(({ lock }) => this.#question.isWanted(lock));
  }

  #losers(): readonly string[] {
    return this.#losses().flatMap(({ pod }) => pod ?? []);
  }

  /** The pods whose logs may tell something, the most likely first. In one namespace, a candidate may be any pod. */
  #candidates(): readonly JsonObject[] {
    const holders = [...this.holders].flatMap(([lock, holder]) => podOfHolder(lock, holder ?? '') ?? []);
    const known = [...this.#losers(), ...holders]
      .map((key) => this.#pods.get(key))
      .filter((pod) => pod !== undefined);
    const owners = new Set(known.flatMap(ownersOf));
    const all = [...this.#pods.values()].filter((pod) => textAt(pod, 'spec', 'nodeName') !== '');
    const siblings = all.filter((pod) => ownersOf(pod).some((owner) => owners.has(owner)));
    const others = this.#question.namespace === null ? [] : all;
    const restartedFirst = (pods: readonly JsonObject[]): JsonObject[] =>
      pods.toSorted((a, b) => Number(hasRestarted(b)) - Number(hasRestarted(a)));
    return [...new Set([...restartedFirst([...known, ...siblings]), ...restartedFirst(others)])];
  }

  async #readLogs(pod: JsonObject, flags: Readonly<Record<string, string>>): Promise<void> {
    const { client, sinceAgoMs } = this.#question;
    const key = podKey(pod);
    const path = `/api/v1/namespaces/${key.replace('/', '/pods/')}/log`;
    const common = { ...flags, timestamps: 'true', sinceSeconds: String(Math.ceil(sinceAgoMs / 1_000)) };
    for (const status of listAt(pod, 'status', 'containerStatuses'))
      for (const previous of runsOf(status)) {
        const query = { ...common, container: textAt(status, 'name'), previous: String(previous) };
        const request = { method: 'GET', path, query, accept: 'application/json, */*' } as const;
        try {
          const { chunks } = await client.stream({ ...request, timeoutMs: logTimeoutMs });
          const origin = {
            file: null,
            pod: key,
            container: query.container,
            nowMs: this.nowMs,
            isLive: !previous && at(status, 'state', 'running') !== undefined,
          };
          const { lines, election, own, signs } = await readLogInto(this.#evidence, chunks, origin);
          const name = `${key} (${query.container}${previous ? ', previous' : ''})`;
          if (election + own > 0)
            this.sources.push({ name, lines, electionLines: election, otherLines: own + signs });
        } catch (error) {
          if (!(error instanceof KubeError) || error.kind === 'forbidden') throw error;
          this.#unread.push(`${key}: ${error.message}`);
          if (error.kind === 'timeout') return;
        }
      }
  }

  async #readNodes(): Promise<void> {
    const { client } = this.#question;
    await forEach([...new Set(this.#losers())].slice(0, podsMax), async (pod) => {
      const lease = await readNodeLease(client, this.#pods.get(pod));
      this.#evidence.facts.push(...nodeFacts(pod, lease, this.nowMs));
    });
  }
}

/** The values of `previous` for which a container has a log. While it waits for a restart, both give the same one. */
function runsOf(status: unknown): readonly boolean[] {
  const hasPrevious = at(status, 'lastState', 'terminated') !== undefined;
  const hasCurrent = at(status, 'state', 'waiting') === undefined;
  return [...(hasPrevious ? [true] : []), ...(hasCurrent ? [false] : [])];
}

function ownersOf(pod: JsonObject): readonly string[] {
  return listAt(pod, 'metadata', 'ownerReferences').map((each) => textAt(each, 'uid'));
}

function hasRestarted(pod: JsonObject): boolean {
  return listAt(pod, 'status', 'containerStatuses').some((each) => Number(at(each, 'restartCount')) > 0);
}

/** Works through the items, a few at a time. It stops at the first error, and rejects with it when all work has ended. */
async function forEach<Item>(items: readonly Item[], work: (item: Item) => Promise<unknown>): Promise<void> {
  const waiting = [...items];
  const worker = async (): Promise<void> => {
    try {
      for (let item = waiting.shift(); item !== undefined; item = waiting.shift()) await work(item);
    } finally {
      waiting.length = 0;
    }
  };
  const results = await Promise.allSettled(Array.from({ length: readsAtOnce }, worker));
  for (const result of results) if (result.status === 'rejected') throw result.reason;
}
