/**
 * Checks a logged write again, against what the present policies require of clients: `leaseDuration`, `candidates` and `conditions`. So a
 * prediction follows a policy that has changed since the write. Pure.
 */
import { decide } from '../../core/decide.ts';
import { emptyDecisionFacts } from '../../core/facts.ts';
import { serviceAccountGroups, serviceAccountOf } from '../../core/holder/identity.ts';
import type { LockRef, LockWrite, Requester } from '../../core/lock.ts';
import type { ViolationReason } from '../../core/reasons.ts';
import { floorAndOwnSettings, responsiblePolicyFor, type Settings } from '../../core/settings.ts';
import { stateRenewedAt } from '../lint/lock-out.ts';
import type { RejectionRecord } from '../../webhook/log/record-schema.ts';
import { fieldValuesOf, requirements } from '../../policy/values.ts';
import { severalIdentities } from '../../webhook/log/identities.ts';

/** What would hold for a lock after the change to enforcing. */
export interface EnforcedLock {
  readonly lock: LockRef;
  readonly settings: Settings;
  /** The source of all its CEL expressions, to tell which variables they read. */
  readonly expressions: string;
}

export interface LoggedWrite extends Pick<
  RejectionRecord,
  'transition' | 'holder' | 'requester' | 'pod' | 'leaseDurationMs'
> {
  readonly newHolder: string | null;
  /** The lease that the write asked for. Null if unknown. */
  readonly newDurationMs: number | null;
}

/** A requirement is in neither list if the log says too little about the write. */
interface RequirementCheck {
  readonly met: readonly ViolationReason[];
  readonly unmet: readonly { readonly reason: ViolationReason; readonly policy: string }[];
}

export function checkRequirements(logged: LoggedWrite, enforced: EnforcedLock): RequirementCheck {
  const { lock, settings } = enforced;
  const all = requirements.map(({ reason }) => reason);
  const asked = askedBy(settings);
  const idle = all.filter((reason) => !asked.includes(reason));
  if (asked.length === 0 || logged.newHolder === severalIdentities || logged.requester === '')
    return { met: idle, unmet: [] };
  const write = writeOf(logged, lock);
  const decision = decide(write, emptyDecisionFacts, settings);
  const known = asked.filter(
    (reason) => decision.transition === logged.transition && canTell(reason, logged, enforced),
  );
  const isBroken = (reason: ViolationReason): boolean =>
    decision.violations.some((each) => each.reason === reason && each.enforcement === 'Deny');
  const policyOf = (reason: ViolationReason): string =>
    decision.violations[0]?.reason === reason ? decision.policy : responsiblePolicyFor(settings, reason);
  return {
    met: [...idle, ...known.filter((reason) => !isBroken(reason))],
    unmet: known.filter(isBroken).map((reason) => ({ reason, policy: policyOf(reason) })),
  };
}

/** The log has no groups, but those of a ServiceAccount follow from its name. */
export function requesterOf({ requester, pod }: Pick<LoggedWrite, 'requester' | 'pod'>): Requester {
  const user = { username: requester, groups: [], pod: pod === null ? null : { name: pod, uid: '' } };
  const account = serviceAccountOf(user);
  return account === null ? user : { ...user, groups: serviceAccountGroups(account.namespace) };
}

/** Whether an exemption could apply through a name or a group that is not known. */
export function mayBeExempt(requester: Requester | null, { exempt }: Settings): boolean {
  if (requester === null) return exempt.usernames.length + exempt.groups.length > 0;
  return requester.groups.length === 0 && exempt.groups.length > 0;
}

export function readsUnknownGroups({ groups }: Requester, { expressions }: EnforcedLock): boolean {
  return groups.length === 0 && /\bgroups\b/.test(expressions);
}

export function askedBy(settings: Settings): readonly ViolationReason[] {
  const values = floorAndOwnSettings(settings).map((each) => fieldValuesOf({ settings: each }));
  return requirements
    .filter(({ field, asks }) => values.some((each) => asks(each[field]).length > 0))
    .map(({ reason }) => reason);
}

/** The CEL variables that a record lacks, or that differ among the repeats that it counts. */
const unloggedVariables = /\b(?:transitions|lease\s*[.[]|before\W+leaseDurationSeconds)/;

function canTell(reason: ViolationReason, logged: LoggedWrite, enforced: EnforcedLock): boolean {
  const hasDuration = logged.newDurationMs !== null;
  if (reason === 'CandidateNotAllowed') return true;
  if (reason === 'LeaseDurationOutOfBounds') return hasDuration;
  const { expressions, settings } = enforced;
  const hasHolderExpression = floorAndOwnSettings(settings).some(
    ({ candidates }) => candidates.holderCondition !== null,
  );
  if (reason === 'HolderMismatch' && !hasHolderExpression) return true;
  return (
    logged.holder !== severalIdentities &&
    !unloggedVariables.test(expressions) &&
    !readsUnknownGroups(requesterOf(logged), enforced) &&
    (hasDuration || !expressions.includes('leaseDurationSeconds'))
  );
}

/** Its times are arbitrary, because no requirement that reads them is checked. */
function writeOf(logged: LoggedWrite, lock: LockRef): LockWrite {
  const { transition, leaseDurationMs, newDurationMs } = logged;
  const stateOf = (holder: string | null, durationMs: number | null, atMs: number) =>
    stateRenewedAt(
      { holder, leaseDurationMs: durationMs, transitions: 0, acquireTime: null, renewTime: null },
      atMs,
    );
  // The record of a free lock may name its last holder.
  const holder = transition === 'acquire' ? null : logged.holder;
  const before = transition.startsWith('create') ? null : stateOf(holder, leaseDurationMs, 0);
  const after = transition === 'delete' ? null : stateOf(logged.newHolder, newDurationMs, 1_000);
  const operation = before === null ? 'CREATE' : after === null ? 'DELETE' : 'UPDATE';
  return { operation, lock, before, after, requester: requesterOf(logged), dryRun: true };
}
