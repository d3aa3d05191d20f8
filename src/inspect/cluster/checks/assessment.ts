/** Turns a snapshot into what commands show: the rows of the locks, the cluster's problems, and whether it is protected. Pure. */
import { formatTimeSpan } from '../../../core/time/span.ts';
import type { ProtectionCounts } from '../../../features/protection/protection.ts';
import { capitalised, countWithNoun, uncapitalised } from '../../../text/print/words.ts';
import { nothingToDo, protectionAnswerLabels, type IsProtectedAnswer } from './answer.ts';
import {
  clusterProblemsOf,
  outageKinds,
  howToEnforce,
  type ClusterProblem,
  type ProblemInputs,
} from './causes.ts';
import { lockedOutLocksIn, type LockedOutLock } from './lockouts.ts';
import { isEnforcementKnown } from '../rows/claims.ts';
import { isLeftToLocks, rowProblemsOf, lockRowsOf, type LockRow } from '../rows/lock-rows.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';
import { surveyLocks, type LockSurvey } from './survey.ts';

/** Whether a cluster is protected against theft, with the counts of its locks. */
export interface ProtectionVerdict extends LockSurvey {
  /**
   * Whether the cluster is protected. `yes` only if thefts of every election lock are rejected, apart from locks that are excluded on
   * purpose, are only observed, are abandoned or have no duration.
   */
  readonly answer: IsProtectedAnswer;
  readonly sentence: string;
  /** False if some lock's protection depends on an object that could not be read. */
  readonly isCertain: boolean;
  /** The installation and policies let no theft pass. A single lock may still be open to theft by the way its holder writes it. */
  readonly isEnforced: boolean;
  /** How to reject thefts by default. Null unless lockwarden runs and its default is known to be milder. */
  readonly remedy: string | null;
}

export interface ClusterAssessment {
  readonly rows: readonly LockRow[];
  readonly lockedOut: readonly LockedOutLock[];
  /** The cluster's problems, the worst first. */
  readonly causes: readonly ClusterProblem[];
  readonly verdict: ProtectionVerdict;
  /** The first line of `status`: whether the cluster is protected, then the worst problem that is not about theft. */
  readonly headline: string;
  readonly tone: 'good' | 'doubtful' | 'bad';
  readonly next: string;
  /** A second step. It needs a line of its own, because `next` may end with a command. */
  readonly further: string | null;
}

/**
 * Says whether a cluster's locks are protected, and what to do next. The worst problem that limits protection decides the verdict.
 * The headline also names the worst of the other problems.
 */
export function assessCluster(
  snapshot: ClusterSnapshot,
  rows = lockRowsOf(snapshot),
  hasCertificateFindings = false,
): ClusterAssessment {
  const survey = surveyLocks(snapshot, rows);
  const evidence = {
    snapshot,
    rows,
    survey,
    lockedOut: lockedOutLocksIn(snapshot, rows, snapshot.team?.namespace ?? null),
    hasCertificateFindings,
  };
  const causes = clusterProblemsOf(evidence);
  const limiting = causes.filter(({ answer }) => answer !== null);
  const [worst] = limiting;
  const notable = worstOtherProblem(causes);
  const { lastProof } = snapshot.own;
  const when = lastProof === null ? 'just now' : `${formatTimeSpan(Math.max(0, lastProof.ageMs))} ago`;
  const verdict = {
    answer: worst?.answer ?? 'yes',
    sentence: worst?.why ?? `an API server asked lockwarden ${when}`,
    isCertain: isEnforcementKnown(snapshot) && rows.every(({ protection }) => protection !== null),
    isEnforced: limiting.every(({ fails }) => fails === 'never'),
    remedy: howToEnforce(snapshot, survey),
    ...survey,
  } as const;
  const answer = worst === undefined ? protectedSentence(evidence, notable) : worst.headline;
  const isGrave = verdict.answer === 'no' || graveKinds.some((kind) => kind === notable?.kind);
  const toneUnlessGrave = worst === undefined && notable === undefined ? 'good' : 'doubtful';
  // Nothing may distract from a lock that lockwarden leaves without a leader.
  const isLeaderless = notable?.kind === 'LockedOut' || notable?.kind === 'Stranded';
  const sentences = isLeaderless ? [notable.headline] : [answer, notable?.headline];
  return {
    rows,
    lockedOut: evidence.lockedOut,
    causes,
    verdict,
    headline: sentences.filter((each) => each != null).join(' '),
    tone: isGrave ? 'bad' : toneUnlessGrave,
    ...nextSteps(causes, notable),
  };
}

/** Whether a problem comes from a choice of the user or of a program, and so may last for months. */
function isLasting({ kind }: ClusterProblem): boolean {
  return ['MildDefault', 'NamespaceOpen', 'NamespacesSuspended', 'Exposed'].includes(kind);
}

/**
 * Chooses the advice: usually the remedy of the worst problem. A lasting problem must not hide the repair of the other one in the headline,
 * so it comes second.
 */
function nextSteps(
  [worst, ...others]: readonly ClusterProblem[],
  notable: ClusterProblem | undefined,
): Pick<ClusterAssessment, 'next' | 'further'> {
  if (worst === undefined) return { next: nothingToDo, further: null };
  if (notable !== undefined && isLasting(worst)) return { next: notable.remedy, further: worst.remedy };
  // The remedy for a lock without a leader does not repair lockwarden, so that needs a second step.
  const outage = others.find(({ kind, answer }) => outageKinds.includes(kind) && answer !== 'not known');
  if (worst.kind === 'LockedOut' && outage !== undefined)
    return { next: worst.remedy, further: `Repair lockwarden in any case. ${outage.remedy}` };
  if (worst.further !== undefined) return { next: worst.remedy, further: worst.further };
  // Whoever has deleted the namespace on purpose does not want lockwarden back.
  const isDeleted = worst.kind === 'Terminating' || worst.kind === 'NamespaceGone';
  const leftOver = isDeleted ? others.find(({ kind }) => kind === 'LeftOver') : undefined;
  return { next: worst.remedy, further: leftOver ? `Or, ${uncapitalised(leftOver.remedy)}` : null };
}

const graveKinds = ['Stranded', 'LockedOut', 'Terminating', 'SharedIdentity'] as const;

/**
 * Words the headline of a protected cluster. It counts the unprotected locks and those with problems, so that the lines below it in
 * `status` do not contradict it.
 */
function protectedSentence(
  { snapshot, survey, rows }: ProblemInputs,
  notable: ClusterProblem | undefined,
): string {
  const { locks, leftOut, addOns, olderLocks = [], leaseless } = survey;
  const does =
    locks.Enforcing === 0
      ? 'rejects thefts'
      : `protects ${countWithNoun(locks.Enforcing, 'lock')} against theft`;
  const others = [...Object.values(leaseless), leftOut.AuditOnly, leftOut.WarningOnly];
  const unprotected = others.reduce((sum, each) => sum + each, addOns.length + olderLocks.length);
  const shown = rows.filter((row) => !isLeftToLocks(row, snapshot.ownNamespace));
  const troubled = notable === undefined ? shown.filter((row) => rowProblemsOf(row).length > 0).length : 0;
  return [
    `${protectionAnswerLabels.yes}: lockwarden ${does}.`,
    unprotected > 0 && `It does not protect ${countWithNoun(unprotected, 'other lock')}.`,
    troubled > 0 && `But ${countWithNoun(troubled, 'lock has a problem', 'locks have problems')}.`,
  ]
    .filter((each) => each !== false)
    .join(' ');
}

/** The clause that follows the number of protected locks if a problem puts that number in doubt. Empty otherwise. */
export function protectedCountCaveat(causes: readonly ClusterProblem[], counts: ProtectionCounts): string {
  if (counts.FailingClosed > 0 && causes.some(({ kind }) => kind === 'OtherWriter'))
    return ', but only until the webhook configuration is emptied again';
  return counts.Enforcing > 0 && worstGeneralProblem(causes) !== null ? ', going by the settings alone' : '';
}

/** The worst problem that lets no theft pass, but still belongs in the first line of `status`. */
export function worstOtherProblem(causes: readonly ClusterProblem[]): ClusterProblem | undefined {
  return causes.find(({ answer, headline }) => answer === null && headline !== null);
}

/**
 * The worst problem that limits protection, apart from a mild default and stealable locks, which commands show with each lock. Those still
 * decide the answer, as in `status`.
 */
export function worstGeneralProblem(causes: readonly ClusterProblem[]): ClusterProblem | null {
  const limiting = causes.filter(({ answer }) => answer !== null);
  // An incomplete list of locks does not put the protection of the listed ones in doubt.
  const general = limiting.find((each) => !isLasting(each) && each.kind !== 'LocksUnread');
  if (general === undefined) return null;
  const { answer, headline } = limiting[0] ?? general;
  if (answer === general.answer) return general;
  return { ...general, answer, headline: `${headline ?? ''} ${capitalised(general.why)}.` };
}

export function shouldStatusFail(causes: readonly ClusterProblem[], isEnforcingWanted: boolean): boolean {
  return causes.some(({ fails }) => fails === 'always' || (fails === 'enforcing' && isEnforcingWanted));
}
