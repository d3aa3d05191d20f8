/** One call of the webhook: who has sent it, and the deadline from which each of its waits takes its time. */
import type { Decision } from '../../core/decision.ts';

/** What is known of a caller before the body is read. */
export interface Caller {
  /** Whether the call is believed, and so remembered, recorded and counted. */
  readonly isApiServer: boolean;
  /** An `unknown` key is made up, or the replica has missed it. */
  readonly key: 'right' | 'unknown' | 'none';
  /** The caller's IP address. Empty if it is not known. */
  readonly address: string;
}

export interface Call {
  /** The size of the AdmissionReview. */
  readonly bytes: number;
  /** When the answer must be sent, on the monotonic clock. */
  readonly dueAt: number;
  /** The judge's verdict so far. If it is a rejection, it stands when the deadline ends the check. */
  verdict?: Decision;
}

/** LIMIT: the waits for facts end this long before the deadline, which leaves time to decide, and to hold back a bare rejection. */
export const answerReserveMs = 200;
