/** Writes the kustomization that combines the shipped manifests with a user's choices. */
import { mkdtempDisposable, realpath, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import type { Deployment } from '../../kube-client/objects.ts';
import { packageFilePath } from '../../runtime/version.ts';

/** An operation of a JSON patch on each object of a kind. */
export interface Patch {
  readonly kind: string;
  readonly op: 'add' | 'replace';
  readonly path: string;
  readonly value: unknown;
}

/** The user's choices that kustomize applies to the base manifests. */
export interface Overlay {
  /** The folders of the components, relative to manifests/components. */
  readonly components: readonly string[];
  readonly namespace?: string | undefined;
  readonly patches?: readonly Patch[];
  /** A strategic merge patch for the Deployment. */
  readonly deployment?: Deployment;
}

/** Calls `build` with a temporary folder that holds the kustomization. */
export async function withKustomization(
  { components, namespace, patches = [], deployment }: Overlay,
  build: (folder: string) => Promise<string> | string,
): Promise<string> {
  const manifests = await realpath(packageFilePath('manifests'));
  await using temporary = await mkdtempDisposable(join(tmpdir(), 'lockwarden-'));
  const folder = await realpath(temporary.path);
  // kustomize takes no absolute paths.
  const path = (part: string): string => relative(folder, join(manifests, part));
  const patchOf = (kind: string, patch: unknown): object => ({
    target: { kind },
    patch: JSON.stringify(patch),
  });
  const kustomization = {
    apiVersion: 'kustomize.config.k8s.io/v1beta1',
    kind: 'Kustomization',
    sortOptions: { order: 'fifo' },
    resources: [path('base')],
    components: components.map((each) => path(`components/${each}`)),
    patches: [
      ...patches.map(({ kind, ...operation }) => patchOf(kind, [operation])),
      ...(deployment === undefined ? [] : [patchOf('Deployment', deployment)]),
    ],
    ...(namespace !== undefined && { namespace, transformers: [path('transformers/certificate-names')] }),
  };
  await writeFile(join(folder, 'kustomization.yaml'), JSON.stringify(kustomization));
  return await build(folder);
}
