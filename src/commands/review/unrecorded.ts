/** Finds the writes that have no record because the policies allowed them, but that the present policies may reject. Pure. */
import { lockKinds } from '../../core/lock.ts';
import { isViolationReason, type ViolationReason } from '../../core/reasons.ts';
import { builtInDefaults, responsiblePolicyFor } from '../../core/settings.ts';
import { enforcedLockOf, policiesHashOf } from '../../enforcing/enforced.ts';
import { freesLockUnderExemption, isProvenExempt, lockOf } from '../../enforcing/rejections.ts';
import { requiredReasonsOf, type EnforcedLock } from '../../enforcing/requirements.ts';
import { afterDeletion } from '../../features/summary/notes.ts';
import type { SummaryNote } from '../../features/summary/summary.ts';
import type { LoggedViolation } from '../../inspect/logs/entry.ts';
import { requirements } from '../../policy/values.ts';
import type { PolicyPredictor } from './enforcing.ts';
import { exampleLocks } from '../../enforcing/gains.ts';
import type { Question, UnwatchedScope } from './unwatched.ts';

/** Finds the namespaces for which the summary has dropped records of allowed writes that enforcing may now reject. */
export function unrecordedIn(notes: readonly SummaryNote[], question: Question): readonly UnwatchedScope[] {
  const { store, fromMs } = question;
  return notes.flatMap((note) => {
    const { allowed, of, toMs } = afterDeletion(note, (name) => store.hasNamespace(name));
    if (!allowed || allowed.rules.length === 0 || toMs <= fromMs) return [];
    const adds = of === 'violations' ? 'rules' : of;
    const since = new Date(toMs).toISOString();
    return (note.namespace === '' ? [...store.namespaces] : [note.namespace])
      .filter((namespace) => namespace === (question.namespace ?? namespace))
      .flatMap((namespace) => {
        const policy = stricterPolicyIn(namespace, allowed, question);
        return policy === null ? [] : { policy, namespace, adds, since };
      });
  });
}

/**
 * Names a policy that would reject writes whose records were dropped as allowed. Null if there is none. The names of their locks are not
 * known, so any lock of the namespace counts.
 */
function stricterPolicyIn(
  namespace: string,
  allowed: NonNullable<SummaryNote['allowed']>,
  { store, enforcing }: Question,
): string | null {
  const isUnchanged = allowed.policies === policiesHashOf(store, namespace);
  const locks = exampleLocks(namespace, lockKinds, ['*'], store.policiesFor(namespace));
  for (const lock of locks) {
    // Even with unchanged policies, the one that a namespace needs to enforce may be stricter.
    const now = enforcing.enforcedFor(lock);
    const then = isUnchanged ? enforcedLockOf(store, lock, namespace) : null;
    const rule = allowed.rules
      .filter(isViolationReason)
      .find((each) => rejects(now, each) && !rejects(then, each));
    // The policy that a namespace needs to enforce does not exist yet, so it is not named.
    if (rule !== undefined)
      return responsiblePolicyFor(store.resolve(lock)?.settings ?? builtInDefaults, rule);
  }
  return null;
}

/** Whether the lock's rule is set to Deny. A rule that checks a policy's requirement rejects only if the settings impose that. */
function rejects(lock: EnforcedLock | null, rule: ViolationReason): boolean {
  if (lock?.settings.enforcement[rule] !== 'Deny') return false;
  const isRequirement = requirements.some(({ reason }) => reason === rule);
  return !isRequirement || requiredReasonsOf(lock.settings).includes(rule);
}

/**
 * Finds the namespaces in which a writer has freed a lock under an exemption that has ended since. Without it, a deletion may still pass,
 * but the next holder would be rejected until the old lease expires.
 */
export class EndedExemptions {
  readonly #enforcing: PolicyPredictor;
  readonly #lastByNamespace = new Map<string, UnwatchedScope>();

  constructor(enforcing: PolicyPredictor) {
    this.#enforcing = enforcing;
  }

  get unwatched(): readonly UnwatchedScope[] {
    return [...this.#lastByNamespace.values()];
  }

  addExemptWrite({ record, lastMs }: LoggedViolation): void {
    if (!freesLockUnderExemption(record)) return;
    const { namespace } = record;
    const lock = lockOf(record);
    const now = lock && this.#enforcing.mayElectIn(namespace) ? this.#enforcing.enforcedFor(lock) : null;
    if (now === null || isProvenExempt(record, now)) return;
    if (!Object.values(now.settings.enforcement).includes('Deny')) return;
    const since = new Date(lastMs).toISOString();
    if (since > (this.#lastByNamespace.get(namespace)?.since ?? ''))
      this.#lastByNamespace.set(namespace, { policy: now.settings.policy, namespace, adds: 'users', since });
  }
}
