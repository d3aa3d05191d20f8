/** The true history of one lock, as far as the invariants need it. */
import type { Actor } from './cluster.ts';

/** A stored promise to renew within `leaseMs`. */
export interface Commitment {
  readonly holder: string;
  readonly actor: Actor;
  readonly leaseMs: number;
  /** When it was stored. */
  readonly at: number;
  /** When the API server received and stamped it. That is two seconds earlier if it had to wait for a webhook that hangs. */
  readonly sentAt: number;
  /** By how much its renew time was ahead of the API server's clock. */
  readonly clockErrorMs: number;
  /** Whether it has left a running election, as docs/reference/rules.md defines it. */
  readonly isRunningElection: boolean;
}

/** The time for which one candidate has the lock. */
interface Term {
  readonly since: number;
  /** Whether all replicas can know which pod took the lock. */
  isWitnessed: boolean;
  /** Whether they have had the time to find the pod by its name, which is weaker evidence. */
  isFound: boolean;
  /** Whether any write of the holder was sent to the webhook. */
  wasSent: boolean;
  /** Whether each renewal was on time, and no thief has written. */
  isRegular: boolean;
}

/** The write that gave the lock a holder's renew time. A write is stamped when it is sent, and stored after admission. */
export interface StoredPromise {
  readonly sentAt: number;
  readonly storedAt: number;
}

export class Ledger {
  term: Term = { since: 0, isWitnessed: false, isFound: false, wasSent: false, isRegular: false };
  /** The author of each stored write. */
  readonly writers: Actor[] = [];
  /** When a late renewal was last stored. */
  lateAt = -Infinity;
  /** When a thief last changed the lock without taking it. */
  editedAt = -Infinity;
  /** The commitment of the candidate that holds the lock by right. */
  latest: Commitment | null = null;
  /** Whether a thief or a restore has changed the lock unseen, since a candidate took it. */
  isTampered = false;
  /** The last commitment of each holder that has not released the lock. After a theft, several may be live. */
  readonly #commitments = new Map<string, Commitment>();
  readonly #promises = new Map<string, StoredPromise>();
  readonly #interrupted = new Map<string, StoredPromise[]>();
  readonly #waiting: (() => void)[] = [];

  nextRenewal(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  promiseOf(holder: string): StoredPromise | undefined {
    return this.#promises.get(holder);
  }

  promised(holder: string, promise: StoredPromise): void {
    this.#promises.set(holder, promise);
  }

  /** A stranger has deleted or changed the lock of `holder`. */
  interrupted(holder: string): void {
    const promise = this.#promises.get(holder);
    if (promise !== undefined) this.#interrupted.set(holder, [...this.interruptedOf(holder), promise]);
  }

  interruptedOf(holder: string): readonly StoredPromise[] {
    return this.#interrupted.get(holder) ?? [];
  }

  isPromisedByOtherThan(identity: string, time: number): boolean {
    return [...this.#commitments.values()].some(
      ({ holder, at, leaseMs }) => holder !== identity && time < at + leaseMs,
    );
  }

  taken(since: number): Term {
    this.isTampered = false;
    this.term = { since, isWitnessed: false, isFound: false, wasSent: false, isRegular: true };
    return this.term;
  }

  renewed(commitment: Commitment): void {
    this.#waiting.shift()?.();
    this.latest = commitment;
    this.#commitments.set(commitment.holder, commitment);
  }

  released(holder: string): void {
    this.latest = null;
    this.#commitments.delete(holder);
  }

  stolen(commitment: Commitment): void {
    this.latest = null;
    this.#commitments.set(commitment.holder, commitment);
  }

  tampered(): void {
    this.isTampered = true;
  }
}
