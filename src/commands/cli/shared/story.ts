/** Explains one rejection to an on-call engineer, from its record and the other log entries about the lock. Pure. */
import { sharedIdentityRemedy } from '../../../reports/records/shared-identity.ts';
import { textAt } from '../../../core/locks/json.ts';
import { quote, seconds } from '../../../core/message.ts';
import { reasons } from '../../../core/reasons.ts';
import { span as duration } from '../../../core/span.ts';
import { isPolicyKey } from '../../../policy/policy-ref.ts';
import { shellWord } from '../../../text/print/shell.ts';
import { counted, instantText } from '../../../text/print/words.ts';
import { clauseTexts } from './clauses.ts';
import {
  lockTitle,
  type LoggedHolderChange,
  type LockLogEntry,
  type Rejection,
} from '../../inspect/logs/entry.ts';
import {
  countWrites,
  isOfSecondPod,
  groupKey,
  isReplayed,
  outcomeOf,
  shortUsername,
} from '../../inspect/logs/rejections.ts';
import { withoutFailedCreations } from '../../inspect/logs/sightings.ts';
import { timelineOf, type LockTimeline } from '../../inspect/logs/timeline.ts';

/** The output of `review show -o json`. */
export interface Story {
  readonly headline: string;
  readonly chapters: readonly Chapter[];
  readonly record: Rejection['record'];
}

interface Chapter {
  readonly title: string;
  readonly sentences: readonly string[];
  /** Commands to copy. */
  readonly lines?: readonly string[];
}

/** Builds the explanation of a rejection. All `entries` must be about the lock of that rejection. */
export function storyOf(rejection: Rejection, entries: readonly LockLogEntry[]): Story {
  const { record, atMs } = rejection;
  const key = groupKey(rejection);
  const isIncluded = entries.some((entry) => entry.kind === 'rejection' && groupKey(entry) === key);
  const timeline = timelineOf(record, isIncluded ? entries : [...entries, rejection]);
  const changes = withoutFailedCreations(entries).filter((entry) => entry.kind === 'change');
  const held =
    record.holder === null
      ? ['Nobody held the lock, as far as the record tells.']
      : [heldSince(record.holder, atMs, timeline), nextChange(atMs, changes)];
  const policy = isPolicyKey(record.policy)
    ? `It was checked against ${record.policy}.`
    : 'No policy covered the lock: the built-in defaults held.';
  return {
    headline: `${instantText(atMs)}  ${lockTitle(record)}: ${outcomeOf(rejection)}, ${record.reason}`,
    chapters: [
      { title: 'Who', sentences: [...writer(rejection)] },
      { title: 'Tried', sentences: [...attempt(rejection, changes)] },
      { title: 'Held by', sentences: held },
      { title: 'Evidence', sentences: evidence(rejection) },
      { title: 'Rule', sentences: [...rule(rejection)] },
      { title: 'Policy', sentences: [policy] },
      { title: 'How often', sentences: [...frequency(rejection, timeline)] },
      { title: 'If wrong', sentences: [...advice(rejection)], lines: [...commands(rejection)] },
    ],
    record,
  };
}

function* writer({ record }: Rejection): Iterable<string> {
  const { pod, podUid, requester, instance } = record;
  const user = shortUsername(requester) || 'an unknown user';
  if (pod === null) yield `The write came from ${user}; its token named no pod.`;
  else
    yield `The write came from the pod ${quote(pod)}${podUid === null ? '' : ` (uid ${podUid})`} as ${user}.`;
  if (isReplayed(record)) yield '`lockwarden replay` checked it afterwards.';
  else if (instance !== '') yield `The replica ${quote(instance)} checked it.`;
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
  unchanged: 'change the object, but not the promise in it',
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

function* attempt({ record }: Rejection, changes: readonly LoggedHolderChange[]): Iterable<string> {
  const { transition, operation, wouldBeHolder, reviewUid } = record;
  const action = textAt(attempts, transition) || `${operation || 'write'} the lock`;
  yield `It tried to ${action}${wouldBeHolder === null ? '' : `, with ${quote(wouldBeHolder)} as its holder`}.`;
  const releaseReason = changes.find((change) => change.record.reviewUid === reviewUid)?.record.releaseReason;
  if (releaseReason != null) yield `It was \`lockwarden release\`, for this reason: ${quote(releaseReason)}.`;
  yield (isReplayed(record) ? replayedEndings : endings)[record.enforcement];
  if (record.dryRun) yield 'It was a dry run: nothing would have been stored in any case.';
}

function heldSince(holder: string, atMs: number, { spans }: LockTimeline): string {
  const span = spans.findLast(({ fromMs }) => fromMs <= atMs);
  if (span?.holder !== holder || !span.isFromKnown)
    return `${quote(holder)} held it; since when these logs do not tell.`;
  const taker = span.pod === null ? shortUsername(span.requester ?? '') : `the pod ${quote(span.pod)}`;
  const takenBy = taker === '' ? '' : `, taken by ${taker}`;
  return `${quote(holder)} had held it since ${instantText(span.fromMs)}, for ${duration(atMs - span.fromMs)}${takenBy}.`;
}

function nextChange(atMs: number, changes: readonly LoggedHolderChange[]): string {
  const [next] = changes.filter((change) => change.atMs > atMs).sort((a, b) => a.atMs - b.atMs);
  if (next === undefined) return 'These logs tell of no change of holder after it.';
  const { newHolder, requester, releaseReason } = next.record;
  const event = newHolder === null ? 'the lock became free' : `${quote(newHolder)} took the lock`;
  const cause =
    releaseReason === null ? '' : `: ${shortUsername(requester)} freed it by hand (${quote(releaseReason)})`;
  return `${duration(next.atMs - atMs)} later, at ${instantText(next.atMs)}, ${event}${cause}.`;
}

const evidenceSources = {
  observed: 'Lockwarden itself had seen the last renewal',
  stamped: 'The API server’s stamp tells of the last renewal',
  recorded: 'Only the holder’s own record tells of the last renewal',
};

function evidence({ record }: Rejection): readonly string[] {
  const { elapsedMinMs, elapsedMaxMs, leaseDurationMs, remainingMinMs, remainingMaxMs } = record;
  const source = textAt(evidenceSources, record.evidence);
  if (source === '' || elapsedMinMs === null) return ['No promise with a time stood in the way.'];
  const lease = leaseDurationMs === null ? '' : `, of a lease of ${seconds(leaseDurationMs)}`;
  const age = `${source}: ${range(elapsedMinMs, elapsedMaxMs)} before the write${lease}.`;
  if (remainingMaxMs === null) return [age];
  if (remainingMaxMs <= 0) return [age, 'The lease had expired.'];
  const remaining = range(remainingMinMs ?? 0, remainingMaxMs);
  return [age, `${remaining} of the lease remained; a candidate had to wait that long.`];
}

function range(min: number, max: number | null): string {
  if (max === null) return `at least ${seconds(min)}`;
  return seconds(min) === seconds(max) ? seconds(min) : `${seconds(min)} to ${seconds(max)}`;
}

function* rule({ record }: Rejection): Iterable<string> {
  const { reason, alsoViolated, detail } = record;
  yield `${reason}: ${textAt(reasons, reason) || 'not known to this version'}.`;
  const clause = textAt(clauseTexts, record.rule);
  if (clause !== '') yield `docs/semantics.md, ${record.rule}: “${clause}”`;
  if (alsoViolated.length > 0) yield `It also broke ${alsoViolated.join(', ')}.`;
  if (detail !== '') yield `The client ${isReplayed(record) ? 'would have been' : 'was'} told: ${detail}`;
}

function* frequency(rejection: Rejection, { rejections }: LockTimeline): Iterable<string> {
  const group = rejections.find((each) => groupKey(each) === groupKey(rejection)) ?? rejection;
  const { record, atMs, lastMs } = group;
  if (record.count === 1) yield 'Once.';
  else yield `${record.count} times in the same way, from ${instantText(atMs)} to ${instantText(lastMs)}.`;
  const others = rejections.filter((each) => each !== group);
  const otherReasons = [...new Set(others.map((each) => each.record.reason))].sort();
  if (others.length === 0) yield 'These logs tell of no other violation on this lock.';
  else yield `This lock had ${counted(countWrites(others), 'other violation')}: ${otherReasons.join(', ')}.`;
}

/** Advice for reasons that depend on a field of the policy. */
const fieldAdvice = {
  LeaseDurationOutOfBounds:
    '`leaseDuration` of the policy bounds the lease: widen it, or have the client keep to it.',
  CandidateNotAllowed: 'Add the ServiceAccount to `candidates.serviceAccounts`, if it may take this lock.',
  HolderMismatch:
    '`candidates.holder` ties the identity to the pod’s name: have the client follow it, or loosen it.',
  ConditionNotMet: 'An expression of `conditions` was false: correct it, or the client.',
  CouldNotJudge:
    'lockwarden could not check the write in time, or an expression failed: look at its log and its load first.',
};

/** Rejections after which somebody may want to free the lock. */
const releasable = ['PrematureTakeover', 'ForeignRelease'];
const thefts = ['PrematureTakeover', 'PrematureRecreation'];

function* advice(rejection: Rejection): Iterable<string> {
  const { reason, policy } = rejection.record;
  if (isOfSecondPod(rejection.record)) {
    yield `The policy keeps this pod a standby, so that only one leads. ${sharedIdentityRemedy}`;
    return;
  }
  if (Object.hasOwn(fieldAdvice, reason)) yield textAt(fieldAdvice, reason);
  const setting = `rules: [{ reason: ${/^\w+$/.test(reason) ? reason : 'REASON'}, enforcement: Warn }]`;
  const target = isPolicyKey(policy) ? `\`${policy}\`` : 'a LockPolicy for this lock';
  yield `To let such writes through while you look, say \`${setting}\` in ${target}.`;
  if (isPolicyKey(policy))
    yield 'A more specific policy or a floor can override that, which `lockwarden explain` shows.';
  if (thefts.includes(reason))
    yield 'A taker that may cut in (a failover tool, an operator’s script) belongs in `exempt` instead.';
  if (releasable.includes(reason)) yield '`lockwarden release` frees the lock of a holder that is dead.';
}

function* commands({ record: { lockKind, name, namespace, reason } }: Rejection): Iterable<string> {
  const lock = `${shellWord(`${lockKind.toLowerCase()}/${name}`)} -n ${shellWord(namespace)}`;
  yield `lockwarden explain ${lock}`;
  yield `lockwarden review timeline ${lock} --cluster`;
  yield `kubectl get ${lock} -o yaml --show-managed-fields`;
  if (releasable.includes(reason)) yield `lockwarden release ${lock} --reason TEXT`;
}
