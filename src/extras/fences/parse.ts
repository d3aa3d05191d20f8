/** Parses the LockFences that users have written. Never throws: any input gives a fence or at least one validation error. */
import { isObject, textAt } from '../../general/json.ts';
import { readManifests, type Manifest, type SourceFile } from '../../text/input/manifests.ts';
import type { YamlFault, FieldFault } from '../../text/input/yaml.ts';
import { unknownFieldErrors } from '../../text/input/unknown-fields.ts';
import { isValidName } from '../../policy/names.ts';
import { apiVersion } from '../../policy/api.ts';
import { lockFenceKind, type LockFence } from './api.ts';
import { checkedFenceKind } from './slips.ts';

type ParsedFence = { readonly fence: LockFence } | { readonly faults: readonly FieldFault[] };

export interface FenceInFile {
  readonly manifest: Manifest;
  readonly parsed: ParsedFence;
}

/** Parses the LockFences of a file, also those inside Lists, and skips other objects. */
export function readFences(
  file: SourceFile,
): { readonly faults: readonly YamlFault[] } | { readonly fences: readonly FenceInFile[] } {
  const read = readManifests(file);
  return 'faults' in read ? read : { fences: fencesAmong(read.manifests) };
}

export function fencesAmong(manifests: readonly Manifest[]): readonly FenceInFile[] {
  const fences = manifests.filter(({ value }) => value['kind'] === lockFenceKind.kind);
  return fences.map((manifest) => ({ manifest, parsed: parseFence(manifest.value) }));
}

export function parseFence(value: unknown): ParsedFence {
  const name = textAt(value, 'metadata', 'name');
  const namespace = textAt(value, 'metadata', 'namespace');
  const faults: FieldFault[] = [...unknownFieldErrors(value, checkedFenceKind.schema)];
  if (textAt(value, 'apiVersion') !== apiVersion)
    faults.push({ path: ['apiVersion'], message: `the version must be \`${apiVersion}\`` });
  // The name is as restricted as a namespace's, because both become part of the names of the admission policy and its bindings.
  if (!isValidName(name, 'namespace')) {
    const message = 'the name must be 1 to 63 lower-case letters, digits and `-`';
    faults.push({ path: ['metadata', 'name'], message });
  }
  if (!isValidName(namespace, 'namespace')) {
    const message = 'the namespace must be given: the lock and its candidates are looked for there';
    faults.push({ path: ['metadata', 'namespace'], message });
  }
  const parsed = lockFenceKind.spec.safeParse(isObject(value) ? value['spec'] : undefined);
  if (parsed.success && faults.length === 0) return { fence: { ...parsed.data, name, namespace } };
  for (const { path, message } of parsed.error?.issues ?? [])
    faults.push({ path: ['spec', ...path], message: message.charAt(0).toLowerCase() + message.slice(1) });
  return { faults };
}
