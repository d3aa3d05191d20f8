/**
 * Finds bypasses: early takeovers that were stored although no replica allowed them. It builds this replica's entry in the shared
 * ConfigMap, and compares the entries of all replicas. Time is passed in.
 *
 * INVARIANT: a silent replica neither hides a theft nor turns a handover into an alarm. Without its word, a write is reported only if the
 * stored versions show a theft, and the report names that replica.
 */
import type { WriteThatBypassedWebhook } from '../reports/records/bypass.ts';
import { setInLruMap } from '../reports/records/lru.ts';
import { webhookBypassRetentionMs, type ReplicaWebhookBypassReport } from './bypasses.ts';

/** A stored write that ended a live lease. */
export interface SuspectedWebhookBypass {
  /** Names the stored version, in the same way in every replica. */
  readonly id: string;
  /** The key that a review of this write would have had (`writeKeyOf`). */
  readonly key: string;
  readonly uid: string;
  readonly bypass: WriteThatBypassedWebhook;
  /** When the watch showed the write, on the monotonic clock. */
  readonly seenAt: number;
  /** Whether the stored versions alone show a theft that the policy rejects. */
  readonly isTheft: boolean;
  /**
   * The replicas that may have reviewed the write; null if none had to. It is called after a wait, because a suspension may not be known at
   * once.
   */
  readonly judges: () => readonly string[] | null;
}

interface Case extends SuspectedWebhookBypass {
  bypass: WriteThatBypassedWebhook;
  isTheft: boolean;
  state: 'new' | 'listed' | 'claimed';
  replicas: readonly string[];
  comparisons: number;
}

/** LIMIT: a replica compares its list of writes with the others this often, however many leaders step down. */
export const webhookBypassCheckIntervalMs = 2_000;
/** LIMIT: ten seconds for a replica that is slow, or backs off after an outage of the API server. */
const comparisonsMax = 6;
/** LIMIT: 5 KiB for each list. In a burst of more handovers, some are not compared. */
const listedMax = 200;
/** LIMIT: about 100 bytes each. A watch shows a write long before this many others were allowed. */
const rememberedMax = 10_000;
/** LIMIT: as many as `status` prints. */
const foundMax = 5;
/** LIMIT: two comparisons, and as long again for a busy API server. */
const decidedMs = 4 * webhookBypassCheckIntervalMs;
/** LIMIT: as many bypasses as `status` prints. */
const recentMs = 60_000;

export class AllowedWritesComparer {
  readonly #name: string;
  /** The keys of the writes that this replica has allowed, with the API server's time. */
  readonly #allowed = new Map<string, number>();
  /** The keys of the allowed writes that released the lock of another pod. */
  #foreign: readonly string[] = [];
  /** The foreign releases that other replicas have allowed. */
  #foreignElsewhere: readonly WriteThatBypassedWebhook[] = [];
  readonly #open = new Set<Case>();
  #notAllowed: readonly string[] = [];
  /** The bypasses, whichever replica has reported them. */
  #known: readonly SuspectedWebhookBypass[] = [];
  /** The bypasses that this replica has reported. */
  #found: readonly WriteThatBypassedWebhook[] = [];
  #claimed: readonly string[] = [];
  /** Counts the changes of this replica's entry that the others must learn of, and how many of them were sent and stored. */
  readonly #news = { made: 0, sent: 0, stored: 0 };

  constructor(replica: string) {
    this.#name = replica;
  }

  get isBusy(): boolean {
    return this.#open.size > 0 || this.#news.made > this.#news.stored;
  }

  /** Whether this replica has claimed a bypass, and will report it after the next write of its entry. */
  get hasClaims(): boolean {
    return [...this.#open].some(({ state }) => state === 'claimed');
  }

  allowed(key: string, atMs: number, hasPeers: boolean): void {
    setInLruMap(this.#allowed, key, atMs, rememberedMax);
    if (hasPeers) this.#news.made += 1;
  }

  /** Whether the watch has shown this write, and it is still being compared. */
  isOpen(key: string): boolean {
    return [...this.#open].some((each) => each.key === key);
  }

  markForeign(key: string): void {
    this.#foreign = [...this.#foreign, key].slice(-listedMax);
  }

  /** Whether another replica has let somebody other than the holder release this lock at about `atMs`. */
  wasReleasedByStranger(lock: string, holder: string, atMs: number): boolean {
    return this.#foreignElsewhere.some(
      (each) =>
        each.lock === lock &&
        each.holder === holder &&
        Math.abs(each.atMs - atMs) <= webhookBypassCheckIntervalMs,
    );
  }

  stored(suspect: SuspectedWebhookBypass): void {
    const { lock, holder, change } = suspect.bypass;
    // A deletion has no stamp, so only the creation after it can show that somebody other than the holder was at work.
    if (change === 'create' && suspect.isTheft)
      for (const each of this.#open)
        each.isTheft ||= each.bypass.lock === lock && each.bypass.holder === holder;
    // The last places in the list are kept for thefts, so that a burst of handovers cannot hide one.
    if (!this.#allowed.has(suspect.key) && this.#open.size < (suspect.isTheft ? listedMax : listedMax - 20))
      this.#open.add({ ...suspect, state: 'new', replicas: [], comparisons: 0 });
  }

  /** The recent bypasses of a lock. Null while a write to it is still being compared. */
  recentOf(lock: string, at: number): readonly WriteThatBypassedWebhook[] | null {
    const within = (ms: number) => (each: SuspectedWebhookBypass) =>
      each.bypass.lock === lock && at - each.seenAt < ms;
    if ([...this.#open].some(within(decidedMs))) return null;
    return this.#known.filter(within(recentMs)).map(({ bypass }) => bypass);
  }

  /** This replica's entry for the ConfigMap of bypasses. Null if there is no reason to write it now. */
  entry(atMs: number, at: number): ReplicaWebhookBypassReport | null {
    for (const each of this.#open)
      if (each.state === 'new' && at - each.seenAt >= webhookBypassCheckIntervalMs / 2) this.#list(each);
    this.#found = this.#found.filter((each) => atMs - each.atMs < webhookBypassRetentionMs);
    const isComparing = [...this.#open].some(({ state }) => state !== 'new');
    if (!isComparing && this.#found.length === 0 && this.#news.made === this.#news.stored) return null;
    this.#news.sent = this.#news.made;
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

  /** Takes all entries as they were right after this replica's write. Returns the bypasses that it must report. */
  compare(entries: ReadonlyMap<string, ReplicaWebhookBypassReport>): readonly SuspectedWebhookBypass[] {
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
    this.#news.stored = this.#news.sent;
    this.#news.made += reported.length;
    return reported;
  }

  #list(open: Case): void {
    const replicas = this.#allowed.has(open.key) ? null : open.judges();
    if (replicas === null) return void this.#open.delete(open);
    Object.assign(open, { state: 'listed', replicas });
    this.#notAllowed = [...this.#notAllowed, open.id].slice(-listedMax);
  }

  #decide(open: Case, others: ReadonlyMap<string, ReplicaWebhookBypassReport>, isClaimed: boolean): void {
    if ([...others.values()].some(({ foreign }) => foreign?.includes(open.key)))
      this.#foreignElsewhere = [...this.#foreignElsewhere, open.bypass].slice(-listedMax);
    const silent = this.#silentAbout(open, others);
    if (silent !== null && silent.length > 0 && ++open.comparisons < comparisonsMax) return;
    const isBypass = silent !== null && (silent.length === 0 || open.isTheft);
    if (isBypass && silent.length > 0) open.bypass = { ...open.bypass, unconfirmedBy: silent.join(', ') };
    if (isBypass) this.#known = [...this.#known, open].slice(-listedMax);
    if (!isBypass || isClaimed) return void this.#open.delete(open);
    open.state = 'claimed';
    this.#claimed = [...this.#claimed, open.id].slice(-listedMax);
  }

  /** The replicas that have said nothing about a write. Null if one has allowed it. */
  #silentAbout(
    open: Case,
    others: ReadonlyMap<string, ReplicaWebhookBypassReport>,
  ): readonly string[] | null {
    const { id, key, bypass, replicas } = open;
    const undenied = [...others.values()].filter(({ notAllowed }) => !notAllowed.includes(id));
    if (undenied.some(({ allowed }) => allowed.includes(key))) return null;
    // A replica that has allowed more writes than its list holds may have allowed this one too. That cannot excuse a theft.
    if (
      !open.isTheft &&
      undenied.some(({ droppedAtMs }) => droppedAtMs > bypass.atMs - webhookBypassCheckIntervalMs)
    )
      return null;
    // A list of replicas that lacks this replica may lack others too.
    if (!replicas.includes(this.#name)) return ['another replica'];
    return replicas.filter(
      (name) => name !== this.#name && others.get(name)?.notAllowed.includes(id) !== true,
    );
  }
}
