/** Sums up the protection of a cluster in one word and one sentence, for `status`, `resume` and the page. Pure. */
import { describeLock } from '../../../core/lock.ts';
import { emptyMemory } from '../../../core/lock-memory.ts';
import { builtInDefaults } from '../../../core/settings.ts';
import { span } from '../../../core/span.ts';
import { withoutRecord } from './rows/lock-rows.ts';
import { describeFailure, limitsProtection } from '../../../enforcement/judge/failures.ts';
import {
  causesInLock,
  describeGap,
  keyOfGap,
  type Cause,
  type GapText,
} from '../../../enforcement/judge/gaps.ts';
import {
  noLocks,
  protectionOf,
  protectionStates,
  type ProtectionCounts,
  type ProtectionState,
} from '../../../enforcement/judge/protection.ts';
import { describeSuspension } from '../../../enforcement/judge/suspension.ts';
import { mayBeLock } from '../../../core/locks/registry.ts';
import { builtInSettings, enforcementLabel } from '../../../policy/built-in.ts';
import { counted } from '../../../text/print/words.ts';
import { isProtectableAddOn } from './add-ons.ts';
import { gapOf, letsTheftsPass } from './api-servers.ts';
import type { ClusterView } from './cluster-view.ts';
import type { GuardReading } from './guard.ts';
import { lacksLease, protectionOfListed, type AllLocksInView } from './leaseless-protection.ts';

/** The locks that can be stolen for one cause. The text is about the first of them. */
export interface Exposure extends GapText {
  readonly cause: Cause;
  readonly locks: readonly string[];
}

export interface Verdict {
  /** `yes` only if every theft of every election lock is refused, except those that are left out on purpose or promise no time. */
  readonly answer: 'yes' | 'partly' | 'no' | 'not known';
  readonly sentence: string;
  /** False if the user may not read something that the states depend on. */
  readonly isCertain: boolean;
  /** Whether the installation and its policies let no theft pass. A lock may still be exposed by the way its holder writes. */
  readonly isEnforced: boolean;
  /** The state of a Lease that no policy singles out by its name or namespace. */
  readonly byDefault: ProtectionState;
  /** The change that would make it `Enforcing`, if lockwarden runs and it is milder. */
  readonly remedy: string | null;
  readonly locks: ProtectionCounts;
  /** Of `locks`, those that the built-in defaults leave out on purpose. */
  readonly leftOut: ProtectionCounts;
  /** Of `leftOut`, the locks of add-ons in `kube-system`, which a policy could protect. */
  readonly addOns: readonly string[];
  /** Of `locks`, those that promise no time, so that there is nothing to enforce. */
  readonly leaseless: ProtectionCounts;
  /** Empty while lockwarden is suspended or not called, because that is then the one cause. */
  readonly exposed: readonly Exposure[];
}

type View = Pick<ClusterView, 'ownNamespace' | 'policyDoubt'> & AllLocksInView;
type Survey = Pick<Verdict, 'byDefault' | 'locks' | 'leftOut' | 'addOns' | 'leaseless' | 'exposed'>;

export function verdictOf(reading: GuardReading, view: View): Verdict {
  const survey = surveyOf(reading, view);
  const [answer, sentence] = answerOf(reading, survey, view);
  const isCertain = (reading.doubt ?? view.policyDoubt) === null;
  const knowsSettings =
    view.policyDoubt === null && (reading.doubt === null || reading.doubtsOnlyHolders === true);
  const isOnlyByHolders = survey.exposed.every(({ cause }) => causesInLock.includes(cause));
  const gap = gapOf(reading.servers ?? null);
  const isFailing = reading.guard.failures?.some(limitsProtection) === true;
  const isEnforced =
    knowsSettings && !isFailing && gap === null && survey.byDefault === 'Enforcing' && isOnlyByHolders;
  const isMild =
    reading.obstacle === null &&
    reading.suspension === null &&
    !letsTheftsPass(gap) &&
    survey.byDefault !== 'Enforcing';
  return { answer, sentence, isCertain, isEnforced, remedy: isMild ? remedyOf(view) : null, ...survey };
}

/** An ordinary lock. No namespace can have this name, so only policies for all namespaces cover it. */
const anyLock = { kind: 'Lease', namespace: '-', name: '-' } as const;

function surveyOf(reading: GuardReading, view: View): Survey {
  const { guard } = reading;
  const [locks, leftOut, leaseless] = [noLocks(), noLocks(), noLocks()];
  const addOns: string[] = [];
  const exposed = new Map<string, Exposure & { readonly locks: string[] }>();
  const existing = [...view.locks.all()].filter(
    ({ lock, last }) => last !== null && mayBeLock(lock.kind, last.object),
  );
  const all = [...existing, ...withoutRecord(view)].map(({ lock }) => lock);
  for (const lock of all.sort((a, b) => (describeLock(a) < describeLock(b) ? -1 : 1))) {
    const { state, gaps } = protectionOfListed(reading, view, lock);
    locks[state] += 1;
    const isException = builtInSettings(lock, view.ownNamespace) !== builtInDefaults;
    const isMeant =
      isException && view.store.effectiveFor(lock)?.settings.enforcement.PrematureTakeover !== 'Deny';
    if (lacksLease(view, lock, gaps)) leaseless[state] += 1;
    else if (isMeant) {
      leftOut[state] += 1;
      if (isProtectableAddOn(lock, view)) addOns.push(describeLock(lock));
    } else if (guard.webhook === 'called' && !guard.isSuspended)
      for (const gap of gaps) {
        const exposure = exposed.get(keyOfGap(gap)) ?? { cause: gap.cause, ...describeGap(gap), locks: [] };
        exposed.set(keyOfGap(gap), exposure);
        exposure.locks.push(describeLock(lock));
      }
  }
  const target = { lock: anyLock, memory: emptyMemory, now: null };
  // A provider may restrict the webhook to namespaces with some label, which the made-up one lacks. Failures say nothing about the default.
  const selectsAll = {
    ...guard,
    failures: [],
    isViewStale: false,
    failurePolicyFor: () => guard.failurePolicyFor(anyLock) ?? 'Ignore',
  };
  const { state: byDefault } = protectionOf(
    selectsAll,
    target,
    view.store.resolve(anyLock)?.settings ?? null,
  );
  return { byDefault, locks, leftOut, addOns, leaseless, exposed: [...exposed.values()] };
}

function answerOf(reading: GuardReading, survey: Survey, view: View): [Verdict['answer'], string] {
  const { suspension, obstacle, lastProof } = reading;
  const { byDefault, locks, exposed } = survey;
  if (suspension !== null) {
    const isOverdue = Date.parse(suspension.until ?? '') < reading.nowMs;
    return [
      'no',
      `${describeSuspension(suspension)}${isOverdue ? '; its time is over, but no replica has ended it' : ''}`,
    ];
  }
  if (obstacle !== null)
    return [obstacle.kind === 'Unread' || obstacle.isUnprovable ? 'not known' : 'no', obstacle.why];
  const gap = gapOf(reading.servers ?? null);
  if (gap !== null && letsTheftsPass(gap)) return ['no', gap.why];
  const doubt = reading.doubt ?? view.policyDoubt;
  if (doubt !== null) return ['not known', `an API server asks lockwarden, but ${doubt}`];
  const refusesAny = locks.Enforcing + locks.Partial > 0;
  if (byDefault !== 'Enforcing')
    return [
      refusesAny || byDefault === 'Partial' ? 'partly' : 'no',
      `${protectionStates[byDefault].join(': ')}; to enforce: ${remedyOf(view)}`,
    ];
  const failure = reading.guard.failures?.find(limitsProtection);
  if (failure !== undefined) return ['partly', `a replica ${describeFailure(failure)}`];
  if (gap?.kind === 'StaleView') return ['not known', gap.why];
  const stealable = [...new Set(exposed.flatMap((each) => each.locks))];
  const [first] = stealable;
  if (first !== undefined)
    return [
      refusesAny || exposed.every(({ cause }) => causesInLock.includes(cause)) ? 'partly' : 'no',
      `${counted(stealable.length, 'lock')} can be stolen; see \`lockwarden explain ${first}\``,
    ];
  if (gap !== null) return ['not known', gap.why];
  const when = lastProof === null ? 'just now' : `${span(Math.max(0, lastProof.ageMs))} ago`;
  return ['yes', `an API server asked lockwarden ${when}`];
}

/** A label that was set by hand survives an apply of other manifests, so the command that removes it is spelled out. */
function remedyOf({ store, ownNamespace }: View): string {
  if (store.enforcement === 'Deny') return 'change the ClusterLockPolicy that covers all namespaces';
  if (store.labelsOf(ownNamespace)[enforcementLabel] === undefined)
    return 'start the replicas without --enforcement (the Helm value auditOnly)';
  return `kubectl label namespace ${ownNamespace} ${enforcementLabel}-`;
}
