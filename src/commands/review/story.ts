/** Explains one rejected write to an on-call engineer, from the log entries about its lock. Pure. */
import { sharedIdentityRemedy } from '../../symptoms/shared-identity.ts';
import { textAt } from '../../general/json.ts';
import { quoteUntrustedText, formatSeconds } from '../../core/message.ts';
import { reasonDescriptions, remedyForReason } from '../../core/reasons.ts';
import { formatTimeSpan as duration } from '../../core/time/span.ts';
import { isPolicyRefString } from '../../policy/policy-ref.ts';
import { quotedStepNote, shellStep } from '../../text/print/advice.ts';
import { capitalised, formatRfc3339Seconds } from '../../text/print/words.ts';
import { accountOf } from '../../core/holder/identity.ts';
import { adviceAgainstDeleting, culpritOf, freeingBefore } from '../../enforcing/culprit.ts';
import { isPassedTheft } from '../../inspect/logs/counts.ts';
import { withFreedBy } from '../../inspect/logs/freeings.ts';
import { severalIdentities } from '../../webhook/log/identities.ts';
import {
  lockDisplayName,
  type LoggedHolderChange,
  type LockLogEntry,
  type LoggedViolation,
} from '../../inspect/logs/entry.ts';
import {
  countWrites,
  describeCount,
  isDuplicateIdentityRejection,
  repeatKey,
  isReplayed,
  describeOutcome,
  describeWriter,
} from '../../inspect/logs/rejections.ts';
import { outcomesOf, type LoggedWrite } from '../../inspect/logs/outcomes.ts';
import { withoutFailedCreations } from '../../inspect/logs/sightings.ts';
import { lockTimelineOf, type LockTimeline } from '../../inspect/logs/timeline.ts';
import type { LockLoss } from '../../symptoms/loss.ts';
import type { LossExplainer } from '../../inspect/logs/seams.ts';

/** The explanation of a rejection, in chapters such as What and Next. `lockwarden review show -o json` prints it. */
export interface RejectionExplanation {
  readonly headline: string;
  readonly chapters: readonly Chapter[];
  readonly record: LoggedViolation['record'];
}

interface Chapter {
  readonly title: 'What' | 'Next' | 'Rule' | 'Held by' | 'How often' | 'Message';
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
  const [named = rejection] = withFreedBy([rejection], entries);
  const { record, atMs } = named;
  const key = repeatKey(rejection);
  const isIncluded = entries.some((entry) => entry.kind === 'rejection' && repeatKey(entry) === key);
  const timeline = lockTimelineOf(record, isIncluded ? entries : [...entries, rejection], { explainer });
  const changes = entries.filter((entry) => entry.kind === 'change');
  const outcomes = outcomesOf(withoutFailedCreations(entries), losses);
  const held =
    record.holder === null
      ? []
      : [heldSince(record.holder, atMs, timeline), ...leaseLeft(named), ...nextChange(atMs, outcomes)];
  const chapters: readonly Chapter[] = [
    { title: 'What', sentences: [...freeing(named), ...attempt(named, changes)] },
    { title: 'Next', ...advice(named) },
    { title: 'Rule', sentences: [...rule(named)] },
    { title: 'Held by', sentences: held },
    { title: 'How often', sentences: [...frequency(named, timeline)] },
    { title: 'Message', sentences: record.detail === '' ? [] : [record.detail, ...quotedStepNote()] },
  ];
  return {
    headline: `${formatRfc3339Seconds(atMs)}  ${lockDisplayName(record)}: ${describeOutcome(rejection)}, ${record.reason}`,
    chapters: chapters.filter(({ sentences }) => sentences.length > 0),
    record,
  };
}

function* freeing({ record }: LoggedViolation): Iterable<string> {
  const { freedBy = '' } = record;
  if (freedBy !== '' && freedBy !== severalIdentities)
    yield `${accountOf(freedBy)} had ${freeingBefore([record])} the lock while it was held.`;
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
  Deny: 'It was rejected.',
  Warn: 'It was let through, and the client was warned.',
  Audit: 'It was let through, and only recorded.',
} as const;

const replayedEndings = {
  Deny: 'lockwarden would have rejected it.',
  Warn: 'lockwarden would have let it through and warned the client.',
  Audit: 'lockwarden would have let it through and recorded it.',
} as const;

function* attempt(rejection: LoggedViolation, changes: readonly LoggedHolderChange[]): Iterable<string> {
  const { record } = rejection;
  const { transition, operation, wouldBeHolder, reviewUid } = record;
  const action = textAt(attempts, transition) || `${operation || 'write'} the lock`;
  const who = describeWriter(record) || 'An unknown user';
  yield `${who} tried to ${action}${wouldBeHolder === null ? '' : `, with ${quoteUntrustedText(wouldBeHolder)} as its holder`}.`;
  const releaseReason = changes.find((change) => change.record.reviewUid === reviewUid)?.record.releaseReason;
  if (releaseReason != null)
    yield `It was \`lockwarden release\`, for this reason: ${quoteUntrustedText(releaseReason)}.`;
  yield (isReplayed(record) ? replayedEndings : endings)[record.enforcement];
  if (record.dryRun) yield 'It was a dry run: nothing would have been stored in any case.';
  if (isPassedTheft(rejection)) yield 'Two may have led at once.';
}

function heldSince(holder: string, atMs: number, { spans }: LockTimeline): string {
  const span = spans.findLast(({ fromMs }) => fromMs <= atMs);
  if (span?.holder !== holder || !span.isFromKnown) return `${quoteUntrustedText(holder)} held it.`;
  return `${quoteUntrustedText(holder)} had held it since ${formatRfc3339Seconds(span.fromMs)}, for ${duration(atMs - span.fromMs)}.`;
}

function* nextChange(atMs: number, outcomes: readonly LoggedWrite[]): Iterable<string> {
  const laterChanges = outcomes.filter((each) => each.entry.kind === 'change' && each.atMs > atMs);
  const { entry: next, doubt } = laterChanges.find((each) => each.doubt !== 'contradicted') ?? {};
  if (next?.kind !== 'change') return;
  const when = `${duration(next.atMs - atMs)} later, at ${formatRfc3339Seconds(next.atMs)}`;
  yield `${when}, ${doubt === 'raced' ? 'several writers raced for the lock' : describeChange(next)}.`;
}

function describeChange({ record }: LoggedHolderChange): string {
  const { newHolder, requester, releaseReason, operation } = record;
  if (operation === 'DELETE' && releaseReason === null)
    return `${accountOf(requester) || 'somebody'} deleted the lock`;
  const event =
    newHolder === null ? 'the lock became free' : `${quoteUntrustedText(newHolder)} took the lock`;
  if (releaseReason === null) return event;
  return `${event}: ${accountOf(requester)} freed it by hand (${quoteUntrustedText(releaseReason)})`;
}

function* leaseLeft({ record }: LoggedViolation): Iterable<string> {
  const { leaseDurationMs, remainingMinMs, remainingMaxMs } = record;
  if (remainingMaxMs === null || leaseDurationMs === null) return;
  const lease = `lease of ${formatSeconds(leaseDurationMs)}`;
  yield remainingMaxMs <= 0
    ? `Its ${lease} had expired.`
    : `${range(remainingMinMs ?? 0, remainingMaxMs)} of its ${lease} remained.`;
}

function range(min: number, max: number): string {
  return formatSeconds(min) === formatSeconds(max)
    ? formatSeconds(min)
    : `${formatSeconds(min)} to ${formatSeconds(max)}`;
}

function* rule({ record }: LoggedViolation): Iterable<string> {
  const { reason, alsoViolated, policy } = record;
  yield `${reason}: ${textAt(reasonDescriptions, reason) || 'not known to this version'}.`;
  if (alsoViolated.length > 0) yield `It also broke ${alsoViolated.join(', ')}.`;
  yield isPolicyRefString(policy) ? `It was checked against ${policy}.` : 'The built-in defaults applied.';
}

/** Whether one writer broke one rule with the same result. Its pod and the lock's holder may differ. */
function isSameViolation({ record: a }: LoggedViolation, { record: b }: LoggedViolation): boolean {
  return (['requester', 'reason', 'enforcement', 'dryRun'] as const).every((key) => a[key] === b[key]);
}

function* frequency(rejection: LoggedViolation, { rejections }: LockTimeline): Iterable<string> {
  const { same = [rejection], others = [] } = Object.groupBy(rejections, (each) =>
    isSameViolation(each, rejection) ? 'same' : 'others',
  );
  const from = formatRfc3339Seconds(same.reduce((first, { atMs }) => Math.min(first, atMs), Infinity));
  const to = formatRfc3339Seconds(same.reduce((last, { lastMs }) => Math.max(last, lastMs), 0));
  if (countWrites(same) === 1) yield 'Once.';
  else yield `${capitalised(describeCount(same, 'time'))} by this writer, from ${from} to ${to}.`;
  const otherReasons = [...new Set(others.map((each) => each.record.reason))].sort();
  if (others.length > 0)
    yield `This lock had ${describeCount(others, 'other violation')}: ${otherReasons.join(', ')}.`;
}

/** What helps against the rules that protect a holder. The others have a remedy of their own, or none. */
const adviceByReason = {
  PrematureTakeover:
    'A candidate must wait until the lease expires. If this writer is one, check its clock and its lease duration.',
  ForeignRelease: 'Only the holder may release its lock. To get another leader, stop the holder’s pod.',
};

/** Says what helps, with at most one command. */
function advice({ record }: LoggedViolation): Omit<Chapter, 'title'> {
  const { reason, requester, freedBy, lockKind, name, namespace } = record;
  const lock = [`${lockKind.toLowerCase()}/${name}`, '-n', namespace];
  const culprit = culpritOf(record);
  if (culprit !== null)
    return {
      sentences: [
        adviceAgainstDeleting([culprit]),
        `${accountOf(requester)} only had to wait, and needs no exemption.`,
      ],
    };
  if (reason === 'LiveLockDeleted' && record.enforcement === 'Deny')
    return { sentences: ['The lock was kept. If it must go, stop its holder first.'] };
  if (reason === 'LiveLockDeleted' || freedBy === requester)
    return { sentences: [adviceAgainstDeleting([requester])] };
  if (isDuplicateIdentityRejection(record))
    return {
      sentences: [`The policy keeps this pod a standby, so that only one leads. ${sharedIdentityRemedy}`],
    };
  if (reason === 'PrematureRecreation')
    return {
      sentences: [
        'Every honest candidate tries this once a held lock is deleted or emptied. To see who did that:',
      ],
      lines: [shellStep`lockwarden review timeline ${lock} --cluster`],
    };
  const remedy = remedyForReason(reason) ?? textAt(adviceByReason, reason);
  return {
    sentences: [remedy, 'To see what this lock allows:'].filter((each) => each !== ''),
    lines: [shellStep`lockwarden explain ${lock}`],
  };
}
