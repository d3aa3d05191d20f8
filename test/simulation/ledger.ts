/** The true history of one lock, as far as the invariants need it. */

/** A stored promise to renew within `leaseMs`. */
export interface Commitment {
  readonly holder: string;
  readonly leaseMs: number;
  /** When it was stored. */
  readonly at: number;
  /** By how much its renew time was ahead of the API server's clock. */
  readonly clockErrorMs: number;
}

export class Ledger {
  /** The commitment of the candidate that holds the lock by right. */
  latest: Commitment | null = null;
  /** Whether a thief or a restore has changed the lock unseen, since a candidate took it. */
  isTampered = false;
  /** The last commitment of each holder that has not released the lock. After a theft, several may be live. */
  readonly #commitments = new Map<string, Commitment>();
  #tenure = { isWitnessed: false };

  /** Whether all replicas can know which pod took the lock. */
  get isWitnessed(): boolean {
    return this.#tenure.isWitnessed;
  }

  isPromisedByOtherThan(identity: string, time: number): boolean {
    return [...this.#commitments.values()].some(
      ({ holder, at, leaseMs }) => holder !== identity && time < at + leaseMs,
    );
  }

  taken(): { isWitnessed: boolean } {
    this.isTampered = false;
    this.#tenure = { isWitnessed: false };
    return this.#tenure;
  }

  renewed(commitment: Commitment): void {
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
