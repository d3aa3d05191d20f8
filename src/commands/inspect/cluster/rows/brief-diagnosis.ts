/**
 * A quick diagnosis for the commands that list locks. It reads no logs: only Events, and the pods of the locks that have no leader or have
 * a new one. Unreadable sources are left out, because those commands have another job.
 */
import { KubeError } from '../../../../api-server/errors.ts';
import { readPodNamed } from '../../../../api-server/pod-reports.ts';
import { scopedToNamespace } from '../../../../api-server/resource.ts';
import { describeLock } from '../../../../core/lock.ts';
import { addStored, mayElect } from '../../../../reports/diagnosis/elections.ts';
import { addEvent } from '../../../../reports/diagnosis/event-facts.ts';
import { noEvidence, type Evidence } from '../../../../reports/diagnosis/evidence.ts';
import { diagnosisOf, type Incident } from '../../../../reports/diagnosis/incident.ts';
import { withPodsCorrected } from '../../../../reports/diagnosis/known-pods.ts';
import { mergedLosses } from '../../../../reports/diagnosis/merge.ts';
import { nodeFacts, podFacts, podOfHolder } from '../../../../reports/diagnosis/pod-facts.ts';
import { restartsOf } from '../../../../reports/diagnosis/restarts.ts';
import { holderOf } from '../pods/holder.ts';
import type { LockStore } from '../../../history/lock-store.ts';
import type { JsonObject } from '../../../../core/locks/json.ts';
import type { HolderPods } from '../pods/holder-pods.ts';
import { listEach, readNodeLease, type ClusterScope } from '../read.ts';
import { holdingFacts, readGoneWorkloads } from '../pods/workload-facts.ts';

export interface Brief {
  /** Without orderly handovers, and without old locks that a program has left behind. */
  readonly incidents: readonly Incident[];
  /** For each lock whose holder restarts again and again, a sentence about it. */
  readonly restarts: ReadonlyMap<string, string>;
  /** For each lock that nobody needs any more, a clause that says why. */
  readonly abandoned: ReadonlyMap<string, string>;
}

/** LIMIT: as long as Events are kept. */
const recentMs = 3_600_000;
/** LIMIT: two small requests each, all at once. `lockwarden diagnose` reads more. */
const podsMax = 30;

export async function briefOf(
  scope: ClusterScope,
  locks: LockStore,
  holderPods: HolderPods,
  agoMs = recentMs,
): Promise<Brief> {
  const { client, clock, namespace, ownNamespace } = scope;
  const now = locks.serverTimeAt(clock.monotonicMs());
  const nowMs = now?.min ?? clock.wallMs();
  const evidence = { ...noEvidence(), findPod: holderPods.finder(locks, now) };
  const holders = new Map<string, string | null>();
  for (const history of locks.all()) {
    const { lock, last, record } = history;
    if (last === null || !mayElect(lock, ownNamespace)) continue;
    addStored(evidence, lock, last.state, nowMs);
    const [key, holder] = [describeLock(lock), holderOf(history, now)];
    const pod = holder && holderPods.index.resolve(holder);
    // The list lacks finished pods, so a guess is worth a request. No incident names it unless it exists.
    holders.set(key, pod === null ? podOfHolder(key, record?.holder ?? '') : `${pod.namespace}/${pod.name}`);
  }
  const events = { path: '/api/v1/events', fieldSelector: 'involvedObject.kind=Lease' };
  const add = ({ object }: { object: JsonObject }): void => addEvent(evidence, object);
  await listEach(client, scopedToNamespace(events, namespace), add).catch(ignore);

  const losses = mergedLosses(withPodsCorrected(evidence)).filter(
    ({ lock, next }) => holders.has(lock) && (next?.atMs ?? nowMs) > nowMs - agoMs,
  );
  const newestFirst = losses.toSorted((a, b) => b.atMs - a.atMs);
  const wanted = new Set(
    newestFirst
      .flatMap(({ lock, pod, holder }) => [pod ?? podOfHolder(lock, holder ?? ''), holders.get(lock) ?? null])
      .filter((each) => each !== null),
  );
  const read = async (key: string) =>
    [key, await readPod(scope, key, evidence, nowMs).catch(ignore)] as const;
  const pods = new Map(await Promise.all([...wanted].slice(0, podsMax).map(read)));
  const gone = await readGoneWorkloads(client, losses, holderPods).catch(ignore);
  const facts = evidence.facts.concat(holdingFacts(locks, holderPods, now), gone ?? []);

  const diagnosis = diagnosisOf({ ...evidence, facts });
  const abandoned = [...diagnosis.incidents, ...diagnosis.abandoned].flatMap(({ lock, abandoned: why }) =>
    why === undefined ? [] : [[lock, why] as const],
  );
  const incidents = diagnosis.incidents.filter(
    ({ lock, cause, time, ledAgain, ongoing, pod }) =>
      holders.has(lock) &&
      cause !== 'Released' &&
      (Date.parse(ledAgain ?? time) >= nowMs - agoMs || (ongoing && pods.get(pod ?? '') != null)),
  );
  const restarts = [...Map.groupBy(incidents, ({ lock }) => lock)].flatMap(([lock, ofLock]) => {
    const sentence = restartsOf(pods.get(holders.get(lock) ?? '') ?? null, ofLock, nowMs);
    return sentence === null ? [] : [[lock, sentence] as const];
  });
  return { incidents, restarts: new Map(restarts), abandoned: new Map(abandoned) };
}

async function readPod(
  { client }: ClusterScope,
  key: string,
  { facts }: Evidence,
  nowMs: number,
): Promise<JsonObject | null> {
  const [namespace = '', name = ''] = key.split('/');
  const pod = await readPodNamed(client, { namespace, name });
  const lease = await readNodeLease(client, pod).catch(ignore);
  facts.push(...podFacts(pod, nowMs), ...nodeFacts(key, lease, nowMs));
  return pod;
}

function ignore(error: unknown): null {
  if (error instanceof KubeError) return null;
  throw error;
}
