/**
 * Turns lockouts into incidents. In a lockout, lockwarden rejects a lock's candidates while nobody leads. The evidence comes from replicas
 * and from the candidates' logs. Pure.
 */
import {
  lockoutExpiryMs,
  describeLockoutOrigin,
  lockoutRemedy,
  type Lockout,
} from '../../../features/lockouts/lockout.ts';
import { accountOf } from '../../../core/holder/identity.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { printable } from '../../../text/print/text.ts';
import type { DiagnosisEvidence, ObservedLockout } from '../../diagnosis/evidence/evidence.ts';
import { admitterNamedIn } from '../../diagnosis/evidence/failure.ts';
import type { LockLossIncident, OtherFailures } from '../../diagnosis/incidents/incident.ts';
import { mayBeSameLock } from '../../diagnosis/evidence/lock-names.ts';
import { evidenceLengthMax } from '../../../symptoms/loss.ts';

export function toObservedLockout(lockout: Lockout, endedAtMs: number | null): ObservedLockout {
  const { lock, reason, requester, refusedAtMs, sinceMs = refusedAtMs, isReleasable = false } = lockout;
  const times = { renewedAtMs: lockout.renewedAtMs, sinceMs, refusedAtMs, endedAtMs };
  return { lock, reason, isReleasable, candidate: accountOf(requester), ...times };
}

/**
 * Builds an incident for each lockout that `known` does not report already. `renewedMsOf` looks up a lock's last renewal in the cluster.
 */
export function lockoutIncidents(
  { lockouts = [], acquisitions }: DiagnosisEvidence,
  known: readonly LockLossIncident[],
  renewedMsOf: (lock: string) => number | null,
): readonly LockLossIncident[] {
  return [...Map.groupBy(lockouts, ({ lock }) => lock)].flatMap(([lock, reports]) => {
    const taken = acquisitions.filter((each) => mayBeSameLock(each.lock, lock)).map(({ atMs }) => atMs);
    return mergeReports(reports)
      .map((each) => withEnd(each, taken, renewedMsOf(lock)))
      .filter((each) => !known.some((incident) => isAbout(incident, each)))
      .map(incidentOf);
  });
}

/** Merges the reports of one lockout. The latest rejection's reason is kept, because it decides the advice. */
function mergeReports(reports: readonly ObservedLockout[]): readonly ObservedLockout[] {
  const all: ObservedLockout[] = [];
  for (const each of reports.toSorted((a, b) => a.sinceMs - b.sinceMs)) {
    const last = all.at(-1);
    if (last === undefined || each.sinceMs > (last.endedAtMs ?? last.refusedAtMs + lockoutExpiryMs)) {
      all.push(each);
      continue;
    }
    const latest = each.refusedAtMs > last.refusedAtMs ? each : last;
    // The lockout stays ended only if neither report has a later rejection.
    const endMs = Math.max(last.endedAtMs ?? 0, each.endedAtMs ?? 0);
    const endedAtMs = endMs >= latest.refusedAtMs ? endMs : null;
    all[all.length - 1] = {
      ...latest,
      renewedAtMs: last.renewedAtMs ?? each.renewedAtMs,
      sinceMs: last.sinceMs,
      endedAtMs,
    };
  }
  return all;
}

/** Infers the end from the next acquisition or renewal, because a candidate that does not win logs nothing when the rejections stop. */
function withEnd(
  lockout: ObservedLockout,
  takenMs: readonly number[],
  renewedMs: number | null,
): ObservedLockout {
  const { refusedAtMs, endedAtMs } = lockout;
  const nextMs = takenMs.reduce((min, ms) => (ms >= refusedAtMs ? Math.min(min, ms) : min), Infinity);
  const endMs = Math.min(nextMs, endedAtMs ?? Infinity);
  if (endMs < Infinity) return { ...lockout, endedAtMs: endMs };
  // A second is added to the renewal's time, because managedFields round it down.
  return (renewedMs ?? 0) + 1_000 > refusedAtMs ? { ...lockout, endedAtMs: refusedAtMs } : lockout;
}

/** Matches the whole name of one of lockwarden's webhooks or admission policies, and not a lock or webhook that is only named like it. */
const ownAdmitter = /(?<![\w./-])(?:[\w.-]+\.lockwarden\.dev|lockwarden(?:-[\w.-]+)?)(?![\w./-])/;

function isBlockedByLockwarden({ cause, group }: LockLossIncident): boolean {
  return cause === 'BlockedByAdmission' && ownAdmitter.test(group);
}

/** Whether an incident already reports this lockout. */
function isAbout(incident: LockLossIncident, { lock, sinceMs, refusedAtMs }: ObservedLockout): boolean {
  const { time, ledAgain, failedUntil } = incident;
  // An incident with neither of these times counts as still going on.
  const untilMs = Date.parse(ledAgain ?? failedUntil ?? '') || Infinity;
  const overlaps = Date.parse(time) <= refusedAtMs && untilMs >= sinceMs;
  return isBlockedByLockwarden(incident) && incident.lock === lock && overlaps;
}

function incidentOf(lockout: ObservedLockout): LockLossIncident {
  const { lock, reason, candidate, refusedAtMs, endedAtMs } = lockout;
  const sinceMs = Math.min(lockout.sinceMs, lockout.renewedAtMs ?? Infinity);
  const who =
    candidate === null
      ? 'a candidate'
      : `the candidate ${printable(accountOf(candidate), evidenceLengthMax)}`;
  return {
    lock,
    cause: 'BlockedByAdmission',
    time: new Date(sinceMs).toISOString(),
    holder: null,
    pod: null,
    nextHolder: null,
    ledAgain: null,
    failedUntil: new Date(refusedAtMs).toISOString(),
    leaderlessMs: Math.round((endedAtMs ?? refusedAtMs) - sinceMs),
    ongoing: endedAtMs === null,
    group: lock,
    evidence: [
      `lockwarden rejected ${who} (${printable(reason, evidenceLengthMax)}), while no holder renewed the lock${describeLockoutOrigin(lockout)}.`,
    ],
    advice:
      endedAtMs === null
        ? lockoutRemedy(lockout)
        : `Nothing now: the rejections have stopped. ${inlineStep`lockwarden review --cluster`} shows them.`,
    remedy: null,
  };
}

/** Whether failed requests are rejections by lockwarden on a lock that has a lockout, or whose last loss goes on because of them. */
export function belongsToLockout(
  { lock, message }: OtherFailures,
  lockouts: readonly LockLossIncident[],
  lost: readonly LockLossIncident[],
): boolean {
  const blocked = lost.filter((each) => each.ongoing && isBlockedByLockwarden(each));
  const blamed = admitterNamedIn(message)?.name ?? '';
  const isByLockwarden = message.includes('[lockwarden ') || ownAdmitter.test(blamed);
  return isByLockwarden && [...lockouts, ...blocked].some((each) => each.lock === lock);
}
