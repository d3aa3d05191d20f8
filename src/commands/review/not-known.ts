/** Says why `review --may-enforce` has no answer, and what to do about that. Pure. */
import {
  describeCoverageGap,
  causesThatHideWrites,
  type CoverageGap,
  type TimeCoverage,
} from '../../features/summary/coverage.ts';
import { isExcludedNamespace } from '../../policy/built-in.ts';
import { inlineStep } from '../../text/print/advice.ts';
import { countWithNoun } from '../../text/print/words.ts';
import { summaryConfigMapName } from '../../webhook/replica/names.ts';
import { unseenShareMax, type Doubt } from './evidence.ts';
import type { MayEnforceReport } from './may-enforce.ts';
import { leasesOnlyComponent } from '../../policy/leases-only.ts';

type Reason = readonly [headline: string, nextStep: string];

/** Names what the report is about: `this cluster`, or the namespace. */
export function placeOf({ namespace }: MayEnforceReport): string {
  return namespace === null ? 'this cluster' : `the namespace ${namespace}`;
}

/** Words a doubt as the answer, with the next step. */
export function whyNotKnown(doubt: Doubt, report: MayEnforceReport): Reason {
  const { coverage, unwatched } = report;
  const where = placeOf(report);
  switch (doubt.kind) {
    case 'NoNamespace':
      return [`Not known: ${where} does not exist.`, 'Check the name after -n.'];
    case 'UnreadPolicies':
      return [
        'Not known: you may not read the policies.',
        'Ask somebody who may list policies and namespaces.',
      ];
    case 'UnreadLocks':
      return [
        'Not known: the locks could not all be listed.',
        'To check the holders, you must be able to list Leases, ConfigMaps and Endpoints.',
      ];
    case 'UnreadSummary':
      return [
        'Not known: you may not read lockwarden’s summary.',
        `Ask somebody who may get the ConfigMap ${summaryConfigMapName}.`,
      ];
    case 'UnreadLogs':
      return [
        'Not known: the log of a replica could not be read.',
        `Ask again once ${inlineStep`lockwarden review --cluster`} can read all logs.`,
      ];
    case 'TooManyRecords':
      return [
        'Not known: there are too many records to check them all.',
        report.namespace === null
          ? 'Ask about one namespace at a time, with -n.'
          : 'Ask about a shorter period, with --since.',
      ];
    case 'Gap':
      return [`Not known yet: ${whyUnseen(doubt.gap, where)}.`, stepFor(doubt.gap, report)];
    case 'NewChecks':
      return [
        unwatched.some(({ policy }) => policy === leasesOnlyComponent)
          ? 'Not known yet: for a part of the period, lockwarden checked only Leases.'
          : `Not known yet: the policies in ${where} have changed during the period.`,
        askAgain(coverage, doubt.sinceMs),
      ];
    case 'StaleSummary':
      return [
        'Not known: no replica has saved its records lately, so lockwarden may not have been checking writes.',
        `Run ${inlineStep`lockwarden status`} to find out why.`,
      ];
    case 'UnsavedChecks':
      return [
        `Not known yet: the policies in ${where} have changed, and no replica has noted what that adds to the checks.`,
        `Ask again in a minute. If the answer stays, run ${inlineStep`lockwarden status`}.`,
      ];
    case 'UnknownClocks':
      return [
        `Not known yet: ${doubt.locks.length === 1 ? 'the clock' : 'the clocks'} of ${countWithNoun(doubt.locks.length, 'holder')} could not be checked.`,
        'Ask again. If the answer stays, compare each holder’s clock with the API server’s yourself: one that is behind may leave its lock without a leader.',
      ];
    case 'UnknownUsers':
      return [
        `Not known yet: ${countWithNoun(doubt.locks.length, 'holder')} could not be checked.`,
        'Compare these holders with their policies yourself. If one does not fit an enforced policy, a restart may leave its lock without a leader.',
      ];
    case 'NoHandover':
      return [
        `Not known yet: no covered lock in ${where} has changed hands.`,
        'Ask again after the next rollout of a program that elects a leader.',
      ];
  }
}

function whyUnseen(gap: CoverageGap, where: string): string {
  return causesThatHideWrites.includes(gap.cause)
    ? `a gap may hide a theft, ${describeCoverageGap(gap)}`
    : `${where} was watched for less than ${100 * (1 - unseenShareMax)} % of the period`;
}

function stepFor(gap: CoverageGap, { coverage, namespace }: MayEnforceReport): string {
  const { cause, toMs } = gap;
  if (cause === 'LogLevel') return 'Run the replicas with `--log-level info`, and ask again.';
  if (coverage.seen.length === 0 && namespace !== null && isExcludedNamespace(namespace))
    return 'lockwarden checks this namespace only if a policy names it: see policies/kube-system-observe.';
  const later = askAgain(coverage, toMs);
  return cause === 'Bypassed'
    ? `First look at the writes that bypassed lockwarden, with ${inlineStep`lockwarden diagnose -A`}. ${later}`
    : later + adviceIfTurnedOff(gap, coverage);
}

const hourMs = 3_600_000;
/** LIMIT: a shorter gap does not suggest that the cluster was turned off for the night. */
const nightHoursMin = 4;
/** LIMIT: a shorter time between two gaps is too little evidence. */
const sinceHoursMin = 4;

/**
 * Advises a shorter `--since` if the gap looks as if the cluster was turned off, and is empty otherwise. A cluster that is off at night, or
 * at weekends, is never seen for a whole week.
 */
function adviceIfTurnedOff(gap: CoverageGap, { seen }: TimeCoverage): string {
  const lastBefore = seen.findLast(({ toMs }) => toMs <= gap.fromMs);
  if (lastBefore === undefined || !['NoRecord', 'StandIn'].includes(gap.cause)) return '';
  const later = seen.slice(seen.indexOf(lastBefore) + 1);
  const offMs = (later[0]?.fromMs ?? gap.toMs) - lastBefore.toMs;
  const longestRunMs = Math.max(...[lastBefore, ...later].map(({ fromMs, toMs }) => toMs - fromMs));
  // The advised period is an hour shorter than the run, so that the user need not ask in its last minute.
  const hours = Math.round(longestRunMs / hourMs) - 1;
  if (offMs < nightHoursMin * hourMs || hours < sinceHoursMin) return '';
  return ` If this cluster is turned off regularly, waiting does not help: after a rollout, ask in its last running hour with \`--since ${hours}h\`.`;
}

/** Advises asking again once a period of the same length would begin after `startMs`. */
function askAgain({ fromMs, toMs }: TimeCoverage, startMs: number): string {
  const time = new Date(Math.ceil((startMs + toMs - fromMs) / 60_000) * 60_000).toISOString();
  return `Ask again on ${time.slice(0, 10)}, after ${time.slice(11, 16)} UTC.`;
}
