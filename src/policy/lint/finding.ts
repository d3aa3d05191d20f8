/** Lint rules and findings. */
import type { Manifest } from '../../text/input/manifests.ts';
import { nearestName } from '../../text/input/nearest.ts';
import type { YamlFieldPath, LineAndColumn } from '../../text/input/yaml.ts';

/** How serious a lint finding is. With an error, the policy does not do what it says. A warning may be intentional. */
export type Severity = 'error' | 'warning';

/** The lint rules and their severities. Their names are stable: people search for them. */
export const lintRules = {
  /** The text is not valid YAML. */
  InvalidYaml: 'error',
  /** The version, kind, name or namespace is not valid for a policy. */
  InvalidObject: 'error',
  /** A field that the API does not have, which the API server drops. */
  UnknownField: 'error',
  /** The policy tries to select locks by their labels, which clients drop. */
  LabelSelection: 'error',
  /** A value that the field does not accept. */
  InvalidValue: 'error',
  /** A duplicate in a list whose entries must be unique. */
  DuplicateEntry: 'error',
  /** Two policies with the same name. */
  DuplicatePolicy: 'error',
  /** A pattern that matches no valid name, or only excluded names. */
  MatchesNothing: 'error',
  /** Locks that no policy of this kind covers. */
  NeverCovered: 'error',
  /** Bounds that allow no lease duration. */
  NoLeasePossible: 'error',
  /** A tolerance that leaves no lease protected. */
  NeverProtected: 'error',
  /** `Fail` in a namespace in which lockwarden, or the cluster, could not start without lockwarden. */
  FailWhereNeeded: 'error',
  /** An expression compares a variable with a value that it never has. */
  ImpossibleComparison: 'error',
  /** Two policies that are equally specific and disagree. */
  ConflictingPolicies: 'error',
  /** An invalid value in a LockFence. */
  InvalidFence: 'error',
  /** Two locks of the same pods that protect the same resources. */
  RivalFences: 'error',
  /** A fence names a resource that does not exist, or that no fence can protect. */
  UnknownResource: 'error',
  /** A fence that rejects nobody, or not every write, if its workload and resources are what they seem to be. */
  FenceGap: 'warning',
  /** More fences than lockwarden accepts from one namespace. */
  OverLimit: 'warning',
  /** Exemptions for a group that every candidate is in. */
  ExemptsEverybody: 'warning',
  /** So many fences for the same resources that writes become slow. */
  CostlyFences: 'warning',
  /** A file without a policy. */
  NoPolicy: 'warning',
  /** A value that a floor overrules. */
  BelowFloor: 'warning',
  /** A field that replaces an inherited exemption or bound without repeating it. */
  DropsInherited: 'warning',
  /** An exempt user or group whose name is a pattern, or has the wrong form. */
  MatchesNobody: 'warning',
  /** An exclusion pattern that overlaps none of the included names. */
  ExcludesNothing: 'warning',
  /** A name pattern that matches locks which the policy does not cover. */
  CoversLess: 'warning',
  /** A lease too short for client-go to hold safely. */
  ShortLease: 'warning',
  /** A tolerance that leaves some leases unprotected. */
  LongTolerance: 'warning',
  /** `Fail` is set for some locks, but applies to their whole namespace. */
  FailBeyondNames: 'warning',
  /** Early release in a policy that covers no Leases. */
  NeverReleased: 'warning',
  /** A rule that does nothing, or less than it says, without another setting. */
  NeedsSetting: 'warning',
  /** A value that changes nothing. */
  NoEffect: 'warning',
  /** `Fail` for every namespace. */
  FailEverywhere: 'warning',
} as const satisfies Record<string, Severity>;

export type LintRule = keyof typeof lintRules;

/** A lint rule's result for one policy. `message` and `suggestion` are lower-case clauses. */
export interface LintRemark {
  readonly rule: LintRule;
  readonly path: YamlFieldPath;
  readonly message: string;
  readonly suggestion: string;
}

/** A remark with its place in a file. */
export interface LintFinding extends Omit<LintRemark, 'path'>, LineAndColumn {
  readonly file: string;
  readonly severity: Severity;
}

/** LIMIT: many errors of one kind in a policy usually have one cause, and the first few show it. */
export const lintRemarksPerPolicyMax = 20;

/** Adds file positions to the first `remarksMax` remarks about an object. */
export function locateLintRemarksInFile(
  { file, placeOf }: Manifest,
  remarks: Iterable<LintRemark>,
): readonly LintFinding[] {
  const findings: LintFinding[] = [];
  for (const remark of remarks) {
    findings.push(lintFindingAtPosition(file, placeOf(remark.path), remark));
    if (findings.length === lintRemarksPerPolicyMax) break;
  }
  return findings;
}

export function lintFindingAtPosition(
  file: string,
  { line, column }: LineAndColumn,
  remark: Omit<LintRemark, 'path'>,
): LintFinding {
  const { rule, message, suggestion } = remark;
  return { file, line, column, severity: lintRules[rule], rule, message, suggestion };
}

/** A suggestion for a misspelled name; null if no known name is similar. */
export function didYouMean(name: unknown, known: readonly string[]): string | null {
  const meant = typeof name === 'string' ? nearestName(name, known) : null;
  return meant === null ? null : `did you mean \`${meant}\`?`;
}

export function quotedList(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(', ');
}
