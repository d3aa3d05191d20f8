/**
 * Several replicas that guard one lock. Each judges the writes that are routed to it, and all receive watch events.
 * The test decides when shared facts are delivered, and when replicas start.
 */
import { answered } from '../../src/judge/judge.ts';
import type { Decision } from '../../src/core/decision.ts';
import type { LockState, Requester } from '../../src/core/lock.ts';
import type { LockFacts } from '../../src/core/shared-facts.ts';
import { monotonicMs } from '../../src/core/time.ts';
import { JudgingReplica } from './judging-replica.ts';
import { lock, record, stored, t0, type RecordOptions } from './locks.ts';

export class Fleet {
  nowMs = 0;
  state: LockState | null = null;
  readonly livingPods = new Set<string>();
  /** The published facts, in order. */
  readonly published: LockFacts[] = [];
  readonly #replicas = new Map<string, JudgingReplica>();
  #version = 100;
  #uids = 0;

  constructor(...names: readonly string[]) {
    for (const name of names) this.join(name);
  }

  advance(ms: number): void {
    this.nowMs += ms;
  }

  /** Starts or restarts a replica, with a list and one clock sample. */
  join(name: string, publishes = true): void {
    const replica = new JudgingReplica(this, ({ pod }) =>
      answered(this.livingPods.has(pod.uid) ? 'running' : 'ended'),
    );
    const { memories } = replica;
    memories.onFacts((_, facts) => {
      if (publishes) this.published.push(facts);
    });
    this.#replicas.set(name, replica);
    this.list(name);
    memories.listed('Lease');
  }

  /** Gives the replica the stored state, as a list request would. */
  list(name: string): void {
    if (this.state === null) return;
    this.#replica(name).memories.stored(lock, this.state, monotonicMs(this.nowMs), false);
  }

  /** Sets whether the replica's watch is working. */
  watched(name: string, isWatched: boolean): void {
    this.#replica(name).memories.watched('Lease', isWatched);
  }

  /** Delivers published facts to a replica. `pick` selects and orders them. */
  deliver(
    name: string,
    pick: (published: readonly LockFacts[]) => readonly LockFacts[] = (published) => published,
  ): void {
    for (const facts of pick(this.published))
      this.#replica(name).memories.addSharedFacts(lock, facts, monotonicMs(this.nowMs));
  }

  deliverToAll(): void {
    for (const name of this.#replicas.keys()) this.deliver(name);
  }

  /**
   * Backs up etcd, including the published facts. The returned function restores the backup, and every replica lists again.
   * With `raised`, resource versions jump forward, as with `etcdutl snapshot restore --bump-revision`.
   */
  backUp(): (raised?: boolean) => void {
    const [state, version, published] = [this.state, this.#version, [...this.published]];
    return (raised = false) => {
      this.state = state;
      this.#version = raised ? this.#version + 1_000_000 : version;
      this.published.splice(0, Infinity, ...published);
      for (const [name, { memories }] of this.#replicas) {
        if (!raised) memories.restored('Lease', version);
        this.list(name);
        memories.listed('Lease');
      }
    };
  }

  /** Lets replica `name` judge a write, and stores it if it is allowed. */
  async write(name: string, requester: Requester, options: RecordOptions): Promise<Decision> {
    const next = this.#next(requester.pod?.uid ?? requester.username, options);
    const decision = await this.#judgeNext(name, requester, next);
    if (decision.outcome === 'Allow') this.store(next);
    return decision;
  }

  /** A write that is judged, but not stored. */
  async attempt(name: string, requester: Requester, options: RecordOptions): Promise<Decision> {
    return this.#judgeNext(name, requester, this.#next(requester.pod?.uid ?? '', options));
  }

  /** A write that nobody judges: a plain renewal, or one during an outage. */
  writeUnjudged(manager: string, options: RecordOptions): void {
    this.store(this.#next(manager, options));
  }

  store(next: LockState): void {
    if (this.state === null) this.#uids += 1;
    const state = { ...next, version: ++this.#version };
    this.state = state;
    for (const { memories } of this.#replicas.values())
      memories.stored(lock, state, monotonicMs(this.nowMs), true);
  }

  async delete(name: string, requester: Requester): Promise<Decision> {
    const decision = await this.attemptDelete(name, requester);
    if (decision.outcome === 'Allow') this.deleteUnjudged();
    return decision;
  }

  /** A deletion that is judged, but not carried out. */
  async attemptDelete(name: string, requester: Requester): Promise<Decision> {
    return this.#replica(name).judge({ before: this.#held(), after: null, requester });
  }

  deleteUnjudged(): void {
    const state = { ...this.#held(), version: ++this.#version };
    this.state = null;
    for (const { memories } of this.#replicas.values())
      memories.deleted(lock, state, monotonicMs(this.nowMs));
  }

  #next(manager: string, options: RecordOptions): LockState {
    const at = t0 + this.nowMs;
    // The API server gives a new object its uid before the review.
    const uid = this.state?.uid ?? `uid-${this.#uids + 1}`;
    return { ...stored(record({ renewed: at, ...options }), at, manager, this.state), uid };
  }

  #judgeNext(name: string, requester: Requester, after: LockState): Promise<Decision> {
    return this.#replica(name).judge({ before: this.state, after, requester });
  }

  #held(): LockState {
    if (this.state === null) throw new Error('there is no lock');
    return this.state;
  }

  #replica(name: string): JudgingReplica {
    const replica = this.#replicas.get(name);
    if (replica === undefined) throw new Error(`there is no replica ${name}`);
    return replica;
  }
}
