/** Checks whether the policies would let a lock's holder acquire it again. If not, the next failover may leave no leader. */
import { ruleContextOf, type RuleContext } from '../core/rules/context.ts';
import { emptyDecisionFacts } from '../core/facts.ts';
import type { RuleFinding } from '../core/rules/finding.ts';
import { isExempt } from '../core/holder/identity.ts';
import { describeLock, type LockRef, type LockState, type RecordWithRequester } from '../core/lock.ts';
import { stateRenewedAt } from '../core/locks/made-up.ts';
import { quoteUntrustedText } from '../core/message.ts';
import { failedExpressions } from '../core/rules/policy.ts';
import { clockBehindMaxMs } from '../core/rules/stale-renew-time.ts';
import { applyRules } from '../core/rules/table.ts';
import { mayLockOutUnasked, reasonDescriptions, remedyForReason } from '../core/reasons.ts';
import { responsiblePolicyFor, floorAndOwnSettings, type Settings } from '../core/settings.ts';
import { lockRecordOf } from '../core/time/stamps.ts';
import { serverMs } from '../core/time/time.ts';
import type { EffectivePolicy } from '../policy/effective.ts';
import type { Policy } from '../policy/policy.ts';
import {
  askedReasonsOf,
  belongsToField,
  requirements,
  requirementsOf,
  withoutRequester,
} from '../policy/values.ts';

/** Whether a holder could take its lock again. `unknown`: it depends on the holder's user or pod, which is not known. */
export type Reelection =
  | { readonly kind: 'allowed' | 'unknown' }
  | {
      readonly kind: 'refused';
      readonly policy: string;
      readonly why: string;
      /** A sentence that says what to correct. */
      readonly remedy: string | null;
    };

export type HolderCheck = Reelection & {
  /** The expressions that cannot be evaluated for the holder. By default, that rejects nobody. */
  readonly failures?: readonly { readonly policy: string | undefined; readonly why: string }[];
};

/** Whether a policy sets a field that can lock a candidate out. */
export function restrictsCandidates({ spec, layer }: Policy): boolean {
  return requirements.some((each) => spec[each.field] !== undefined && belongsToField(each, layer));
}

type HolderClock = Pick<RecordWithRequester, 'record' | 'clockBehindMs'>;

/** Whether a holder's clock is so far behind that a rule may reject its takeover, whatever the policies ask of candidates. */
function hasSlowClock({ record, clockBehindMs }: HolderClock): boolean {
  return clockBehindMs > Math.min(record.leaseDurationMs ?? Infinity, clockBehindMaxMs);
}

/** Whether a candidate like the holder could be rejected after the lease has expired, which would leave the lock without a leader. */
export function mayLockOut(settings: Settings, holder: HolderClock): boolean {
  return hasSlowClock(holder) || floorAndOwnSettings(settings).some(hasRequirements);
}

/** Whether `checkHolder` could find anything: a lock-out, or a failing expression, which is worth a warning before it is enforced. */
export function needsHolderCheck(settings: Settings, holder: HolderClock): boolean {
  return (
    settings.conditions.length > 0 ||
    settings.candidates.holderCondition !== null ||
    mayLockOut(settings, holder)
  );
}

/** Checks whether the holder could take its lock again, and whether the policies' expressions can be evaluated for it. */
export function checkHolder(
  lock: LockRef,
  holding: RecordWithRequester,
  { settings }: Pick<EffectivePolicy, 'settings'>,
): HolderCheck {
  const { record, requester } = holding;
  const reelection: Reelection = mayLockOut(settings, holding)
    ? checkReelection(lock, holding, { settings })
    : { kind: 'allowed' };
  if (requester !== null && isExempt(requester, settings.exempt)) return reelection;
  const known = requester === null ? withoutRequester(settings) : settings;
  const failures = failedExpressions(takeoverBy(lock, holding, known, 1_000)).map(({ policy, detail }) => ({
    policy,
    why: `${describeLock(lock)}: a candidate like its holder ${quoteUntrustedText(record.holder ?? '')} cannot be checked, because ${detail} [CouldNotJudge]`,
  }));
  return { ...reelection, failures };
}

function hasRequirements(settings: Settings): boolean {
  return requirementsOf(settings).length > 0;
}

/**
 * LIMIT: a condition may make candidates wait after the expiry. A holder that would still be rejected this long after it counts as refused.
 */
const waitMaxMs = 3_600_000;

/** Checks whether the holder could take its lock again after a failover, under its settings and under each floor. */
export function checkReelection(
  lock: LockRef,
  holding: RecordWithRequester,
  { settings }: Pick<EffectivePolicy, 'settings'>,
): Reelection {
  const results = floorAndOwnSettings(settings)
    .filter((each) => each === settings || hasRequirements(each) || hasSlowClock(holding))
    .map((each) => reelectionUnder(lock, holding, each));
  return (
    results.find(({ kind }) => kind === 'refused') ??
    results.find(({ kind }) => kind === 'unknown') ?? { kind: 'allowed' }
  );
}

function reelectionUnder(lock: LockRef, holding: RecordWithRequester, settings: Settings): Reelection {
  const { record, requester } = holding;
  if (requester !== null && isExempt(requester, settings.exempt)) return { kind: 'allowed' };
  const known = requester === null ? withoutRequester(settings) : settings;
  const rejectionAfter = (waitedMs: number): RuleFinding | undefined =>
    rejectionOf(takeoverBy(lock, holding, known, waitedMs));
  // A slow clock costs a candidate one more lease duration, however long that is.
  const longestWaitMs = Math.max(waitMaxMs, 2 * (record.leaseDurationMs ?? 0));
  const isRejectedAtOnce = rejectionAfter(1_000) !== undefined;
  const rejection = isRejectedAtOnce ? rejectionAfter(longestWaitMs) : undefined;
  if (rejection === undefined) {
    const hasUncheckedRequirements = requirementsOf(known).length < requirementsOf(settings).length;
    return { kind: hasUncheckedRequirements ? 'unknown' : 'allowed' };
  }
  const { usernames, groups } = settings.exempt;
  if (requester === null && usernames.length + groups.length > 0) return { kind: 'unknown' };
  const why = `${describeLock(lock)} may have no leader after a failover, because its holder ${quoteUntrustedText(record.holder ?? '')} could not take it again: ${reasonDescriptions[rejection.reason]} (${rejection.detail}) [${rejection.reason}]`;
  return {
    kind: 'refused',
    policy: rejection.policy ?? responsiblePolicyFor(settings, rejection.reason),
    why,
    remedy: remedyForReason(rejection.reason),
  };
}

/** The first finding that rejects the write for what the holder is, and not for what the simulation has made up. */
function rejectionOf(context: RuleContext): RuleFinding | undefined {
  const { settings } = context;
  const asked = askedReasonsOf(settings);
  return applyRules(context)
    .filter(({ reason }) => asked.includes(reason) || mayLockOutUnasked(reason))
    .find(({ reason, atMost = 'Deny' }) => atMost === 'Deny' && settings.enforcement[reason] === 'Deny');
}

/** The time of the simulated renewal. It is arbitrary: CEL expressions see only how much time has passed. */
const renewedAtMs = Date.UTC(2026, 0);

/** Simulates that the holder takes the lock from another one, whose lease expired `waitedMs` ago. */
function takeoverBy(
  lock: LockRef,
  holding: RecordWithRequester,
  settings: Settings,
  waitedMs: number,
): RuleContext {
  const { record } = holding;
  const requester = holding.requester ?? { username: '', groups: [], pod: null };
  // The former holder is this identity with its last digit changed, or with a digit added, because an expression may rely on its form.
  const other = (record.holder ?? '').replace(/\d(?=\D*$)|$/, (digit) => (digit === '0' ? '1' : '0'));
  const ageMs = Math.ceil(record.leaseDurationMs ?? 0) + waitedMs;
  const transitions = record.transitions ?? 0;
  const before = stateRenewedAt({ ...record, holder: other, transitions }, renewedAtMs);
  const after = stateTakenAt(holding, renewedAtMs + ageMs);
  const facts = {
    ...emptyDecisionFacts,
    serverNow: { min: renewedAtMs + ageMs, max: renewedAtMs + ageMs },
    observation: { ageMs: { min: ageMs, max: ageMs }, stampedAt: serverMs(renewedAtMs) },
  };
  return ruleContextOf(
    { operation: 'UPDATE', lock, before, after, requester, dryRun: true },
    facts,
    settings,
  );
}

/** The lock as the holder would write it in a takeover. A holder that writes no renew time now writes none then. */
function stateTakenAt({ record, clockBehindMs }: HolderClock, atMs: number): LockState {
  const next = { ...record, transitions: (record.transitions ?? 0) + 1 };
  const state = stateRenewedAt(next, atMs, clockBehindMs);
  if (record.renewTime !== null) return state;
  const acquireTime = lockRecordOf(state)?.acquireTime ?? null;
  return { ...state, reading: { kind: 'record', record: { ...next, acquireTime } } };
}

/**
 * A sentence for each ServiceAccount in `candidates` that does not exist. `exists` takes `namespace/name`, and returns null if it cannot
 * tell.
 */
export function describeMissingAccounts(
  policy: Policy,
  exists: (account: string) => boolean | null,
): readonly string[] {
  return candidateAccountsOf(policy)
    .filter((account) => exists(account) === false)
    .map((account) => `the ServiceAccount \`${account}\` of spec.candidates.serviceAccounts does not exist`);
}

/** The ServiceAccounts in `candidates`, as `namespace/name`. */
export function candidateAccountsOf({ ref, spec }: Policy): readonly string[] {
  const listed = spec.candidates?.serviceAccounts ?? [];
  return listed.map((each) => (each.includes('/') ? each : `${ref.namespace}/${each}`));
}
