/** Reads policies from manifests, and reports what the API server or lockwarden would reject. */
import { quoteValue, valueAtFieldPath, type Manifest } from '../../text/input/manifests.ts';
import type { FieldPath } from '../../text/input/yaml.ts';
import { apiGroup, apiVersion } from '../../policy/api.ts';
import { withoutNulls } from '../../policy/applied-slips.ts';
import { parsePolicy } from '../../policy/policy.ts';
import type { PolicyRef } from '../../policy/policy-ref.ts';
import { lintFields } from '../../features/lint/fields.ts';
import { spellingAdvice, type LintRemark } from '../../features/lint/finding.ts';
import { isValidName } from '../../policy/names.ts';
import type { PolicyFromFile } from '../../features/lint/conflicts.ts';

const kinds = ['LockPolicy', 'ClusterLockPolicy'];

/** Whether a manifest is meant as a policy, even if its kind is misspelled. */
export function isPolicy({ value: { apiVersion: version, kind } }: Manifest): boolean {
  if (kind === 'LockTest' || kind === 'LockFence') return false;
  return isKind(kind) || (typeof version === 'string' && version.startsWith(`${apiGroup}/`));
}

/**
 * Parses a policy, and lints its fields. The policy is null if it is invalid. A LockPolicy without a namespace gets `defaultNamespace`, as
 * with kubectl.
 */
export function readPolicy(
  manifest: Manifest,
  defaultNamespace = 'default',
): { readonly policy: PolicyFromFile | null; readonly remarks: Iterable<LintRemark> } {
  const ref = refOf(manifest.value, defaultNamespace);
  if ('rule' in ref) return { policy: null, remarks: [ref] };
  const parsed = parsePolicy({ ref, generation: 1, spec: withoutNulls(manifest.value['spec']) });
  const remarks = lintFields(manifest, ref.kind, parsed.ok ? [] : parsed.faults);
  return { policy: parsed.ok ? { ...parsed.policy, manifest } : null, remarks };
}

function isKind(kind: unknown): kind is PolicyRef['kind'] {
  return typeof kind === 'string' && kinds.includes(kind);
}

function refOf(value: Manifest['value'], defaultNamespace: string): PolicyRef | LintRemark {
  const { apiVersion: version, kind, spec } = value;
  const name = valueAtFieldPath(value, ['metadata', 'name']);
  const namespace = valueAtFieldPath(value, ['metadata', 'namespace']) ?? '';
  if (!isKind(kind)) {
    const message =
      kind === undefined ? 'the policy has no `kind`' : `${quoteValue(kind)} is no kind of policy`;
    return invalid(
      ['kind'],
      message,
      spellingAdvice(kind, kinds) ?? 'it is `LockPolicy` or `ClusterLockPolicy`',
    );
  }
  if (version !== apiVersion)
    return invalid(
      ['apiVersion'],
      version === undefined
        ? `the \`apiVersion\` of a ${kind} is missing`
        : `${quoteValue(version)} is not the version of a ${kind}`,
      `it is \`${apiVersion}\``,
    );
  if (typeof name !== 'string' || !isValidName(name, 'lock')) {
    const message =
      name === undefined ? 'the policy has no name' : `${quoteValue(name)} is no name of an object`;
    return invalid(['metadata', 'name'], message, 'give one of lower case letters, digits, `-` and `.`');
  }
  if (spec === undefined || spec === null)
    return invalid(['spec'], 'the policy has no `spec`', 'give one, if only `spec: {}`');
  if (kind === 'ClusterLockPolicy') return { kind, name, namespace: '' };
  if (namespace === '') return { kind, name, namespace: defaultNamespace };
  if (typeof namespace === 'string' && isValidName(namespace, 'namespace')) return { kind, name, namespace };
  return invalid(
    ['metadata', 'namespace'],
    `${quoteValue(namespace)} is no name of a namespace`,
    'give one of at most 63 lower case letters, digits and `-`',
  );
}

function invalid(path: FieldPath, message: string, suggestion: string): LintRemark {
  return { rule: 'InvalidObject', path, message, suggestion };
}
