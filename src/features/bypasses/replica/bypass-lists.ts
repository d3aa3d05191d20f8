/**
 * Compares this replica's list of allowed writes with those of the others. The caller passes in the time.
 *
 * INVARIANT: a replica that does not answer neither hides a theft nor causes a false alarm about a normal handover. Without its list, a
 * write is reported only if the lock's stored versions show a theft, and the report names the missing replica.
 */
import type { Bypass } from '../bypass.ts';
import { setInLruMap } from '../../../general/lru.ts';
import { bypassRetentionMs, type BypassReport } from '../bypasses.ts';

/** A stored write that ended a live lease. It is a bypass unless some replica has allowed it. */
interface SuspectedBypass {
  /** Names the stored version of the lock, alike on every replica. */
  readonly id: string;
  /** The hash under which a replica would have listed the write as allowed. */
  readonly key: string;
  readonly uid: string;
  readonly bypass: Bypass;
  /** When the watch showed it, on the monotonic clock. */
  readonly seenAt: number;
  /** Whether the stored versions alone prove a theft that the policy rejects. */
  readonly isTheft: boolean;
  /**
   * The replicas that may have been asked, or null if the API server did not have to ask any. It is called after a delay, because a replica
   * may learn late of a suspension.
   */
  readonly replicasAsked: () => readonly string[] | null;
}

interface Case extends SuspectedBypass {
  bypass: Bypass;
  isTheft: boolean;
  /** `listed`: this replica's entry says that it has not allowed the write. `claimed`: it has volunteered to report the bypass. */
  state: 'new' | 'listed' | 'claimed';
  replicas: readonly string[];
  comparisons: number;
}

/** LIMIT: a replica compares the lists at most this often, however many leaders step down. */
export const bypassIntervalMs = 2_000;
/**
 * The most comparisons for one suspect.
 * LIMIT: that gives ten seconds to a replica that is slow, or backs off after an outage of the API server.
 */
const comparisonsMax = 6;
/** LIMIT: a list of this many writes takes 5 KiB. If more locks change their holder in one burst, some writes are not checked. */
const listedMax = 200;
/**
 * How many allowed writes a replica remembers.
 * LIMIT: each takes about 100 bytes. The watch shows a write long before this many others were allowed.
 */
const rememberedMax = 10_000;
/** LIMIT: as many bypasses as `lockwarden status` prints. */
const foundMax = 5;
/** LIMIT: how long the diagnosis of a lost lock waits to learn of a bypass: two comparisons, and as long again for a busy API server. */
const decidedMs = 4 * bypassIntervalMs;
/** LIMIT: how long a bypass is offered as evidence for why its lock lost a leader. */
const recentMs = 60_000;

export class BypassLists {
  readonly #name: string;
  /** By hash, when each write was allowed, on the API server's clock. */
  readonly #allowed = new Map<string, number>();
  /** The hashes of allowed writes that released another pod's lock. */
  #foreign: readonly string[] = [];
  /** The foreign releases that other replicas have allowed. */
  #foreignElsewhere: readonly Bypass[] = [];
  readonly #open = new Set<Case>();
  #notAllowed: readonly string[] = [];
  /** The latest bypasses, whichever replica has reported them. */
  #known: readonly SuspectedBypass[] = [];
  /** The latest bypasses that this replica has reported. */
  #found: readonly Bypass[] = [];
  #claimed: readonly string[] = [];
  /** Counts the changes to this replica's entry: made here, sent to the API server, and stored there. It is written until all are stored. */
  readonly #changes = { made: 0, sent: 0, stored: 0 };

  constructor(replica: string) {
    this.#name = replica;
  }

  /** Whether a suspect is still open, or this replica's entry has changes that are not stored. */
  get isBusy(): boolean {
    return this.#open.size > 0 || this.#changes.made > this.#changes.stored;
  }

  /** Whether this replica has volunteered to report a bypass. It does so after its next write, unless another replica volunteered first. */
  get hasClaims(): boolean {
    return [...this.#open].some(({ state }) => state === 'claimed');
  }

  allowed(key: string, atMs: number, hasPeers: boolean): void {
    setInLruMap(this.#allowed, key, atMs, rememberedMax);
    if (hasPeers) this.#changes.made += 1;
  }

  /** Whether the watch has shown this write, and it is not yet settled whether a replica allowed it. */
  isOpen(key: string): boolean {
    return [...this.#open].some((each) => each.key === key);
  }

  markForeign(key: string): void {
    this.#foreign = [...this.#foreign, key].slice(-listedMax);
  }

  /** Whether another replica has allowed a foreign release at about that time. */
  wasReleasedByStranger(lock: string, holder: string, atMs: number): boolean {
    return this.#foreignElsewhere.some(
      (each) =>
        each.lock === lock && each.holder === holder && Math.abs(each.atMs - atMs) <= bypassIntervalMs,
    );
  }

  /** Opens a case for a stored write that ended a live lease, unless this replica has allowed it, or too many are open. */
  stored(suspect: SuspectedBypass): void {
    const { lock, holder, change } = suspect.bypass;
    // A deletion does not show its author. If a thief then recreates the lock, the open suspects that ended the same holder's lease count
    // as thefts too.
    if (change === 'create' && suspect.isTheft)
      for (const each of this.#open)
        each.isTheft ||= each.bypass.lock === lock && each.bypass.holder === holder;
    // The last places are reserved for proven thefts, so that a burst of handovers cannot hide one.
    const casesMax = suspect.isTheft ? listedMax : listedMax - 20;
    if (!this.#allowed.has(suspect.key) && this.#open.size < casesMax)
      this.#open.add({ ...suspect, state: 'new', replicas: [], comparisons: 0 });
  }

  /** The lock's recent bypasses. Null while the replicas are still comparing a write to it. */
  recentOf(lock: string, at: number): readonly Bypass[] | null {
    const within = (ms: number) => (each: SuspectedBypass) =>
      each.bypass.lock === lock && at - each.seenAt < ms;
    if ([...this.#open].some(within(decidedMs))) return null;
    return this.#known.filter(within(recentMs)).map(({ bypass }) => bypass);
  }

  /** This replica's entry for the ConfigMap. Null if it need not be written now. */
  entry(atMs: number, at: number): BypassReport | null {
    for (const each of this.#open)
      if (each.state === 'new' && at - each.seenAt >= bypassIntervalMs / 2) this.#list(each);
    this.#found = this.#found.filter((each) => atMs - each.atMs < bypassRetentionMs);
    const isComparing = [...this.#open].some(({ state }) => state !== 'new');
    if (!isComparing && this.#found.length === 0 && this.#changes.made === this.#changes.stored) return null;
    this.#changes.sent = this.#changes.made;
    const allowed = [...this.#allowed];
    return {
      atMs,
      notAllowed: [...this.#notAllowed],
      found: [...this.#found],
      allowed: allowed.slice(-listedMax).map(([key]) => key),
      ...(this.#foreign.length > 0 && { foreign: [...this.#foreign] }),
      droppedAtMs: Math.ceil(allowed.at(-listedMax - 1)?.[1] ?? 0),
      claimed: [...this.#claimed],
    };
  }

  /** Takes the entries as read right after this replica stored its own, and returns the bypasses that it must report. */
  compare(entries: ReadonlyMap<string, BypassReport>): readonly SuspectedBypass[] {
    const others = new Map([...entries].filter(([name]) => name !== this.#name));
    const reported: Case[] = [];
    for (const each of this.#open) {
      const isClaimed = [...others.values()].some(({ claimed }) => claimed.includes(each.id));
      if (each.state === 'claimed') {
        this.#open.delete(each);
        if (!isClaimed) reported.push(each);
      } else if (each.state === 'listed') this.#decide(each, others, isClaimed);
    }
    this.#found = [...this.#found, ...reported.map(({ bypass }) => bypass)].slice(-foundMax);
    this.#changes.stored = this.#changes.sent;
    this.#changes.made += reported.length;
    return reported;
  }

  #list(open: Case): void {
    const replicas = this.#allowed.has(open.key) ? null : open.replicasAsked();
    if (replicas === null) return void this.#open.delete(open);
    Object.assign(open, { state: 'listed', replicas });
    this.#notAllowed = [...this.#notAllowed, open.id].slice(-listedMax);
  }

  #decide(open: Case, others: ReadonlyMap<string, BypassReport>, isClaimed: boolean): void {
    if ([...others.values()].some(({ foreign }) => foreign?.includes(open.key)))
      this.#foreignElsewhere = [...this.#foreignElsewhere, open.bypass].slice(-listedMax);
    const silent = this.#silentAbout(open, others);
    if (silent === null) return void this.#open.delete(open);
    if (silent.length > 0) {
      open.comparisons += 1;
      if (open.comparisons < comparisonsMax) return;
      if (!open.isTheft) return void this.#open.delete(open);
      open.bypass = { ...open.bypass, unconfirmedBy: silent.join(', ') };
    }
    this.#known = [...this.#known, open].slice(-listedMax);
    if (isClaimed) return void this.#open.delete(open);
    open.state = 'claimed';
    this.#claimed = [...this.#claimed, open.id].slice(-listedMax);
  }

  /** The replicas that have not yet said whether they allowed the write. Null if one has allowed it, or may have. */
  #silentAbout(open: Case, others: ReadonlyMap<string, BypassReport>): readonly string[] | null {
    const { id, key, bypass, replicas } = open;
    const undenied = [...others.values()].filter(({ notAllowed }) => !notAllowed.includes(id));
    if (undenied.some(({ allowed }) => allowed.includes(key))) return null;
    // A replica whose list has overflowed may have allowed this write too.
    if (!open.isTheft && undenied.some(({ droppedAtMs }) => droppedAtMs > bypass.atMs - bypassIntervalMs))
      return null;
    // A list of replicas that lacks even this one is incomplete, so an unknown replica may have allowed the write.
    if (!replicas.includes(this.#name)) return ['another replica'];
    return replicas.filter(
      (name) => name !== this.#name && others.get(name)?.notAllowed.includes(id) !== true,
    );
  }
}
