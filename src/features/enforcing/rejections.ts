/** Predicts whether a recorded write would be rejected under enforced settings. Pure. */
import { isExempt } from '../../core/holder/identity.ts';
import { lockKinds, type LockRef } from '../../core/lock.ts';
import { asStringList } from '../../core/locks/json.ts';
import { isViolationReason, type ViolationReason } from '../../core/reasons.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { isToEnforce } from './enforced.ts';
import {
  checkRequirements,
  mayBeExempt,
  requesterOf,
  type EnforcedLock,
  type LoggedWrite,
} from './requirements.ts';

type LockName = Readonly<Record<'lockKind' | 'namespace' | 'name', string>>;

/** From a log or the summary, perhaps of another version. */
interface Violation extends LockName, Omit<LoggedWrite, 'newHolder' | 'newDurationMs'> {
  readonly wouldBeHolder: string | null;
  readonly rule: string;
  readonly reason: string;
  readonly alsoViolated: readonly string[];
  readonly neverRefusedFor?: unknown;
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
  if (lock === null || isExempt(requesterOf(record), lock.settings.exempt)) return [];
  const newHolder = record.wouldBeHolder;
  const { met, unmet } = checkRequirements(
    { ...record, newHolder, newDurationMs: askedDurationMs(record) ?? storedMs },
    lock,
  );
  const [isGone, isUnsure] = [
    wentWithNamespace(store, record),
    mayBeExempt(requesterOf(record), lock.settings),
  ];
  const recorded = [...provenReasons(record), ...(isGone || isUnsure ? [] : exemptedFrom(record))].filter(
    (reason) => lock.settings.enforcement[reason] === 'Deny' && !met.includes(reason),
  );
  // The log does not say who may release locks in spite of policies, or in which groups a person is.
  const mayPass = newHolder === null || isUnsure;
  const added = mayPass ? [] : unmet.map(({ reason }) => reason);
  const relaxed = isGone ? asStringList(record.relaxedFor) : [];
  return [...new Set([...recorded, ...added])].filter((reason) => !relaxed.includes(reason));
}

/** Whether the record's policy applies no more only because the namespace and its labels are gone. The next one like it will have it again. */
function wentWithNamespace(store: PolicyStore, { namespace, policy }: Violation): boolean {
  if (store.hasNamespace(namespace)) return false;
  const named = store.inForceIn('').find(({ ref }) => describePolicy(ref) === policy);
  if (named === undefined) return policy.startsWith('lockpolicy/');
  return named.spec.match?.namespaceSelector !== undefined && !isToEnforce(named, namespace);
}

/** Only the message has the lease that broke a bound. Null if it is about another rule, or has other words. */
function askedDurationMs({ reason, detail }: Violation): number | null {
  const seconds = /(?<![\d.])(\d+(?:\.\d)?) s is (?:more|less) than /.exec(detail)?.[1];
  return reason === 'LeaseDurationOutOfBounds' && seconds !== undefined ? Number(seconds) * 1_000 : null;
}

/**
 * Leaves out the rules that lockwarden only suspected, and never rejects for. Records of earlier versions do not mark suspicions, so all
 * their rules count.
 */
export function provenReasons(record: Violation): readonly ViolationReason[] {
  const capped = asStringList(record.neverRefusedFor);
  return [record.reason, ...record.alsoViolated]
    .filter(isViolationReason)
    .filter((each) => !capped.includes(each));
}

/** What only the writer's exemption has let pass. A record shows that for an early takeover alone. */
export function exemptedFrom({ rule }: Violation): readonly ViolationReason[] {
  return rule === 'U14' ? ['PrematureTakeover'] : [];
}

/** Null if the name is invalid. Logs are untrusted, and a `*` would widen the suggested policy. */
export function lockOf(record: LockName | undefined): LockRef | null {
  const kind = lockKinds.find((each) => each === record?.lockKind);
  if (record === undefined || kind === undefined) return null;
  const { namespace, name } = record;
  return [namespace, name].every((each) => /^[-.a-z0-9]{1,253}$/.test(each))
    ? { kind, namespace, name }
    : null;
}
