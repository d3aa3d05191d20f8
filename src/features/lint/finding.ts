/** The rules of `lockwarden lint`. A remark is a problem at a field, and a finding is one at a place in a file. */
import type { Manifest } from '../../text/input/manifests.ts';
import { nearestName } from '../../text/input/nearest.ts';
import type { FieldPath, LineAndColumn } from '../../text/input/yaml.ts';

/** With an error, the policy does not do what it says. A warning may be intentional. */
type Severity = 'error' | 'warning';

/** The lint rules, each with its severity. Do not rename one: people search for the name in the output. */
export const lintRules = {
  InvalidYaml: 'error',
  /** An invalid `apiVersion`, kind, name or namespace, or no `spec`. */
  InvalidObject: 'error',
  UnknownField: 'error',
  /** A field has no value, as a template leaves it. */
  BlankField: 'error',
  /** The status of an export says that the object was invalid. */
  InvalidExport: 'error',
  /** A ClusterLockPolicy neither names nor selects namespaces. */
  MissingScope: 'error',
  /** Many clients drop labels when they renew, so locks cannot be selected by them. */
  LabelSelection: 'error',
  InvalidValue: 'error',
  DuplicateEntry: 'error',
  /** Two policies, or two fences, have the same name. */
  DuplicatePolicy: 'error',
  /** A pattern or selector can match nothing, or the exclusions remove all that it matches. */
  MatchesNothing: 'error',
  /** A namespace that the policy can never cover, such as lockwarden's own, or `kube-system` in a LockPolicy. */
  NeverCovered: 'error',
  /** The bounds of `leaseDuration` allow no whole number of seconds. */
  NoLeasePossible: 'error',
  /** `tolerance` is at least `leaseDuration.max`. */
  NeverProtected: 'error',
  /** `failurePolicy: Fail` for a system namespace or lockwarden's own, which must work while the webhook is down. */
  FailWhereNeeded: 'error',
  ImpossibleComparison: 'error',
  /** Two equally specific policies set different values for a field. */
  ConflictingPolicies: 'error',
  InvalidFence: 'error',
  /** Two fences protect the same resources from the same pods, but by different locks. If different pods hold those, both are rejected. */
  RivalFences: 'error',
  /** A fence lists a resource that does not exist, or that no fence can protect. */
  UnknownResource: 'error',
  /** By the manifests, a fence would miss writes of a former leader. */
  FenceGap: 'warning',
  /** A namespace exceeds a quota of LockPolicies or LockFences. */
  OverLimit: 'warning',
  /** Every candidate is exempt, for example through `system:authenticated`. */
  ExemptsEverybody: 'warning',
  /** So many fences cover the same resources that writes to them become slow. */
  CostlyFences: 'warning',
  NoPolicy: 'warning',
  BelowFloor: 'warning',
  /** A ClusterLockPolicy sets `Audit` or `Warn` for a namespace, where a LockPolicy goes on rejecting. */
  StillRejected: 'warning',
  /** `exempt`, `leaseDuration` or `candidates` drops the inherited parts that it does not repeat. */
  DropsInherited: 'warning',
  /** A name in `exempt` has a wildcard or the wrong form, or a ServiceAccount in `candidates` seems to be misspelt. */
  MatchesNobody: 'warning',
  /** A condition rejects the holder's own release, or its renewal with a shorter lease. */
  RejectsHolder: 'warning',
  ExcludesNothing: 'warning',
  /** A LockPolicy's `match` or a fence's `objects` is present but empty, so it selects everything. */
  EmptyMatch: 'warning',
  /** A name pattern such as `orders.*` seems to be meant as a regular expression. */
  RegularExpression: 'warning',
  /** A selector has a key or value that no label can have, such as `prod-*`, or a name that the rest of `match` rules out. */
  ImpossibleLabel: 'warning',
  /** A pattern seems to include locks that only an explicit name can select, such as those in `kube-system`. */
  CoversLess: 'warning',
  /** `leaseDuration.max` is too short for client-go to renew reliably. */
  ShortLease: 'warning',
  /** `tolerance` is at least `leaseDuration.min`, so some leases are unprotected. */
  LongTolerance: 'warning',
  /** `failurePolicy: Fail` is set for certain names, but applies to their whole namespace. */
  FailBeyondNames: 'warning',
  /** A `deadHolder` action in a policy that covers no Leases. Only Leases can be released early. */
  NeverReleased: 'warning',
  /** A value needs another setting, as `CandidateNotAllowed` needs `candidates`. */
  NeedsSetting: 'warning',
  /** A value has no effect, such as `deadHolder.container` with the action `Wait`, or an exclusion in a policy that sets nothing. */
  NoEffect: 'warning',
  /** `failurePolicy: Fail` everywhere, so no lock could change its holder while lockwarden is down. */
  FailEverywhere: 'warning',
} as const satisfies Record<string, Severity>;

export type LintRule = keyof typeof lintRules;

/** A problem at one field of a manifest. `message` and `suggestion` are phrases in lower case. */
export interface LintRemark {
  readonly rule: LintRule;
  readonly path: FieldPath;
  readonly message: string;
  readonly suggestion: string;
}

export interface LintFinding extends Omit<LintRemark, 'path'>, LineAndColumn {
  readonly file: string;
  readonly severity: Severity;
}

/** LIMIT: many remarks of one kind usually have one cause, and the first few show it. */
export const lintRemarksMax = 20;

/** Turns remarks into findings at their places in the file. It drops those beyond `lintRemarksMax`. */
export function locateRemarks(
  { file, placeOf }: Manifest,
  remarks: Iterable<LintRemark>,
): readonly LintFinding[] {
  const findings: LintFinding[] = [];
  for (const remark of remarks) {
    findings.push(lintFindingAt(file, placeOf(remark.path), remark));
    if (findings.length === lintRemarksMax) break;
  }
  return findings;
}

export function lintFindingAt(
  file: string,
  { line, column }: LineAndColumn,
  remark: Omit<LintRemark, 'path'>,
): LintFinding {
  const { rule, message, suggestion } = remark;
  return { file, line, column, severity: lintRules[rule], rule, message, suggestion };
}

export function duplicateRemark(name: string, earlier: Manifest): LintRemark {
  const path = ['metadata', 'name'];
  return {
    rule: 'DuplicatePolicy',
    path,
    message: `${name} stands already at ${earlier.file}:${earlier.placeOf(path).line}, and the later one would replace it`,
    suggestion: 'give one of the two another name',
  };
}

/** Suggests the known name that was probably meant. Null if none is similar. */
export function spellingAdvice(name: unknown, known: readonly string[]): string | null {
  const meant = typeof name === 'string' ? nearestName(name, known) : null;
  return meant === null ? null : `did you mean \`${meant}\`?`;
}

export function quotedList(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(', ');
}
