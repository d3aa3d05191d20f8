/**
 * Tells who has sent a call, and answers it accordingly. API servers prove themselves by a secret key in the URL's path
 * (`replica/call-key.ts`), unless the call comes from a team's pod (`replica/caller-addresses.ts`). Only their calls are remembered and
 * recorded; any other caller is a *stranger*.
 *
 * An entry of the webhook configuration that fails closed has no key, so the API server's calls for it look like those of a stranger. Such
 * a call therefore still gets the true verdict, but it leaves no trace, and its answer says nothing that the caller is not entitled to.
 */
import type { LockState, LockWrite } from '../../core/lock.ts';
import { toLockWrite } from '../../core/locks/write.ts';
import { canaryLeaseName } from '../../core/names/canary.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import type { MonotonicClock, Sleep } from '../../runtime/ports.ts';
import { answerReserveMs, type Call, type Caller } from './call.ts';
import type { AdmissionHandler, Handled } from './handler.ts';
import { allowedResponse, bareResponse } from './response.ts';
import type { AdmissionRequest } from './review.ts';

/**
 * LIMIT: how long a rejection without details is held back. The writer is shown the rejection that reaches the API server first, which
 * should be the full one from the entry with the key. Both calls take the same steps, so they end at about the same time.
 */
export const bareRejectionDelayMs = 200;
/** LIMIT: how long a call waits in all to be identified. The rest of its second is for the decision. */
const identifyMs = 300;

export interface CallersOptions {
  /** Remembers, counts and reports what it decides. */
  readonly forApiServers: AdmissionHandler;
  /** Decides alike, but changes nothing. */
  readonly forStrangers: AdmissionHandler;
  readonly callKey: {
    readonly isCanaryWithoutKey: boolean;
    kindIn(path: string): Caller['key'];
  };
  /** Waits up to `waitMs` until it is known whether the key in this path is the stored one. */
  readonly catchUp: (path: string, waitMs: number) => Promise<void>;
  readonly addresses: {
    /** Whether a team's pod has this address. False if that is not known within `waitMs`. */
    isOfTeamPod(address: string, waitMs: number): boolean | Promise<boolean>;
    /** Hears of each dry run on the canary, which may be one of the replica's own probes. */
    probed(caller: Caller, object: unknown): void;
    /** Hears of a call with the key that was not believed. */
    disbelieved(address: string): void;
  };
  readonly isCanary: (write: LockWrite) => boolean;
  readonly storedStateOf: (write: LockWrite) => LockState | null;
  readonly clock: MonotonicClock;
  readonly sleep: Sleep;
}

export class Callers {
  readonly #options: CallersOptions;

  constructor(options: CallersOptions) {
    this.#options = options;
  }

  /** Identifies a caller by the path of its URL and by its address. It waits only for a key or an address that is new. */
  async identify(path: string, address: string, dueAt: number): Promise<Caller> {
    const { callKey, catchUp, addresses, clock } = this.#options;
    const endsAt = Math.min(clock.monotonicMs() + identifyMs, dueAt - answerReserveMs);
    if (callKey.kindIn(path) === 'unknown') await catchUp(path, endsAt - clock.monotonicMs());
    const key = callKey.kindIn(path);
    const isApiServer =
      key === 'right' && !(await addresses.isOfTeamPod(address, endsAt - clock.monotonicMs()));
    return { isApiServer, key, address };
  }

  answer(request: AdmissionRequest, caller: Caller, call: Call): Promise<Handled> {
    const { forApiServers, addresses } = this.#options;
    if (request.name === canaryLeaseName && request.dryRun) addresses.probed(caller, request.object);
    return caller.isApiServer ? forApiServers(request, call) : this.#answerStranger(request, caller, call);
  }

  async #answerStranger(request: AdmissionRequest, caller: Caller, call: Call): Promise<Handled> {
    const { forStrangers, addresses, isCanary, clock, sleep } = this.#options;
    const parsed = toLockWrite(request);
    const write = 'notALock' in parsed ? null : parsed;
    if (write !== null && isCanary(write)) return await this.#answerProbe(request, caller, call);
    if (caller.key === 'right') addresses.disbelieved(caller.address);
    const isEntitled = write !== null && this.#hasReadLock(write);
    const { answer } = await forStrangers(request, call);
    if (isEntitled) return { answer };
    const delayMs = Math.min(bareRejectionDelayMs, call.dueAt - clock.monotonicMs());
    if (!answer.response.allowed && delayMs > 0) await sleep(delayMs, new AbortController().signal);
    return { answer: bareResponse(answer) };
  }

  /** Gives the canary's proof only to a call with the key, so that it fails if the calls for locks do not arrive, or are not recognised. */
  async #answerProbe(request: AdmissionRequest, { key }: Caller, call: Call): Promise<Handled> {
    const { forStrangers, callKey } = this.#options;
    const isProof = key === 'right' || (key === 'none' && callKey.isCanaryWithoutKey);
    if (isProof) return await forStrangers(request, call);
    return { answer: allowedResponse(request.uid) };
  }

  /** Whether the caller names the lock's UID and its present holder, which only those know who may read the lock. */
  #hasReadLock(write: LockWrite): boolean {
    const stored = this.#options.storedStateOf(write);
    if (stored === null || stored.uid === '' || stored.uid !== write.before?.uid) return false;
    const holder = lockRecordOf(stored)?.holder ?? null;
    return holder !== null && holder === lockRecordOf(write.before)?.holder;
  }
}
