/** `--wait` and `--timeout`: waits for something in a cluster, and shows what it waits for. */
import type { Clock } from '../../runtime/clock.ts';
import { KubeError } from '../../api-server/errors.ts';
import { formatTimeSpan } from '../../core/span.ts';
import { usageError } from '../../runtime/errors.ts';
import { parseDurationToMs } from '../../policy/duration.ts';
import { printable } from '../../text/print/text.ts';
import type { ProgressPrinter } from '../../text/print/progress.ts';

export interface WaitOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly sleep: (ms: number) => Promise<unknown>;
  readonly shown: ProgressPrinter;
  readonly timeoutMs: number;
}

/** LIMIT: polling more often is not worth it. A step takes a second or more, and a poll costs a dozen small reads. */
const pollMs = 500;
/** LIMIT: a name or a reason is cut to this length, because it is printed as one line. */
const lineMax = 400;

/**
 * Calls `check` until nothing is missing. `check` resolves to what is missing, or to null.
 *
 * @returns null, or what was still missing at the timeout
 */
export async function waitUntil(
  check: () => Promise<string | null>,
  { clock, sleep, shown, timeoutMs }: WaitOptions,
): Promise<string | null> {
  const startedMs = clock.monotonicMs();
  let last = { missing: '', atMs: startedMs };
  for (;;) {
    const { missing, waitMs } = await check().then((missing) => ({ missing, waitMs: pollMs }), unreachable);
    const atMs = clock.monotonicMs();
    if (missing === null || atMs - startedMs >= timeoutMs) return missing;
    const line = `waiting for ${printable(missing, lineMax)}`;
    const isNew = missing !== last.missing;
    if (isNew || atMs - last.atMs >= shown.intervalMs) {
      shown.progress(isNew ? line : `${line} (${formatTimeSpan(atMs - startedMs)})`);
      last = { missing, atMs };
    }
    await sleep(Math.min(waitMs, Math.max(pollMs, startedMs + timeoutMs - atMs)));
  }
}

/** A brief API outage does not end the wait. A missing permission does, because waiting will not fix it. */
function unreachable(error: unknown): { readonly missing: string; readonly waitMs: number } {
  if (!(error instanceof KubeError) || ['unauthorized', 'forbidden'].includes(error.kind)) throw error;
  return { missing: `the API server (${error.message})`, waitMs: Math.max(pollMs, error.retryAfterMs) };
}

/** @throws LockwardenError if `text` is not a duration */
export function parseTimeoutFlagMs(text: string): number {
  const ms = parseDurationToMs(text);
  if (ms !== null) return ms;
  throw usageError(`--timeout does not take \`${text}\`: give a duration such as 30s or 5m`);
}
