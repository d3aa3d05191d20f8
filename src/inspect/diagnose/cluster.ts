/** Reads evidence from a cluster: locks, Events, pods, nodes and logs. Each denied read becomes a caveat. */
import { KubeError } from '../../api-server/errors.ts';
import { scopedToNamespace } from '../../api-server/resource.ts';
import { describedLock, describeLock, type LockKind, type LockRef } from '../../core/lock.ts';
import { addStored, mayElect } from '../../diagnosis/elections.ts';
import { addEvent } from '../../diagnosis/event-facts.ts';
import type { Evidence } from '../../diagnosis/evidence.ts';
import { addObserved } from '../../diagnosis/incident-record.ts';
import { mergedLosses } from '../../diagnosis/merge.ts';
import { nodeFacts, podFacts, podKey, podOfHolder } from '../../diagnosis/pod-facts.ts';
import { addRestarts } from '../../diagnosis/restarts.ts';
import { LockStore } from '../../history/lock-store.ts';
import { at, listAt, textAt, type JsonObject } from '../../locks/json.ts';
import { counted } from '../../print/words.ts';
import type { Coverage } from '../../records/coverage.ts';
import { listLocks } from '../cluster/locks.ts';
import {
  caveatIfDenied,
  listEach,
  listReplicaPods,
  readNodeLease,
  type ClusterScope,
} from '../cluster/read.ts';
import { readKeptIncidents } from '../logs/summary.ts';
import { readLogInto, type Source } from '../logs/log-evidence.ts';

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

export class ClusterEvidence {
  readonly caveats: string[] = [];
  readonly sources: Source[] = [];
  /** The times in which lockwarden's records would show every loss. */
  coverage: Coverage | null = null;
  /** The API server's time. */
  nowMs = 0;
  /** The holder of each lock that is asked about. */
  readonly holders = new Map<string, string | null>();
  /** The kinds of lock that could not be listed. */
  unlistedKinds: readonly LockKind[] = [];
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

    const [first] = this.#unread;
    if (first !== undefined)
      this.caveats.push(`${counted(this.#unread.length, 'log')} could not be read, such as that of ${first}`);
  }

  async #ifAllowed(consequence: string, read: Promise<unknown>): Promise<void> {
    this.caveats.push(...(await caveatIfDenied(consequence, read)));
  }

  async #readLocks(): Promise<void> {
    const { clock, ownNamespace, isWanted } = this.#question;
    const locks = new LockStore();
    const startedAt = clock.monotonicMs();
    const unlisted = await listLocks(this.#question, locks);
    this.unlistedKinds = [...unlisted.keys()];
    this.caveats.push(...unlisted.values());
    // The time before the list, so that a slow list does not make live locks look expired.
    const now = clock.monotonicMs();
    this.nowMs = (locks.serverTimeAt(now)?.min ?? clock.wallMs()) - (now - startedAt);
    const isAsked = (lock: LockRef): boolean => mayElect(lock, ownNamespace) && isWanted(describeLock(lock));
    for (const { lock, last, record } of locks.all()) {
      if (last === null || !isAsked(lock)) continue;
      this.holders.set(describeLock(lock), record?.holder ?? null);
      addStored(this.#evidence, lock, last.state, this.nowMs);
    }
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

  #losers(): readonly string[] {
    const losses = mergedLosses(this.#evidence).filter(({ lock }) => this.#question.isWanted(lock));
    return losses.flatMap(({ pod }) => pod ?? []);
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
