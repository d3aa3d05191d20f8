/** Formats the problems of locks as text. Locks with the same message share a line, and each kind of advice is given once. */
import {
  findingCodes,
  needsAttention,
  type FindingCode,
  type LockFinding,
  type LockProblem,
} from '../../inspect/locks/finding-codes.ts';
import { parseLockRef } from '../../core/lock.ts';
import { waitOrForce } from '../../core/step.ts';
import { formatStep } from '../../text/print/advice.ts';
import { printable } from '../../text/print/text.ts';
import type { TextStyler, TextStyle } from '../../text/print/terminal.ts';
import { countWithNoun } from '../../text/print/words.ts';

/** LIMIT: this many names of locks still fit on a line of the screen. More are only counted. */
const namedMax = 3;

/** The findings with which a pod may act as leader without holding the lock, although nobody has stolen it. */
const splitBrainCodes: readonly string[] = [
  'no-election',
  'shared-identity',
  'two-locks',
  'flapping',
] satisfies FindingCode[];

/** A line that recommends a fence, if a finding can mean two leaders without a theft. */
export function splitBrainAdvice(findings: readonly { readonly code: string }[]): readonly string[] {
  return findings.some(({ code }) => splitBrainCodes.includes(code))
    ? [
        '“Protected” means against theft. It does not stop a pod that works without holding the lock: a fence does (docs/extras/fences.md).',
      ]
    : [];
}

interface LockNameWithFindings {
  readonly name: string;
  readonly findings: readonly LockFinding[];
}

/** Formats the findings of locks as lines with their advice, the most severe first. */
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
    return [...lines, ...formatFindingRemedy(found[0]), ...findingPolicyLines(found)];
  });
}

/** Formats the first few problems of each kind, for reports without a table of locks. The rest are only counted. */
export function formatFirstFindings(problems: readonly LockProblem[], paint: TextStyler): readonly string[] {
  const shown = [...Map.groupBy(problems, ({ code }) => code).values()].flatMap((all) =>
    all.slice(0, namedMax),
  );
  const named = shown.map((finding) => ({ name: printable(finding.lock), findings: [finding] }));
  const expired = new Set(problems.filter(({ code }) => code === 'expired').map(({ lock }) => lock));
  const releasable = shown
    .filter(({ code, lock }) => code === 'pod-gone' && lock.startsWith('lease/') && !expired.has(lock))
    .filter(({ hasNoDuration }) => !hasNoDuration)
    .map(({ lock }) => printable(`${lock}: ${waitOrForce(parseLockRef(lock), null, formatStep)}`));
  const left = problems.length - shown.length;
  return [
    ...formatLockFindings(named, paint),
    ...releasable,
    ...(left === 0 ? [] : [`${countWithNoun(left, 'more is', 'more are')} left out: -o json`]),
  ];
}

export function formatFindingRemedy(finding: LockFinding | undefined): readonly string[] {
  return finding?.remedy === undefined ? [] : [`  To change: ${finding.remedy}`];
}

/** The policies that the findings recommend, as YAML. It is not indented, so that users can copy it. */
export function findingPolicyLines(findings: readonly LockFinding[]): readonly string[] {
  const policies = findings.flatMap(({ policy }) => policy ?? []);
  return policies.length === 0 ? [] : ['', policies.join('---\n')];
}

/** The colour of a finding: red if nobody leads or several pods do, gray if it needs no attention, else yellow. */
export function colourOfFinding(code: FindingCode): TextStyle {
  if (!needsAttention(code)) return 'gray';
  return ['expired', 'no-election', 'no-candidate', 'shared-identity', 'two-locks', 'pod-gone'].includes(code)
    ? 'red'
    : 'yellow';
}

/** A line that counts excluded locks by namespace. Empty if there are none. */
export function excludedLocksLine(locks: readonly { readonly namespace: string }[]): string {
  if (locks.length === 0) return '';
  const groups = [...Map.groupBy(locks, ({ namespace }) => namespace)];
  const places = groups.slice(0, namedMax + 1).map(([namespace, { length }]) => `${length} in ${namespace}`);
  const more = groups.length > places.length ? ', and more' : '';
  return `Excluded on purpose (-o wide lists them): ${places.join(', ')}${more}.`;
}
