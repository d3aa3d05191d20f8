/**
 * Finds out which objects a kustomization includes, and which of them it may change. It renders nothing: that needs kubectl and perhaps the
 * network, and an offline test needs neither.
 * SOURCE: https://kubectl.docs.kubernetes.io/references/kustomize/kustomization/
 */
import { existsSync, realpathSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { asText, isObject, textAt, listAt } from '../../general/json.ts';
import { requireNoPipe } from '../../text/input/files.ts';
import {
  readManifests,
  valueAtFieldPath,
  type Manifest,
  type SourceFile,
} from '../../text/input/manifests.ts';
import { readYaml } from '../../text/input/yaml.ts';
import type { RunFiles } from './run-files.ts';

export const kustomizationNames = ['kustomization.yaml', 'kustomization.yml', 'Kustomization'];

/** An object that a kustomization includes, as it is in its file. */
export interface KustomizedObject extends Manifest {
  /** Whether a test could have another result after rendering. */
  readonly isChanged: boolean;
  /** Whether its name has got a prefix or suffix, which the targets of later patches may include. */
  readonly isRenamed: boolean;
}

interface Context {
  readonly run: RunFiles;
  readonly folder: string;
  /** The labels by which the policies select namespaces. */
  readonly labelKeys: readonly string[];
}

export function nearestKustomization(folder: string): string | undefined {
  return (
    kustomizationIn(folder) ??
    (dirname(folder) === folder ? undefined : nearestKustomization(dirname(folder)))
  );
}

function kustomizationIn(folder: string): string | undefined {
  return kustomizationNames.map((name) => join(folder, name)).find((file) => existsSync(file));
}

/** Lists the objects that the kustomization file `root` includes, at any depth. Leaves out what is remote or cannot be read. */
export function objectsOfKustomization(
  root: string,
  labelKeys: readonly string[],
  run: RunFiles,
): readonly KustomizedObject[] {
  function build(
    file: string,
    given: readonly KustomizedObject[],
    parents: readonly string[],
  ): readonly KustomizedObject[] {
    const real = realpathSync(file);
    if (parents.includes(real)) return given;
    const folder = dirname(file);
    const [kustomization] = run.once(documentsIn, fileAt(file, run).text);
    let objects = given;
    for (const field of ['resources', 'bases', 'components'])
      for (const entry of listAt(kustomization, field)) {
        const path = resolve(folder, asText(entry));
        const inner = kustomizationIn(path);
        if (inner === undefined) objects = [...objects, ...objectsIn(fileAt(path, run))];
        else if (field === 'components') objects = build(inner, objects, [...parents, real]);
        else objects = [...objects, ...build(inner, [], [...parents, real])];
      }
    const changes = changesOf(kustomization, { run, folder, labelKeys });
    const renames = textAt(kustomization, 'namePrefix') + textAt(kustomization, 'nameSuffix') !== '';
    return objects.map((object) => ({
      ...object,
      isChanged: object.isChanged || changes.some((affects) => affects(object)),
      isRenamed: object.isRenamed || renames,
    }));
  }
  return build(root, [], []);
}

/** Tells whether one step of a kustomization may change an object. */
type Change = (object: KustomizedObject) => boolean;

function changesOf(kustomization: unknown, context: Context): readonly Change[] {
  const all = (field: string): readonly unknown[] => listAt(kustomization, field);
  const merges = all('patchesStrategicMerge').map((entry) => ({ patch: inlineOrFile(entry, context) }));
  return [
    namespaceChange(textAt(kustomization, 'namespace')),
    labelChange([all('labels'), valueAtFieldPath(kustomization, ['commonLabels'])], context),
    ...[...all('patches'), ...all('patchesJson6902'), ...merges].flatMap((each) =>
      patchChanges(each, context),
    ),
    ...all('replacements').flatMap((each) => replacementChanges(each, context)),
    ...all('transformers').flatMap((each) => transformerChanges(each, context)),
  ];
}

/**
 * The change that a kustomization's `namespace` makes: it moves the objects that name another one. A policy without a namespace is meant
 * for any, so it is tested as it is.
 */
function namespaceChange(namespace: string): Change {
  return (object) => {
    if (namespace === '' || object.value['kind'] === 'ClusterLockPolicy') return false;
    return !['', namespace].includes(
      textAt(object.value, 'metadata', isNamespace(object) ? 'name' : 'namespace'),
    );
  };
}

function labelChange(source: unknown, { labelKeys }: Context): Change {
  // In the path of a JSON patch, `~1` stands for a slash.
  const text = JSON.stringify(source).replaceAll('~1', '/');
  return (object) => isNamespace(object) && labelKeys.some((key) => text.includes(`${key}"`));
}

function patchChanges(entry: unknown, context: Context): readonly Change[] {
  const text = textAt(entry, 'patch') || inlineOrFile(textAt(entry, 'path') || entry, context);
  return documentsIn(text)
    .flat()
    .map((patch) => {
      const own = { kind: textAt(patch, 'kind'), name: textAt(patch, 'metadata', 'name') };
      const target = valueAtFieldPath(entry, ['target']) ?? own;
      const changesLabel = labelChange(patch, context);
      return (object) =>
        maySelect(target, object) && (!changesOnlyLabelsOrAnnotations(patch) || changesLabel(object));
    });
}

/** Whether a merge patch, or one operation of a JSON patch, concerns only annotations and single labels. */
function changesOnlyLabelsOrAnnotations(patch: unknown): boolean {
  if (!isObject(patch)) return false;
  if ('op' in patch) return /^\/metadata\/(?:annotations|labels\/)/.test(textAt(patch, 'path'));
  return Object.keys(patch).every((key) => ['apiVersion', 'kind', 'metadata'].includes(key));
}

function replacementChanges(entry: unknown, context: Context): readonly Change[] {
  const path = textAt(entry, 'path');
  return (path === '' ? [entry] : documentsIn(inlineOrFile(path, context)).flat())
    .flatMap((replacement) => listAt(replacement, 'targets'))
    .map((target) => (object) => maySelect(valueAtFieldPath(target, ['select']), object));
}

/** The changes that one entry of `transformers` may make. An unknown transformer may change anything. */
function transformerChanges(entry: unknown, context: Context): readonly Change[] {
  const [first = {}, ...others] = documentsIn(inlineOrFile(entry, context));
  return [first, ...others].flatMap((transformer) => {
    const kind = textAt(transformer, 'kind');
    if (kind === 'PatchTransformer') return patchChanges(transformer, context);
    if (kind === 'LabelTransformer') return labelChange(transformer, context);
    return () => !/^(?:Annotations|ImageTag|ReplicaCount|Prefix|Suffix|PrefixSuffix)Transformer$/.test(kind);
  });
}

/**
 * Whether the target of a patch or replacement may select the object. Its selectors and namespace are taken to match, because earlier steps
 * may have set what they ask for.
 */
function maySelect(target: unknown, { value, isRenamed }: KustomizedObject): boolean {
  return (
    mayMatch(textAt(target, 'kind'), textAt(value, 'kind')) &&
    mayMatch(textAt(target, 'group'), textAt(value, 'apiVersion').split('/').at(-2) ?? '') &&
    (isRenamed || mayMatch(textAt(target, 'name'), textAt(value, 'metadata', 'name')))
  );
}

function mayMatch(pattern: string, text: string): boolean {
  try {
    return pattern === '' || new RegExp(`^(?:${pattern})$`).test(text);
  } catch {
    // kustomize uses Go's regular expressions, which have forms that JavaScript lacks. Such a pattern may match anything.
    return true;
  }
}

export function isNamespace({ value }: Manifest): boolean {
  return value['kind'] === 'Namespace';
}

function objectsIn(file: SourceFile): readonly KustomizedObject[] {
  const read = readManifests(file);
  return 'faults' in read
    ? []
    : read.manifests.map((each) => ({ ...each, isChanged: false, isRenamed: false }));
}

function inlineOrFile(entry: unknown, { run, folder }: Context): string {
  return fileAt(resolve(folder, asText(entry)), run).text || asText(entry);
}

/** The file of this name, without any text if it cannot be read. */
function fileAt(name: string, run: RunFiles): SourceFile {
  try {
    requireNoPipe(name);
    return run.file(name);
  } catch {
    return { name, text: '' };
  }
}

function documentsIn(text: string): readonly unknown[] {
  const yaml = readYaml(text, 'kubectl');
  return 'faults' in yaml ? [] : yaml.documents.map(({ value }) => value);
}
