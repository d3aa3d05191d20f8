/** Explains one rejected write to an on-call engineer, from the log entries about its lock. Pure. */
import { sharedIdentityRemedy } from '../../symptoms/shared-identity.ts';
import { textAt } from '../../general/json.ts';
import { quoteUntrustedText, formatSeconds } from '../../core/message.ts';
import { reasonDescriptions, remedyForReason } from '../../core/reasons.ts';
import { formatTimeSpan as duration } from '../../core/time/span.ts';
import { isPolicyRefString } from '../../policy/policy-ref.ts';
import { inlineStep, quotedStepNote, shellStep } from '../../text/print/advice.ts';
import { formatRfc3339Seconds } from '../../text/print/words.ts';
import { clauseTexts } from '../../core/clauses.ts';
import {
  lockDisplayName,
  type LoggedHolderChange,
  type LockLogEntry,
  type LoggedViolation,
} from '../../inspect/logs/entry.ts';
import {
  describeCount,
  isDuplicateIdentityRejection,
  repeatKey,
  isReplayed,
  describeOutcome,
  shortUsername,
  userWhoFreedLock,
} from '../../inspect/logs/rejections.ts';
import { outcomesOf, type LoggedWrite } from '../../inspect/logs/outcomes.ts';
import { withoutFailedCreations } from '../../inspect/logs/sightings.ts';
import { lockTimelineOf, type LockTimeline } from '../../inspect/logs/timeline.ts';
import type { LockLoss } from '../../symptoms/loss.ts';
import type { LossExplainer } from '../../inspect/logs/seams.ts';

/** The explanation of a rejection, in chapters such as Who and Evidence. `lockwarden review show -o json` prints it. */
export interface RejectionExplanation {
  readonly headline: string;
  readonly chapters: readonly Chapter[];
  readonly record: LoggedViolation['record'];
}

interface Chapter {
  readonly title: 'Who' | 'Tried' | 'Held by' | 'Evidence' | 'Rule' | 'Policy' | 'How often' | 'Next';
  readonly sentences: readonly string[];
  readonly lines?: readonly string[];
}

/** Builds the explanation of one rejection. All `entries` and `losses` must be about the same lock. */
export function explainRejection(
  rejection: LoggedViolation,
  entries: readonly LockLogEntry[],
  losses: readonly LockLoss[] = [],
  explainer?: LossExplainer,
): RejectionExplanation {
  const { record, atMs } = rejection;
  const key = repeatKey(rejection);
  const isIncluded = entries.some((entry) => entry.kind === 'rejection' && repeatKey(entry) === key);
  const timeline = lockTimelineOf(record, isIncluded ? entries : [...entries, rejection], { explainer });
  const changes = entries.filter((entry) => entry.kind === 'change');
  const outcomes = outcomesOf(withoutFailedCreations(entries), losses);
  const held =
    record.holder === null
      ? ['The record names no holder.']
      : [heldSince(record.holder, atMs, timeline), nextChange(atMs, outcomes)];
  const policy = isPolicyRefString(record.policy)
    ? `It was checked against ${record.policy}.`
    : 'No policy covered the lock: the built-in defaults applied.';
  return {
    headline: `${formatRfc3339Seconds(atMs)}  ${lockDisplayName(record)}: ${describeOutcome(rejection)}, ${record.reason}`,
    chapters: [
      { title: 'Who', sentences: [...writer(rejection)] },
      { title: 'Tried', sentences: [...attempt(rejection, changes)] },
      { title: 'Held by', sentences: held },
      { title: 'Evidence', sentences: evidence(rejection) },
      { title: 'Rule', sentences: [...rule(rejection)] },
      { title: 'Policy', sentences: [policy] },
      { title: 'How often', sentences: [...frequency(rejection, timeline)] },
      { title: 'Next', sentences: advice(rejection, entries), lines: [...commands(rejection)] },
    ],
    record,
  };
}

function* writer({ record, isRepaired }: LoggedViolation): Iterable<string> {
  const { pod, podUid, requester, instance } = record;
  const user = shortUsername(requester) || 'an unknown user';
  if (pod === null && podUid !== null && isRepaired)
    yield `The write came from the pod with the uid ${podUid} as ${user}.`;
  else if (pod === null) yield `The write came from ${user}; its token named no pod.`;
  else
    yield `The write came from the pod ${quoteUntrustedText(pod)}${podUid === null ? '' : ` (uid ${podUid})`} as ${user}.`;
  if (isReplayed(record)) yield `${inlineStep`lockwarden replay`} checked it afterwards.`;
  else if (instance !== '') yield `The replica ${quoteUntrustedText(instance)} checked it.`;
}

const attempts = {
  'create-free': 'create the lock, held by nobody',
  'create-held': 'create the lock, already held',
  acquire: 'acquire the lock, which nobody held',
  renew: 'renew the lock',
  shorten: 'cut the lease short, with its holder left in place',
  'strip-timing': 'take the renew time or the duration away, with the holder left in place',
  'strip-record': 'remove the record, or make it unreadable',
  release: 'release the lock',
  takeover: 'take the lock over',
  delete: 'delete the lock',
  unchanged: 'change the object, but not its holder or lease',
};

const endings = {
  Deny: 'It was rejected: the API server stored nothing.',
  Warn: 'It was let through, and the client was warned.',
  Audit: 'It was let through, and only recorded.',
} as const;

const replayedEndings = {
  Deny: 'lockwarden would have rejected it.',
  Warn: 'lockwarden would have let it through and warned the client.',
  Audit: 'lockwarden would have let it through and recorded it.',
} as const;

function* attempt({ record }: LoggedViolation, changes: readonly LoggedHolderChange[]): Iterable<string> {
  const { transition, operation, wouldBeHolder, reviewUid } = record;
  const action = textAt(attempts, transition) || `${operation || 'write'} the lock`;
  yield `It tried to ${action}${wouldBeHolder === null ? '' : `, with ${quoteUntrustedText(wouldBeHolder)} as its holder`}.`;
  const releaseReason = changes.find((change) => change.record.reviewUid === reviewUid)?.record.releaseReason;
  if (releaseReason != null)
    yield `It was \`lockwarden release\`, for this reason: ${quoteUntrustedText(releaseReason)}.`;
  yield (isReplayed(record) ? replayedEndings : endings)[record.enforcement];
  if (record.dryRun) yield 'It was a dry run: nothing would have been stored in any case.';
}

function heldSince(holder: string, atMs: number, { spans }: LockTimeline): string {
  const span = spans.findLast(({ fromMs }) => fromMs <= atMs);
  if (span?.holder !== holder || !span.isFromKnown)
    return `${quoteUntrustedText(holder)} held it. The logs do not show since when.`;
  const taker =
    span.pod === null ? shortUsername(span.requester ?? '') : `the pod ${quoteUntrustedText(span.pod)}`;
  const takenBy = taker === '' ? '' : `, taken by ${taker}`;
  return `${quoteUntrustedText(holder)} had held it since ${formatRfc3339Seconds(span.fromMs)}, for ${duration(atMs - span.fromMs)}${takenBy}.`;
}

function nextChange(atMs: number, outcomes: readonly LoggedWrite[]): string {
  const laterChanges = outcomes.filter((each) => each.entry.kind === 'change' && each.atMs > atMs);
  const { entry: next, doubt } = laterChanges.find((each) => each.doubt !== 'contradicted') ?? {};
  if (next?.kind !== 'change') return 'The logs show no later change of holder.';
  const when = `${duration(next.atMs - atMs)} later, at ${formatRfc3339Seconds(next.atMs)}`;
  if (doubt === 'raced') return `${when}, several writers raced for the lock.`;
  const { newHolder, requester, releaseReason, operation } = next.record;
  if (operation === 'DELETE' && releaseReason === null) return `${when}, the lock was deleted.`;
  const event =
    newHolder === null ? 'the lock became free' : `${quoteUntrustedText(newHolder)} took the lock`;
  const cause =
    releaseReason === null
      ? ''
      : `: ${shortUsername(requester)} freed it by hand (${quoteUntrustedText(releaseReason)})`;
  return `${when}, ${event}${cause}.`;
}

const evidenceSources = {
  observed: 'lockwarden itself had seen the last renewal',
  stamped: 'The API server’s timestamp dates the last renewal',
  recorded: 'Only the holder’s own renew time dates the last renewal',
};

function evidence({ record }: LoggedViolation): readonly string[] {
  const { elapsedMinMs, elapsedMaxMs, leaseDurationMs, remainingMinMs, remainingMaxMs } = record;
  const source = textAt(evidenceSources, record.evidence);
  if (source === '' || elapsedMinMs === null) return ['No earlier renewal with a known time was in effect.'];
  const lease = leaseDurationMs === null ? '' : `, of a lease of ${formatSeconds(leaseDurationMs)}`;
  const age = `${source}: ${range(elapsedMinMs, elapsedMaxMs)} before the write${lease}.`;
  if (remainingMaxMs === null) return [age];
  if (remainingMaxMs <= 0) return [age, 'The lease had expired.'];
  const remaining = range(remainingMinMs ?? 0, remainingMaxMs);
  return [age, `${remaining} of the lease remained; a candidate had to wait that long.`];
}

function range(min: number, max: number | null): string {
  if (max === null) return `at least ${formatSeconds(min)}`;
  return formatSeconds(min) === formatSeconds(max)
    ? formatSeconds(min)
    : `${formatSeconds(min)} to ${formatSeconds(max)}`;
}

function* rule({ record }: LoggedViolation): Iterable<string> {
  const { reason, alsoViolated, detail } = record;
  yield `${reason}: ${textAt(reasonDescriptions, reason) || 'not known to this version'}.`;
  const clause = textAt(clauseTexts, record.rule);
  if (clause !== '') yield `docs/reference/rules.md, ${record.rule}: “${clause}”`;
  if (alsoViolated.length > 0) yield `It also broke ${alsoViolated.join(', ')}.`;
  if (detail === '') return;
  if (record.enforcement === 'Audit') yield `The record says: ${detail}`;
  else yield `The client ${isReplayed(record) ? 'would have been' : 'was'} told: ${detail}`;
  yield* quotedStepNote();
}

function* frequency(rejection: LoggedViolation, { rejections }: LockTimeline): Iterable<string> {
  const group = rejections.find((each) => repeatKey(each) === repeatKey(rejection)) ?? rejection;
  const { record, atMs, lastMs } = group;
  if (record.count === 1) yield 'Once.';
  else
    yield `${record.count} times in the same way, from ${formatRfc3339Seconds(atMs)} to ${formatRfc3339Seconds(lastMs)}.`;
  const others = rejections.filter((each) => each !== group);
  const otherReasons = [...new Set(others.map((each) => each.record.reason))].sort();
  if (others.length === 0) yield 'The logs show no other violation on this lock.';
  else yield `This lock had ${describeCount(others, 'other violation')}: ${otherReasons.join(', ')}.`;
}

function advice(rejection: LoggedViolation, entries: readonly LockLogEntry[]): readonly string[] {
  const { record } = rejection;
  const stranger = userWhoFreedLock(rejection, entries);
  if (stranger !== null)
    return [
      `This standby only had to wait: ${shortUsername(stranger)} had deleted or emptied the lock while it was held.`,
    ];
  if (isDuplicateIdentityRejection(record))
    return [`The policy keeps this pod a standby, so that only one leads. ${sharedIdentityRemedy}`];
  if (record.reason === 'PrematureRecreation')
    return [
      'Every honest candidate tries this once a held lock is deleted or emptied. Find out who did that.',
    ];
  return [remedyForReason(record.reason) ?? 'To find out whether the writer or the policy is wrong, run:'];
}

function* commands({ record: { lockKind, name, namespace } }: LoggedViolation): Iterable<string> {
  const lock = [`${lockKind.toLowerCase()}/${name}`, '-n', namespace];
  yield shellStep`lockwarden explain ${lock}`;
  yield shellStep`lockwarden review timeline ${lock} --cluster`;
  yield shellStep`kubectl get ${lock} -o yaml --show-managed-fields`;
}
