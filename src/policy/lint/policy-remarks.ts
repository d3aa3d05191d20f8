/** The mistakes in one valid policy. `lint`, the warnings of `kubectl apply` and the policy's status all take them from here. */
import { formatFieldPath, type Policy } from '../policy.ts';
import { lintImpossibleCelComparisons } from './comparisons.ts';
import { lintRules, lintRemarksPerPolicyMax, type LintRule, type LintRemark } from './finding.ts';
import { lintValuesWithoutEffect } from './needs.ts';
import { lintNamePatterns } from './patterns.ts';
import {
  lintDeadHolderAction,
  lintLeaseDurationAndTolerance,
  lintOverbroadExemptions,
  lintFailurePolicy,
} from './settings.ts';
import { lintExemptUserAndGroupNames } from './subjects.ts';

/** The lint remarks about one policy, in one list for each kind of mistake, so that many of one kind hide no other. */
export function lintSinglePolicy(policy: Policy, ownNamespace: string): readonly (readonly LintRemark[])[] {
  return [
    lintNamePatterns(policy, ownNamespace),
    lintLeaseDurationAndTolerance(policy),
    lintFailurePolicy(policy, ownNamespace),
    lintDeadHolderAction(policy),
    lintOverbroadExemptions(policy),
    lintExemptUserAndGroupNames(policy),
    lintImpossibleCelComparisons(policy),
    lintValuesWithoutEffect(policy),
  ].map((remarks) => [...remarks].slice(0, lintRemarksPerPolicyMax));
}

export function hasErrorSeverity({ rule }: LintRemark): boolean {
  return lintRules[rule] === 'error';
}

const surprising: readonly LintRule[] = [
  'ExemptsEverybody',
  'MatchesNobody',
  'NoEffect',
  'NeverReleased',
  'FailBeyondNames',
];

/** Whether a warning says that a value does not do what it seems to. */
export function warnsOfMisleadingValue({ rule }: LintRemark): boolean {
  return surprising.includes(rule);
}

/** A remark without a file, as one clause. */
export function describeLintRemark({ path, message, suggestion, rule }: LintRemark): string {
  return `${formatFieldPath(path)}: ${message} (${suggestion}) [${rule}]`;
}
