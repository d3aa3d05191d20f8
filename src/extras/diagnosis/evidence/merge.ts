/** Merges what several sources say about the same loss, and infers the losses that show only in a new holder's acquisition. Pure. */
import { spanningPeriodOf } from '../../../features/summary/coverage.ts';
import { differInDeployment } from './workloads.ts';
import { newLoss, type LockAcquisition, type DiagnosisEvidence } from './evidence.ts';
import { KnownPods } from './known-pods.ts';
import { isLockNameIncomplete } from './lock-names.ts';
import { usualLeaseMs } from './timing.ts';
import { TimeSortedList } from '../../../general/time-sorted-list.ts';
import type { LockLoss } from '../../../symptoms/loss.ts';

/**
 * LIMIT: times this close are the same event. Sources date a write by managedFields, which have whole seconds, by its arrival, or by the
 * holder's clock.
 */
const sameEventMs = 2_000;
/**
 * LIMIT: reports this close are the same acquisition. A holder sets acquireTime when it sends, but logs on the answer, and a busy API
 * server can take that long.
 */
const sameAcquisitionMs = 10_000;

/** The endings, from the best observed to the least. If two sources disagree, the earlier one in this list wins. */
const endingsByRank: readonly LockLoss['ending'][] = [
  'taken',
  'freed',
  'released',
  'expired',
  'paused',
  'silent',
  'failing',
  'gaveUp',
  'replaced',
  'blocked',
  'waiting',
  'shared',
];
/** The endings that describe a lasting state. They are recorded like a loss, although no term ends. */
const lastingEndings: readonly LockLoss['ending'][] = ['blocked', 'waiting', 'shared'];
/** LIMIT: at most this many other losses of a lock lie between two reports of the same one. */
const neighboursMax = 8;

/**
 * Returns each loss once, with all that its sources know about it. `evidence` must have passed `withPodsCorrected`, or a loss whose pod is
 * named in two ways may count twice.
 */
export function mergeLosses(evidence: DiagnosisEvidence): readonly LockLoss[] {
  const { losses, acquisitions } = evidence;
  const pods = new KnownPods(evidence);
  // Two incomplete names may mean different locks, so they are merged only within one process.
  const keyOf = ({ lock, process }: LockLoss | LockAcquisition): string =>
    isLockNameIncomplete(lock) ? `${lock} ${process ?? ''}` : lock;
  const lossesByLock = Map.groupBy(losses, keyOf);
  const takenByLock = Map.groupBy(acquisitions, keyOf);
  return [...new Set([...lossesByLock.keys(), ...takenByLock.keys()])].flatMap((lock) => {
    const own = lossesByLock.get(lock) ?? [];
    const deletions = timelineOf(own.filter(({ releaser }) => releaser === 'deleter'));
    const reported = withRacersUnnamed(timelineOf(takenByLock.get(lock) ?? []), timelineOf(own));
    const taken = timelineOf(mergeAcquisitions(reported, deletions));
    return lossesOfLock(own, taken).map((loss) => pods.completed(loss));
  });
}

function timelineOf<Item extends LockLoss | LockAcquisition>(items: readonly Item[]): TimeSortedList<Item> {
  return new TimeSortedList(items, ({ atMs }) => atMs);
}

function lossesOfLock(
  losses: readonly LockLoss[],
  taken: TimeSortedList<LockAcquisition>,
): readonly LockLoss[] {
  // Losses with a known last renewal come first, so that each vaguer report is merged into the earliest precise one that fits.
  const ordered = losses.toSorted(
    (a, b) => Number(b.isLastRenewal) - Number(a.isLastRenewal) || a.atMs - b.atMs,
  );
  const {
    seen = [],
    replaced = [],
    lasting = [],
  } = Object.groupBy(ordered, ({ ending }) => {
    if (ending === 'replaced') return 'replaced';
    return lastingEndings.includes(ending) ? 'lasting' : 'seen';
  });
  const merged = mergeInto(timelineOf<LockLoss>([]), seen);
  const ended = timelineOf(
    merged.all.map((loss) => withSuccessor(withHolder(withProcess(loss, merged, taken), taken), taken)),
  );
  mergeInto(ended, [...replaced, ...inferReplacements(taken.all, ended)]);
  const ownIncidents = lasting.flatMap((loss) => {
    if (loss.ending === 'shared' || isBlockedBesideRival(loss, ended, taken)) return loss;
    return isCoveredByOtherTerm(loss, ended, taken) ? [] : withSuccessor(loss, taken);
  });
  return [...ended.all, ...mergeInto(timelineOf<LockLoss>([]), ownIncidents).all];
}

/** Adds each loss to `merged`, or joins it with its duplicate there. */
function mergeInto(merged: TimeSortedList<LockLoss>, losses: readonly LockLoss[]): TimeSortedList<LockLoss> {
  for (const loss of losses) {
    const near = merged.near(loss.atMs, neighboursMax);
    const fits = (known: LockLoss): boolean => isSameLoss(known, loss);
    const known = loss.ending === 'replaced' ? near.findLast(fits) : near.find(fits);
    if (known === undefined) merged.add(loss);
    else merged.replace(known, joinLosses(known, loss));
  }
  return merged;
}

/**
 * Removes the holder from acquisitions that raced with each other. If candidates race for a free lock, the webhook allows all their writes,
 * and the API server stores one. Without their holders, they merge into one acquisition, and another source may name the winner.
 */
function withRacersUnnamed(
  taken: TimeSortedList<LockAcquisition>,
  losses: TimeSortedList<LockLoss>,
): readonly LockAcquisition[] {
  return taken.all.map((each) => {
    if (each.mayHaveFailed !== true) return each;
    const isNear = ({ atMs }: LockAcquisition | LockLoss): boolean =>
      Math.abs(atMs - each.atMs) <= sameEventMs;
    const ended = losses
      .near(each.atMs, neighboursMax)
      .filter(isNear)
      .map(({ holder }) => holder);
    const isRival = ({ holder }: LockAcquisition): boolean =>
      !agree(holder, each.holder) && !ended.includes(holder);
    const hasRaced =
      !ended.includes(each.holder) && taken.near(each.atMs, neighboursMax).filter(isNear).some(isRival);
    return hasRaced ? { ...each, holder: null } : each;
  });
}

/**
 * Merges the reports of the same acquisition, which must be in time order. A holder that recreates its deleted lock makes a second
 * acquisition, however soon after the first.
 */
function mergeAcquisitions(
  acquisitions: readonly LockAcquisition[],
  deletions: TimeSortedList<LockLoss>,
): readonly LockAcquisition[] {
  const result: LockAcquisition[] = [];
  const stored = acquisitions.find(({ untilMs }) => untilMs !== undefined);
  for (const each of acquisitions) {
    const last = result.at(-1);
    const windowMs = last?.isLogged === true && each.isLogged ? 0 : sameAcquisitionMs;
    // A process that logs an acquisition in the middle of the stored term is taken to share that holder's identity.
    const isInStored = stored !== undefined && each.atMs > stored.atMs && each.atMs < (stored.untilMs ?? 0);
    const holder = each.holder ?? (isInStored ? stored.holder : null);
    const isRecreation = (deletions.lastUntil(each.atMs)?.atMs ?? -Infinity) > (last?.atMs ?? Infinity);
    const isRepeat = last !== undefined && each.atMs - last.atMs <= windowMs && agree(last.holder, holder);
    if (!isRepeat || isRecreation) result.push({ ...each, holder });
    else {
      // The pod in the process's own log is preferred to a guess.
      const [first, second] = each.isLogged ? [each, last] : [last, each];
      const known = {
        holder: last.holder ?? holder,
        pod: first.pod ?? second.pod,
        process: first.process ?? null,
      };
      result[result.length - 1] = {
        ...last,
        ...known,
        isElection: last.isElection || each.isElection,
        isLogged: first.isLogged,
      };
    }
  }
  return result;
}

/** Infers a `replaced` loss from each acquisition that follows another. */
function inferReplacements(
  taken: readonly LockAcquisition[],
  losses: TimeSortedList<LockLoss>,
): readonly LockLoss[] {
  return taken.flatMap(({ holder: successor, atMs, process: by = null }, index) => {
    const before = taken[index - 1];
    if (before === undefined) return [];
    const { lock, holder, pod, process = null, isElection, isLogged } = before;
    const known = {
      lock,
      ending: 'replaced',
      atMs,
      isElection,
      next: { holder: successor, atMs, process: by },
    } as const;
    // If the last known term had ended already, no former holder is named, because somebody else may have led in between.
    const hasEnded = (losses.firstAfter(before.atMs - sameEventMs - 1)?.atMs ?? Infinity) < atMs;
    return newLoss(hasEnded ? known : { ...known, holder, pod, process, isLogged, heldMs: before.atMs });
  });
}

/** Whether two values are equal, or one is not known. */
function agree<T>(a: T | null, b: T | null): boolean {
  return a === null || b === null || a === b;
}

/** Whether two reports are about the same loss. */
function isSameLoss(known: LockLoss, loss: LockLoss): boolean {
  if (lastingEndings.includes(loss.ending))
    return known.ending === loss.ending && agree(known.next?.atMs ?? null, loss.next?.atMs ?? null);
  const isNear = (a: number | null = null, b: number | null = null): boolean =>
    a !== null && b !== null && Math.abs(a - b) <= sameEventMs;
  if (loss.ending === 'replaced') {
    // After a restart under the same identity, only the container's start is known, and not when the process led again.
    const isRestart = loss.holder !== null && loss.holder === loss.next?.holder;
    if (isRestart && Math.abs(known.atMs - loss.atMs) < 2 * (loss.leaseMs ?? usualLeaseMs)) return true;
    if (known.next === null || loss.next === null || known.ending === 'replaced')
      return isNear(known.next?.atMs, loss.next?.atMs);
    const lateMs = agree(known.next.holder, loss.next.holder) ? sameAcquisitionMs : sameEventMs;
    const sinceMs = Math.min(known.atMs + sameEventMs, known.next.atMs - sameEventMs);
    return loss.next.atMs >= sinceMs && loss.next.atMs <= known.next.atMs + lateMs;
  }
  if (!agree(known.holder, loss.holder)) return false;
  if (known.process !== null && loss.process !== null && !agree(known.pod, loss.pod)) return false;
  // A leader that has just woken from a freeze may give up at the same moment as its successor, so the terms' starts must agree.
  const haveOwnTerms = [known, loss].every(({ ending, heldMs }) => ending === 'gaveUp' && heldMs !== null);
  if (haveOwnTerms && !isNear(known.heldMs, loss.heldMs)) return false;
  if (isNear(known.releasedMs, loss.releasedMs) || isNear(known.gaveUpMs, loss.gaveUpMs)) return true;
  if (loss.isLastRenewal) return isNear(known.atMs, loss.atMs);
  // A client that never logs giving up is taken to have noticed the loss at its last failed request.
  const noticedMs = loss.gaveUpMs ?? loss.failing?.toMs;
  if (noticedMs === undefined) return isNear(known.next?.atMs, loss.next?.atMs) || isReleaseOf(known, loss);
  return agree(known.pod, loss.pod) && known.gaveUpMs === null && isNoticedAt(known, loss, noticedMs);
}

/** Whether the second loss is the release that followed giving up in the first. client-go releases right after a failed renewal. */
function isReleaseOf({ gaveUpMs, leaseMs }: LockLoss, { releasedMs }: LockLoss): boolean {
  if (gaveUpMs === null || releasedMs === null) return false;
  return releasedMs > gaveUpMs - sameEventMs && releasedMs < gaveUpMs + (leaseMs ?? usualLeaseMs);
}

/** Whether giving up at `gaveUpMs` was about the loss `known`. A frozen process may notice it much later. */
function isNoticedAt(known: LockLoss, { heldMs }: LockLoss, gaveUpMs: number): boolean {
  const leaseMs = known.leaseMs ?? usualLeaseMs;
  if (known.atMs > gaveUpMs + sameEventMs || known.atMs < (heldMs ?? 0) - sameEventMs) return false;
  const { next, holder } = known;
  // Giving up after the same holder has renewed again belongs to another loss.
  if (next !== null && next.holder === holder) return gaveUpMs <= next.atMs + sameEventMs;
  return heldMs !== null || gaveUpMs <= (next?.atMs ?? known.atMs + leaseMs) + 2 * leaseMs;
}

/** Combines two reports of one loss. Where they differ, the source that observed more wins. */
function joinLosses(a: LockLoss, b: LockLoss): LockLoss {
  // With equal endings, the report with the renewal interval wins, because its source saw every renewal.
  const rank = (loss: LockLoss): number =>
    endingsByRank.indexOf(loss.ending) + (loss.everyMs === null ? 0.5 : 0);
  const [best, other] = rank(b) < rank(a) ? [b, a] : [a, b];
  const timed = best.isLastRenewal || !other.isLastRenewal ? best : other;
  const next = best.next ?? other.next;
  return {
    // An optional key may be in only one of them.
    ...other,
    ...best,
    atMs: timed.atMs,
    isLastRenewal: timed.isLastRenewal,
    heldMs: timed.heldMs ?? other.heldMs,
    holder: best.holder ?? other.holder,
    pod: best.pod ?? other.pod,
    process: best.process ?? other.process,
    failing:
      best.failing && other.failing
        ? spanningPeriodOf([best.failing, other.failing])
        : (best.failing ?? other.failing),
    releaserPod: best.releaserPod ?? other.releaserPod,
    // lockwarden wins, because its releases are also logged as those of a stranger.
    releaser: other.releaser === 'lockwarden' ? other.releaser : (best.releaser ?? other.releaser),
    leaseMs: best.leaseMs ?? other.leaseMs,
    everyMs: best.everyMs ?? other.everyMs,
    isElection: a.isElection || b.isElection,
    isClockOff: a.isClockOff || b.isClockOff,
    isLogged: a.isLogged || b.isLogged,
    releasedMs: best.releasedMs ?? other.releasedMs,
    gaveUpMs: best.gaveUpMs ?? other.gaveUpMs,
    next: next && { ...other.next, ...next, holder: next.holder ?? other.next?.holder ?? null },
    vacantMs: Math.max(a.vacantMs ?? 0, b.vacantMs ?? 0) || null,
  };
}

/** Attributes a loss to the process that acquired the lock last. The log of a killed process shows only its acquisition. */
function withProcess(
  loss: LockLoss,
  losses: TimeSortedList<LockLoss>,
  taken: TimeSortedList<LockAcquisition>,
): LockLoss {
  const last = taken.lastUntil(loss.atMs + sameEventMs / 2);
  if (loss.process !== null || last?.process == null || !agree(loss.pod, last.pod)) return loss;
  return losses.firstAfter(last.atMs - sameEventMs / 2) === loss ? { ...loss, process: last.process } : loss;
}

/** Attributes a release to the last known holder, because a released lock does not say who released it. */
function withHolder(loss: LockLoss, taken: TimeSortedList<LockAcquisition>): LockLoss {
  const last = taken.lastUntil(loss.atMs + sameEventMs / 2);
  if (loss.ending !== 'released' || last === undefined || !agree(loss.holder, last.holder)) return loss;
  const holder = loss.holder ?? last.holder;
  const pod = loss.pod ?? last.pod;
  const termMs = loss.termMs ?? Math.max(0, loss.atMs - last.atMs);
  return { ...loss, holder, pod, termMs, isElection: loss.isElection || last.isElection };
}

/** LIMIT: a container restarts within five minutes. Before a later acquisition there may have been other holders, whose logs are gone. */
const successorMaxMs = 360_000;

/** Fills in the next holder from the first acquisition after the loss. */
function withSuccessor(loss: LockLoss, taken: TimeSortedList<LockAcquisition>): LockLoss {
  const { heldMs, atMs, leaseMs, vacantMs } = loss;
  // A holder may have been replaced a while before it gave up, so the search begins with its term.
  const sinceMs = loss.ending === 'gaveUp' ? (heldMs ?? atMs - (leaseMs ?? usualLeaseMs)) : atMs;
  // The margin skips the holder's own acquisition. But whoever frees another's lock may take it in the same millisecond.
  const marginMs = loss.releaser === null ? 100 : -1;
  const next = taken.firstAfter(Math.max(sinceMs + marginMs, (vacantMs ?? 0) - sameEventMs));
  if (loss.next !== null || next === undefined) return loss;
  if (loss.ending === 'gaveUp' && next.atMs - atMs > successorMaxMs) return loss;
  return { ...loss, next: { holder: next.holder, atMs: next.atMs } };
}

/** Whether only other workloads held the lock while a candidate was blocked. They do not do its work, so it still gets an incident. */
function isBlockedBesideRival(
  { ending, pod, atMs }: LockLoss,
  losses: TimeSortedList<LockLoss>,
  taken: TimeSortedList<LockAcquisition>,
): boolean {
  const holders = [taken.lastUntil(atMs), taken.firstAfter(atMs), losses.lastUntil(atMs)].flatMap(
    (each) => each?.pod ?? [],
  );
  return ending === 'blocked' && holders.length > 0 && holders.every((each) => differInDeployment(each, pod));
}

/** Whether another candidate leads, or the leader's loss is reported already. A failing candidate then needs no incident of its own. */
function isCoveredByOtherTerm(
  { atMs, process }: LockLoss,
  losses: TimeSortedList<LockLoss>,
  taken: TimeSortedList<LockAcquisition>,
): boolean {
  const last = losses.lastUntil(atMs);
  const lastTaken = taken.lastUntil(atMs);
  const isOther = (each?: LockLoss | LockAcquisition): boolean =>
    each !== undefined && (process === null || each.process !== process);
  if (last === undefined) return isOther(lastTaken ?? losses.all[0]);
  if ((last.next?.atMs ?? Infinity) > atMs)
    return atMs - (last.gaveUpMs ?? last.atMs) < 4 * (last.leaseMs ?? usualLeaseMs);
  return isOther(lastTaken ?? last);
}
