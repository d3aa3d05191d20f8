/** Builds the report of `lockwarden preflight`: the results for each lock, and how to install lockwarden. Pure. */
import type { LockLossIncident } from '../../diagnosis/incidents/incident.ts';
import type { Settings } from '../../../core/settings.ts';
import { describePolicy } from '../../../policy/policy-ref.ts';
import { inlineStep } from '../../../text/print/advice.ts';
import { countWithNoun, uncapitalised } from '../../../text/print/words.ts';
import type { PastWriteChecker } from '../past-writes/past-write-checker.ts';
import { isKindExcluded, preflightLockOf, type PreflightLock } from './lock-report.ts';
import { compareLocksByName } from '../../../inspect/locks/lock-store.ts';
import { suggestExceptions, suggestStrictPolicies } from './suggested-policies.ts';
import { countWarnings } from '../../../inspect/locks/verdicts.ts';
import { leasesOnlyReason } from '../../../policy/leases-only.ts';
import { realPoliciesIn } from '../../../inspect/cluster/snapshot/loaded-policies.ts';

/**
 * What was observed: a watch or an audit log. `from` and `to` are the log's first and last write in Unix milliseconds, or null if it has
 * none.
 */
type PreflightDataSource =
  | {
      readonly kind: 'watch';
      readonly server: string;
      readonly namespace: string | null;
      readonly watchedMs: number;
      readonly kinds: readonly string[];
    }
  | {
      readonly kind: 'audit-log';
      readonly name: string;
      readonly namespace: string | null;
      readonly lines: number;
      readonly from: number | null;
      readonly to: number | null;
    };

/** The overall result. `denied` counts the writes that would be rejected, and `deniedLocks` the locks they went to. */
interface Conclusion {
  readonly startWith: 'audit-only' | 'defaults';
  /** `verdict` says what was found, and `advice` how to install lockwarden. `sentence` joins the two. */
  readonly verdict: string;
  readonly advice: string;
  readonly sentence: string;
  readonly denied: number;
  readonly deniedLocks: number;
  readonly warned: number;
  /** The changes of holder on locks that lockwarden would check. With none, the takeover rules were never tested. */
  readonly holderChanges: number;
}

export interface PreflightReport {
  readonly source: PreflightDataSource;
  readonly conclusion: Conclusion;
  /** Warnings about missing or skipped input. */
  readonly limits: readonly string[];
  readonly policies: readonly string[];
  readonly locks: readonly PreflightLock[];
  readonly incidents?: readonly LockLossIncident[];
  /** The YAML of exceptions for the clients that would be rejected. Empty if none is needed or safe. */
  readonly suggestedPolicies: string;
  /** A sentence for each rejected writer that gets no exception. */
  readonly withoutPolicy: readonly string[];
  /** The YAML that turns on the profile `Strict` for the locks whose clients would pass it. */
  readonly strictPolicies: string;
}

const requesterUnknown =
  'policies ask who writes (`candidates`, `conditions`, `exempt`, `deletion: Deny`), which a watch does not show, so those fields were not tried: an audit log shows it';

const auditOnly = 'Install it audit-only first (docs/install.md)';

type VerdictAndAdvice = Pick<Conclusion, 'verdict' | 'advice'>;

export function preflightReport(
  history: PastWriteChecker,
  source: PreflightDataSource,
  caveats: readonly string[],
): PreflightReport {
  const { store, ownNamespace } = history.options;
  const locks = [...history.locks.all()]
    .filter(({ lock }) => lock.namespace !== ownNamespace)
    .map((each) => preflightLockOf(each, history.options))
    .sort(deniedFirst);
  const needsRequester = locks.some((lock) => dependsOnRequester(store.effectiveFor(lock)?.settings));
  const policies = realPoliciesIn(store).filter(({ inForce }) => inForce !== null);
  return {
    source,
    conclusion: conclusionOf(locks, source),
    limits: source.kind === 'watch' && needsRequester ? [...caveats, requesterUnknown] : caveats,
    policies: policies.map(({ ref }) => describePolicy(ref)),
    locks,
    ...suggestExceptions(locks, history),
    strictPolicies: suggestStrictPolicies(locks, store),
  };
}

export const adviceIfInstalled = (): string =>
  `lockwarden is already installed, so ${inlineStep`lockwarden review --cluster`} shows what it has checked.`;

/**
 * Adapts the report's advice, so that no output advises an installation if lockwarden runs already. `isInstalled` is null if that could not
 * be read.
 */
export function withInstallation(report: PreflightReport, isInstalled: boolean | null): PreflightReport {
  const { conclusion } = report;
  const advice = isInstalled ? adviceIfInstalled() : conclusion.advice;
  const next =
    isInstalled === null ? `Unless lockwarden is installed already: ${uncapitalised(advice)}` : advice;
  return { ...report, conclusion: { ...conclusion, advice, sentence: `${conclusion.verdict} ${next}` } };
}

function dependsOnRequester(settings: Settings | undefined): boolean {
  if (settings === undefined) return false;
  const { candidates, conditions, deletion, exempt } = settings;
  const { usernames, holder, holderCondition } = candidates;
  const limitsCandidates = usernames !== null || holder !== 'Any' || holderCondition !== null;
  const exempts = exempt.usernames.length + exempt.groups.length > 0;
  return limitsCandidates || exempts || conditions.length > 0 || deletion === 'Deny';
}

function deniedFirst(a: PreflightLock, b: PreflightLock): number {
  const rank = ({ guarded, denied }: PreflightLock): number => {
    if (denied > 0) return 0;
    return guarded ? 1 : 2;
  };
  return rank(a) - rank(b) || compareLocksByName(a, b);
}

function conclusionOf(locks: readonly PreflightLock[], source: PreflightDataSource): Conclusion {
  const guarded = locks.filter((lock) => lock.guarded);
  const holderChanges = total(guarded, 'holderChanges');
  const changes = countWithNoun(holderChanges, 'change of holder', 'changes of holder');
  const caution = guarded.length === 0 ? whyNothingIsChecked(locks, source) : whyAuditOnly(guarded, source);
  const { verdict, advice } = caution ?? {
    verdict: `lockwarden would deny nothing that was seen, ${changes} included.`,
    advice: 'Install it with the defaults (docs/install.md).',
  };
  return {
    startWith: caution === null ? 'defaults' : 'audit-only',
    verdict,
    advice,
    sentence: `${verdict} ${advice}`,
    denied: total(guarded, 'denied'),
    deniedLocks: guarded.filter((lock) => lock.denied > 0).length,
    warned: countWarnings(guarded.flatMap(({ offences }) => offences)),
    holderChanges,
  };
}

function whyNothingIsChecked(locks: readonly PreflightLock[], source: PreflightDataSource): VerdictAndAdvice {
  const place = source.namespace === null ? 'in the cluster' : `in the namespace ${source.namespace}`;
  if (locks.some(isKindExcluded))
    return {
      verdict: `Nothing that was seen ${place} would be checked: ${leasesOnlyReason}, and no Lease there is covered.`,
      advice: adviceIfInstalled(),
    };
  if (locks.length > 0)
    return {
      verdict: `Nothing that was seen ${place} would be checked: those namespaces are excluded unless a policy gives their names.`,
      advice: `${auditOnly}.`,
    };
  if (source.kind === 'audit-log')
    return {
      verdict: `Nothing was seen: the audit log holds no write to a lock ${place}.`,
      advice: 'Give a log of a time in which elections ran, or watch the cluster.',
    };
  if (source.kinds.length === 0)
    return {
      verdict: 'Nothing was seen: it was over before the API server had listed any locks.',
      advice: 'Look for longer.',
    };
  return {
    verdict: `Nothing was seen: there are no locks ${place}, neither Leases nor ConfigMaps or Endpoints with a leader’s annotation.`,
    advice: `Look where elections run: ${inlineStep`lockwarden locks -A`} shows that.`,
  };
}

/** Why lockwarden should start audit-only. Null if the observed writes show that the defaults fit. */
function whyAuditOnly(locks: readonly PreflightLock[], source: PreflightDataSource): VerdictAndAdvice | null {
  const denied = locks.filter((lock) => lock.denied > 0);
  if (denied.length > 0)
    return {
      verdict: `lockwarden would have denied ${describeDenials(denied)} on ${countWithNoun(denied.length, 'lock')}.`,
      advice: `${auditOnly}. Find out why they were denied before you enforce.`,
    };

  const start = 'lockwarden would deny nothing that was seen, but';
  const unexempted = locks.filter((lock) => lock.needsPolicy).length;
  if (unexempted > 0)
    return {
      verdict: `${start} ${countWithNoun(unexempted, 'lock belongs', 'locks belong')} to a program that takes live locks by design, and would be denied when it does.`,
      advice: `${auditOnly}. Apply the suggested policies, then enforce.`,
    };

  const slowClocks = locks.filter((lock) => lock.nextTakeoverDenied).length;
  if (slowClocks > 0)
    return {
      verdict: `${start} ${countWithNoun(slowClocks, 'lock is held by a client whose clock is', 'locks are held by clients whose clocks are')} behind by more than the lease, and whose next takeover would be denied (S1 StaleRenewTime).`,
      advice: `${auditOnly}. Set the clock, then enforce.`,
    };

  if (total(locks, 'holderChanges') > 0) return null;
  const more =
    source.kind === 'watch' ? 'look for longer (--for 1h)' : 'give a log of a time in which leaders changed';
  return { verdict: `${start} no lock changed hands.`, advice: `${auditOnly}, or ${more}.` };
}

function describeDenials(locks: readonly PreflightLock[]): string {
  const denials = locks.flatMap(({ offences }) => offences).filter((each) => each.enforcement === 'Deny');
  const reasons = [...new Set(denials.map(({ reason }) => reason))].join(', ');
  const count = total(locks, 'denied');
  return reasons === 'PrematureTakeover'
    ? countWithNoun(count, 'takeover')
    : `${countWithNoun(count, 'write')} (${reasons})`;
}

function total(locks: readonly PreflightLock[], key: 'denied' | 'holderChanges'): number {
  return locks.reduce((sum, lock) => sum + lock[key], 0);
}
