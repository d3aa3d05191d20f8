/**
 * API servers prove themselves by a key from the webhook configuration (`call-key.ts`). If a call has an unknown key, this reads the
 * configuration directly, because its watch may be behind. If an API server's call may have gone unrecognised meanwhile, and so unrecorded,
 * that is reported as a gap in the records.
 */
import { Loop } from '../../runtime/loop.ts';
import type { CallKey } from './call-key.ts';
import type { PickDependencies } from './context.ts';
import type { WebhookWatch } from './webhook-watch.ts';

/** LIMIT: anybody can make up a key, so reads are this far apart. */
const readGapMs = 1_000;
const readTimeoutMs = 2_000;
const backoff = { baseMs: readGapMs, capMs: 5_000 };

interface Options extends PickDependencies<'nowMs' | 'sleep'> {
  readonly callKey: Pick<CallKey, 'stored' | 'kindIn'>;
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
      // A failed read is no sign of a missed key, because anybody can make one up. The doubt remains until a read has worked.
      onError: () => undefined,
      backoff,
      sleep: options.sleep,
    });
    this.#options = options;
  }

  /** Waits up to `waitMs` for a read that shows whether the key in this path is the stored one. */
  async catchUp(path: string, waitMs: number): Promise<void> {
    const { callKey, nowMs, sleep } = this.#options;
    const sinceMs = Math.floor(nowMs());
    this.#nextRead ??= Promise.withResolvers();
    const read = this.#nextRead.promise;
    this.wake();
    const waiting = new AbortController();
    const outcome = await Promise.race([read, sleep(waitMs, waiting.signal)]);
    waiting.abort();
    if (outcome === 'read' || callKey.kindIn(path) !== 'unknown') return;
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
    const { callKey, nowMs, onGap } = this.#options;
    const doubt = this.#doubt;
    this.#doubt = null;
    if (doubt !== null && doubt.key !== callKey.stored)
      onGap({ fromMs: doubt.sinceMs, toMs: Math.ceil(nowMs()) });
  }
}
