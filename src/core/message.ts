/**
 * Builds the message for a violation: the lock, its holder, the age of the last renewal and the evidence for it, the time left to wait, the
 * rule and the policy. A rejection leaves out details until it is short.
 */
import { requesterMayBreakRules, type RuleContext } from './context.ts';
import { isLeaseWithDurationAndTime, type RenewalTimeSource, type HeldLeaseExpiry } from './expiry.ts';
import { describeLock, type LockRef } from './lock.ts';
import { violationReasonDescriptions } from './reasons.ts';
import type { RuleFinding } from './finding.ts';

/** LIMIT: the API server does not truncate Status messages, but logs and Events do. Messages are cut to 1,024 characters. */
const messageMaxLength = 1024;
/** LIMIT: two lines of a terminal. A candidate logs its rejection every few seconds. */
const rejectionMaxLength = 240;
/** LIMIT: identities are host names with a suffix (253 + 37). Longer text is not meant for people to read. */
const quotedMaxLength = 300;

/** The clauses of a message between the lock and the rule. Empty ones are left out. */
type Wording = readonly string[];

/**
 * One sentence for one finding, ending with the rule and the policy. It is ASCII except for text from users: terminals have any locale, and
 * one character beyond Latin-1 doubles the size at which V8 stores and copies the response.
 */
export function violationMessageFor(finding: RuleFinding, context: RuleContext): string {
  const { write, settings } = context;
  const rule = `; [lockwarden ${finding.clause} ${finding.reason}, ${finding.policy ?? settings.policy}]`;
  const sentence = (wording: Wording): string =>
    `${describeLock(write.lock)}: ${wording.filter((each) => each !== '').join('; ')}`;
  const isRejected = rejects(finding, context);
  const room = (isRejected ? rejectionMaxLength : messageMaxLength) - rule.length;
  let chosen: Wording = [];
  for (chosen of wordingsOf(finding, context, isRejected)) if (sentence(chosen).length <= room) break;
  // Programs read the rule from the end of the message, so only the text before it is shortened.
  const text = sentence([...chosen, settings.note]);
  const textMax = messageMaxLength - rule.length;
  return `${text.length <= textMax ? text : truncateText(text, textMax - 3)}${rule}`;
}

/** Whether the finding rejects the write. */
function rejects({ reason, atMost = 'Deny' }: RuleFinding, context: RuleContext): boolean {
  return (
    atMost === 'Deny' && context.settings.enforcement[reason] === 'Deny' && !requesterMayBreakRules(context)
  );
}

/** The wordings of a finding, the fullest first. The last one is used if none fits. All have the detail, and the command that ends a lockout. */
function* wordingsOf(finding: RuleFinding, context: RuleContext, isRejected: boolean): Iterable<Wording> {
  const { clause, summary = violationReasonDescriptions[finding.reason], detail } = finding;
  const what = detail === '' ? summary : `${summary} (${detail})`;
  const { held, term, renewed, evidence, expires } = promiseOf(finding, context);
  const wayOut = isRejected ? lockoutAdvice(finding, context) : '';
  const hint = wayOut === '' ? releaseAdvice(finding, context) : '';
  for (const advice of hint === '' ? [wayOut] : [hint, '']) {
    yield [what, held() + term, renewed + evidence, expires, advice];
    yield [what, held(), renewed, expires, advice];
    yield [what, held(), expires, advice];
    yield [what, held(quotedMaxLength), expires, advice];
    // A person who tries to release the lock needs the command more than the explanation.
    if (advice !== '' && clause === 'U11') yield [held(quotedMaxLength), expires, advice];
  }
  yield [what, held(quotedMaxLength), wayOut];
  // The reason's standard text can be omitted, because the rule's name in brackets says the same.
  const essence = finding.summary === undefined || detail === '' ? detail : what;
  if (essence === '') yield [summary, held(48), wayOut];
  for (const lengthMax of [64, 40, 20])
    yield [essence, held(lengthMax), essence === '' ? expires : '', wayOut];
  // No wording fits the limit, so shortening the holder's name would gain nothing.
  if (essence + wayOut !== '') yield [essence || summary, held(quotedMaxLength), expires, wayOut];
}

/** The command that releases a lock manually. */
export function releaseCommandLine({ kind, namespace, name }: LockRef, { force = false } = {}): string {
  return `lockwarden release ${kind.toLowerCase()}/${name} -n ${namespace}${force ? ' --force' : ''} --reason TEXT`;
}

/** LIMIT: a lease that ends sooner is over by the time that somebody has read the rejection and typed the command. */
const worthReleasingMs = 60_000;

function releaseAdvice({ clause }: RuleFinding, context: RuleContext): string {
  const { write, expiry } = context;
  // The writer is running that command already, or its write has passed.
  if ((write.releaseReason ?? '') !== '' || requesterMayBreakRules(context)) return '';
  if (clause === 'U11' && write.requester.pod === null)
    return `to free it by hand: ${releaseCommandLine(write.lock)}`;
  if (clause !== 'U15' || !isLeaseWithDurationAndTime(expiry)) return '';
  const isLong = expiry.leaseDurationMs - expiry.ageMs.min >= worthReleasingMs;
  return isLong ? `if its holder is dead: ${releaseCommandLine(write.lock)}` : '';
}

/** The command that ends a lockout: the rejected writer wants a lock that nobody holds. A release does not help against a policy's rules (P1 to P5). */
function lockoutAdvice({ clause, reason }: RuleFinding, { write, expiry, after }: RuleContext): string {
  if (after?.holder == null) return '';
  if (reason === 'PrematureRecreation')
    return `if it is dead: ${releaseCommandLine(write.lock, { force: true })}`;
  const isLeaderless = expiry.verdict === 'free' || expiry.verdict === 'expired';
  return isLeaderless && clause.startsWith('P')
    ? 'if no candidate can lead: lockwarden suspend --reason TEXT'
    : '';
}

/** Text from a tenant, cut to a length that people read. */
export function truncateText(text: string, lengthMax = quotedMaxLength): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax)}...`;
}

/** Text from a lock, safe to put into a sentence: bounded, control characters escaped, in backticks. */
export function quoteUntrustedText(text: string): string {
  const cut = truncateText(text);
  return `\`${cut.replace(/[\p{C}`]/gu, (character) => `\\u{${character.codePointAt(0)?.toString(16) ?? ''}}`)}\``;
}

/** What a message can say about the lease. All parts are empty if the lock has no timed lease. */
interface PromiseWords extends Record<'term' | 'renewed' | 'evidence' | 'expires', string> {
  /** Says who holds the lock. With `lengthMax`, the holder's identity is abbreviated. */
  readonly held: (lengthMax?: number) => string;
}

function promiseOf({ clause }: RuleFinding, { expiry, predecessor }: RuleContext): PromiseWords {
  const isFormer = clause === 'C3' || clause === 'U3';
  const about = isFormer ? predecessor : expiry;
  if (!isLeaseWithDurationAndTime(about))
    return { held: () => '', term: '', renewed: '', evidence: '', expires: '' };
  const { holder, leaseDurationMs, ageMs, source } = about;
  return {
    held: (lengthMax) =>
      `${isFormer ? 'last ' : ''}held by ${quoteUntrustedText(lengthMax === undefined ? holder : abbreviated(holder, lengthMax))}`,
    term: ` for ${formatDurationInSeconds(leaseDurationMs)} at a time`,
    renewed: `last renewed ${describeAge(ageMs)} ago`,
    evidence: ` (${evidenceWords[source]})`,
    expires: about.verdict === 'live' ? `expires in at most ${waitOf(about)}` : '',
  };
}

/** An identity without the UUID that follows its pod's name. A longer name loses its middle, because the names of replicas differ at the end. */
function abbreviated(holder: string, lengthMax: number): string {
  const name = holder.replace(/(?<=.[_-])[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/, '...');
  if (name.length <= lengthMax) return name;
  const half = Math.floor((lengthMax - 3) / 2);
  return `${name.slice(0, half)}...${name.slice(-half - 1)}`;
}

const evidenceWords: Readonly<Record<RenewalTimeSource, string>> = {
  observed: 'as lockwarden observed',
  stamped: "by the API server's stamp",
  recorded: "by the holder's own record only",
};

function describeAge(ageMs: { readonly min: number; readonly max: number }): string {
  if (ageMs.max === Infinity) return `at least ${formatDurationInSeconds(ageMs.min)}`;
  const [min, max] = [formatDurationInSeconds(ageMs.min), formatDurationInSeconds(ageMs.max)];
  return min === max ? min : `${min} to ${max}`;
}

function waitOf(expiry: HeldLeaseExpiry): string {
  return `${Math.max(1, Math.ceil((expiry.leaseDurationMs - expiry.ageMs.min) / 1000))} s`;
}

/** A duration in sentences, to a tenth of a second. */
export function formatDurationInSeconds(ms: number): string {
  return `${Math.round(ms / 100) / 10} s`;
}
