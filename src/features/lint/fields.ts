/** Lints a policy manifest for fields and values that the API server or lockwarden would reject. */
import { quoteValue, valueAtFieldPath, type Manifest } from '../../text/input/manifests.ts';
import { unknownFields } from '../../text/input/unknown-fields.ts';
import type { FieldPath } from '../../text/input/yaml.ts';
import type { JsonSchema } from '../../text/input/json-schema.ts';
import { policyDurationPattern } from '../../policy/duration.ts';
import { adviceOnPolicyField, policySchemas, schemaAt } from '../../policy/field-advice.ts';
import { formatFieldPath, type PolicyValidationError } from '../../policy/policy.ts';
import { labelKeyRegex, labelValueRegex } from '../../policy/selector.ts';
import { checkedPolicyKinds, firstSlipsIn, type CheckedKind } from '../../policy/slips.ts';
import { spellingAdvice, quotedList, type LintRemark } from './finding.ts';

type Kind = keyof typeof policySchemas;

/**
 * Lints a manifest's metadata, its unknown and blank fields, its duplicate entries and its invalid values.
 * @param faults what `parsePolicy` has found
 */
export function* lintFields(
  { value }: Manifest,
  kind: Kind,
  faults: readonly PolicyValidationError[],
): Generator<LintRemark> {
  yield* metadataRemarks(value, kind);
  for (const { path } of unknownFields(value, policySchemas[kind])) yield unknownField(path, kind);
  for (const { path } of firstSlipsIn(value, checkedPolicyKinds[kind], ({ isUnknown }) => !isUnknown))
    yield blankField(path, checkedPolicyKinds[kind]);
  yield* duplicates(value, policySchemas[kind], []);
  for (const fault of faults) yield faultRemark(fault, value, kind);
}

/** The form of an annotation's key. The API server ignores case when it validates annotation keys. */
const annotationKey = new RegExp(labelKeyRegex, 'i');

function* metadataRemarks(value: Manifest['value'], kind: Kind): Generator<LintRemark> {
  const entriesAt = (...path: string[]): [string, unknown][] =>
    Object.entries(valueAtFieldPath(value, path) ?? {});
  for (const [field, content] of entriesAt('metadata')) {
    const type = schemaAt(policySchemas[kind], ['metadata', field])?.type;
    if (content === null || type === undefined || type === jsonSchemaTypeOf(content)) continue;
    yield {
      rule: 'InvalidValue',
      path: ['metadata', field],
      message: `\`metadata.${field}\` does not take ${quoteValue(content)}`,
      suggestion: `give a value of the type ${type}`,
    };
  }
  for (const field of ['labels', 'annotations']) {
    const keyForm = field === 'labels' ? labelKeyRegex : annotationKey;
    for (const [key, text] of entriesAt('metadata', field)) {
      const isText = text === null || typeof text === 'string';
      const isValid = isText && (field === 'annotations' || labelValueRegex.test(text ?? ''));
      if (isValid && keyForm.test(key)) continue;
      yield {
        rule: 'InvalidValue',
        path: ['metadata', field, key],
        message: `\`metadata.${field}\` does not take ${quoteValue(isValid ? key : text)}`,
        suggestion: isText
          ? 'keys and labels have at most 63 letters, digits, `-`, `_` and `.`, and begin and end with a letter or digit'
          : 'put it in quotes; without them it is no text',
      };
    }
  }
}

function jsonSchemaTypeOf(value: unknown): string {
  if (Array.isArray(value)) return 'array';
  return Number.isInteger(value) ? 'integer' : typeof value;
}

/** The fields with which people try to select locks by label, which policies cannot do. */
const labelSelection = /^((lock|object|label)?selector|(match)?labels|matchexpressions)$/i;

function unknownField(path: FieldPath, kind: Kind): LintRemark {
  const name = String(path.at(-1));
  const parent = path.slice(0, -1);
  const where = parent.length === 0 ? 'a policy' : `\`${formatFieldPath(parent)}\``;
  if (labelSelection.test(name) && /^spec(\.match)?$/.test(formatFieldPath(parent))) {
    return {
      rule: 'LabelSelection',
      path,
      message: `locks cannot be selected by labels: clients renew with PUT of objects of their own, which drops labels, and the policy would stop matching the lock`,
      suggestion: 'select locks by `names`, and namespaces by the `namespaceSelector` of a ClusterLockPolicy',
    };
  }
  return {
    rule: 'UnknownField',
    path,
    message: `${where} has no field \`${name}\``,
    suggestion: adviceOnPolicyField(path, kind),
  };
}

export function blankField(path: FieldPath, kind: CheckedKind): LintRemark {
  const message = `\`${formatFieldPath(path)}\` has no value`;
  return { rule: 'BlankField', path, message, suggestion: kind.adviceOnBlank(path) };
}

/** Finds duplicates in lists that the API server treats as sets or keyed maps. */
function* duplicates(value: unknown, schema: JsonSchema, path: FieldPath): Generator<LintRemark> {
  if (typeof value !== 'object' || value === null) return;
  if (Array.isArray(value)) yield* duplicateEntries(value, schema, path);
  for (const [name, child] of Object.entries(value) as [string, unknown][]) {
    const step = Array.isArray(value) ? Number(name) : name;
    const inner = schemaAt(schema, [step]);
    if (inner !== undefined) yield* duplicates(child, inner, [...path, step]);
  }
}

function* duplicateEntries(
  list: readonly unknown[],
  schema: JsonSchema,
  path: FieldPath,
): Generator<LintRemark> {
  const [key] = (schema['x-kubernetes-list-map-keys'] ?? []) as readonly string[];
  if (key === undefined && schema['x-kubernetes-list-type'] !== 'set') return;
  const seen = new Set<unknown>();
  for (const index of list.keys()) {
    const at = key === undefined ? [index] : [index, key];
    const id = valueAtFieldPath(list, at);
    if (typeof id === 'string' && seen.has(id)) {
      yield {
        rule: 'DuplicateEntry',
        path: [...path, ...at],
        message: `\`${id}\` stands twice in \`${formatFieldPath(path)}\`, and the API server takes each once`,
        suggestion: 'remove one of the two',
      };
    }
    seen.add(id);
  }
}

function faultRemark(
  { path, field, why, isMisformed }: PolicyValidationError,
  value: Manifest['value'],
  kind: Kind,
): LintRemark {
  const found = valueAtFieldPath(value, path);
  const { enum: values, pattern } = schemaAt(policySchemas[kind], path) ?? {};
  const remark = { rule: 'InvalidValue', path, suggestion: descriptionAt(path, kind) } as const;
  if (found === undefined) return { ...remark, message: `\`${field}\` is missing` };
  const message = `\`${field}\` does not take ${quoteValue(found)}`;
  if (values !== undefined) return { ...remark, message, suggestion: oneOf(found, values) };
  const isNoDuration =
    pattern === policyDurationPattern && (isMisformed === true || typeof found !== 'string');
  if (isNoDuration) return { ...remark, message, suggestion: why };
  if (isMisformed) return { ...remark, message };
  return { ...remark, message: `\`${field}\`: ${why.charAt(0).toLowerCase()}${why.slice(1)}` };
}

function oneOf(found: unknown, values: readonly string[]): string {
  const completions = typeof found === 'string' ? values.filter((each) => each.startsWith(found)) : [];
  return (
    spellingAdvice(found, values) ?? `it takes ${quotedList(completions.length > 0 ? completions : values)}`
  );
}

/** The schema's description of a field, or else of the nearest parent that has one; `spec` always does. */
function descriptionAt(path: FieldPath, kind: Kind): string {
  const description = schemaAt(policySchemas[kind], path)?.description;
  if (description === undefined) return descriptionAt(path.slice(0, -1), kind);
  return `${formatFieldPath(path)}: ${description}`;
}
