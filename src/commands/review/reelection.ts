/** Finds the clients that enforcing would keep from being elected, also if their last write is older than a policy. Pure. */
import { lastingStaleClause } from '../../core/clauses.ts';
import { accountOf, isExempt } from '../../core/holder/identity.ts';
import { describeLock, type RecordWithRequester, type Requester } from '../../core/lock.ts';
import { quoteUntrustedText } from '../../core/message.ts';
import { hasTrait, isViolationReason, reasonDescriptions, type ViolationReason } from '../../core/reasons.ts';
import { builtInDefaults, type Settings } from '../../core/settings.ts';
import { checkReelection, type Reelection } from '../../enforcing/reelection.ts';
import {
  isClockInDoubt,
  possibleBehindMs,
  provenBehindMs,
  type ClockMatters,
  type HolderClock,
} from '../../inspect/cluster/checks/holder-clock.ts';
import type { LoggedHolderChange, LoggedViolation } from '../../inspect/logs/entry.ts';
import { lockOf } from '../../enforcing/rejections.ts';
import type { PolicyPredictor, RejectionPredictor } from './enforcing.ts';
import {
  checkRequirements,
  mayBeExempt,
  readsUnknownGroups,
  loggedRequesterOf,
  type EnforcedLock,
} from '../../enforcing/requirements.ts';
import type { SeenClients } from './seen-clients.ts';
import { loggedLockName } from '../../webhook/log/record.ts';

/** A lock's current holder, with the settings that the lock would have once enforcement is on. */
export interface PresentHolder extends Omit<RecordWithRequester, 'clockBehindMs'> {
  readonly enforced: EnforcedLock;
  readonly clock: HolderClock;
}

/** A client that enforcing would keep from being elected, and the policy that causes it. */
export interface Lockout {
  readonly lock: string;
  readonly policy: string;
  readonly message: string;
  /** Set if it is about the present holder, or the lock's candidates in general. Otherwise it is about a former holder. */
  readonly isHolder?: true;
}

/** Whether a present holder could be elected again once enforcement is on, or what would have to be known to tell. */
export type HolderVerdict =
  | { readonly kind: 'allowed' | 'unknown user' | 'unknown clock' }
  | { readonly kind: 'locked out'; readonly lockout: Lockout };

export function verdictOn(holder: PresentHolder): HolderVerdict {
  const reelection = reelectionOf(holder, provenBehindMs(holder.clock));
  if (reelection.kind === 'refused') return { kind: 'locked out', lockout: lockoutOf(holder, reelection) };
  if (isClockInDoubt(holder.clock, clockMattersFor(holder))) return { kind: 'unknown clock' };
  return { kind: reelection.kind === 'unknown' ? 'unknown user' : 'allowed' };
}

/** Makes the test of whether a slow clock would change the verdict on a holder. */
export function clockMattersFor(holder: PresentHolder): ClockMatters {
  return (behindMs) => reelectionOf(holder, behindMs).kind !== reelectionOf(holder, 0).kind;
}

/** Whether a holder's user is not known, and may change the verdict. */
export function needsUser(holder: PresentHolder): boolean {
  if (holder.requester !== null) return false;
  // The verdicts with a correct clock, and with the slowest that the holder may have.
  const verdicts = [0, possibleBehindMs(holder.clock)].map((behindMs) => reelectionOf(holder, behindMs).kind);
  return (
    verdicts.includes('unknown') ||
    (verdicts.includes('refused') && mayBeExempt(null, holder.enforced.settings))
  );
}

function reelectionOf({ enforced, record, requester }: PresentHolder, clockBehindMs: number): Reelection {
  const { lock, settings } = enforced;
  if (requester !== null && isExempt(requester, settings.exempt)) return { kind: 'allowed' };
  const known = requester !== null && readsUnknownGroups(requester, enforced) ? null : requester;
  // Exemptions that are not known to apply are left out, because a wrong guess leaves the lock without a leader.
  const { exempt } = builtInDefaults;
  const client = { record, requester: known, clockBehindMs };
  return checkReelection(lock, client, { settings: { ...settings, exempt } });
}

function lockoutOf(holder: PresentHolder, result: Extract<Reelection, { kind: 'refused' }>): Lockout {
  const { lock, settings } = holder.enforced;
  const why = result.why + unlessExempt(holder.requester, settings);
  return {
    lock: describeLock(lock),
    policy: result.policy,
    message: result.remedy === null ? why : `${why}. ${result.remedy}`,
    isHolder: true,
  };
}

function unlessExempt(requester: Requester | null, settings: Settings): string {
  const unknown = requester === null ? 'its user is' : 'its groups are';
  return mayBeExempt(requester, settings) ? `, unless it is exempt (${unknown} not known)` : '';
}

/** The lockout of a logged change of holder that the policies would now reject. Null if none is found. */
export function lockoutOfChange(
  { record }: LoggedHolderChange,
  enforcing: PolicyPredictor,
  clients: SeenClients,
): Lockout | null {
  const ref = lockOf(record);
  const enforced = ref && enforcing.mayElectIn(ref.namespace) ? enforcing.enforcedFor(ref) : null;
  // The log does not say whether a user of `lockwarden release` had the permission that overrides policies.
  if (enforced === null || record.releaseReason !== null) return null;
  if (clients.isStillExempt(record.requester, enforced)) return null;
  const newDurationMs = clients.durationMsOf(record, record.newHolder);
  const [unmet] = checkRequirements({ ...record, newDurationMs }, enforced).unmet;
  if (unmet === undefined) return null;
  const lock = describeLock(enforced.lock);
  const write =
    record.newHolder === null ? 'free it again' : `take it again as ${quoteUntrustedText(record.newHolder)}`;
  const why = `${reasonDescriptions[unmet.reason]} [${unmet.reason}]`;
  return {
    lock,
    policy: unmet.policy,
    message: `${lock}: ${accountOf(record.requester)} could not ${write}: ${why}${unlessExempt(loggedRequesterOf(record), enforced.settings)}`,
  };
}

/**
 * The lockout that a violation by a holder's user shows, or null if waiting would cure the violation. A program that writes odd values does
 * so every time, so waiting does not help it.
 */
export function lockoutOfViolation(
  { record }: LoggedViolation,
  enforcing: RejectionPredictor,
): Lockout | null {
  const reasons = enforcing.rejectionsOf(record).filter(isViolationReason);
  const isLasting = (each: ViolationReason): boolean =>
    hasTrait(each, 'aboutRenewals') || (each === record.reason && record.rule === lastingStaleClause);
  const reason = reasons.find(isLasting);
  if (reason === undefined) return null;
  const lock = loggedLockName(record);
  const message = `${lock} may have no leader, because its candidates break a rule: ${reasonDescriptions[reason]} [${reason}]`;
  return { lock, policy: record.policy, message, isHolder: true };
}
