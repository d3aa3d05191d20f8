/** Finds mistakes in policy files: within each policy, and between policies that cover the same locks. No I/O. */
import {
  readManifests,
  valueAtFieldPath,
  type Manifest,
  type SourceFile,
} from '../../text/input/manifests.ts';
import { textAt } from '../../general/json.ts';
import { combineQuotaUsage, exceededQuota, noQuotaUsage, quotaUsageOf } from '../../policy/limits.ts';
import { describePolicy, type PolicyRef } from '../../policy/policy-ref.ts';
import { namespaceNameLabel, type Labels } from '../../policy/selector.ts';
import { PolicyStore } from '../../policy/store.ts';
import { checkedPolicyKinds, slipsIn } from '../../policy/slips.ts';
import { lintEmptyMatch } from '../../features/lint/empty-match.ts';
import { lintInvalidExport } from '../../features/lint/invalid-export.ts';
import { lintMissingScope } from './missing-scope.ts';
import { lintAgainstFiles } from '../../features/lint/combinations.ts';
import { lintConflicts, type PolicyFromFile } from '../../features/lint/conflicts.ts';
import {
  duplicateRemark,
  lintFindingAt,
  locateRemarks,
  type LintFinding,
  type LintRemark,
} from '../../features/lint/finding.ts';
import { lintRequiredSettings } from '../../features/lint/needs.ts';
import { PolicyNeighbours } from '../../features/lint/neighbours.ts';
import { lintRegularExpressions } from '../../features/lint/patterns.ts';
import { lintSinglePolicy } from '../../features/lint/policy-remarks.ts';
import { isPolicy, readPolicy } from './read-policy.ts';
import { lintStillRejected, namedNamespacesOf } from '../../features/lint/still-rejected.ts';
import { lintAccountsAsUsers, lintMisspeltCandidates } from '../../features/lint/subjects.ts';
import { candidateAccountsOf } from '../../enforcing/reelection.ts';

interface LintResult {
  readonly findings: readonly LintFinding[];
  readonly policies: number;
}

interface LoadedPolicies {
  readonly store: PolicyStore;
  /** The policies with a `namespaceSelector`. Labels are known only for the Namespaces in the files. */
  readonly byLabels: readonly PolicyRef[];
  readonly errors: readonly LintFinding[];
}

export interface LintNamespaces {
  readonly ownNamespace: string;
  /** The namespace of a LockPolicy that names none. */
  readonly defaultNamespace?: string;
}

interface Contents {
  readonly findings: LintFinding[];
  readonly policies: Map<string, PolicyFromFile>;
  readonly namespaces: Map<string, Labels>;
  /** ServiceAccounts, as `namespace/name`. */
  readonly accounts: Set<string>;
  /** The number of policies, including invalid ones. */
  count: number;
}

export function lint(files: readonly SourceFile[], ownNamespace: string): LintResult {
  const contents = readFiles(files, ownNamespace);
  const findings = [...contents.findings, ...lintTogether(contents, ownNamespace)];
  return { findings: sortByPlace(findings, files), policies: contents.count };
}

/** Lints the policies among objects that have been read already. */
export function lintPolicyManifests(
  manifests: readonly Manifest[],
  namespaces: LintNamespaces,
): readonly LintFinding[] {
  const contents = emptyContents();
  for (const manifest of manifests) addManifest(contents, manifest, namespaces);
  return [...contents.findings, ...lintTogether(contents, namespaces.ownNamespace)];
}

/** Runs the checks that compare a policy with the other objects. */
function lintTogether(
  { policies, namespaces, accounts }: Contents,
  ownNamespace: string,
): readonly LintFinding[] {
  const context = { ownNamespace, namespaces };
  const byNamespace = Map.groupBy(policies.values(), ({ ref }) => ref.namespace);
  const conflicts = [...byNamespace.values()].flatMap((group) => [
    ...lintConflicts(group, context),
    ...lintQuotas(group),
  ]);
  const all = [...policies.values()];
  const neighbours = new PolicyNeighbours(all);
  const ofCluster = new PolicyNeighbours(byNamespace.get('') ?? []);
  const combined = [...byNamespace].flatMap(([namespace, group]) =>
    group.flatMap((policy) => {
      const around = [...ofCluster.of(policy), ...(namespace === '' ? [] : group)];
      const remarks = lintAgainstFiles(policy, around, context).map((remark) => withName(policy, remark));
      return locateRemarks(policy.manifest, remarks);
    }),
  );
  const knownAccounts = [...accounts, ...all.flatMap(candidateAccountsOf)];
  const policiesInNamespacesOf = (policy: PolicyFromFile) =>
    namedNamespacesOf(policy).flatMap((name) => byNamespace.get(name) ?? []);
  const unmet = all.flatMap((policy) =>
    locateRemarks(policy.manifest, [
      ...lintRequiredSettings(policy, neighbours.of(policy)),
      ...[...lintStillRejected(policy, policiesInNamespacesOf(policy), context)].flat(),
      ...lintMisspeltCandidates(policy, accounts),
      ...lintAccountsAsUsers(policy, (name) => knownAccounts.filter((each) => each.endsWith(`/${name}`))),
    ]),
  );
  return [...conflicts, ...combined, ...unmet];
}

/** Loads the policies and Namespaces of files into a store, for commands that work without a cluster. */
export function loadPoliciesFromFiles(files: readonly SourceFile[], ownNamespace: string): LoadedPolicies {
  const { findings, policies, namespaces } = readFiles(files, ownNamespace);
  const store = new PolicyStore(ownNamespace);
  for (const [name, labels] of namespaces) store.putNamespace(name, labels);
  for (const policy of policies.values()) store.put(policy);
  const withSelector = [...policies.values()].filter(({ spec }) => spec.match?.namespaceSelector);
  // A cluster may still have a policy without a scope, so an export with one can be used.
  const errors = sortByPlace(findings, files).filter(
    ({ severity, rule }) => severity === 'error' && rule !== 'MissingScope',
  );
  return { store, byLabels: withSelector.map(({ ref }) => ref), errors };
}

/** Reports the policy with which a namespace exceeds a quota. Which policies a cluster turns off depends on their age. */
function lintQuotas(ofNamespace: readonly PolicyFromFile[]): readonly LintFinding[] {
  let total = noQuotaUsage;
  for (const { ref, spec, manifest } of ofNamespace) {
    total = combineQuotaUsage(total, quotaUsageOf(spec));
    const limit = ref.kind === 'LockPolicy' ? exceededQuota(total) : null;
    if (limit === null) continue;
    const message = `some LockPolicies of \`${ref.namespace}\` would have no effect: ${limit}`;
    const suggestion = 'merge or shorten them, or move some into ClusterLockPolicies';
    return locateRemarks(manifest, [{ rule: 'OverLimit', path: ['spec'], message, suggestion }]);
  }
  return [];
}

/** Puts the policy's name before a remark, because a line number says little in an export of all of a cluster's policies. */
function withName({ ref }: PolicyFromFile, remark: LintRemark): LintRemark {
  return { ...remark, message: `${describePolicy(ref)}: ${remark.message}` };
}

function sortByPlace(findings: readonly LintFinding[], files: readonly SourceFile[]): readonly LintFinding[] {
  const order = new Map(files.map(({ name }, index) => [name, index]));
  const indexOf = ({ file }: LintFinding): number => order.get(file) ?? 0;
  return findings.toSorted((a, b) => indexOf(a) - indexOf(b) || a.line - b.line || a.column - b.column);
}

const noPolicy = {
  rule: 'NoPolicy',
  message: 'there is no policy in this file',
  suggestion: 'leave the file out, or put a LockPolicy or ClusterLockPolicy into it',
} as const;

function emptyContents(): Contents {
  return { findings: [], policies: new Map(), namespaces: new Map(), accounts: new Set(), count: 0 };
}

function readFiles(files: readonly SourceFile[], ownNamespace: string): Contents {
  const contents = emptyContents();
  for (const file of files) {
    const read = readManifests(file);
    if ('faults' in read) {
      const suggestion = 'mend the YAML; nothing else of this file was looked at';
      for (const { message, ...place } of read.faults)
        contents.findings.push(lintFindingAt(file.name, place, { rule: 'InvalidYaml', message, suggestion }));
      continue;
    }
    for (const manifest of read.manifests) addManifest(contents, manifest, { ownNamespace });
    if (!read.manifests.some(belongsInPolicyFile))
      contents.findings.push(lintFindingAt(file.name, { line: 1, column: 1 }, noPolicy));
  }
  return contents;
}

function belongsInPolicyFile(manifest: Manifest): boolean {
  const kind = String(manifest.value['kind']);
  return isPolicy(manifest) || ['LockFence', 'Namespace', 'ServiceAccount'].includes(kind);
}

function addManifest(contents: Contents, manifest: Manifest, namespaces: LintNamespaces): void {
  if (manifest.value['kind'] === 'Namespace') addNamespace(contents, manifest);
  if (manifest.value['kind'] === 'ServiceAccount') addAccount(contents, manifest);
  if (isPolicy(manifest)) addPolicy(contents, manifest, namespaces);
}

export function addNamespace({ namespaces }: Pick<Contents, 'namespaces'>, { value }: Manifest): void {
  const name = valueAtFieldPath(value, ['metadata', 'name']);
  const labels = Object.entries(valueAtFieldPath(value, ['metadata', 'labels']) ?? {});
  const asText = Object.fromEntries(labels.map(([key, label]) => [key, String(label)]));
  if (typeof name === 'string') namespaces.set(name, { [namespaceNameLabel]: name, ...asText });
}

function addAccount({ accounts }: Contents, { value }: Manifest): void {
  accounts.add(`${textAt(value, 'metadata', 'namespace') || 'default'}/${textAt(value, 'metadata', 'name')}`);
}

function addPolicy(contents: Contents, manifest: Manifest, namespaces: LintNamespaces): void {
  const { policy, findings } = lintAlone(manifest, namespaces);
  contents.count += 1;
  contents.findings.push(...findings);
  if (policy === null) return;
  const name = describePolicy(policy.ref);
  const earlier = contents.policies.get(name);
  contents.policies.set(name, policy);
  if (earlier !== undefined)
    contents.findings.push(...locateRemarks(manifest, [duplicateRemark(name, earlier.manifest)]));
}

/** A policy with the findings that do not depend on other objects. The policy is null if it is invalid. */
interface CheckedPolicy extends LintNamespaces {
  readonly policy: PolicyFromFile | null;
  readonly findings: readonly LintFinding[];
}

/** A cache, because `lockwarden test` lints the same policies again for each suite that adds others to them. */
const checkedPolicies = new WeakMap<Manifest, CheckedPolicy>();

function lintAlone(manifest: Manifest, namespaces: LintNamespaces): CheckedPolicy {
  const { ownNamespace, defaultNamespace } = namespaces;
  const known = checkedPolicies.get(manifest);
  if (known?.ownNamespace === ownNamespace && known.defaultNamespace === defaultNamespace) return known;
  const { policy, remarks } = readPolicy(manifest, defaultNamespace);
  const all = [remarks, ...(policy === null ? [] : remarksOn(policy, ownNamespace))];
  const checked = { ...namespaces, policy, findings: all.flatMap((each) => locateRemarks(manifest, each)) };
  checkedPolicies.set(manifest, checked);
  return checked;
}

function* remarksOn(policy: PolicyFromFile, ownNamespace: string): Generator<Iterable<LintRemark>> {
  const { value } = policy.manifest;
  yield lintInvalidExport(value);
  // Without its blank or unknown fields a `match` may seem empty, and those have their own errors.
  if (slipsIn(value, checkedPolicyKinds[policy.ref.kind]).length === 0)
    yield [...lintEmptyMatch(policy), ...lintMissingScope(policy)];
  yield lintRegularExpressions(policy);
  yield* lintSinglePolicy(policy, ownNamespace);
}
