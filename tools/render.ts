/**
 * Renders manifests with a pinned kustomize, so that the result does not depend on the installed kubectl. As a script, it writes
 * manifests/install.yaml. A test checks that the committed file is up to date.
 */
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, realpath, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { parseAllDocuments, stringify } from 'yaml';
import type { JsonObject } from '../src/api-server/json.ts';
import { ensureGoProgram } from '../src/sandbox/go-program.ts';
import { version } from '../src/version.ts';

/** The checkout. */
export const root = fileURLToPath(new URL('..', import.meta.url));
const kustomize = {
  name: 'kustomize',
  moduleDir: join(root, 'tools/kustomize'),
  packagePath: 'sigs.k8s.io/kustomize/kustomize/v5',
};
const header =
  '# Installs lockwarden cluster-wide; see docs/install.md. Generated from manifests/base by `npm run render`. Do not edit.\n';
/** LIMIT: more than ten times the size of the CRDs, which are about 50 KB. */
const outputBytesMax = 2 ** 20;

/** The objects that `kubectl apply -k FOLDER` would apply, as YAML. The first time, kustomize is built; that takes a minute. */
export async function rendered(folder: string): Promise<string> {
  const program = await ensureGoProgram(kustomize);
  const { stdout } = await promisify(execFile)(program, ['build', folder], { maxBuffer: outputBytesMax });
  return stdout;
}

/** The text of manifests/install.yaml. */
export async function renderedInstall(): Promise<string> {
  return header + (await rendered(join(root, 'manifests/base')));
}

/** The objects of the base with these components, as a user's kustomization would combine them. */
export async function objectsWith(components: readonly string[]): Promise<readonly JsonObject[]> {
  const folder = await realpath(await mkdtemp(join(tmpdir(), 'lockwarden-')));
  try {
    const path = (part: string): string => relative(folder, join(root, 'manifests', part));
    const kustomization = {
      apiVersion: 'kustomize.config.k8s.io/v1beta1',
      kind: 'Kustomization',
      resources: [path('base')],
      components: components.map((each) => path(`components/${each}`)),
    };
    await writeFile(join(folder, 'kustomization.yaml'), stringify(kustomization));
    return objectsIn(await rendered(folder));
  } finally {
    await rm(folder, { recursive: true });
  }
}

export function objectsIn(text: string): readonly JsonObject[] {
  return parseAllDocuments(text).map((document) => document.toJS() as JsonObject);
}

/** Puts the version of package.json into the files of the base that name it. */
async function stampVersion(): Promise<void> {
  for (const [file, before] of [
    ['deployment.yaml', 'image: ghcr.io/lockwarden/lockwarden:'],
    ['kustomization.yaml', 'app.kubernetes.io/version: '],
  ] as const) {
    const path = join(root, 'manifests/base', file);
    const text = await readFile(path, 'utf8');
    await writeFile(path, text.replace(new RegExp(`(?<=${before}).*`), version()));
  }
}

if (import.meta.main) {
  await stampVersion();
  await writeFile(join(root, 'manifests/install.yaml'), await renderedInstall());
  console.log('manifests/install.yaml');
}
