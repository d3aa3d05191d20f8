/** The lint checks for a single valid policy. `lockwarden lint`, the warnings of `kubectl apply` and the status all use them. */
import { formatFieldPath, type Policy } from '../../policy/policy.ts';
import { lintComparisons } from './comparisons.ts';
import { lintRules, lintRemarksMax, type LintRule, type LintRemark } from './finding.ts';
import { lintSelectedNames, lintSelectorLabels } from './labels.ts';
import { lintIdleExclusion, lintNoEffect } from './needs.ts';
import { lintOwnWrites } from './own-writes.ts';
import { lintNamePatterns } from './patterns.ts';
import {
  lintDeadHolderAction,
  lintDurations,
  lintOverbroadExemptions,
  lintFailurePolicy,
} from './settings.ts';
import { lintExemptNames } from './subjects.ts';

/** Runs each check on a policy. It caps the remarks of each, so that many of one kind do not hide the others. */
export function lintSinglePolicy(policy: Policy, ownNamespace: string): readonly (readonly LintRemark[])[] {
  return [
    lintNamePatterns(policy, ownNamespace),
    lintSelectorLabels(policy),
    lintSelectedNames(policy),
    lintDurations(policy),
    lintFailurePolicy(policy, ownNamespace),
    lintDeadHolderAction(policy),
    lintOverbroadExemptions(policy),
    lintExemptNames(policy),
    lintComparisons(policy),
    lintOwnWrites(policy),
    lintNoEffect(policy),
    lintIdleExclusion(policy),
  ].map((remarks) => [...remarks].slice(0, lintRemarksMax));
}

export function hasErrorSeverity({ rule }: LintRemark): boolean {
  return lintRules[rule] === 'error';
}

const misleadingRules: readonly LintRule[] = [
  'ExemptsEverybody',
  'MatchesNobody',
  'RejectsHolder',
  'ExcludesNothing',
  'ImpossibleLabel',
  'CoversLess',
  'NoEffect',
  'NeverReleased',
  'FailBeyondNames',
];

/** Whether the remark is about a value that does not do what it seems to, such as an exemption that matches nobody. */
export function isMisleading({ rule }: LintRemark): boolean {
  return misleadingRules.includes(rule);
}

/** Formats a remark with its field's path, for output that has no position in a file. */
export function describeLintRemark({ path, message, suggestion, rule }: LintRemark): string {
  return `${formatFieldPath(path)}: ${message} (${suggestion}) [${rule}]`;
}
