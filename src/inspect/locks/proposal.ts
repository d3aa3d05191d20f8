/**
 * Decides which settings a command may propose, as a policy that lets the rejected writes to one lock pass. Pure.
 *
 * INVARIANT: a proposal never exempts a user that may be a candidate, and never relaxes a rule against theft for an unknown writer. All
 * candidates usually share one user, so the lock would have no protection left. The exceptions are a takeover that is early by design, and
 * one that the user asks about. Whoever takes a lock that somebody else has freed counts as a candidate.
 */
import { accountOf } from '../../core/holder/identity.ts';
import { otherUserWhoFreed } from '../../enforcing/culprit.ts';
import { lastingStaleClause } from '../../core/clauses.ts';
import { withoutUuids } from '../../core/holder/pod-names.ts';
import type { LockRef } from '../../core/lock.ts';
import { hasTrait, type ViolationReason } from '../../core/reasons.ts';
import type { ClusterLockPolicySpec } from '../../policy/api.ts';
import { requirements } from '../../policy/values.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { joinWords } from '../../text/print/words.ts';
import type { RejectionRecord } from '../../webhook/log/record-schema.ts';
import { candidacyOf, isServiceAccount, type Write } from './candidacy.ts';
import { sortedUnion } from '../../features/stand-in/scope.ts';

export interface RejectedWrite
  extends Write, Partial<Pick<RejectionRecord, 'remainingMaxMs' | 'leaseDurationMs' | 'rule' | 'freedBy'>> {
  readonly reasons: readonly ViolationReason[];
}

export type ExceptionSettings = Omit<ClusterLockPolicySpec, 'match'>;

/** What a proposal must know about a lock, besides its rejected writes. */
export interface LockFacts {
  /** The users that have held the lock. An empty name stands for a holder without a known pod. */
  readonly holders: readonly string[];
  /** The users whose writes look like an operator's, but that the cluster gives reason to doubt. */
  readonly mayBeCandidates?: readonly string[];
  /** The program takes over early by design, as Apache Camel does. */
  readonly isEarlyByDesign?: boolean;
  /** The user asks about one write, and alone knows whether it was meant to be early. */
  readonly isAskedAbout?: boolean;
  /** The earliest takeover is among the writes. lockwarden's own records keep only the first of several. */
  readonly hasEveryWrite?: boolean;
  /** The pattern of the lock's name, if that was generated and will not be used again. */
  readonly pattern?: string | null;
  /** The tolerance in force, if the policies were read. */
  readonly toleranceMs?: number | undefined;
  /** Whether `staleRenewTime: Deny` is in force, if the policies were read. */
  readonly deniesStaleTimes?: boolean;
  /** The settings in force that the new policy replaces, and must therefore repeat. */
  readonly kept?: ExceptionSettings;
}

/** Why a proposal leaves a write rejected. */
interface Omission {
  /** Says what helps instead, or that nothing is needed. */
  readonly why: string;
  /** The rejection protects the lock from a candidate. */
  readonly isWanted?: true;
}

export interface Proposal<W> {
  /** The settings of the proposed policy. Null if no write may pass. */
  readonly settings: ExceptionSettings | null;
  /** Sentences that say what the settings allow. */
  readonly comments: readonly string[];
  /** The writes that stay rejected. */
  readonly leftOut: ReadonlyMap<W, Omission>;
}

/** A setting that lets a write pass: an exempt user, milder rules, or a tolerance. `comment` warns of what it costs. */
interface Remedy {
  readonly comment: string;
  readonly user?: string;
  readonly rules?: ExceptionSettings['rules'];
  readonly toleranceS?: number;
}

export const priceOfExemption =
  'If the candidates share the exempt user, as they usually do, any standby can take the live lock, and two pods may lead.';

export const priceOfTolerance =
  'Any candidate may take the lock as much before its lease expires as the `tolerance` says.';

export const priceOfMilderRule = 'The rule is then no longer enforced for any writer of this lock.';

const auditTakeovers: Remedy = {
  rules: [{ reason: 'PrematureTakeover', enforcement: 'Audit' }],
  comment:
    'Every writer can then take the live lock, because the holder’s ServiceAccount is not known. While a holder’s pod runs, `lockwarden locks` prints a narrower policy.',
};

/** Proposes the settings that let rejected writes pass where that is safe, and says why the others stay rejected. */
export function propose<W extends RejectedWrite>(writes: readonly W[], facts: LockFacts): Proposal<W> {
  const remedies = new Array<Remedy>();
  const leftOut = new Map<W, Omission>();
  // An exemption is for a user, so one write of a candidate counts for all its writes.
  for (const [user, ofUser] of Map.groupBy(writes, ({ requester }) => requester)) {
    const roles = new Set(ofUser.map((write) => candidacyOf(write, facts.holders, facts.hasEveryWrite)));
    if (ofUser.some((write) => otherUserWhoFreed(write) !== null)) roles.add('candidate');
    if (facts.mayBeCandidates?.includes(user)) roles.add('unknown');
    const role = (['candidate', 'unknown'] as const).find((each) => roles.has(each)) ?? 'outsider';
    for (const write of ofUser) {
      const remedy = remedyFor(write, role, facts);
      if ('why' in remedy) leftOut.set(write, remedy);
      else if (facts.pattern) leftOut.set(write, { why: whyNotByName(facts.pattern) });
      else remedies.push(remedy);
    }
  }
  const settings = remedies.length === 0 ? null : settingsOf(remedies, facts.kept ?? {});
  for (const write of leftOut.keys())
    if (settings?.exempt?.users?.includes(write.requester)) leftOut.delete(write);
  return { settings, comments: [...new Set(remedies.map(({ comment }) => comment))], leftOut };
}

function remedyFor(
  write: RejectedWrite,
  role: ReturnType<typeof candidacyOf>,
  facts: LockFacts,
): Remedy | Omission {
  const { isEarlyByDesign, isAskedAbout, hasEveryWrite, toleranceMs } = facts;
  const { requester: user, reasons } = write;
  // The log cuts a long user name with `…`, and escapes odd characters. A policy with such a name would not match the user.
  if (reasons.length === 0 || /…$|\\u\{/.test(user)) return { why: 'its record cannot be read in full' };
  const culprit = reasons.includes('PrematureRecreation') ? otherUserWhoFreed(write) : null;
  if (culprit !== null)
    return { why: `${accountOf(culprit)} had freed the held lock, so it only has to wait`, isWanted: true };
  const isAllowedNow = reasons.includes('PrematureTakeover') && isWithinTolerance(write, toleranceMs);
  if (isAllowedNow && role !== 'outsider' && !isEarlyByDesign) {
    const others = reasons.filter((reason) => reason !== 'PrematureTakeover');
    return others.length === 0
      ? { why: whyNotRepeats }
      : remedyFor({ ...write, reasons: others }, role, facts);
  }
  const harmful = reasons.filter((reason) => !hasTrait(reason, 'harmless'));
  if (harmful.length === 0) {
    if (isDeniedAsStale(write, facts)) return { why: whyNotStaleTimes(write) };
    const comment = `Writes that break ${joinWords(reasons)} only get a warning.`;
    return { comment, rules: reasons.map((reason) => ({ reason, enforcement: 'Warn' })) };
  }
  const limits = isAskedAbout ? toleranceLimitsIfAsked : toleranceLimits;
  const toleranceS = isEarlyByDesign ? null : toleranceFor(write, limits);
  const mayProposeTolerance = hasEveryWrite === true || (isAskedAbout === true && role !== 'outsider');
  if (toleranceS !== null && mayProposeTolerance && user !== '')
    return { toleranceS, comment: priceOfTolerance };
  const fields = requirements.filter(({ reason }) => harmful.includes(reason)).map(({ path }) => path);
  if (fields.length === harmful.length)
    return {
      why: `if it is honest, change \`${fields[0]}\` in the policy that ${inlineStep`lockwarden explain`} names`,
    };
  if (role === 'outsider') {
    const who = isServiceAccount(user) ? 'Every pod of an exempt ServiceAccount' : 'An exempt user';
    return {
      user,
      comment: `${who} can take the live lock. If it empties or deletes the lock, a standby may lead beside the holder.`,
    };
  }
  if ((isEarlyByDesign || isAskedAbout) && harmful.includes('PrematureTakeover'))
    return user === '' ? auditTakeovers : { user, comment: priceOfExemption };
  const narrower = toleranceS === null ? '' : `; \`tolerance: ${toleranceS}s\` would let it pass`;
  const risk = 'so an exception could let two pods lead';
  if (role === 'unknown') return { why: `it may be a candidate, ${risk}${narrower}` };
  return { why: `it is a candidate, ${risk}; ${adviceFor(harmful)}${narrower}`, isWanted: true };
}

/** Says why a stale renew time gets no exception. A write under the clause S1 was checked before a policy asked for more. */
function whyNotStaleTimes({ rule, transition }: RejectedWrite): string {
  const why =
    rule === 'S1'
      ? 'it was checked without `staleRenewTime: Deny`, but a policy sets that now, and would reject it'
      : 'a policy rejects every stale renew time';
  // `Delay` may reject a takeover too, even for good, and a record does not say how stale the time was.
  if (transition === 'takeover') return `${why}; correct the clock`;
  return `${why}; correct the clock, or set \`staleRenewTime: Delay\` in the policy that ${inlineStep`lockwarden explain`} names`;
}

/** Whether a policy asks for this rejection. A proposal must not undo that. */
function isDeniedAsStale({ reasons, rule }: RejectedWrite, { deniesStaleTimes }: LockFacts): boolean {
  return reasons.includes('StaleRenewTime') && (deniesStaleTimes ?? rule === lastingStaleClause);
}

/** Whether the lease had certainly expired under this tolerance. Of a record with repeats, that is only known for the first write. */
export function isWithinTolerance(
  { remainingMaxMs }: Pick<RejectedWrite, 'remainingMaxMs'>,
  toleranceMs = 0,
): boolean {
  return (remainingMaxMs ?? Infinity) < toleranceMs;
}

const whyNotRepeats =
  'the tolerance in force allows its first takeover, but no record says how early the repeats were; only the time since that tolerance was set can tell';

function adviceFor(reasons: readonly ViolationReason[]): string {
  if (reasons.includes('PrematureRecreation')) return 'it only has to wait until the last lease expires';
  if (reasons.includes('PrematureTakeover'))
    return 'it must wait until the lease expires, so check its clock and its lease duration';
  return reasons.includes('CouldNotJudge')
    ? 'look for the failed check in lockwarden’s log'
    : 'it is wrong to change the lock of another holder';
}

function whyNotByName(pattern: string): string {
  return `the lock is gone, and the next will have another name; if the write must pass, write a policy with \`match.names: ['${pattern}']\``;
}

/** The pattern of a generated name, such as `job-*`, or null. */
export function generatedPatternOf(
  { kind, namespace, name }: LockRef,
  deleted: readonly LockRef[],
): string | null {
  const gone = deleted
    .filter((each) => each.kind === kind && each.namespace === namespace)
    .map((each) => each.name);
  if (!gone.includes(name)) return null;
  const fixed = withoutUuids(name);
  if (fixed !== name) return fixed.replaceAll('_', '*');
  const prefix = name.slice(0, name.lastIndexOf('-') + 1);
  return prefix !== '' && gone.some((each) => each !== name && each.startsWith(prefix)) ? `${prefix}*` : null;
}

/** LIMIT: the longest `tolerance` to propose. A client that is earlier has a bug, not bad luck. Most of the lease stays protected. */
const toleranceLimits = { maxMs: 3_000, shareMax: 0.25 };
/** LIMIT: the same if the user asks about one write. The policy API allows no more, and a leader that renews in time is still protected. */
const toleranceLimitsIfAsked = { maxMs: 10_000, shareMax: 0.5 };
const toleranceStepMs = 500;

/** The `tolerance` in seconds that lets a takeover pass. Null if it would be too long, or if the write broke other rules. */
function toleranceFor(
  { reasons, remainingMaxMs, leaseDurationMs }: RejectedWrite,
  { maxMs, shareMax }: typeof toleranceLimits,
): number | null {
  const neededMs = Math.ceil(((remainingMaxMs ?? Infinity) + 1) / toleranceStepMs) * toleranceStepMs;
  const mostMs = Math.min(maxMs, (leaseDurationMs ?? 0) * shareMax);
  return reasons.join() === 'PrematureTakeover' && neededMs <= mostMs ? neededMs / 1_000 : null;
}

function settingsOf(remedies: readonly Remedy[], kept: ExceptionSettings): ExceptionSettings {
  const all = [kept, ...remedies].flatMap((each) => each.rules ?? []);
  const rules = [...new Map(all.map((rule) => [rule.reason, rule])).values()];
  const added = remedies.flatMap(({ user }) => user ?? []);
  const exempt = { ...kept.exempt, users: [...sortedUnion([kept.exempt?.users ?? [], added])] };
  const toleranceS = Math.max(...remedies.map((each) => each.toleranceS ?? 0));
  return {
    ...kept,
    ...(rules.length > 0 && { rules }),
    ...(added.length > 0 && { exempt }),
    ...(toleranceS > 0 && { tolerance: `${toleranceS}s` }),
  };
}
