/**
 * Checks outcomes: reports a stored write that ended a live lease, if no replica had allowed it.
 *
 * Only one replica is asked about a write. So each lists the writes that it was not asked about, and a write that is on every list has
 * bypassed lockwarden. The answer to a patch has all lists, so the last replica to list a write reports it. The others learn of it
 * from their next patch.
 *
 * INVARIANT: silence raises no alarm. A replica that has stopped, lags, or is of an older release lists nothing, and may have been asked.
 */
import { Loop } from '../../api-server/loop.ts';
import { patchConfigMap } from '../../api-server/patch-config-map.ts';
import { repeat } from '../../api-server/ports.ts';
import type { Decision } from '../../core/decision.ts';
import { describeLock, type LockRef, type LockState, type LockWrite } from '../../core/lock.ts';
import { recordOf } from '../../core/stamps.ts';
import type { Stored } from '../../core/stored.ts';
import { messageOf } from '../../errors.ts';
import { bypassSchema, type Bypass } from '../../records/bypass.ts';
import { bypassesName, bypassShownMs, readBypassEntries, type BypassEntry } from '../../stored/bypasses.ts';
import type { Context } from '../context.ts';
import { EarlyEnds } from './early-ends.ts';

export interface BypassSources {
  /** Whether the webhook configuration and the policies send the writes of this lock to lockwarden. */
  readonly covers: (lock: LockRef) => boolean;
  /** Changes whenever the set of covered locks may have. Null while nothing is expected to be judged. */
  readonly coverage: () => string | null;
  /** The names of all replicas that may take calls, including this one. */
  readonly replicas: () => readonly string[];
  readonly report: (bypass: Bypass, object: { readonly uid: string; readonly id: string }) => void;
}

/** A write that this replica has not allowed. It is a bypass if the others have not either. */
interface Suspect {
  /** The same in every replica. */
  readonly id: string;
  readonly uid: string;
  readonly bypass: Bypass;
}

/** LIMIT: a replica writes at most this often, however many leaders step down. */
const gatherMs = 2_000;
/** LIMIT: replicas and API servers learn of a new configuration, a new policy or a resume within a few seconds. */
const settleMs = 10_000;
/** LIMIT: a replica that has left the roster may have answered a call for a write that is only seen now. */
const leftMs = 20_000;
/** LIMIT: longer than a replica needs to notice that its watch is stale. */
const listedMs = 60_000;
/** LIMIT: 5 KiB. In a burst of more handovers, some are not compared. */
const listedMax = 200;
/** LIMIT: as many as `status` prints. */
const foundMax = 5;
/** LIMIT: a deleted or damaged ConfigMap hides a bypass from `status` for about this long. */
const repairMs = 10_000;
/** LIMIT: two comparisons, and as long again for a busy API server. */
const decidedMs = 4 * gatherMs;

export class BypassCheck {
  readonly #context: Context;
  readonly #sources: BypassSources;
  readonly #ends = new EarlyEnds();
  readonly #loop: Loop;
  readonly #stopping = new AbortController();
  /** When each replica was last in the roster. */
  readonly #replicas = new Map<string, number>();
  #coverage: { readonly value: string | null; readonly since: number } = { value: null, since: 0 };
  #listed: readonly Suspect[] = [];
  /** The listed writes that have not been compared with the other lists yet. */
  readonly #uncompared = new Set<Suspect>();
  /** The writes that were compared once. Another replica may have listed them just after that. */
  #comparedOnce: readonly Suspect[] = [];
  /** The listed writes that are on every list. */
  #confirmed: readonly Suspect[] = [];
  /** The bypasses that this replica has reported. */
  #found: readonly Bypass[] = [];
  /** The keys of replicas that have nothing recent to tell. */
  #outdated: readonly string[] = [];

  constructor(context: Context, sources: BypassSources) {
    this.#context = context;
    this.#sources = sources;
    this.#loop = new Loop({
      check: (signal) => this.#compare(signal),
      onError: (error, retryInMs) =>
        context.logger.warn({ reason: messageOf(error), retryInMs }, 'stored writes not compared'),
      sleep: context.sleep,
    });
  }

  start(): void {
    this.#loop.start();
    void repeat(() => this.#look(), 1_000, this.#context.sleep, this.#stopping.signal);
  }

  stop(): Promise<void> {
    this.#stopping.abort();
    return this.#loop.stop();
  }

  decided(write: LockWrite, { outcome }: Decision): void {
    if (outcome !== 'Deny') this.#ends.allowed(write);
  }

  /** Takes a watch event before the memory does. `state` is the object's last one if it `isDeleted`. */
  event(lock: LockRef, before: Stored | null, state: LockState, isDeleted: boolean): void {
    const { clock, serverTime } = this.#context;
    const now = { monotonicMs: clock.monotonicMs(), serverMs: serverTime.estimateMs };
    const after = isDeleted ? null : state;
    const end = this.#ends.stored(lock, before, after, now);
    if (end === null || !this.#isSettled() || !this.#sources.covers(lock)) return;
    const [newHolder, atMs] = [recordOf(after)?.holder ?? null, Math.floor(now.serverMs)];
    const bypass = bypassSchema.parse({ lock: describeLock(lock), ...end, newHolder, atMs });
    const suspect = { id: `${state.uid.slice(0, 8)}@${state.version}`, uid: state.uid, bypass };
    if (this.#uncompared.size < listedMax) this.#uncompared.add(suspect);
    this.#loop.wake();
  }

  /** The bypasses of a lock in the last minute, whichever replica has reported them. Null while a write to it is being compared. */
  recentOf(lock: string): readonly Bypass[] | null {
    const ofLock = (suspects: readonly Suspect[]): Bypass[] =>
      suspects.map(({ bypass }) => bypass).filter((bypass) => bypass.lock === lock);
    const open = ofLock([...this.#uncompared, ...this.#comparedOnce]);
    if (open.some((bypass) => this.#ageMsOf(bypass) < decidedMs)) return null;
    return ofLock(this.#confirmed).filter((bypass) => this.#ageMsOf(bypass) < listedMs);
  }

  #ageMsOf({ atMs }: Bypass): number {
    return this.#context.serverTime.estimateMs - atMs;
  }

  #look(): void {
    const at = this.#context.clock.monotonicMs();
    const value = this.#sources.coverage();
    if (value !== this.#coverage.value) this.#coverage = { value, since: at };
    for (const name of this.#sources.replicas()) this.#replicas.set(name, at);
    for (const [name, seenAt] of this.#replicas) if (at - seenAt > leftMs) this.#replicas.delete(name);
  }

  #isSettled(): boolean {
    this.#look();
    const { value, since } = this.#coverage;
    return value !== null && this.#context.clock.monotonicMs() - since >= settleMs;
  }

  /** @throws KubeError */
  async #compare(signal: AbortSignal): Promise<number> {
    this.#found = this.#found.filter((bypass) => this.#ageMsOf(bypass) < bypassShownMs);
    if (this.#uncompared.size + this.#comparedOnce.length + this.#found.length === 0) return Infinity;
    const { config, sleep } = this.#context;
    const earlier = [...this.#replicas.keys()];
    await sleep(gatherMs, signal);
    const isRecent = ({ bypass }: Suspect): boolean => this.#ageMsOf(bypass) < listedMs;
    // An API server may have learnt of a suspension before this replica did.
    const isSettled = this.#isSettled();
    for (const each of this.#uncompared) if (!isSettled || !isRecent(each)) this.#uncompared.delete(each);
    const suspects = [...this.#uncompared];
    this.#listed = [...new Set([...this.#listed.filter(isRecent), ...suspects])].slice(-listedMax);

    const entries = await this.#publish(signal);
    for (const each of suspects) this.#uncompared.delete(each);
    this.#comparedOnce = suspects;
    const replicas = [...earlier, ...this.#replicas.keys()];
    // A roster that lacks this replica may lack others.
    if (!replicas.includes(config.replicaName)) return repairMs;
    this.#confirmed = this.#listed.filter(({ id }) =>
      replicas.every((name) => entries.get(name)?.notAllowed.includes(id)),
    );
    const bypassed = suspects.filter((each) => this.#confirmed.includes(each));
    for (const { bypass, ...object } of bypassed) this.#sources.report(bypass, object);
    this.#found = [...this.#found, ...bypassed.map(({ bypass }) => bypass)].slice(-foundMax);
    return suspects.length > 0 ? 0 : repairMs;
  }

  /** Resolves to the entries of all replicas. @throws KubeError */
  async #publish(signal: AbortSignal): Promise<ReadonlyMap<string, BypassEntry>> {
    const { client, config, serverTime } = this.#context;
    const atMs = Math.floor(serverTime.estimateMs);
    const own = { atMs, notAllowed: this.#listed.map(({ id }) => id), found: this.#found };
    const data = {
      ...Object.fromEntries(this.#outdated.map((name) => [name, null])),
      [config.replicaName]: JSON.stringify(own),
    };
    const place = { namespace: config.namespace, name: bypassesName };
    const entries = readBypassEntries(await patchConfigMap(client, place, data, signal));
    this.#outdated = [...entries]
      .filter(([name, entry]) => atMs - entry.atMs > bypassShownMs && !this.#replicas.has(name))
      .map(([name]) => name);
    return entries;
  }
}
