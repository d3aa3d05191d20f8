/** Prints the findings of locks for people. Locks with the same evidence share a line, and each remedy is given once. Pure. */
import { findingCodes, findingNeedsAttention, type FindingCode } from '../../history/finding-codes.ts';
import type { LockFinding } from '../../history/lock-findings.ts';
import { parseLockRef } from '../../../core/lock.ts';
import { releaseCommandLine } from '../../../core/message.ts';
import { printable } from '../../../text/print/text.ts';
import type { LockProblem } from '../../inspect/cluster/rows/lock-rows.ts';
import type { TextStyler, TerminalTextStyle } from '../../../text/print/terminal.ts';
import { countWithNoun } from '../../../text/print/words.ts';

/** LIMIT: a line names at most three locks, because three names of 60 characters fit on a screen. The table has the others. */
const namedMax = 3;

/** With these findings, a pod may work without holding the lock although nobody has stolen it. */
const splitBrainCodes: readonly string[] = [
  'no-election',
  'shared-identity',
  'two-locks',
  'flapping',
] satisfies FindingCode[];

/** The remark about fences, if a finding means that a pod may work without holding its lock. */
export function fenceAdviceForSplitBrain(findings: readonly { readonly code: string }[]): readonly string[] {
  return findings.some(({ code }) => splitBrainCodes.includes(code))
    ? [
        '“Protected” means against theft. It does not stop a pod that works without holding the lock: a fence does (docs/fences.md).',
      ]
    : [];
}

export interface LockNameWithFindings {
  readonly name: string;
  readonly findings: readonly LockFinding[];
}

/** The lines that describe the findings of locks, the most severe first. */
export function formatLockFindings(
  locks: readonly LockNameWithFindings[],
  paint: TextStyler,
): readonly string[] {
  const all = locks.flatMap(({ name, findings }) => findings.map((finding) => ({ name, ...finding })));
  return findingCodes.flatMap((code) => {
    const found = all.filter((each) => each.code === code);
    const lines = [...Map.groupBy(found, ({ message }) => message)].map(([message, group]) => {
      const painted = paint(colourOfFinding(code), code);
      return group.length <= namedMax
        ? `${group.map(({ name }) => name).join(', ')} ${painted}: ${message}`
        : `${painted} on each of ${countWithNoun(group.length, 'lock')}: ${message}`;
    });
    return [...lines, ...formatFindingRemedy(found[0]), ...recommendedPolicyYamlLines(found)];
  });
}

/** A few findings of each code, for a report without a table. */
export function formatFirstFindingsPerCode(
  problems: readonly LockProblem[],
  paint: TextStyler,
): readonly string[] {
  const shown = [...Map.groupBy(problems, ({ code }) => code).values()].flatMap((all) =>
    all.slice(0, namedMax),
  );
  const named = shown.map((finding) => ({ name: printable(finding.lock), findings: [finding] }));
  const expired = new Set(problems.filter(({ code }) => code === 'expired').map(({ lock }) => lock));
  const releasable = shown
    .filter(({ code, lock }) => code === 'pod-gone' && lock.startsWith('lease/') && !expired.has(lock))
    .map(({ lock }) =>
      printable(`${lock}: if its holder is dead, ${releaseCommandLine(parseLockRef(lock))}`),
    );
  const left = problems.length - shown.length;
  return [
    ...formatLockFindings(named, paint),
    ...releasable,
    ...(left === 0 ? [] : [`${left} more are left out: -o json`]),
  ];
}

export function formatFindingRemedy(finding: LockFinding | undefined): readonly string[] {
  return finding?.remedy === undefined ? [] : [`  To change: ${finding.remedy}`];
}

/** The policies that findings recommend, as YAML. It is not indented, so that it can be copied. */
export function recommendedPolicyYamlLines(findings: readonly LockFinding[]): readonly string[] {
  const policies = findings.flatMap(({ policy }) => policy ?? []);
  return policies.length === 0 ? [] : ['', policies.join('---\n')];
}

/** The colour of a finding. Red means that nobody leads, or that several pods do. */
export function colourOfFinding(code: FindingCode): TerminalTextStyle {
  if (!findingNeedsAttention(code)) return 'gray';
  return ['expired', 'no-election', 'no-candidate', 'shared-identity', 'two-locks', 'pod-gone'].includes(code)
    ? 'red'
    : 'yellow';
}

/** One line for all locks that are excluded on purpose; empty if there are none. */
export function excludedLocksSummaryLine(locks: readonly { readonly namespace: string }[]): string {
  if (locks.length === 0) return '';
  const groups = [...Map.groupBy(locks, ({ namespace }) => namespace)];
  const places = groups.slice(0, namedMax + 1).map(([namespace, { length }]) => `${length} in ${namespace}`);
  const more = groups.length > places.length ? ', and more' : '';
  return `Excluded on purpose (-o wide lists them): ${places.join(', ')}${more}.`;
}
