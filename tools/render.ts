/**
 * Renders manifests with a pinned kustomize, so that the result does not depend on the installed kubectl. As a script, it writes
 * manifests/install.yaml. A test checks that the committed file is up to date.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { execa } from 'execa';
import { parse } from 'yaml';
import { withKustomization, type Overlay } from '../src/commands/install/overlay.ts';
import type { JsonObject } from '../src/general/json.ts';
import { ownVersion } from '../src/runtime/version.ts';
import { buildGoProgramIfNotCached } from './go-program.ts';

/** The checkout. */
export const root = fileURLToPath(new URL('..', import.meta.url));
const kustomize = {
  name: 'kustomize',
  moduleDir: join(root, 'tools/kustomize'),
  packagePath: 'sigs.k8s.io/kustomize/kustomize/v5',
};
const header =
  '# Installs lockwarden cluster-wide; see docs/install.md. Generated from manifests/base by `npm run render`. Do not edit.\n' +
  '# The image is a placeholder, so no pod starts. Use `lockwarden install --print`, or name your image in a kustomization.\n' +
  "# For another namespace, use manifests/base. In this file, kustomize's `namespace:` misses the stand-in, the limits and the FlowSchemas.\n";

/** The objects that `kubectl apply -k FOLDER` would apply, as YAML. The first time, kustomize is built; that takes a minute. */
export async function rendered(folder: string): Promise<string> {
  const program = await buildGoProgramIfNotCached(kustomize);
  const { stdout } = await execa(program, ['build', folder], { stripFinalNewline: false });
  return stdout;
}

/** The text of manifests/install.yaml. */
export async function renderedInstall(): Promise<string> {
  return header + (await rendered(join(root, 'manifests/base')));
}

/** The YAML of the base with an overlay, as a user's kustomization would combine them. */
export function renderedWith(overlay: Overlay): Promise<string> {
  return withKustomization(overlay, rendered);
}

/** The objects of the base with these components. */
export async function objectsWith(
  components: readonly string[],
  namespace?: string,
): Promise<readonly JsonObject[]> {
  return objectsIn(await renderedWith({ components, ...(namespace !== undefined && { namespace }) }));
}

/** By text. Parsing the CRDs takes most of the time of a rendering, and they are the same in each. */
const parsed = new Map<string, JsonObject | null>();

/** The objects of a YAML stream. Equal documents give the same object, so do not change it. */
export function objectsIn(text: string): readonly JsonObject[] {
  return text.split(/^---\n/m).flatMap((document) => {
    if (!parsed.has(document)) parsed.set(document, parse(document) as JsonObject | null);
    const object = parsed.get(document);
    return object == null ? [] : [object];
  });
}

/** Puts the version of package.json into the other source files that name it. */
async function stampVersion(): Promise<void> {
  for (const [file, before] of [
    ['manifests/base/deployment.yaml', 'image: ghcr.io/lockwarden/lockwarden:'],
    ['manifests/base/kustomization.yaml', 'app.kubernetes.io/version: '],
    ['packages/election/package.json', '"version": "'],
  ] as const) {
    const path = join(root, file);
    const text = await readFile(path, 'utf8');
    await writeFile(path, text.replace(new RegExp(`(?<=${before})[^"@\\n]*`), ownVersion()));
  }
}

if (import.meta.main) {
  await stampVersion();
  await writeFile(join(root, 'manifests/install.yaml'), await renderedInstall());
  console.log('manifests/install.yaml');
}
