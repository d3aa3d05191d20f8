/** Defines the rules of `lockwarden lint`, and the types of the problems that they report. */
import type { Manifest } from '../../text/input/manifests.ts';
import { nearestName } from '../../text/input/nearest.ts';
import type { YamlFieldPath, LineAndColumn } from '../../text/input/yaml.ts';

/** How serious a lint finding is. With an error, the policy does not do what it says. A warning may be intentional. */
type Severity = 'error' | 'warning';

/** The rules of `lockwarden lint` and their severities. Do not rename a rule: people search for the name in the output. */
export const lintRules = {
  InvalidYaml: 'error',
  /** A policy manifest has an invalid `apiVersion`, kind, name or namespace, or no `spec`. */
  InvalidObject: 'error',
  /** A manifest has a field that the API does not define, and that the API server would drop. */
  UnknownField: 'error',
  /** A policy tries to select locks by their labels, which many clients drop when they renew a lock. */
  LabelSelection: 'error',
  InvalidValue: 'error',
  /** A list in a policy has the same item twice, although its items must be unique. */
  DuplicateEntry: 'error',
  /** The linted files define the same policy twice, so the later definition would replace the earlier one. */
  DuplicatePolicy: 'error',
  /** A name pattern or namespace selector can match nothing, or the policy's exclusions remove everything that it matches. */
  MatchesNothing: 'error',
  /** A policy selects a namespace that it can never cover, such as lockwarden's own, or `kube-system` in a LockPolicy. */
  NeverCovered: 'error',
  /** A policy's `leaseDuration` bounds allow no whole number of seconds, so nobody could take the lock. */
  NoLeasePossible: 'error',
  /** A policy's `tolerance` for early takeovers is at least as long as its `leaseDuration.max`, so no lease is protected. */
  NeverProtected: 'error',
  /** A policy sets `failurePolicy: Fail` for a system namespace or lockwarden's own, which must work while the webhook is down. */
  FailWhereNeeded: 'error',
  /** A CEL expression in a policy compares a variable with a value that the variable can never have. */
  ImpossibleComparison: 'error',
  /** Two policies cover a lock equally specifically, but set different values for the same field. */
  ConflictingPolicies: 'error',
  InvalidFence: 'error',
  /**
   * Two fences protect the same resources from the same pods, but by different locks. If different pods hold those locks, the writes of
   * both pods are rejected.
   */
  RivalFences: 'error',
  /** A fence lists an API resource that does not exist, or that no fence can protect. */
  UnknownResource: 'error',
  /** According to the manifests, a fence would miss some or all writes of a former leader. */
  FenceGap: 'warning',
  /** A namespace has more LockFences than lockwarden accepts from one namespace. */
  OverLimit: 'warning',
  /** A policy exempts every candidate, for example through the group `system:authenticated`, so no takeover is ever rejected. */
  ExemptsEverybody: 'warning',
  /** So many fences cover the same resources that the API server's writes to those resources become slow. */
  CostlyFences: 'warning',
  /** A linted file contains no policy, LockFence or Namespace. */
  NoPolicy: 'warning',
  /** A LockPolicy sets a value that the floor of a ClusterLockPolicy overrules. */
  BelowFloor: 'warning',
  /** A policy sets `exempt`, `leaseDuration` or `candidates`, and so drops the inherited parts that it does not repeat. */
  DropsInherited: 'warning',
  /** A name in `exempt` has a wildcard or the wrong form, or a ServiceAccount in `candidates` seems to be misspelt. */
  MatchesNobody: 'warning',
  /** A condition rejects the holder's own release, or its renewal with a shorter lease. */
  RejectsHolder: 'warning',
  /** A pattern in a policy's `excludeNames` or `excludeNamespaces` matches none of the names that the policy selects. */
  ExcludesNothing: 'warning',
  /** A policy's pattern seems to include locks that only an explicit name can select, such as those in `kube-system`. */
  CoversLess: 'warning',
  /** A policy's `leaseDuration.max` allows only leases that are too short for client-go to renew reliably. */
  ShortLease: 'warning',
  /** A policy's `tolerance` for early takeovers is at least as long as its `leaseDuration.min`, so some leases are unprotected. */
  LongTolerance: 'warning',
  /** A policy sets `failurePolicy: Fail` for certain lock names, but the setting applies to all locks in their namespace. */
  FailBeyondNames: 'warning',
  /** A policy sets a `deadHolder` action but covers no Leases, and only Leases can be released early. */
  NeverReleased: 'warning',
  /** A value in a policy does not do what it seems to without another setting, such as `CandidateNotAllowed` without `candidates`. */
  NeedsSetting: 'warning',
  /** A policy sets a value that has no effect, such as `deadHolder.container` with the action `Wait`. */
  NoEffect: 'warning',
  /** A ClusterLockPolicy sets `failurePolicy: Fail` everywhere, so no lock could change its holder while lockwarden is down. */
  FailEverywhere: 'warning',
} as const satisfies Record<string, Severity>;

export type LintRule = keyof typeof lintRules;

/** A problem that lint has found at a field of a policy. `message` and `suggestion` are phrases in lower case. */
export interface LintRemark {
  readonly rule: LintRule;
  readonly path: YamlFieldPath;
  readonly message: string;
  readonly suggestion: string;
}

export interface LintFinding extends Omit<LintRemark, 'path'>, LineAndColumn {
  readonly file: string;
  readonly severity: Severity;
}

/** LIMIT: many lint problems of one kind in a policy usually have one cause, and the first few show it. */
export const lintRemarksPerPolicyMax = 20;

/** Gives the lint problems of one manifest a file, line and column. Those beyond `lintRemarksPerPolicyMax` are dropped. */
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

/** Builds the hint "did you mean ...?" for a misspelled name. Null if none of the `known` names is similar. */
export function didYouMean(name: unknown, known: readonly string[]): string | null {
  const meant = typeof name === 'string' ? nearestName(name, known) : null;
  return meant === null ? null : `did you mean \`${meant}\`?`;
}

export function quotedList(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(', ');
}
