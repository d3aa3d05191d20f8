/**
 * `npm run build:image`: writes the image's program files to build/image. They depend only on the checkout and the lock file, so they
 * are the same inside and outside a Docker build.
 */
import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { execaSync } from 'execa';

import type { Metafile } from 'esbuild';
import { findHome } from '../home.ts';
import { bundle, root } from './bundle.ts';
import { bundledPackages, licencesOf } from './licences.ts';

/** Relative to the checkout. */
export const programFolder = 'build/image';

/** `IMAGE`, or a tag with the package's version. */
export function imageTag(): string {
  return process.env['IMAGE'] ?? `lockwarden:${manifest().version}`;
}

/** A tag that changes with a digest of the content, so that a new build is rolled out. */
export function contentTag(digest: string): string {
  return `${manifest().version}-${digest.replace('sha256:', '').slice(0, 12)}`;
}

/** The arguments of the Dockerfile that go into the image's labels. */
export function imageArguments(): Readonly<Record<'VERSION' | 'REVISION' | 'SOURCE', string>> {
  return {
    VERSION: manifest().version,
    REVISION: revision(),
    SOURCE: process.env['SOURCE'] ?? findHome()?.url ?? '',
  };
}

/** The commit, or an empty string outside a git checkout. */
function revision(): string {
  const { failed, stdout } = execaSync('git', ['rev-parse', 'HEAD'], { cwd: root, reject: false });
  return failed ? '' : stdout;
}

/** The `--build-arg` flags for docker. Missing and empty values keep the Dockerfile's defaults. */
export function buildArguments(settings: Readonly<Record<string, string | undefined>>): readonly string[] {
  return Object.entries(settings).flatMap(([name, value]) =>
    value === undefined || value === '' ? [] : ['--build-arg', `${name}=${value}`],
  );
}

/** Writes the program into `folder`, which is emptied first. */
export async function buildProgram(folder: string): Promise<void> {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const metafile = await bundle(join(folder, 'bin'));
  await bundle(join(folder, 'bin'), { isReplicaOnly: true, name: 'replica' });
  writeFileSync(join(folder, 'THIRD_PARTY_LICENSES'), licencesOf(root, metafile));
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifest(), null, 2)}\n`);
  writeFileSync(
    join(folder, 'sbom.cdx.json'),
    `${JSON.stringify(billOfMaterials(bundledRefs(metafile)), null, 2)}\n`,
  );
  copyFileSync(join(root, 'LICENSE'), join(folder, 'LICENSE'));
  makeReadable(folder);
}

/** The program's package.json. It provides `lockwarden --version`, and marks the files as ES modules. */
export function manifest(): {
  readonly name: string;
  readonly version: string;
  readonly [key: string]: unknown;
} {
  const text = readFileSync(join(root, 'package.json'), 'utf8');
  const { name, version, license } = JSON.parse(text) as Record<'name' | 'version' | 'license', string>;
  return { name, version, license, private: true, type: 'module' };
}

/** Only the fields that are used here. SOURCE: https://cyclonedx.org/docs/1.5/json/ */
interface BillOfMaterials {
  readonly metadata: { readonly component: { name: string; readonly 'bom-ref': string } };
  components: { readonly 'bom-ref': string }[];
  dependencies: { readonly ref: string; readonly dependsOn: readonly string[] }[];
}

/**
 * npm's CycloneDX SBOM, reduced to the bundled packages. The timestamp and serial number are removed to make the build reproducible. The
 * properties are removed because they mark every package as a development dependency.
 */
function billOfMaterials(bundled: readonly string[]): BillOfMaterials {
  const args = ['sbom', '--package-lock-only', '--sbom-format', 'cyclonedx'];
  const text = execaSync('npm', args, { cwd: root }).stdout;
  const bill = JSON.parse(text, (key, value: unknown) =>
    ['serialNumber', 'timestamp', 'properties'].includes(key) ? undefined : value,
  ) as BillOfMaterials;
  const refs = new Set(bundled);
  const own = bill.metadata.component;
  own.name = manifest().name;
  bill.components = bill.components.filter((each) => refs.has(each['bom-ref']));
  bill.dependencies = bill.dependencies
    .filter(({ ref }) => ref === own['bom-ref'] || refs.has(ref))
    .map(({ ref, dependsOn }) => ({ ref, dependsOn: dependsOn.filter((each) => refs.has(each)) }));
  return bill;
}

/** `name@version` of each bundled package. */
function bundledRefs(metafile: Metafile): readonly string[] {
  return bundledPackages(metafile).map((folder) => {
    const text = readFileSync(join(root, folder, 'package.json'), 'utf8');
    const { name, version } = JSON.parse(text) as Record<'name' | 'version', string>;
    return `${name}@${version}`;
  });
}

/** Makes the files readable for any container user, whatever the builder's umask. */
function makeReadable(folder: string): void {
  chmodSync(folder, 0o755);
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
    chmodSync(join(entry.parentPath, entry.name), entry.isDirectory() ? 0o755 : 0o644);
  }
}

if (import.meta.main) await buildProgram(join(root, programFolder));
