/** Implements `--wait` and `--timeout`: polls the cluster until a condition holds, and prints what is still pending. */
import type { Clock } from '../../runtime/clock.ts';
import { KubeError } from '../../kube-client/errors.ts';
import { formatTimeSpan } from '../../core/time/span.ts';
import { usageError } from '../../runtime/errors.ts';
import { parseDurationFlagMs } from '../../policy/duration.ts';
import { printable } from '../../text/print/text.ts';
import { showProgress, type ProgressPrinter } from '../../text/print/progress.ts';
import type { TextOutputStream } from '../../text/print/terminal.ts';

interface WaitOptions {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly sleep: (ms: number) => Promise<unknown>;
  readonly stderr: TextOutputStream;
  /** Prints what is pending. By default, that goes to `stderr`. */
  readonly shown?: ProgressPrinter;
  readonly timeoutMs: number;
}

/** LIMIT: each awaited step takes a second or more, and a poll can cost a dozen small requests. */
const pollMs = 500;
/** LIMIT: the description of what is pending is cut, because it is printed as one line. */
const lineMax = 400;

/**
 * Polls `check`, which describes what is still pending, until it resolves to null.
 *
 * @returns null on success, or the last description at the timeout
 */
export async function waitUntil(
  check: () => Promise<string | null>,
  { clock, sleep, stderr, shown = showProgress(stderr), timeoutMs }: WaitOptions,
): Promise<string | null> {
  const startedMs = clock.monotonicMs();
  const asPoll = (missing: string | null) => ({ missing, waitMs: pollMs });
  let last = { missing: '', atMs: startedMs };
  try {
    for (;;) {
      const { missing, waitMs } = await check().then(asPoll, asFailedPoll);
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
  } finally {
    shown.done();
  }
}

/**
 * Turns a failed request into something to wait for, so that a brief API outage does not end the wait. Rethrows Unauthorized and Forbidden,
 * which waiting cannot fix.
 */
function asFailedPoll(error: unknown): { readonly missing: string; readonly waitMs: number } {
  if (!(error instanceof KubeError) || ['unauthorized', 'forbidden'].includes(error.kind)) throw error;
  return { missing: `the API server (${error.message})`, waitMs: Math.max(pollMs, error.retryAfterMs) };
}

/** @throws LockwardenError if the text is not a duration */
export function parseTimeoutFlagMs(text: string): number {
  const ms = parseDurationFlagMs(text);
  if (ms !== null) return ms;
  throw usageError(`--timeout does not take \`${text}\`: give a duration such as 30s or 5m`);
}
