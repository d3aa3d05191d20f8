/**
 * Finds in one log the periods in which lockwarden rejected a lock's candidates while nobody led (lockouts). A lockwarden replica logs such
 * periods explicitly. A candidate logs only its rejections, which differ from a thief's in that the lease expiry that they quote never
 * moves, because no holder renews. Never throws, because a log may contain anything.
 */
import { z } from 'zod';
import { canaryLeaseName } from '../../../core/canary.ts';
import { lockKindPatterns } from '../../../core/kind-names.ts';
import {
  ruleProtectsOnlyLastHolder,
  lockoutEndMessage,
  lockoutMessage,
  lockoutReportExpiryMs,
  lockoutSchema,
  renewalOverdueAfterMs,
  defaultRenewalOverdueAfterMs,
} from '../../lockouts/lockout.ts';
import { findJsonRecordsInText } from '../../../text/input/log-records.ts';
import type { ObservedCandidateLockout } from '../evidence.ts';
import { toObservedCandidateLockout } from '../lockouts.ts';
import type { LogFileOrPodOrigin } from './candidate-log.ts';
import { timestampOfLogLine } from './line-time.ts';

interface Rejection {
  readonly lock: string;
  readonly reason: string;
  readonly atMs: number;
  /** When the holder's lease expires, according to the message of this rejection; null if the message does not say. */
  readonly freeAtMs: number | null;
  /** Whether the rejection was read from an API server's log, which has the rejections of all clients, and not from a candidate's log. */
  readonly isQuoted: boolean;
}

const lockName = String.raw`(?:${lockKindPatterns.singular})/[a-z0-9-]{1,63}/[\w.-]{1,253}`;
const rejectionPattern = new RegExp(
  String.raw`denied the request: (${lockName})(.{0,1024}?)\[lockwarden \w+ (\w+)`,
);
/** SOURCE: https://github.com/kubernetes/apiserver/blob/master/pkg/admission/plugin/webhook/validating/dispatcher.go */
const quotedPattern = /rejected by webhook/i;
const timeMs = z.number().min(0).max(253_402_300_799_000);
const statementSchema = lockoutSchema.extend({
  lock: z.string().regex(new RegExp(`^${lockName}$`)),
  refusedAtMs: timeMs,
  sinceMs: timeMs,
  endedAtMs: timeMs.optional(),
});

/** LIMIT: caps the rejections kept from one log. A candidate that is rejected every two seconds logs this many in five days. */
const keptMax = 200_000;
/**
 * LIMIT: two rejections refer to the same lease expiry if the expiries that they quote are at most three seconds apart. The message rounds
 * the wait up to seconds, and replicas differ by a second or two.
 */
const sameEndMs = 3_000;
/**
 * LIMIT: rejected attempts to recreate a deleted lock show that nobody leads only after three attempts over four seconds. A living holder
 * tries as often as a candidate, so it would have recreated its lock by then.
 */
const recreation = { attempts: 3, ms: 4_000 };

export class CandidateLockoutLogReader {
  readonly #origin: LogFileOrPodOrigin;
  readonly #stated: ObservedCandidateLockout[] = [];
  readonly #rejections: Rejection[] = [];

  constructor(origin: LogFileOrPodOrigin) {
    this.#origin = origin;
  }

  get rejections(): number {
    return this.#rejections.length;
  }

  read(line: string): void {
    if (this.#stated.length + this.#rejections.length >= keptMax) return;
    if (line.includes(lockoutMessage) || line.includes(lockoutEndMessage))
      this.#stated.push(...statementsIn(line));
    else if (line.includes('[lockwarden ')) this.#rejections.push(...rejectionsIn(line, this.#origin.nowMs));
  }

  /**
   * Returns the periods in which lockwarden rejected candidates while nobody led, for a log that ends at `endMs`. Such a period counts as
   * over if it has no rejection shortly before the log's end.
   */
  end(endMs: number): readonly ObservedCandidateLockout[] {
    const sorted = this.#rejections.sort((a, b) => a.atMs - b.atMs);
    const inferred = [...Map.groupBy(sorted, ({ lock }) => lock).values()].flatMap((ofLock) =>
      lockoutsIn(ofLock, this.#origin.pod),
    );
    // While lockwarden rejects a lock's candidates and nobody leads, a replica logs that state every third of `lockoutReportExpiryMs`. So
    // if the last such line is older than that timeout at the log's end, the rejections have stopped.
    return [...this.#stated, ...inferred].map((each) =>
      each.endedAtMs === null && endMs - each.refusedAtMs > lockoutReportExpiryMs
        ? { ...each, endedAtMs: each.refusedAtMs }
        : each,
    );
  }
}

function statementsIn(line: string): readonly ObservedCandidateLockout[] {
  const found = findJsonRecordsInText(line, ({ msg }) => msg === lockoutMessage || msg === lockoutEndMessage);
  return (typeof found === 'string' ? [] : found).flatMap(({ value }) => {
    const { data } = statementSchema.safeParse(value);
    return data === undefined ? [] : toObservedCandidateLockout(data, data.endedAtMs ?? null);
  });
}

function rejectionsIn(line: string, nowMs: number): readonly Rejection[] {
  const [, lock, text = '', reason = ''] = rejectionPattern.exec(line) ?? [];
  const atMs = lock === undefined ? undefined : timestampOfLogLine(line, nowMs)?.ms;
  // Only rejections that protect the last holder's lease are kept here. A rejection by any other rule shows by itself that the lock was
  // available, so process-log.ts reports that candidate as blocked.
  if (lock === undefined || atMs === undefined || !ruleProtectsOnlyLastHolder(reason)) return [];
  // Rejections for lockwarden's own test Lease are ignored. Nobody leads with it: replicas try to take it over in dry runs, to prove that
  // the API server calls the webhook.
  if (lock.endsWith(`/${canaryLeaseName}`)) return [];
  const [, seconds] = /\b(?:free|expires) in (?:at most )?(\d{1,9}) s\b/.exec(text) ?? [];
  const freeAtMs = seconds === undefined ? null : atMs + 1_000 * Number(seconds);
  return [{ lock, reason, atMs, freeAtMs, isQuoted: quotedPattern.test(line) }];
}

/**
 * Returns the periods in which lockwarden kept rejecting one lock's candidates although the holder had missed a renewal, so that nobody
 * led.
 */
function lockoutsIn(
  rejections: readonly Rejection[],
  pod: string | null,
): readonly ObservedCandidateLockout[] {
  const runs = runsOf(rejections);
  return runs.flatMap(({ first, last, attempts }, index) => {
    const [before, after] = [runs[index - 1]?.first, runs[index + 1]?.first];
    const silentMs = last.atMs - first.atMs;
    const gapMs = Math.abs((first.freeAtMs ?? 0) - (before?.freeAtMs ?? Infinity));
    const patienceMs = Math.max(
      defaultRenewalOverdueAfterMs,
      ((first.freeAtMs ?? 0) - first.atMs) / 2,
      gapMs < Infinity ? renewalOverdueAfterMs(gapMs) : 0,
    );
    const isLockout =
      last.reason === 'PrematureRecreation'
        ? attempts >= recreation.attempts && silentMs >= recreation.ms
        : last.freeAtMs !== null && silentMs >= patienceMs;
    if (!isLockout) return [];
    const period = {
      sinceMs: first.atMs,
      refusedAtMs: last.atMs,
      endedAtMs: after === undefined ? null : last.atMs,
    };
    const candidate = last.isQuoted ? null : pod;
    return { lock: last.lock, reason: last.reason, isReleasable: true, candidate, ...period };
  });
}

interface Run {
  readonly first: Rejection;
  last: Rejection;
  attempts: number;
}

/** Groups consecutive rejections that quote the same lease expiry, which shows that the holder did not renew between them. */
function runsOf(rejections: readonly Rejection[]): readonly Run[] {
  const runs: Run[] = [];
  for (const each of rejections) {
    const run = runs.at(-1);
    if (run !== undefined && continues(run, each)) {
      // Rejections with the same timestamp are one attempt, because klog writes an error once for each severity up to its own.
      run.attempts += Number(each.atMs > run.last.atMs);
      run.last = each;
    } else runs.push({ first: each, last: each, attempts: 1 });
  }
  return runs;
}

function continues({ first, last }: Run, { reason, atMs, freeAtMs }: Rejection): boolean {
  if (reason !== first.reason) return false;
  if (freeAtMs === null || first.freeAtMs === null) return atMs - last.atMs <= lockoutReportExpiryMs;
  return Math.abs(freeAtMs - first.freeAtMs) <= sameEndMs;
}
