/** Compares the files that a suite reads with what their kustomizations would apply. */
import { dirname, relative, sep } from 'node:path';
import { textAt } from '../../general/json.ts';
import { isPolicy } from '../../inspect/policy-files/read-policy.ts';
import { quoteValue, type Manifest } from '../../text/input/manifests.ts';
import { quoteForShell } from '../../text/print/shell.ts';
import { isNamespace, nearestKustomization, objectsOfKustomization } from './kustomization.ts';
import type { RunFiles } from './run-files.ts';

interface SuiteSources {
  readonly run: RunFiles;
  /** The objects in the suite's files. */
  readonly manifests: readonly Manifest[];
  /** The kustomizations in the folders that the suite names. */
  readonly named: ReadonlySet<string>;
  /** The labels by which its policies select namespaces. */
  readonly labelKeys: readonly string[];
}

interface Differences {
  readonly errors: string[];
  readonly warnings: string[];
  /** The kustomizations that were looked at. */
  readonly files: readonly string[];
}

export function isPolicyOrFence(manifest: Manifest): boolean {
  return isPolicy(manifest) || manifest.value['kind'] === 'LockFence';
}

/**
 * Finds where kustomize would apply something other than what the suite reads. Only the kustomizations in the named folders, and the
 * nearest one at or above each file, count, so a base can be tested without its overlays.
 */
export function differencesFromRendered({ run, manifests, named, labelKeys }: SuiteSources): Differences {
  const read = new Set(manifests.map(({ file }) => file));
  const files = [
    ...new Set([
      ...named,
      ...[...read].flatMap((file) => run.once(nearestKustomization, dirname(file)) ?? []),
    ]),
  ];
  const found: Differences = { errors: [], warnings: [], files };
  const included = new Set<string>();
  for (const file of files) {
    const objects = objectsOfKustomization(file, labelKeys, run)
      .filter((each) => isPolicyOrFence(each) || (isNamespace(each) && labelKeys.length > 0))
      .filter((each) => named.has(file) || read.has(each.file));
    for (const each of objects) included.add(each.file);
    const changed = objects.find(({ isChanged }) => isChanged);
    const unread = objects.find((each) => !read.has(each.file));
    if (changed !== undefined) found.errors.push(withRenderAdvice(file, `may change ${describe(changed)}`));
    else if (unread !== undefined)
      found.warnings.push(
        withRenderAdvice(file, `also applies ${describe(unread)}, which the suite does not read`),
      );
  }
  for (const each of manifests.filter((each) => isPolicyOrFence(each) && !included.has(each.file))) {
    const owner = [...named].find((file) => each.file.startsWith(dirname(file) + sep));
    if (owner !== undefined)
      found.warnings.push(
        withRenderAdvice(owner, `does not list the file of ${describe(each)} as a resource`),
      );
  }
  return found;
}

/** Describes a problem of a kustomization, and advises testing its rendered output instead. */
export function withRenderAdvice(kustomization: string, problem: string): string {
  const near = relative('.', dirname(kustomization)) || '.';
  const folder = /^(?:\.\.|-)/.test(near) ? dirname(kustomization) : near;
  return `the kustomization in \`${folder}\` ${problem}; save the output of \`kubectl kustomize ${quoteForShell(folder)}\`, and name that file in \`policies\` instead`;
}

function describe({ value }: Manifest): string {
  return `the ${textAt(value, 'kind')} ${quoteValue(textAt(value, 'metadata', 'name'))}`;
}
