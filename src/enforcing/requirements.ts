/**
 * Checks a logged write against the *requirements* of the present policies: who may be a candidate, the holder's identity, the lease's
 * duration, and CEL conditions. So a prediction of rejections follows a policy that has changed since the write. Pure.
 */
import { decide } from '../core/decide.ts';
import { emptyDecisionFacts } from '../core/facts.ts';
import { serviceAccountGroups, serviceAccountOf } from '../core/holder/identity.ts';
import type { LockRef, LockWrite, Requester } from '../core/lock.ts';
import type { RequirementReason, ViolationReason } from '../core/reasons.ts';
import {
  floorAndOwnSettings,
  responsiblePolicyFor,
  type CompiledPolicyCondition,
  type Settings,
} from '../core/settings.ts';
import { stateRenewedAt } from '../core/locks/made-up.ts';
import type { RejectionRecord } from '../webhook/log/record-schema.ts';
import { alwaysRecorded, type sometimesRecorded } from '../policy/recorded-variables.ts';
import { askedReasonsOf, dedicatedRequirements } from '../policy/values.ts';
import { severalIdentities } from '../webhook/log/identities.ts';

/** What would hold for a lock after the change to enforcing. */
export interface EnforcedLock {
  readonly lock: LockRef;
  readonly settings: Settings;
}

export interface LoggedWrite extends Pick<
  RejectionRecord,
  'transition' | 'holder' | 'requester' | 'pod' | 'leaseDurationMs'
> {
  readonly newHolder: string | null;
  /** The lease that the write asked for. Null if unknown. */
  readonly newDurationMs: number | null;
  readonly count?: number;
}

/** The requirements that a write meets, and those that it breaks. One is in neither list if the log says too little about the write. */
interface RequirementCheck {
  readonly met: readonly ViolationReason[];
  readonly unmet: readonly { readonly reason: ViolationReason; readonly policy: string }[];
}

export function checkRequirements(logged: LoggedWrite, enforced: EnforcedLock): RequirementCheck {
  const { lock, settings } = enforced;
  const all = dedicatedRequirements.map(({ reason }) => reason as RequirementReason);
  const asked = all.filter((reason) => requiredReasonsOf(settings).includes(reason));
  const notAsked = all.filter((reason) => !asked.includes(reason));
  if (asked.length === 0 || logged.newHolder === severalIdentities || logged.requester === '')
    return { met: notAsked, unmet: [] };
  const write = writeOf(logged, lock);
  const decision = decide(write, emptyDecisionFacts, settings);
  if (decision.transition !== logged.transition) return { met: notAsked, unmet: [] };
  const isCheckable = checkableRequirements(logged, settings);
  const known: ViolationReason[] = all.filter((reason) => asked.includes(reason) && isCheckable[reason]);
  const isBroken = (reason: ViolationReason): boolean =>
    decision.violations.some((each) => each.reason === reason && each.enforcement === 'Deny');
  // A policy may reject the writes for which an expression fails.
  if (isCheckable.HolderMismatch && isCheckable.ConditionNotMet) known.push('CouldNotJudge');
  const policyOf = (reason: ViolationReason): string =>
    decision.violations[0]?.reason === reason ? decision.policy : responsiblePolicyFor(settings, reason);
  return {
    met: [...notAsked, ...known.filter((reason) => !isBroken(reason))],
    unmet: known.filter(isBroken).map((reason) => ({ reason, policy: policyOf(reason) })),
  };
}

/** The requester of a logged write. The log has no groups, but those of a ServiceAccount follow from its name. */
export function loggedRequesterOf({ requester, pod }: Pick<LoggedWrite, 'requester' | 'pod'>): Requester {
  const user = { username: requester, groups: [], pod: pod === null ? null : { name: pod, uid: '' } };
  const account = serviceAccountOf(user);
  return account === null ? user : { ...user, groups: serviceAccountGroups(account.namespace) };
}

/** Whether an exemption could apply through a name or a group that is not known. */
export function mayBeExempt(requester: Requester | null, { exempt }: Settings): boolean {
  if (requester === null) return exempt.usernames.length + exempt.groups.length > 0;
  return requester.groups.length === 0 && exempt.groups.length > 0;
}

/** Whether an expression may read the requester's groups, although those are not known. */
export function readsUnknownGroups({ groups }: Requester, { settings }: EnforcedLock): boolean {
  const reads = expressionsOf(settings).flatMap((each) => each.reads ?? 'requester');
  return groups.length === 0 && (reads.includes('requester') || reads.includes('requester.groups'));
}

/** The requirements that the settings or their floors impose, as the reasons for which a write would be rejected. */
export function requiredReasonsOf(settings: Settings): readonly ViolationReason[] {
  return [...new Set(floorAndOwnSettings(settings).flatMap(askedReasonsOf))];
}

function expressionsOf(settings: Settings): readonly CompiledPolicyCondition[] {
  return floorAndOwnSettings(settings).flatMap(({ conditions, candidates }) =>
    conditions.concat(candidates.holderCondition ?? []),
  );
}

/** For each CEL variable that only some log records have, a test of whether this record has it. */
const recordHasVariable: Readonly<Partial<Record<string, (logged: LoggedWrite) => boolean>>> = {
  // A row of the summary may count several kinds of write.
  operation: ({ count = 1 }) => count === 1,
  transition: ({ count = 1 }) => count === 1,
  'after.leaseDurationSeconds': ({ newDurationMs }) => newDurationMs !== null,
  'requester.groups': (logged) => loggedRequesterOf(logged).groups.length > 0,
} satisfies Record<(typeof sometimesRecorded)[number], (logged: LoggedWrite) => boolean>;

/** Whether the record says enough to check each requirement. */
function checkableRequirements(logged: LoggedWrite, settings: Settings): Record<RequirementReason, boolean> {
  const layers = floorAndOwnSettings(settings);
  const isShown = (expression: CompiledPolicyCondition | null): boolean =>
    expression === null ||
    (logged.holder !== severalIdentities &&
      expression.reads?.every(
        (each) => recordHasVariable[each]?.(logged) ?? alwaysRecorded.includes(each),
      ) === true);
  return {
    CandidateNotAllowed: true,
    LeaseDurationOutOfBounds: logged.newDurationMs !== null,
    HolderMismatch: layers.every(({ candidates }) => isShown(candidates.holderCondition)),
    ConditionNotMet: layers.every(({ conditions }) => conditions.every(isShown)),
  };
}

/** Rebuilds a write from its record. Its times are arbitrary, because no requirement that reads them is checked. */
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
  const write = { lock, before, after, requester: loggedRequesterOf(logged), dryRun: true };
  if (before === null) return { operation: 'CREATE', ...write };
  return { operation: after === null ? 'DELETE' : 'UPDATE', ...write };
}
