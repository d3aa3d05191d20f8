/** Reads evidence from the records of writes that lockwarden has judged. All versions log these, also those that log no incidents. */
import { printable } from '../print/text.ts';
import { lossOf, textMax, type Evidence, type FactOf, type Loss } from './evidence.ts';
import { errorKindOf } from './failure.ts';
import { podOfHolder } from './pod-facts.ts';
import { toleranceMs } from './tenure.ts';

/** docs/review.md describes the keys. */
interface Judged {
  readonly lockKind: string;
  readonly namespace: string;
  readonly name: string;
  readonly holder: string | null;
}

export interface Refusal extends Judged {
  readonly enforcement: string;
  readonly wouldBeHolder: string | null;
  readonly reason: string;
  readonly dryRun: boolean;
  readonly firstSeen: string;
  readonly lastSeen: string;
}

interface Change extends Judged {
  readonly transition: string;
  readonly newHolder: string | null;
  readonly requester: string;
  readonly pod: string | null;
  readonly releaseReason: string | null;
  readonly evidence: string;
  readonly elapsedMinMs: number | null;
  readonly elapsedMaxMs: number | null;
  readonly leaseDurationMs: number | null;
}

export function lockOfRecord({ lockKind, namespace, name }: Omit<Judged, 'holder'>): string {
  return `${lockKind.toLowerCase()}/${namespace}/${name}`;
}

/** A refusal that may keep a lock from being renewed or taken, at its first and last time. */
export function refusalFacts(record: Refusal): readonly FactOf<'failed'>[] {
  const { holder, wouldBeHolder, reason } = record;
  const message = printable(`admission webhook "lockwarden" denied the request: ${reason}`, textMax);
  if (
    record.enforcement !== 'Deny' ||
    record.dryRun ||
    wouldBeHolder === null ||
    errorKindOf(message) === null
  )
    return [];
  const how = { isHolder: holder === wouldBeHolder, isRead: false, isAudited: false, message };
  return [...new Set([record.firstSeen, record.lastSeen])].map((time) => ({
    kind: 'failed',
    atMs: Date.parse(time),
    lock: lockOfRecord(record),
    pod: null,
    error: 'admission',
    ...how,
  }));
}

/** Whether a release by another pod than the holder's was let through. */
export function isForeignRelease({ reason, enforcement, dryRun }: Refusal): boolean {
  return reason === 'ForeignRelease' && enforcement !== 'Deny' && !dryRun;
}

export function addViolation({ facts, losses }: Evidence, record: Refusal): void {
  facts.push(...refusalFacts(record));
  if (!isForeignRelease(record)) return;
  const atMs = Date.parse(record.firstSeen);
  losses.push(
    lossOf({ lock: lockOfRecord(record), ending: 'freed', holder: record.holder, atMs, releasedMs: atMs }),
  );
}

/** LIMIT: a stamp and the API server's time are each known to a second. */
const exactMs = 2_500;

export function addChange(evidence: Evidence, change: Change, changedMs: number): void {
  const { holder, newHolder, elapsedMinMs: min, elapsedMaxMs: max, leaseDurationMs: leaseMs } = change;
  const lock = lockOfRecord(change);
  if (change.transition === 'acquire') {
    const taken = { lock, atMs: changedMs, holder: newHolder, pod: null };
    evidence.acquisitions.push({ ...taken, isElection: false, isLogged: false });
  }
  const isLastRenewal =
    min !== null && max !== null && max - min <= exactMs && change.evidence !== 'recorded';
  const ending = holder === null ? null : endingOf(change, isLastRenewal);
  if (ending === null) return;
  const atMs = isLastRenewal ? Math.max(0, changedMs - (min + max) / 2) : changedMs;
  const end =
    newHolder === null
      ? { releasedMs: changedMs }
      : { isElection: true, next: { holder: newHolder, atMs: changedMs } };
  evidence.losses.push(lossOf({ lock, ending, holder, leaseMs, atMs, isLastRenewal, ...end }));
}

function endingOf(change: Change, isLastRenewal: boolean): Loss['ending'] | null {
  const { holder, pod, elapsedMaxMs, leaseDurationMs } = change;
  switch (change.transition) {
    case 'release':
      return change.releaseReason !== null || change.requester.endsWith(':lockwarden') ? 'freed' : 'released';
    case 'delete':
      return podOfHolder(lockOfRecord(change), holder ?? '') === `${change.namespace}/${pod ?? ''}`
        ? 'released'
        : null;
    case 'takeover':
      if (change.evidence === 'recorded') return 'replaced';
      if ((elapsedMaxMs ?? Infinity) < (leaseDurationMs ?? 0) - toleranceMs) return 'taken';
      return isLastRenewal ? 'expired' : 'replaced';
    default:
      return null;
  }
}
