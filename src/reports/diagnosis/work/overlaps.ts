/**
 * Finds the times in which two pods worked at once. The signs are that pods of one ServiceAccount wrote the same object in turn, and that
 * a former holder still wrote. The locks tell the cause. Some programs write from all replicas on purpose, so the signs alone never mean
 * two leaders. Pure.
 */
import { areReplicas, hasPodName } from '../../../core/pod-names.ts';
import { describeResource } from '../../../enforcement/fence/resources.ts';
import { setNewest } from '../../records/lru.ts';
import { areOtherRevisions } from '../abandoned.ts';
import type { Loss } from '../evidence.ts';
import { usualDeadlineMs } from '../timing.ts';
import { areSimultaneous, type PodRequest, type Standing, type Term, type TokenPod } from './terms.ts';

/** A cause, with the terms that show it. */
export type Sign = { readonly isTwoLeaders: boolean } & (
  | { readonly cause: 'FormerLeader' | 'TwoLocks' | 'SharedIdentity'; readonly terms: readonly [Term, Term] }
  | { readonly cause: 'StandbyWorks'; readonly terms: readonly [Term] }
  | { readonly cause: 'NoElection'; readonly terms: readonly [] }
);

export interface Overlap {
  readonly user: string;
  /** The first sign of two leaders, or else the first sign. */
  sign: Sign;
  /** `NAMESPACE/NAME`. The pods of `sign` come first. */
  pods: readonly string[];
  objects: readonly string[];
  readonly fromMs: number;
  toMs: number;
  turns: number;
  /** The writes of pods after their terms. */
  lateWrites: number;
  isReported: boolean;
}

/** What the log has of one user. */
export interface Writer {
  readonly user: string;
  locks: readonly string[];
  /** Its stored writes other than to locks, if they name a pod. */
  writes: number;
  hasPodNames: boolean;
  /** For each resource, whether a holder wrote it, and whether a standby did. */
  readonly resources: Map<string, WrittenBy>;
}

type WrittenBy = Record<'holder' | 'standby', boolean>;

interface Write {
  readonly pod: TokenPod;
  readonly atMs: number;
  readonly standing: Standing;
}

interface WrittenObject extends WrittenBy {
  /** The last write of each pod, oldest first. */
  writes: readonly Write[];
  turns: number;
}

/** LIMIT: most controllers go over their objects at least this often. */
const pauseMaxMs = 600_000;
/** LIMIT: pods that start or stop together may write in turn once or twice. */
const turnsMin = 3;
/** LIMIT: about 50 MiB in all. */
const [objectsMax, writersMax, overlapsMax] = [50_000, 10_000, 2_000];
/** LIMIT: more replicas than elections have, and more resources than most operators write. */
const [podsMax, resourcesMax] = [16, 64];
/** LIMIT: enough names to recognise the work. */
const objectsNamed = 3;

/** Every candidate writes Leases and Events. The other requests store nothing. */
const noWork =
  /^(coordination|events|authentication|authorization)\.k8s\.io\/|^\/events\/|\/(token|exec|attach|portforward|proxy)$/;

export function mayBeWork(target: Omit<PodRequest['target'], 'namespace' | 'name'>): boolean {
  return (
    target.resource !== '' && !noWork.test(`${target.apiGroup}/${target.resource}/${target.subresource}`)
  );
}

export class Overlaps {
  readonly found: Overlap[] = [];
  readonly writers = new Map<string, Writer>();
  /** Whether a limit on memory may have hidden something. */
  isCut = false;
  readonly #objects = new Map<string, WrittenObject>();
  readonly #latest = new Map<string, Overlap>();

  /** Takes the requests in time order. */
  add(request: PodRequest, standing: () => Standing): void {
    const { user, pod, lock, target } = request;
    if (!request.isWrite || request.isDryRun || request.result !== 'succeeded') return;
    if (lock === null && !mayBeWork(target)) return;
    const writer = this.writers.get(user) ?? {
      user,
      locks: [],
      writes: 0,
      hasPodNames: false,
      resources: new Map(),
    };
    if (setNewest(this.writers, user, writer, writersMax) !== undefined) this.isCut = true;
    writer.hasPodNames ||= pod !== null;
    if (lock !== null) writer.locks = withItems(writer.locks, [lock], podsMax);
    // A pod may look after its own Pod, or its own entry, whether it leads or not.
    else if (pod !== null && !hasPodName(target.name, pod.name))
      this.#worked(writer, request, { pod, atMs: request.arrivedMs, standing: standing() });
  }

  /** Whether the pod that lost a lock went on with a leader's work. */
  hasWorkedOn({ lock, atMs }: Loss): boolean {
    return this.found.some(
      ({ sign: { cause, terms, isTwoLeaders }, toMs }) =>
        cause === 'FormerLeader' &&
        isTwoLeaders &&
        terms[0].lock === lock &&
        atMs >= terms[0].renewedMs - usualDeadlineMs &&
        atMs <= toMs,
    );
  }

  #worked(writer: Writer, request: PodRequest, write: Write): void {
    const { apiGroup, resource: plural, namespace, name } = request.target;
    const { held, lost, leader } = write.standing;
    const resourceName = describeResource(apiGroup, plural);
    const objectName = `${resourceName}${name === '' ? '' : `/${name}`}${namespace === '' ? '' : ` in ${namespace}`}`;
    const resource = writer.resources.get(resourceName) ?? { holder: false, standby: false };
    setNewest(writer.resources, resourceName, resource, resourcesMax);
    writer.writes += 1;
    // The sidecars of one pod share its token. Each may have its own election, and they work on the same objects.
    const object = this.#objectOf(`${writer.user} ${request.program} ${objectName}`, write.atMs);
    const other = name === '' ? null : takeTurn(object, write);

    if (lost !== null && !object.standby) {
      // A container that has restarted as a standby is a former holder too, and may write when it starts.
      const isLeadersWork = !resource.standby && (request.verb === 'create' ? resource : object).holder;
      const isTwoLeaders = isLeadersWork && (other !== null || write.atMs - lost.term.endedMs < pauseMaxMs);
      const terms = [lost.term, lost.successor] as const;
      // If the pods held the lock together, neither took it from the other. One has stopped renewing, as when a policy refuses it.
      const cause = areSimultaneous(...terms) ? 'SharedIdentity' : 'FormerLeader';
      if (cause === 'SharedIdentity' && !isTwoLeaders) return;
      const pods = terms.map((term) => term.pod);
      const overlap = this.#note(writer, { cause, terms, isTwoLeaders }, pods, objectName, write.atMs);
      overlap.lateWrites += 1;
      this.#report(overlap);
      return;
    }
    for (const each of [resource, object]) {
      each.holder ||= held.length > 0;
      each.standby ||= held.length === 0 && leader !== null;
    }
    const isCounted = other?.standing.lost != null && !object.standby;
    const sign = other === null || isCounted ? null : signOfTurn(other, write);
    if (other === null || sign === null) return;
    object.turns += 1;
    // The other pod may have stopped right after its write, however late this one comes.
    const overlap = this.#note(writer, sign, [other.pod, write.pod], objectName, other.atMs);
    overlap.turns += 1;
    if ((sign.isTwoLeaders ? overlap : object).turns >= turnsMin) this.#report(overlap);
  }

  #objectOf(key: string, atMs: number): WrittenObject {
    const object = this.#objects.get(key) ?? { writes: [], turns: 0, holder: false, standby: false };
    const forgotten = setNewest(this.#objects, key, object, objectsMax);
    if (atMs - (forgotten?.writes.at(-1)?.atMs ?? -Infinity) < pauseMaxMs) this.isCut = true;
    return object;
  }

  #note({ user }: Writer, sign: Sign, writers: readonly TokenPod[], object: string, atMs: number): Overlap {
    const locks =
      sign.cause === 'FormerLeader' || sign.isTwoLeaders ? sign.terms.map(({ lock }) => lock) : [];
    const key = [user, sign.cause, ...locks.sort()].join(' ');
    const last = this.#latest.get(key);
    // Writes that may be on purpose go on for ever, so they are reported once.
    const goesOn =
      last !== undefined && (atMs - last.toMs < pauseMaxMs || (last.isReported && locks.length === 0));
    const overlap = goesOn
      ? last
      : {
          user,
          sign,
          pods: [],
          objects: [],
          fromMs: atMs,
          toMs: atMs,
          turns: 0,
          lateWrites: 0,
          isReported: false,
        };
    setNewest(this.#latest, key, overlap, writersMax);
    const pods = writers.map(({ namespace, name }) => `${namespace}/${name}`);
    if (sign.isTwoLeaders && !overlap.sign.isTwoLeaders)
      Object.assign(overlap, { sign, pods: withItems(pods, overlap.pods, podsMax) });
    overlap.pods = withItems(overlap.pods, pods, podsMax);
    overlap.objects = withItems(overlap.objects, [object], objectsNamed);
    overlap.toMs = Math.max(overlap.toMs, atMs);
    return overlap;
  }

  #report(overlap: Overlap): void {
    if (overlap.isReported) return;
    overlap.isReported = true;
    if (this.found.length < overlapsMax) this.found.push(overlap);
    else this.isCut = true;
  }
}

/** Adds a write. If its pod has come back after another pod's write, returns that other write. */
function takeTurn(object: WrittenObject, write: Write): Write | null {
  const recent = object.writes.filter(({ atMs }) => write.atMs - atMs < pauseMaxMs);
  const others = recent.filter(({ pod }) => pod.id !== write.pod.id);
  if (others.length === 0) object.turns = 0;
  object.writes = [...others, write].slice(-podsMax);
  const last = recent.at(-1);
  return last !== undefined && last.pod.id !== write.pod.id && others.length < recent.length ? last : null;
}

/** Null if each pod wrote in its own term of one lock, as after a handover, or if it is too early to tell. */
function signOfTurn(first: Write, second: Write): Sign | null {
  const [ofFirst, ofSecond] = [first.standing.held, second.standing.held];
  const common = ofFirst.flatMap((a) =>
    ofSecond.filter((b) => a.lock === b.lock).map((b) => [a, b] as const),
  );
  const shared = common.find(([a, b]) => areSimultaneous(a, b));
  if (shared !== undefined) return { cause: 'SharedIdentity', terms: shared, isTwoLeaders: true };
  if (common.length > 0) return null;
  const [a, b] = [ofFirst.at(-1), ofSecond.at(-1)];
  if (a !== undefined && b !== undefined)
    return { cause: 'TwoLocks', terms: [a, b], isTwoLeaders: isRenamed(first, second) };
  const leader = a ?? b ?? second.standing.leader;
  // Where a log begins, a pod may hold the lock too, and not have renewed it yet.
  if (leader?.fromMs === -Infinity && second.atMs - leader.seenMs < leader.leaseMs) return null;
  return leader === null
    ? { cause: 'NoElection', terms: [], isTwoLeaders: false }
    : { cause: 'StandbyWorks', terms: [leader], isTwoLeaders: false };
}

/** Whether each of two revisions of a Deployment keeps to its own lock. Shards hand their locks on from one revision to the next. */
function isRenamed(first: Write, second: Write): boolean {
  const wasHeldBy = ({ standing }: Write, { pod }: Write): boolean =>
    standing.held.some(({ earlierPods }) => earlierPods.some((each) => !areOtherRevisions(each, pod.name)));
  return (
    areReplicas(first.pod, second.pod) &&
    areOtherRevisions(first.pod.name, second.pod.name) &&
    !wasHeldBy(first, second) &&
    !wasHeldBy(second, first)
  );
}

function withItems(list: readonly string[], items: readonly string[], max: number): readonly string[] {
  const added = list.length < max ? items.filter((item) => !list.includes(item)) : [];
  return added.length === 0 ? list : [...list, ...added].slice(0, max);
}
