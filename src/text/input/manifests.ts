/** Kubernetes objects in files, as kubectl reads them. */
import { describeFirstLookalikeSpace } from './odd-spaces.ts';
import {
  readYaml,
  type YamlErrorAtPosition,
  type YamlFieldPath,
  type LineAndColumn,
  type YamlDocument,
} from './yaml.ts';
import { asText, isObject, stringFieldsOf, asUnchecked } from '../../core/locks/json.ts';

export interface SourceFile {
  readonly name: string;
  readonly text: string;
}

/** A Kubernetes object in a file. */
export interface Manifest {
  readonly file: string;
  readonly value: Readonly<Record<string, unknown>>;
  readonly placeOf: (path: YamlFieldPath) => LineAndColumn;
}

type ListFields = Record<'apiVersion' | 'kind' | 'items', unknown>;

/** The objects of a file, with Lists flattened. */
export function readManifests(
  file: SourceFile,
): { manifests: Manifest[] } | { faults: readonly YamlErrorAtPosition[] } {
  const yaml = readYaml(file.text, 'kubectl');
  if ('faults' in yaml) return yaml;
  const manifests = yaml.documents.flatMap((document) => objectsOf(file.name, document));
  const faults = manifests.filter(isMisspelledNamespace).map(({ value, placeOf }) => ({
    ...placeOf(['kind']),
    message: `there is no kind ${quoteValueForMessage(asUnchecked<ListFields>(value).kind)}; did you mean \`Namespace\`?`,
  }));
  return faults.length > 0 ? { faults } : { manifests };
}

/**
 * Whether an object is a Namespace with a misspelled `kind`. Skipping it would lose labels by which policies select.
 * Apart from Node, no other kind of the core group begins with N.
 */
function isMisspelledNamespace({ value }: Manifest): boolean {
  const { apiVersion, kind } = stringFieldsOf(value, ['apiVersion', 'kind']);
  return apiVersion === 'v1' && !/^Namespace(?:List)?$/.test(kind) && /^n(?!ode)/i.test(kind);
}

/** The object of a document, or the items of a List. Items inherit a missing `apiVersion` and `kind` from a typed List. */
function objectsOf(file: string, { value, placeOf }: YamlDocument): readonly Manifest[] {
  if (!isObject(value)) return [];
  const { apiVersion, kind, items } = asUnchecked<ListFields>(value);
  const [, itemKind = ''] = /^(.*)List$/.exec(asText(kind)) ?? [];
  // kubectl takes anything with `items` for a list, whatever its kind.
  if (!Array.isArray(items) || 'spec' in value) return [{ file, value, placeOf }];
  const shared = itemKind === '' ? {} : { apiVersion, kind: itemKind };
  return (items as readonly unknown[]).flatMap((item, index) =>
    objectsOf(file, {
      value: isObject(item) ? { ...shared, ...item } : item,
      placeOf: (path) => placeOf(['items', index, ...path]),
    }),
  );
}

/** The value at a path; undefined if there is none. */
export function valueAtFieldPath(value: unknown, path: YamlFieldPath): unknown {
  let current = value;
  for (const key of path)
    current = typeof current === 'object' && current !== null ? Reflect.get(current, key) : undefined;
  return current;
}

/** LIMIT: a value in a message is cut to this length, which is enough to recognize it. */
const quotedLength = 64;

/** Quotes and truncates a value for a message. Names a space that the reader could not tell from an ordinary one. */
export function quoteValueForMessage(value: unknown): string {
  const text = typeof value === 'string' ? value : JSON.stringify(value ?? null);
  const space = describeFirstLookalikeSpace(text);
  const shown = `\`${text.length > quotedLength ? `${text.slice(0, quotedLength)}…` : text}\``;
  return space === null ? shown : `${shown} with ${space}`;
}
