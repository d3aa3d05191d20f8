/**
 * Finds the lockouts in one log: the times in which lockwarden rejected a lock's candidates while nobody led. A replica logs them
 * explicitly. A candidate logs only its rejections, which differ from a thief's in that the expiry that they quote never moves, because no
 * holder renews. Never throws, because a log may contain anything.
 */
import * as z from 'zod';
import { secondsLeftIn } from '../../../core/message.ts';
import { canaryLeaseName } from '../../../core/names/canary.ts';
import { lockKindPatterns } from '../../../core/names/kind-names.ts';
import {
  isLiftedByRelease,
  lockoutEndMessage,
  lockoutMessage,
  lockoutExpiryMs,
  lockoutSchema,
  overdueAfterMs,
  defaultOverdueMs,
} from '../../../features/lockouts/lockout.ts';
import { findJsonRecords } from '../../../text/input/log-records.ts';
import type { ObservedLockout } from '../../diagnosis/evidence/evidence.ts';
import { toObservedLockout } from './incidents.ts';
import type { LogOrigin } from '../../diagnosis/logs/candidate-log.ts';
import { timestampOfLogLine } from '../logs/line-time.ts';

interface Rejection {
  readonly lock: string;
  readonly reason: string;
  readonly atMs: number;
  /** The expiry that the message quotes; null if it has none. */
  readonly freeAtMs: number | null;
  /** Whether it comes from an API server's log, which has the rejections of all clients. */
  readonly isFromApiServer: boolean;
}

const lockName = String.raw`(?:${lockKindPatterns.singular})/[a-z0-9-]{1,63}/[\w.-]{1,253}`;
const rejectionPattern = new RegExp(
  String.raw`denied the request: (${lockName})(.{0,1024}?)\[lockwarden (\w+) (\w+)`,
);
/**
 * Matches the line in which an API server logs a rejection.
 * SOURCE: https://github.com/kubernetes/apiserver/blob/master/pkg/admission/plugin/webhook/validating/dispatcher.go
 */
const apiServerLinePattern = /rejected by webhook/i;
const timeMs = z.number().min(0).max(253_402_300_799_000);
const replicaReportSchema = lockoutSchema.extend({
  lock: z.string().regex(new RegExp(`^${lockName}$`)),
  refusedAtMs: timeMs,
  sinceMs: timeMs,
  endedAtMs: timeMs.optional(),
});

/** LIMIT: a candidate that is rejected every two seconds logs this many in five days. */
const keptMax = 200_000;
/** LIMIT: quoted expiries this close are the same. The message rounds up to seconds, and replicas differ by a second or two. */
const sameExpiryMs = 3_000;
/**
 * LIMIT: it takes this many rejected attempts to recreate a deleted lock to show that nobody leads. A living holder tries as often as a
 * candidate, so it would have recreated the lock by then.
 */
const recreation = { attempts: 3, ms: 4_000 };

/** Reads a log line by line, and returns the lockouts in it at the end. */
export class LockoutLogReader {
  /** The lines that were ignored, because there were too many. */
  dropped = 0;
  readonly #origin: LogOrigin;
  readonly #reported: ObservedLockout[] = [];
  readonly #rejections: Rejection[] = [];

  constructor(origin: LogOrigin) {
    this.#origin = origin;
  }

  get rejections(): number {
    return this.#rejections.length;
  }

  read(line: string): void {
    const isReplicaReport = line.includes(lockoutMessage) || line.includes(lockoutEndMessage);
    if (!isReplicaReport && !line.includes('[lockwarden ')) return;
    const reported = isReplicaReport ? replicaReportsIn(line) : [];
    const rejections = isReplicaReport ? [] : rejectionsIn(line, this.#origin.nowMs);
    if (this.#reported.length + this.#rejections.length >= keptMax) {
      this.dropped += reported.length + rejections.length;
      return;
    }
    this.#reported.push(...reported);
    this.#rejections.push(...rejections);
  }

  /** Returns the lockouts. `endMs` is the end of the log, and a lockout without a rejection shortly before it is over. */
  end(endMs: number): readonly ObservedLockout[] {
    const sorted = this.#rejections.sort((a, b) => a.atMs - b.atMs);
    const inferred = [...Map.groupBy(sorted, ({ lock }) => lock).values()].flatMap((ofLock) =>
      lockoutsIn(ofLock, this.#origin.pod),
    );
    // A replica logs a lasting lockout every third of `lockoutExpiryMs`.
    return [...this.#reported, ...inferred].map((each) =>
      each.endedAtMs === null && endMs - each.refusedAtMs > lockoutExpiryMs
        ? { ...each, endedAtMs: each.refusedAtMs }
        : each,
    );
  }
}

/** Parses a line in which a replica reports a lockout, or its end. */
function replicaReportsIn(line: string): readonly ObservedLockout[] {
  const found = findJsonRecords(line, ({ msg }) => msg === lockoutMessage || msg === lockoutEndMessage);
  return (typeof found === 'string' ? [] : found).flatMap(({ value }) => {
    const { data } = replicaReportSchema.safeParse(value);
    return data === undefined ? [] : toObservedLockout(data, data.endedAtMs ?? null);
  });
}

function rejectionsIn(line: string, nowMs: number): readonly Rejection[] {
  const [, lock, text = '', clause = '', reason = ''] = rejectionPattern.exec(line) ?? [];
  const atMs = lock === undefined ? undefined : timestampOfLogLine(line, nowMs)?.ms;
  // A rejection by any other rule shows by itself that the lock was available, so diagnosis/logs/process-log.ts reports that candidate as blocked.
  if (lock === undefined || atMs === undefined || !isLiftedByRelease(reason, clause)) return [];
  // Nobody leads with the canary: replicas only try to steal it in dry runs.
  if (lock.endsWith(`/${canaryLeaseName}`)) return [];
  const seconds = secondsLeftIn(text);
  const freeAtMs = seconds === null ? null : atMs + 1_000 * seconds;
  return [{ lock, reason, atMs, freeAtMs, isFromApiServer: apiServerLinePattern.test(line) }];
}

/** Finds the lockouts among the rejections for one lock. A run of rejections is a lockout if the holder has missed a renewal in it. */
function lockoutsIn(rejections: readonly Rejection[], pod: string | null): readonly ObservedLockout[] {
  const runs = runsOf(rejections);
  return runs.flatMap(({ first, last, attempts }, index) => {
    const before = runs[index - 1]?.first;
    const after = runs[index + 1]?.first;
    const silentMs = last.atMs - first.atMs;
    // The holder's renewal interval is how far the expiry has moved since the run before. It is infinite if that run has no expiry.
    const gapMs = Math.abs((first.freeAtMs ?? 0) - (before?.freeAtMs ?? Infinity));
    const overdueMs = Math.max(
      defaultOverdueMs,
      ((first.freeAtMs ?? 0) - first.atMs) / 2,
      gapMs < Infinity ? overdueAfterMs(gapMs) : 0,
    );
    const isLockout =
      last.reason === 'PrematureRecreation'
        ? attempts >= recreation.attempts && silentMs >= recreation.ms
        : last.freeAtMs !== null && silentMs >= overdueMs;
    if (!isLockout) return [];
    const period = {
      sinceMs: first.atMs,
      refusedAtMs: last.atMs,
      endedAtMs: after === undefined ? null : last.atMs,
    };
    const candidate = last.isFromApiServer ? null : pod;
    return { lock: last.lock, reason: last.reason, isReleasable: true, candidate, ...period };
  });
}

interface Run {
  readonly first: Rejection;
  last: Rejection;
  attempts: number;
}

/** Groups consecutive rejections that quote the same expiry, so that the holder did not renew between them. */
function runsOf(rejections: readonly Rejection[]): readonly Run[] {
  const runs: Run[] = [];
  for (const each of rejections) {
    const run = runs.at(-1);
    if (run !== undefined && continues(run, each)) {
      // The same timestamp is the same attempt, because klog writes an error once for each severity up to its own.
      if (each.atMs > run.last.atMs) run.attempts += 1;
      run.last = each;
    } else runs.push({ first: each, last: each, attempts: 1 });
  }
  return runs;
}

function continues({ first, last }: Run, { reason, atMs, freeAtMs }: Rejection): boolean {
  if (reason !== first.reason) return false;
  if (freeAtMs === null || first.freeAtMs === null) return atMs - last.atMs <= lockoutExpiryMs;
  return Math.abs(freeAtMs - first.freeAtMs) <= sameExpiryMs;
}
