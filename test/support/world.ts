/**
 * A simulated cluster with one lock, one replica, a manual clock and a watch that can be delayed.
 * Writes go through the real `Judge`.
 */
import { answered } from '../../src/judge/judge.ts';
import type { Decision } from '../../src/core/decision.ts';
import type { LockState, Requester } from '../../src/core/lock.ts';
import type { ProcessState } from '../../src/core/process.ts';
import { monotonicMs } from '../../src/core/time.ts';
import { JudgingReplica } from './judging-replica.ts';
import { lock, record, stored, t0, wholeSecond, type RecordOptions } from './locks.ts';

export interface Outcome {
  readonly decision: Decision;
  readonly allowed: boolean;
}

export interface WorldOptions {
  /** Deliver each stored write to the watch at once; otherwise `deliver()` does. */
  readonly watching?: boolean;
  /** Pod lookups time out, and complete only when the test calls `answer()`. */
  readonly slow?: boolean;
  /** The lock is untracked: no write carries stamps. */
  readonly untracked?: boolean;
}

export class World {
  /** Milliseconds since `t0`. */
  nowMs = 0;
  state: LockState | null = null;
  readonly livingPods = new Set<string>();
  /** The answers about pods that neither simply run nor have ended, by uid. */
  readonly processes = new Map<string, ProcessState>();
  questions = 0;
  #answers: (() => void)[] = [];
  readonly #options: WorldOptions;
  #replica = this.#newReplica();
  #events: (() => void)[] = [];
  #uids = 0;
  #isSlow: boolean;
  #version = 100;

  constructor(options: WorldOptions = {}) {
    this.#options = options;
    this.#isSlow = options.slow ?? false;
  }

  advance(ms: number): void {
    this.nowMs += ms;
  }

  /** Replaces the replica. The new one has only the stored state and one clock sample. */
  restart(): void {
    this.#replica = this.#newReplica();
    this.#events = [];
    if (this.state !== null) this.#replica.memories.stored(lock, this.state, monotonicMs(this.nowMs), false);
  }

  /** Tells the replica that this pod was found for the holder, if it does not know who stored that. */
  find(name: string): void {
    const { memories } = this.#replica;
    const unknown = memories.withUnknownAuthor(lock);
    if (unknown !== null) memories.found(lock, unknown, { namespace: lock.namespace, name, uid: name });
  }

  /** Completes the pending pod lookups. */
  async answer(): Promise<void> {
    for (const answer of this.#answers.splice(0)) answer();
    await new Promise(setImmediate);
  }

  /** From now on the API server answers in time. */
  answerInTime(): void {
    this.#isSlow = false;
  }

  /** Reports the deletion of the namespace. */
  deleteNamespace(): void {
    this.#replica.memories.namespaceDeleted(lock.namespace);
  }

  /** Delivers the delayed watch events. */
  deliver(): void {
    for (const event of this.#events.splice(0)) event();
  }

  /** Creates or replaces the record. `more.state` overrides the state to store. */
  async write(
    requester: Requester,
    options: RecordOptions,
    more: { state?: LockState; dryRun?: boolean; manager?: string } = {},
  ): Promise<Outcome> {
    const named = more.manager ?? requester.pod?.name ?? requester.username;
    const manager = this.#options.untracked === true ? null : named;
    const renewed = options.renewed === undefined ? t0 + this.nowMs : options.renewed;
    const given = more.state ?? stored(record({ ...options, renewed }), t0 + this.nowMs, manager, this.state);
    // The API server gives a new object its uid before the review.
    const next = { ...given, uid: this.state?.uid ?? `uid-${++this.#uids}` };
    const decision = await this.#replica.judge({ before: this.state, after: next, requester }, more.dryRun);
    if (decision.outcome === 'Allow' && more.dryRun !== true) this.#store(next);
    return { decision, allowed: decision.outcome === 'Allow' };
  }

  /** Stores a plain renewal, which the API server does not send to the webhook. */
  renew(manager: string, options: RecordOptions): void {
    this.#store(stored(record(options), t0 + this.nowMs, manager, this.state));
  }

  /** Judges a deletion that another webhook then refuses. */
  async deleteInVain(requester: Requester): Promise<void> {
    await this.#replica.judge({ before: this.state, after: null, requester });
  }

  /** Writes an arbitrary change, for example of the stamps. */
  async patch(requester: Requester, change: (state: LockState) => LockState): Promise<Outcome> {
    if (this.state === null) throw new Error('there is no lock to patch');
    return this.write(requester, {}, { state: change(this.state) });
  }

  async delete(requester: Requester): Promise<Outcome> {
    const before = this.state;
    if (before === null) throw new Error('there is no lock to delete');
    const decision = await this.#replica.judge({ before, after: null, requester });
    if (decision.outcome === 'Allow') {
      this.state = null;
      const last = { ...before, version: ++this.#version };
      this.#event(() => this.#replica.memories.deleted(lock, last, monotonicMs(this.nowMs)));
    }
    return { decision, allowed: decision.outcome === 'Allow' };
  }

  #store(next: LockState): void {
    const createdAt = this.state?.createdAt ?? wholeSecond(t0 + this.nowMs);
    const state = { ...next, createdAt, version: ++this.#version };
    this.state = state;
    this.#event(() => this.#replica.memories.stored(lock, state, monotonicMs(this.nowMs), true));
  }

  #event(event: () => void): void {
    this.#events.push(event);
    if (this.#options.watching !== false) this.deliver();
  }

  #newReplica(): JudgingReplica {
    return new JudgingReplica(this, ({ pod }) => {
      this.questions += 1;
      const state = this.processes.get(pod.uid) ?? (this.livingPods.has(pod.uid) ? 'running' : 'ended');
      if (!this.#isSlow) return answered(state);
      const late = new Promise<ProcessState>((resolve) => {
        this.#answers.push(() => resolve(state));
      });
      return { soon: Promise.resolve('unknown'), late };
    });
  }
}
