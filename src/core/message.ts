/**
 * Builds the message for a violation: the lock, its holder, the age of the last renewal and the evidence for it, the time left to wait, the
 * rule and the policy.
 */
import { isPermitted, type Context } from './context.ts';
import { isTimed, type EvidenceSource, type PromiseExpiry } from './expiry.ts';
import { describeLock, type LockRef } from './lock.ts';
import { reasons } from './reasons.ts';
import type { Finding } from './finding.ts';

/** LIMIT: the API server does not truncate Status messages, but logs and Events do. Messages are cut to 1,024 characters. */
const messageMaxLength = 1024;
/** LIMIT: identities are host names with a suffix (253 + 37). Longer text is not meant for people to read. */
const quotedMaxLength = 300;

/**
 * One sentence for one finding, ending with the rule and the policy. It is ASCII except for text from users: terminals have any locale, and
 * one character beyond Latin-1 doubles the size at which V8 stores and copies the response.
 */
export function messageFor(finding: Finding, context: Context): string {
  const { summary = reasons[finding.reason], detail } = finding;
  const what = detail === '' ? summary : `${summary} (${detail})`;
  const promise = promiseOf(finding, context);
  const rule = `[lockwarden ${finding.clause} ${finding.reason}, ${finding.policy ?? context.settings.policy}]`;
  const note = context.settings.note === '' ? [] : [context.settings.note];
  const parts = [`${describeLock(context.write.lock)}: ${what}`, ...promise, ...note];
  const advised = [
    ...parts,
    ...releaseAdvice(finding, context),
    ...tombstoneAdvice(finding, context),
    rule,
  ].join('; ');
  // If the message is too long, drop the advice first: the rule matters more.
  const sentence = advised.length <= messageMaxLength ? advised : [...parts, rule].join('; ');
  return sentence.length <= messageMaxLength ? sentence : `${sentence.slice(0, messageMaxLength - 3)}...`;
}

/** The command that releases a lock manually. */
export function releaseCommand({ kind, namespace, name }: LockRef): string {
  return `lockwarden release ${kind.toLowerCase()}/${name} -n ${namespace} --reason TEXT`;
}

/** LIMIT: a lease that ends sooner is over by the time that somebody has read the refusal and typed the command. */
const worthReleasingMs = 60_000;

function releaseAdvice({ clause }: Finding, context: Context): readonly string[] {
  const { write, expiry } = context;
  // The writer is running that command already, or its write has passed.
  if ((write.releaseReason ?? '') !== '' || isPermitted(context)) return [];
  const command = releaseCommand(write.lock);
  if (clause === 'U11' && write.requester.pod === null) return [`to free it by hand: ${command}`];
  if (clause !== 'U15' || !isTimed(expiry)) return [];
  const isLong = expiry.leaseDurationMs - expiry.ageMs.min >= worthReleasingMs;
  return isLong ? [`if its holder is dead: ${command}`] : [];
}

/** `lockwarden release` cannot free a name whose object is gone. */
function tombstoneAdvice({ reason, atMost }: Finding, { predecessor, facts }: Context): readonly string[] {
  if (reason !== 'PrematureRecreation' || atMost !== undefined || !isTimed(predecessor)) return [];
  if (predecessor.leaseDurationMs - predecessor.ageMs.min < worthReleasingMs) return [];
  const pod = facts.tombstone?.holderPod ?? null;
  const stop = pod === null ? '' : `stop pod ${quote(`${pod.namespace}/${pod.name}`)}, or `;
  return [`to free it sooner, ${stop}set PrematureRecreation to Warn in a policy`];
}

/** Text from a tenant, cut to a length that people read. */
export function shortened(text: string, lengthMax = quotedMaxLength): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax)}...`;
}

/** Text from a lock, safe to put into a sentence: bounded, control characters escaped, in backticks. */
export function quote(text: string): string {
  const cut = shortened(text);
  return `\`${cut.replace(/[\p{C}`]/gu, (character) => `\\u{${character.codePointAt(0)?.toString(16) ?? ''}}`)}\``;
}

function promiseOf(finding: Finding, { expiry, predecessor }: Context): readonly string[] {
  const about = finding.clause === 'C3' || finding.clause === 'U3' ? predecessor : expiry;
  if (!isTimed(about)) return [];
  const { holder, leaseDurationMs, ageMs, source } = about;
  const held = `held by ${quote(holder)} for ${seconds(leaseDurationMs)} at a time`;
  const renewed = `last renewed ${describeAge(ageMs)} ago (${evidenceWords[source]})`;
  return about.verdict === 'live' ? [held, renewed, `free in at most ${waitOf(about)}`] : [held, renewed];
}

const evidenceWords: Readonly<Record<EvidenceSource, string>> = {
  observed: 'as lockwarden observed',
  stamped: "by the API server's stamp",
  recorded: "by the holder's own record only",
};

function describeAge(ageMs: { readonly min: number; readonly max: number }): string {
  if (ageMs.max === Infinity) return `at least ${seconds(ageMs.min)}`;
  const [min, max] = [seconds(ageMs.min), seconds(ageMs.max)];
  return min === max ? min : `${min} to ${max}`;
}

function waitOf(expiry: PromiseExpiry): string {
  return `${Math.max(1, Math.ceil((expiry.leaseDurationMs - expiry.ageMs.min) / 1000))} s`;
}

/** A duration in sentences, to a tenth of a second. */
export function seconds(ms: number): string {
  return `${Math.round(ms / 100) / 10} s`;
}
