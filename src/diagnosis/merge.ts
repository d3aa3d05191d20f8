/** Joins what several sources say about the same loss, and finds the losses that only a new holder reveals. Pure. */
import { lossOf, type Acquisition, type Evidence, type Loss } from './evidence.ts';
import { podOfHolder } from './pod-facts.ts';
import { usualLeaseMs } from './circumstances.ts';

/** LIMIT: sources date the same write by a stamp of whole seconds, by its arrival, or by the holder's clock. */
const sameMs = 2_000;
/** LIMIT: a holder records when it sent its takeover, and logs when that was answered. A busy API server takes this long. */
const slowMs = 10_000;

/** The source that saw more of the end of the term comes first. */
const endingsByRank: readonly Loss['ending'][] = [
  'taken',
  'freed',
  'released',
  'expired',
  'paused',
  'failing',
  'gaveUp',
  'replaced',
  'blocked',
];

export function mergedLosses({ losses, acquisitions }: Evidence): readonly Loss[] {
  const lossesByLock = Map.groupBy(losses, ({ lock }) => lock);
  const takenByLock = Map.groupBy(acquisitions, ({ lock }) => lock);
  return [...new Set([...lossesByLock.keys(), ...takenByLock.keys()])].flatMap((lock) =>
    lossesOfLock(lossesByLock.get(lock) ?? [], distinct(takenByLock.get(lock) ?? [])),
  );
}

function lossesOfLock(losses: readonly Loss[], taken: readonly Acquisition[]): readonly Loss[] {
  const merged: Loss[] = [];
  const add = (loss: Loss): void => {
    const fits = (known: Loss): boolean => isSame(known, loss);
    const index = loss.ending === 'replaced' ? merged.findLastIndex(fits) : merged.findIndex(fits);
    const known = merged[index];
    if (known === undefined) merged.push(loss);
    else merged[index] = join(known, loss);
  };
  // Losses with a known last renewal come first, in time order, so that each other one meets the first that fits it.
  const ordered = losses.toSorted(
    (a, b) => Number(b.isLastRenewal) - Number(a.isLastRenewal) || a.atMs - b.atMs,
  );
  const {
    seen = [],
    replaced = [],
    blocked = [],
  } = Object.groupBy(ordered, ({ ending }) =>
    ending === 'replaced' || ending === 'blocked' ? ending : 'seen',
  );
  seen.forEach(add);
  merged.forEach((loss, index) => (merged[index] = withSuccessor(withHolder(loss, taken), taken)));
  [...replaced, ...replacements(taken, merged)].forEach(add);
  for (const loss of blocked) if (!isLed(loss, merged, taken)) add(withSuccessor(loss, taken));
  return merged.map(withPod);
}

function distinct(acquisitions: readonly Acquisition[]): readonly Acquisition[] {
  const result: Acquisition[] = [];
  for (const each of acquisitions.toSorted((a, b) => a.atMs - b.atMs)) {
    const last = result.at(-1);
    const windowMs = last?.isLogged === true && each.isLogged ? 0 : slowMs;
    if (last === undefined || each.atMs - last.atMs > windowMs || !agree(last.holder, each.holder))
      result.push(each);
    else {
      const [holder, pod] = [last.holder ?? each.holder, last.pod ?? each.pod];
      const [isElection, isLogged] = [last.isElection || each.isElection, last.isLogged || each.isLogged];
      result[result.length - 1] = { ...last, holder, pod, isElection, isLogged };
    }
  }
  return result;
}

function replacements(taken: readonly Acquisition[], losses: readonly Loss[]): readonly Loss[] {
  return taken.flatMap(({ holder: successor, atMs }, index) => {
    const before = taken[index - 1];
    if (before === undefined) return [];
    const { lock, holder, pod, isElection, isLogged } = before;
    const known = { lock, ending: 'replaced', atMs, isElection, next: { holder: successor, atMs } } as const;
    // If that term is known to have ended earlier, somebody else has led in between.
    const hasEnded = losses.some((each) => each.atMs >= before.atMs - sameMs && each.atMs < atMs);
    return lossOf(hasEnded ? known : { ...known, holder, pod, isLogged, heldMs: before.atMs });
  });
}

function agree<T>(a: T | null, b: T | null): boolean {
  return a === null || b === null || a === b;
}

function isSame(known: Loss, loss: Loss): boolean {
  if (loss.ending === 'blocked')
    return known.ending === 'blocked' && agree(known.next?.atMs ?? null, loss.next?.atMs ?? null);
  const isNear = (a: number | null = null, b: number | null = null): boolean =>
    a !== null && b !== null && Math.abs(a - b) <= sameMs;
  if (loss.ending === 'replaced') {
    // After a restart under the same identity, only the start of the container is known.
    const isRestart = loss.holder !== null && loss.holder === loss.next?.holder;
    if (isRestart && Math.abs(known.atMs - loss.atMs) < 2 * (loss.leaseMs ?? usualLeaseMs)) return true;
    if (known.next === null || loss.next === null || known.ending === 'replaced')
      return isNear(known.next?.atMs, loss.next?.atMs);
    const lateMs = agree(known.next.holder, loss.next.holder) ? slowMs : sameMs;
    const sinceMs = Math.min(known.atMs + sameMs, known.next.atMs - sameMs);
    return loss.next.atMs >= sinceMs && loss.next.atMs <= known.next.atMs + lateMs;
  }
  if (!agree(known.holder, loss.holder)) return false;
  if (isNear(known.releasedMs, loss.releasedMs) || isNear(known.gaveUpMs, loss.gaveUpMs)) return true;
  if (loss.isLastRenewal) return isNear(known.atMs, loss.atMs);
  if (loss.gaveUpMs === null) return isNear(known.next?.atMs, loss.next?.atMs) || isReleaseOf(known, loss);
  return agree(known.pod, loss.pod) && known.gaveUpMs === null && isNoticedAt(known, loss, loss.gaveUpMs);
}

/** client-go releases a lock right after it has given up. */
function isReleaseOf({ gaveUpMs, leaseMs }: Loss, { releasedMs }: Loss): boolean {
  if (gaveUpMs === null || releasedMs === null) return false;
  return releasedMs > gaveUpMs - sameMs && releasedMs < gaveUpMs + (leaseMs ?? usualLeaseMs);
}

/** Whether `known` is the loss that a process noticed when it gave up. A frozen process may notice it much later. */
function isNoticedAt(known: Loss, { heldMs }: Loss, gaveUpMs: number): boolean {
  const leaseMs = known.leaseMs ?? usualLeaseMs;
  if (known.atMs > gaveUpMs + sameMs || known.atMs < (heldMs ?? 0) - sameMs) return false;
  const { next, holder } = known;
  // A holder that renewed again had not given up yet.
  if (next !== null && next.holder === holder) return gaveUpMs <= next.atMs + sameMs;
  return heldMs !== null || gaveUpMs <= (next?.atMs ?? known.atMs + leaseMs) + 2 * leaseMs;
}

function join(a: Loss, b: Loss): Loss {
  // Of two equal endings, the one from a source that followed the renewals is more exact.
  const rank = (loss: Loss): number => endingsByRank.indexOf(loss.ending) + (loss.everyMs === null ? 0.5 : 0);
  const [best, other] = rank(b) < rank(a) ? [b, a] : [a, b];
  const timed = best.isLastRenewal || !other.isLastRenewal ? best : other;
  const next = best.next ?? other.next;
  return {
    ...best,
    atMs: timed.atMs,
    isLastRenewal: timed.isLastRenewal,
    heldMs: timed.heldMs ?? other.heldMs,
    holder: best.holder ?? other.holder,
    pod: best.pod ?? other.pod,
    leaseMs: best.leaseMs ?? other.leaseMs,
    everyMs: best.everyMs ?? other.everyMs,
    isElection: a.isElection || b.isElection,
    isClockOff: a.isClockOff || b.isClockOff,
    isLogged: a.isLogged || b.isLogged,
    releasedMs: best.releasedMs ?? other.releasedMs,
    gaveUpMs: best.gaveUpMs ?? other.gaveUpMs,
    next: next && { ...next, holder: next.holder ?? other.next?.holder ?? null },
    vacantMs: Math.max(a.vacantMs ?? 0, b.vacantMs ?? 0) || null,
  };
}

/** A free lock does not say who has released it. */
function withHolder(loss: Loss, taken: readonly Acquisition[]): Loss {
  const last = taken.findLast(({ atMs }) => atMs <= loss.atMs + sameMs / 2);
  if (loss.ending !== 'released' || last === undefined || !agree(loss.holder, last.holder)) return loss;
  const [holder, pod] = [loss.holder ?? last.holder, loss.pod ?? last.pod];
  return { ...loss, holder, pod, isElection: loss.isElection || last.isElection };
}

/** LIMIT: a container restarts within five minutes. A later holder may have followed others, whose logs are gone. */
const successorMaxMs = 360_000;

function withSuccessor(loss: Loss, taken: readonly Acquisition[]): Loss {
  const { heldMs, atMs, leaseMs, vacantMs } = loss;
  // A process that gives up may have been replaced a while ago.
  const sinceMs = loss.ending === 'gaveUp' ? (heldMs ?? atMs - (leaseMs ?? usualLeaseMs)) : atMs;
  const next = taken.find((each) => each.atMs > Math.max(sinceMs + 100, (vacantMs ?? 0) - sameMs));
  if (loss.next !== null || next === undefined) return loss;
  if (loss.ending === 'gaveUp' && next.atMs - atMs > successorMaxMs) return loss;
  return { ...loss, next: { holder: next.holder, atMs: next.atMs } };
}

/** A candidate that cannot stand is no incident while another one leads, or if the loss of the leader is one already. */
function isLed({ atMs }: Loss, losses: readonly Loss[], taken: readonly Acquisition[]): boolean {
  const others = losses.filter(({ ending }) => ending !== 'blocked');
  const last = others
    .filter((each) => each.atMs <= atMs)
    .sort((a, b) => a.atMs - b.atMs)
    .at(-1);
  if (last === undefined) return others.length > 0 || taken.some((each) => each.atMs <= atMs);
  return last.next !== null || atMs - last.atMs < 4 * (last.leaseMs ?? usualLeaseMs);
}

function withPod(loss: Loss): Loss {
  return loss.pod !== null || loss.holder === null
    ? loss
    : { ...loss, pod: podOfHolder(loss.lock, loss.holder) };
}
