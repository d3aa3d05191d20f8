/**
 * Detects writes that bypassed the webhook: early takeovers that were stored although no webhook replica allowed them. Each replica lists
 * the writes that it allowed in a shared ConfigMap, and compares its list with those of the other replicas. The caller passes in the time.
 *
 * INVARIANT: a replica that does not answer neither hides a theft nor causes a false alarm about a normal handover. Without that replica's
 * list, a write is reported only if the lock's stored versions show a theft, and the report names the missing replica.
 */
import type { WriteThatBypassedWebhook } from './bypass.ts';
import { setInLruMap } from '../../runtime/lru.ts';
import { webhookBypassRetentionMs, type ReplicaWebhookBypassReport } from './bypasses.ts';

/** A stored write that ended a live lease, and may have bypassed the webhook. It is reported unless some replica has allowed it. */
interface SuspectedWebhookBypass {
  /** An id for the version of the lock that the write stored. Every replica computes the same id. */
  readonly id: string;
  /** The hash under which a replica would have listed this write if it had allowed the write's admission request. */
  readonly key: string;
  readonly uid: string;
  readonly bypass: WriteThatBypassedWebhook;
  /** When this replica's watch showed the suspicious write, on the monotonic clock. */
  readonly seenAt: number;
  /** Whether the lock's stored versions before and after the write prove a theft that the policy rejects, without knowing who wrote. */
  readonly isTheft: boolean;
  /**
   * Returns the webhook replicas that may have got the write's admission request, or null if the API server did not have to call any. The
   * function is called after a delay, because a replica may learn late that lockwarden was suspended.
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

/**
 * LIMIT: to detect writes that bypassed the webhook, the replicas compare their lists of allowed writes. Each does so at most this often,
 * however many leaders step down.
 */
export const webhookBypassCheckIntervalMs = 2_000;
/**
 * LIMIT: a suspicious write is compared with the other replicas' lists at most this many times. That gives ten seconds to a replica that is
 * slow, or backs off after an outage of the API server.
 */
const comparisonsMax = 6;
/**
 * LIMIT: each list of writes in a replica's entry in the ConfigMap `lockwarden-bypasses` has at most this many items, which is 5 KiB. If
 * more locks change their holder in one burst, some of those writes are not checked for bypassing the webhook.
 */
const listedMax = 200;
/**
 * LIMIT: a replica remembers at most this many writes that it has allowed, at about 100 bytes each. The watch shows a write long before
 * this many others were allowed.
 */
const rememberedMax = 10_000;
/** LIMIT: a replica keeps at most this many reports of writes that bypassed the webhook, as many as `lockwarden status` prints. */
const foundMax = 5;
/**
 * LIMIT: the explanation of why a lock lost its leader waits at most this long to learn whether a write bypassed the webhook. That is time
 * for the replicas to compare their allowed writes twice, and as long again for a busy API server.
 */
const decidedMs = 4 * webhookBypassCheckIntervalMs;
/** LIMIT: for this long after a write has bypassed the webhook, it is offered as evidence for why its lock lost a leader. */
const recentMs = 60_000;

export class WebhookBypassListComparer {
  readonly #name: string;
  /** The hashes of the writes that this replica has allowed, each with the API server's time at which it was allowed. */
  readonly #allowed = new Map<string, number>();
  /** The hashes of the writes that this replica has allowed although they released a lock that another pod held. */
  #foreign: readonly string[] = [];
  /** The releases of a lock by somebody other than its holder that other webhook replicas have allowed. */
  #foreignElsewhere: readonly WriteThatBypassedWebhook[] = [];
  readonly #open = new Set<Case>();
  #notAllowed: readonly string[] = [];
  /** The latest writes that are known to have bypassed the webhook, whichever replica has reported them. */
  #known: readonly SuspectedWebhookBypass[] = [];
  /** The latest writes that bypassed the webhook and that this replica has reported. */
  #found: readonly WriteThatBypassedWebhook[] = [];
  #claimed: readonly string[] = [];
  /**
   * Counts the changes to this replica's entry in the ConfigMap `lockwarden-bypasses` that other replicas must learn of: how many were
   * made, sent to the API server, and stored. The counts show whether the entry must be written again.
   */
  readonly #news = { made: 0, sent: 0, stored: 0 };

  constructor(replica: string) {
    this.#name = replica;
  }

  get isBusy(): boolean {
    return this.#open.size > 0 || this.#news.made > this.#news.stored;
  }

  /**
   * Whether this replica has volunteered to report a write that bypassed the webhook. It reports the write after its next ConfigMap update,
   * unless another replica volunteered first.
   */
  get hasClaims(): boolean {
    return [...this.#open].some(({ state }) => state === 'claimed');
  }

  allowed(key: string, atMs: number, hasPeers: boolean): void {
    setInLruMap(this.#allowed, key, atMs, rememberedMax);
    if (hasPeers) this.#news.made += 1;
  }

  /** Whether the watch has shown the write with this hash, and the replicas have not yet settled whether one of them allowed it. */
  isOpen(key: string): boolean {
    return [...this.#open].some((each) => each.key === key);
  }

  markForeign(key: string): void {
    this.#foreign = [...this.#foreign, key].slice(-listedMax);
  }

  /** Whether another replica has allowed somebody other than the holder to release the lock, at about the given time. */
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
    // A deletion leaves no managedFields entry, so it does not show who deleted. If a thief then recreates the lock, the earlier suspicious
    // writes that ended the same holder's lease, and are still being checked, count as thefts too.
    if (change === 'create' && suspect.isTheft)
      for (const each of this.#open)
        each.isTheft ||= each.bypass.lock === lock && each.bypass.holder === holder;
    // The last places in the list of suspicious writes are reserved for proven thefts, so that a burst of handovers cannot hide one.
    if (!this.#allowed.has(suspect.key) && this.#open.size < (suspect.isTheft ? listedMax : listedMax - 20))
      this.#open.add({ ...suspect, state: 'new', replicas: [], comparisons: 0 });
  }

  /** The recent writes to a lock that bypassed the webhook. Null while the replicas are still comparing a write to that lock. */
  recentOf(lock: string, at: number): readonly WriteThatBypassedWebhook[] | null {
    const within = (ms: number) => (each: SuspectedWebhookBypass) =>
      each.bypass.lock === lock && at - each.seenAt < ms;
    if ([...this.#open].some(within(decidedMs))) return null;
    return this.#known.filter(within(recentMs)).map(({ bypass }) => bypass);
  }

  /** Builds this replica's entry for the ConfigMap in which replicas compare allowed writes. Null if it need not be written now. */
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

  /**
   * Checks whether any replica has allowed each suspicious write, from the entries in the ConfigMap `lockwarden-bypasses` as read right
   * after this replica stored its own. Returns the writes that bypassed the webhook and that this replica must report.
   */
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

  /** The replicas that have not yet said whether they allowed a suspicious write. Null if one has allowed it, or may have. */
  #silentAbout(
    open: Case,
    others: ReadonlyMap<string, ReplicaWebhookBypassReport>,
  ): readonly string[] | null {
    const { id, key, bypass, replicas } = open;
    const undenied = [...others.values()].filter(({ notAllowed }) => !notAllowed.includes(id));
    if (undenied.some(({ allowed }) => allowed.includes(key))) return null;
    // If a replica's list of allowed writes has overflowed, that replica may have allowed this write too. So the write is not reported,
    // unless the lock's stored versions prove a theft.
    if (
      !open.isTheft &&
      undenied.some(({ droppedAtMs }) => droppedAtMs > bypass.atMs - webhookBypassCheckIntervalMs)
    )
      return null;
    // If the list of running replicas lacks even this replica, it is incomplete. So an unknown replica may have allowed the write.
    if (!replicas.includes(this.#name)) return ['another replica'];
    return replicas.filter(
      (name) => name !== this.#name && others.get(name)?.notAllowed.includes(id) !== true,
    );
  }
}
