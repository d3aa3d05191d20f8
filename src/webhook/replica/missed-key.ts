/**
 * API servers prove themselves by a key from the webhook configuration (`call-key.ts`). If a call has an unknown key, this reads the
 * configuration directly, because its watch may be behind. If an API server's call may have gone unrecognised meanwhile, and so unrecorded,
 * that is reported as a gap in the records.
 */
import { Loop } from '../../runtime/loop.ts';
import type { CallKey } from './call-key.ts';
import type { PickDependencies } from './context.ts';
import { messageOf } from '../../runtime/errors.ts';
import type { WebhookWatch } from './webhook-watch.ts';

/** LIMIT: how long a call waits for the read. The rest of its second is for the decision. */
const waitMs = 300;
/** LIMIT: anybody can make up a key, so reads are this far apart. */
const readGapMs = 1_000;
const readTimeoutMs = 2_000;
const backoff = { baseMs: readGapMs, capMs: 5_000 };
/** LIMIT: the report of a failed read holds until the next read has ended. */
const failureLastsMs = 10_000;

interface Options extends PickDependencies<'failures' | 'nowMs' | 'sleep'> {
  readonly callKey: Pick<CallKey, 'stored' | 'isUnknownIn'>;
  readonly webhookWatch: Pick<WebhookWatch, 'poll'>;
  /** Hears of a period in which calls of API servers may have left no record. */
  readonly onGap: (period: { readonly fromMs: number; readonly toMs: number }) => void;
}

export class MissedKeyCheck extends Loop {
  readonly #options: Options;
  /** Resolves when the next read has worked. Null while no call has asked for one. */
  #nextRead: PromiseWithResolvers<'read'> | null = null;
  /** Since when calls with an unknown key were answered without a read, and the key that was known then. */
  #doubt: { readonly sinceMs: number; readonly key: string | null } | null = null;

  constructor(options: Options) {
    super({
      check: (signal) => this.#check(signal),
      onError: (error) => this.#failed(error),
      backoff,
      sleep: options.sleep,
    });
    this.#options = options;
  }

  /** Waits briefly for a read that shows whether the key in this path is the stored one. */
  async catchUp(path: string): Promise<void> {
    const { callKey, nowMs, sleep } = this.#options;
    const sinceMs = Math.floor(nowMs());
    this.#nextRead ??= Promise.withResolvers();
    const read = this.#nextRead.promise;
    this.wake();
    const waiting = new AbortController();
    const outcome = await Promise.race([read, sleep(waitMs, waiting.signal)]);
    waiting.abort();
    if (outcome === 'read' || !callKey.isUnknownIn(path)) return;
    this.#doubt ??= { sinceMs, key: callKey.stored };
    this.wake();
  }

  async #check(signal: AbortSignal): Promise<number> {
    const { webhookWatch, sleep } = this.#options;
    const asked = this.#nextRead;
    if (asked === null && this.#doubt === null) return Infinity;
    this.#nextRead = null;
    await webhookWatch.poll({ timeoutMs: readTimeoutMs, signal });
    asked?.resolve('read');
    this.#settleDoubt();
    await sleep(readGapMs, signal);
    return Infinity;
  }

  /** Reports a gap if the key has changed since the doubt began. Otherwise the callers have made up theirs. */
  #settleDoubt(): void {
    const { callKey, failures, nowMs, onGap } = this.#options;
    const doubt = this.#doubt;
    this.#doubt = null;
    failures.worked('CallKey');
    if (doubt !== null && doubt.key !== callKey.stored)
      onGap({ fromMs: doubt.sinceMs, toMs: Math.ceil(nowMs()) });
  }

  #failed(error: unknown): void {
    const { failures, nowMs, onGap } = this.#options;
    if (this.#doubt === null) return;
    const reason = `a call had a key that it does not know, and it cannot read the webhook configuration: ${messageOf(error)}`;
    failures.failedForCertain('CallKey', { reason, cause: 'Other' }, '', failureLastsMs);
    onGap({ fromMs: this.#doubt.sinceMs, toMs: Math.ceil(nowMs()) + failureLastsMs });
  }
}
