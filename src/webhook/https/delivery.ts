/**
 * Finds out whether an answer has reached its caller, after it was sent. An API server that times out closes the connection, and may store
 * the write. But it also closes spare connections once it has read their answers, so a closed connection alone proves nothing.
 */
import type { Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import type { MonotonicClock } from '../../runtime/ports.ts';
import type { Load } from '../judge/load.ts';
import type { ProcessPauseDetector } from '../judge/pauses.ts';

export interface DeliveryOptions {
  readonly clock: MonotonicClock;
  readonly load: Pick<Load, 'isBehind'>;
  readonly pauses: Pick<ProcessPauseDetector, 'earliestArrival'>;
}

/** Tracks whether one answer arrives. Create it in the turn of the event loop in which the request was read. */
export class Delivery {
  readonly #options: DeliveryOptions;
  readonly #socket: Socket;
  readonly #dueAt: number;
  readonly #hadLeftBeforeAnswer: Promise<boolean>;
  #isLaterTurn = false;

  constructor(options: DeliveryOptions, socket: Socket, timeoutMs: number) {
    this.#options = options;
    this.#socket = socket;
    this.#dueAt = options.pauses.earliestArrival(options.clock.monotonicMs()) + timeoutMs;
    this.#hadLeftBeforeAnswer = this.#endsInThisTurn();
  }

  /** Whether the answer has reached its caller; false in doubt. Call this right after sending the answer. */
  async hasArrived(): Promise<boolean> {
    const { clock, load } = this.#options;
    const mayBeLate = clock.monotonicMs() >= this.#dueAt || (this.#isLaterTurn && load.isBehind);
    if (this.#hasEnded || (await this.#hadLeftBeforeAnswer)) return false;
    if (!mayBeLate) return true;
    // Between these two, Node polls its sockets, and notices a connection that has ended.
    await setImmediate();
    await setImmediate();
    return this.#socket.writable;
  }

  /**
   * Whether the connection ends in the turn in which the request was read. If TLS's notice of closure is read together with the request, it
   * cannot be a reaction to the answer.
   */
  async #endsInThisTurn(): Promise<boolean> {
    await setImmediate();
    this.#isLaterTurn = true;
    return this.#hasEnded;
  }

  get #hasEnded(): boolean {
    return this.#socket.readableEnded || this.#socket.errored !== null;
  }
}
