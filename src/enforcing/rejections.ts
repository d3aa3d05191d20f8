/** Predicts whether a recorded write would be rejected under enforced settings. Pure. */
import { lastingStaleClause } from '../core/clauses.ts';
import { isExempt } from '../core/holder/identity.ts';
import { lockKinds, type LockRef } from '../core/lock.ts';
import { asStringList } from '../general/json.ts';
import { isViolationReason, type ViolationReason } from '../core/reasons.ts';
import { deniesStaleTimes, floorAndOwnSettings } from '../core/settings.ts';
import type { PolicyStore } from '../policy/store.ts';
import { parseLooseNumber } from '../text/input/spellings.ts';
import { restrictsCandidates } from './reelection.ts';
import {
  requiredReasonsOf,
  checkRequirements,
  mayBeExempt,
  loggedRequesterOf,
  type EnforcedLock,
  type LoggedWrite,
} from './requirements.ts';
import type { Policy } from '../policy/policy.ts';
import { wouldChangeToDeny } from './enforced.ts';

type LockName = Readonly<Record<'lockKind' | 'namespace' | 'name', string>>;

/** A recorded violation from a log or the summary, perhaps of another version. */
interface Violation extends LockName, Omit<LoggedWrite, 'newHolder' | 'newDurationMs'> {
  readonly wouldBeHolder: string | null;
  readonly wouldBeDurationMs?: unknown;
  readonly rule: string;
  readonly reason: string;
  readonly alsoViolated: readonly string[];
  readonly neverRefusedFor?: unknown;
  readonly exemptFrom?: unknown;
  readonly exemptGroups?: unknown;
  readonly relaxedFor?: unknown;
  readonly policy: string;
  readonly detail: string;
}

/** The rules that would reject the write. `storedMs` is the lease that it has stored, if that is known. */
export function rejectionsBy(
  store: PolicyStore,
  lock: EnforcedLock | null,
  record: Violation,
  storedMs: number | null = null,
): readonly ViolationReason[] {
  if (lock === null || isProvenExempt(record, lock)) return [];
  const newHolder = record.wouldBeHolder;
  const { met, unmet } = checkRequirements(
    { ...record, newHolder, newDurationMs: askedDurationMs(record, storedMs) },
    lock,
  );
  // The record's LockPolicy was deleted with its namespace. The next namespace like it will have that policy again, so the record counts.
  const isPolicyGone = !store.hasNamespace(record.namespace) && record.policy.startsWith('lockpolicy/');
  const isExemptionUnknown = mayBeExempt(loggedRequesterOf(record), lock.settings);
  const passingNow: ViolationReason[] = isPolicyGone
    ? []
    : met.filter((reason) => !mayBeAskedElsewhere(store, lock, record, reason));
  if (!isPolicyGone && isNoLongerStale(record, lock)) passingNow.push('StaleRenewTime');
  if (store.hasNamespace(record.namespace) && !deniesDeletion(lock)) passingNow.push('LiveLockDeleted');
  // Only a record with `exemptFrom` names the groups that exempted its writer.
  const mayStillBeExempt = isExemptionUnknown && record.exemptFrom === undefined;
  const onlyWarnedThen =
    isPolicyGone || mayStillBeExempt ? [] : [...exemptedFrom(record), ...newlyStale(record, lock)];
  const stillBroken = [...provenReasons(record), ...onlyWarnedThen].filter(
    (reason) => lock.settings.enforcement[reason] === 'Deny' && !passingNow.includes(reason),
  );
  // The log does not say who may release locks in spite of policies, or in which groups a person is.
  const mayPass = newHolder === null || isExemptionUnknown;
  const newlyBroken = mayPass ? [] : unmet.map(({ reason }) => reason);
  const relaxed = isPolicyGone && !mayBeHeldBack(store, record) ? asStringList(record.relaxedFor) : [];
  return [...new Set([...stillBroken, ...newlyBroken])].filter((reason) => !relaxed.includes(reason));
}

/** Whether the settings exempt the writer by its name, or by a group that it is known to be in. */
export function isProvenExempt(
  record: Pick<Violation, 'requester' | 'pod' | 'exemptGroups'>,
  { settings }: EnforcedLock,
): boolean {
  const requester = loggedRequesterOf(record);
  const groups = [...requester.groups, ...asStringList(record.exemptGroups)];
  return isExempt({ ...requester, groups }, settings.exempt);
}

/** A stale renew time that was checked under the default rule (clause S1) is rejected once a policy sets `staleRenewTime: Deny`. */
function newlyStale({ rule }: Violation, { settings }: EnforcedLock): readonly ViolationReason[] {
  return rule === 'S1' && deniesStaleTimes(settings) ? ['StaleRenewTime'] : [];
}

/**
 * Whether the settings now allow the stale renew time of a recorded write. Without `staleRenewTime: Deny`, a new or free lock may be taken
 * with any time. A takeover may still be rejected.
 */
function isNoLongerStale({ rule, transition }: Violation, { settings }: EnforcedLock): boolean {
  return rule === lastingStaleClause && transition !== 'takeover' && !deniesStaleTimes(settings);
}

function deniesDeletion({ settings }: EnforcedLock): boolean {
  return floorAndOwnSettings(settings).some(({ deletion }) => deletion === 'Deny');
}

/** Whether a policy that is about to enforce may have relaxed the record's rule. A record does not say which policy did that. */
function mayBeHeldBack(store: PolicyStore, { namespace }: Violation): boolean {
  const isHeldBackByName = store.policiesFor(namespace).some((each) => wouldChangeToDeny(each, namespace));
  return isHeldBackByName || heldBackSelectors(store, namespace).length > 0;
}

/** The policies that select namespaces by their labels, and would change to `Deny` if they covered this one. */
export function heldBackSelectors(store: PolicyStore, namespace: string): readonly Policy[] {
  return selectingByLabel(store).filter((each) => wouldChangeToDeny(each, namespace));
}

function selectingByLabel(store: PolicyStore): readonly Policy[] {
  return store.inForceIn('').filter(({ spec }) => spec.match?.namespaceSelector !== undefined);
}

/**
 * Whether a policy that is not known here may still ask for a requirement. Of a deleted namespace's policies, a record names only that of
 * its first rule. A requirement may also have moved to another one.
 */
function mayBeAskedElsewhere(
  store: PolicyStore,
  { settings }: EnforcedLock,
  record: Violation,
  reason: ViolationReason,
): boolean {
  if (store.hasNamespace(record.namespace)) return false;
  if (reason !== record.reason) return true;
  return !requiredReasonsOf(settings).includes(reason) && selectingByLabel(store).some(restrictsCandidates);
}

/** The lease that the write asked for, or null if unknown. A stored record may have the lease that broke a bound only in its message. */
function askedDurationMs(
  { wouldBeDurationMs, reason, detail }: Violation,
  storedMs: number | null,
): number | null {
  if (wouldBeDurationMs !== undefined) return parseLooseNumber(wouldBeDurationMs);
  const seconds = /(?<![\d.])(\d+(?:\.\d)?) s is (?:more|less) than /.exec(detail)?.[1];
  return reason === 'LeaseDurationOutOfBounds' && seconds !== undefined ? Number(seconds) * 1_000 : storedMs;
}

/**
 * The rules that a record has broken, without those that lockwarden only suspected, and never rejects for. If a stored record marks no
 * suspicion, all its rules count.
 */
export function provenReasons(record: Violation): readonly ViolationReason[] {
  const onlySuspected = asStringList(record.neverRefusedFor);
  return [record.reason, ...record.alsoViolated]
    .filter(isViolationReason)
    .filter((each) => !onlySuspected.includes(each));
}

/** The rules that the write passed only because its writer was exempt. A stored record may show that only by the clause U14. */
export function exemptedFrom({ exemptFrom, rule }: Violation): readonly ViolationReason[] {
  if (exemptFrom !== undefined) return asStringList(exemptFrom).filter(isViolationReason);
  return rule === 'U14' ? ['PrematureTakeover'] : [];
}

/** Whether an exempt writer has deleted or released a lock. Any candidate may then take it at once, and that leaves no violation. */
export function freesLockUnderExemption({
  exemptFrom,
  wouldBeHolder,
}: Pick<Violation, 'exemptFrom' | 'wouldBeHolder'>): boolean {
  return exemptFrom !== undefined && wouldBeHolder === null;
}

/** The lock that a record names. Null if the name is invalid: logs are untrusted, and a `*` would widen the suggested policy. */
export function lockOf(record: LockName | undefined): LockRef | null {
  const kind = lockKinds.find((each) => each === record?.lockKind);
  if (record === undefined || kind === undefined) return null;
  const { namespace, name } = record;
  return [namespace, name].every((each) => /^[-.a-z0-9]{1,253}$/.test(each))
    ? { kind, namespace, name }
    : null;
}
