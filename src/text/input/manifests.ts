/** Reads the Kubernetes objects in YAML and JSON files in the same way as kubectl. */
import { describeOddSpace } from './odd-spaces.ts';
import { readYaml, type YamlFault, type FieldPath, type LineAndColumn, type YamlDocument } from './yaml.ts';
import { asText, isObject, stringFieldsOf, asUnchecked } from '../../general/json.ts';

export interface SourceFile {
  readonly name: string;
  readonly text: string;
}

/** One Kubernetes object in a file. `placeOf` gives the position of a field. */
export interface Manifest {
  readonly file: string;
  readonly value: Readonly<Record<string, unknown>>;
  readonly placeOf: (path: FieldPath) => LineAndColumn;
}

type ListFields = Record<'apiVersion' | 'kind' | 'items', unknown>;

type FileContents = { readonly manifests: readonly Manifest[] } | { readonly faults: readonly YamlFault[] };

/** What each file has. Several checks ask about the same file, and parsing it takes longer than they do. */
const parsedFiles = new WeakMap<SourceFile, FileContents>();

/** Reads the objects in a file, or returns its errors. Each List is replaced by its items. */
export function readManifests(file: SourceFile): FileContents {
  return parsedFiles.getOrInsertComputed(file, () => parseManifests(file));
}

function parseManifests(file: SourceFile): FileContents {
  const yaml = readYaml(file.text, 'kubectl');
  if ('faults' in yaml) return yaml;
  const manifests = yaml.documents.flatMap((document) => objectsOf(file.name, document));
  const faults = manifests.filter(isMisspelledNamespace).map(({ value, placeOf }) => ({
    ...placeOf(['kind']),
    message: `there is no kind ${quoteValue(asUnchecked<ListFields>(value).kind)}; did you mean \`Namespace\`?`,
  }));
  return faults.length > 0 ? { faults } : { manifests };
}

/** The objects in the files. It skips files that are not valid YAML. */
export function manifestsIn(files: readonly SourceFile[]): readonly Manifest[] {
  return files.map(readManifests).flatMap((read) => ('manifests' in read ? read.manifests : []));
}

/**
 * Whether an object's kind looks like a typo of `Namespace`. Silently skipping such an object would lose the labels by which policies
 * select namespaces. Apart from Node, no other kind of the core group begins with N.
 */
function isMisspelledNamespace({ value }: Manifest): boolean {
  const { apiVersion, kind } = stringFieldsOf(value, ['apiVersion', 'kind']);
  return apiVersion === 'v1' && !/^Namespace(?:List)?$/.test(kind) && /^n(?!ode)/i.test(kind);
}

/** The object in a document, or the items of a list. Items inherit a missing `apiVersion` and `kind` from a list like NamespaceList. */
function objectsOf(file: string, { value, placeOf }: YamlDocument): readonly Manifest[] {
  if (!isObject(value)) return [];
  const { apiVersion, kind, items } = asUnchecked<ListFields>(value);
  const [, itemKind = ''] = /^(.*)List$/.exec(asText(kind)) ?? [];
  // An object with `items` and no `spec` is a list whatever its `kind`, which kubectl ignores too.
  if (!Array.isArray(items) || 'spec' in value) return [{ file, value, placeOf }];
  const shared = itemKind === '' ? {} : { apiVersion, kind: itemKind };
  return (items as readonly unknown[]).flatMap((item, index) =>
    objectsOf(file, {
      value: isObject(item) ? { ...shared, ...item } : item,
      placeOf: (path) => placeOf(['items', index, ...path]),
    }),
  );
}

/** The value at a path of keys and indexes. Undefined if the path does not exist. */
export function valueAtFieldPath(value: unknown, path: FieldPath): unknown {
  let current = value;
  for (const key of path)
    current = typeof current === 'object' && current !== null ? Reflect.get(current, key) : undefined;
  return current;
}

/** LIMIT: enough to recognise a value. */
const quotedLength = 64;

/** Quotes a value for an error message. It truncates a long one, and points out a Unicode space that looks like an ordinary one. */
export function quoteValue(value: unknown): string {
  const text = typeof value === 'string' ? value : JSON.stringify(value ?? null);
  const space = describeOddSpace(text);
  const shown = `\`${text.length > quotedLength ? `${text.slice(0, quotedLength)}…` : text}\``;
  return space === null ? shown : `${shown} with ${space}`;
}
