/**
 * Answers a call according to who is known to have sent it. API servers prove themselves by a secret key in the URL's path
 * (`replica/call-key.ts`). Only a call with the key is remembered and recorded; any other caller is a *stranger*.
 *
 * An entry of the webhook configuration that fails closed has no key, so the API server's calls for it look like those of a stranger. Such
 * a call therefore still gets the true verdict, but it leaves no trace, and its answer says nothing that the caller is not entitled to.
 */
import type { LockState, LockWrite } from '../../core/lock.ts';
import { toLockWrite } from '../../core/locks/write.ts';
import { canaryLeaseName } from '../../core/names/canary.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import type { Sleep } from '../../runtime/ports.ts';
import type { AdmissionHandler, Handled } from './handler.ts';
import { bareResponse } from './response.ts';
import type { AdmissionRequest } from './review.ts';

/**
 * LIMIT: how long a rejection without details is held back. The writer is shown the rejection that reaches the API server first, which
 * should be the full one from the entry with the key. Both calls take the same steps, so they end at about the same time.
 */
export const bareRejectionDelayMs = 200;

/** Answers one call. `path` is the path of its URL, with the query. */
export type CallHandler = (request: AdmissionRequest, bytes: number, path: string) => Promise<Handled>;

export interface CallersOptions {
  /** Remembers, counts and reports what it decides. */
  readonly forApiServers: AdmissionHandler;
  /** Decides alike, but changes nothing. */
  readonly forStrangers: AdmissionHandler;
  readonly callKey: {
    isFromApiServer(path: string): boolean;
    isUnknownIn(path: string): boolean;
  };
  /** Waits briefly until it is known whether the key in this path is the stored one. */
  readonly catchUp: (path: string) => Promise<void>;
  readonly isCanary: (write: LockWrite) => boolean;
  readonly storedStateOf: (write: LockWrite) => LockState | null;
  readonly sleep: Sleep;
}

export class Callers {
  readonly #options: CallersOptions;

  constructor(options: CallersOptions) {
    this.#options = options;
  }

  readonly answer: CallHandler = async (request, bytes, path) => {
    const { forApiServers, callKey, catchUp } = this.#options;
    if (callKey.isUnknownIn(path)) await catchUp(path);
    if (this.isFromApiServer(request, path)) return await forApiServers(request, bytes);
    return await this.#answerStranger(request, bytes);
  };

  /** Whether a call is taken for that of an API server. Test thefts of the canary Lease have no key, so its UID serves as one. */
  readonly isFromApiServer = (request: AdmissionRequest, path: string): boolean => {
    const { callKey, isCanary } = this.#options;
    if (callKey.isFromApiServer(path)) return true;
    if (request.name !== canaryLeaseName) return false;
    const write = toLockWrite(request);
    return !('notALock' in write) && isCanary(write) && this.#hasReadLock(write);
  };

  async #answerStranger(request: AdmissionRequest, bytes: number): Promise<Handled> {
    const { forStrangers, isCanary, sleep } = this.#options;
    const write = toLockWrite(request);
    // The canary is nobody's lock, and a replica that has not listed it yet must still give its proof.
    const isEntitled = !('notALock' in write) && (isCanary(write) || this.#hasReadLock(write));
    const { answer } = await forStrangers(request, bytes);
    if (isEntitled) return { answer };
    if (!answer.response.allowed) await sleep(bareRejectionDelayMs, new AbortController().signal);
    return { answer: bareResponse(answer) };
  }

  /** Whether the caller names the lock's UID and its present holder, which only those know who may read the lock. */
  #hasReadLock(write: LockWrite): boolean {
    const stored = this.#options.storedStateOf(write);
    if (stored === null || stored.uid === '' || stored.uid !== write.before?.uid) return false;
    const holder = lockRecordOf(stored)?.holder ?? null;
    return holder !== null && holder === lockRecordOf(write.before)?.holder;
  }
}
