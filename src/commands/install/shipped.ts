/** Reads what this copy of lockwarden ships for an installation. */
import { existsSync, mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LockwardenError } from '../../runtime/errors.ts';
import { ownVersion, packageFilePath } from '../../runtime/version.ts';
import { packProgram, type Program, type Runtime } from './program.ts';
import { runTool } from './run-tool.ts';
import { imageIn, type ShippedImage } from './source.ts';

/**
 * Reads the image that the shipped manifests name.
 * @throws LockwardenError `StorageFailed`
 */
export function shippedImage(): ShippedImage {
  const file = packageFilePath('manifests/install.yaml');
  if (!existsSync(file))
    throw new LockwardenError(
      'StorageFailed',
      'this copy of lockwarden has no manifests; use the package or a checkout (docs/install.md#get-the-command)',
    );
  return imageIn(readFileSync(file, 'utf8'));
}

/**
 * Packs this command's program for the replicas. A package holds the bundled program, and so does the bundle of a checkout. A
 * checkout that runs its sources bundles them now.
 *
 * @throws LockwardenError `ToolFailed`
 */
export function shippedProgram(): Program {
  if (existsSync(join(import.meta.dirname, 'runtime.json'))) return programIn(import.meta.dirname);
  const bundler = packageFilePath('tools/package/replica.ts');
  if (!existsSync(bundler)) return programIn(packageFilePath('dist'));
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockwarden-'));
  runTool(process.execPath, [bundler, folder.path]);
  return programIn(folder.path);
}

function programIn(folder: string): Program {
  const read = (name: string): string => readFileSync(join(folder, name), 'utf8');
  const scripts = readdirSync(join(folder, 'replica')).filter((name) => name.endsWith('.js'));
  const files = {
    ...Object.fromEntries(scripts.sort().map((name) => [`bin/${name}`, read(`replica/${name}`)])),
    'package.json': JSON.stringify({ name: 'lockwarden', version: ownVersion(), type: 'module' }),
    LICENSE: readFileSync(packageFilePath('LICENSE'), 'utf8'),
    THIRD_PARTY_LICENSES: read('replica/THIRD_PARTY_LICENSES'),
  };
  const runtime = JSON.parse(read('runtime.json')) as Runtime;
  // CRI-O rejects a name without a registry, if the node searches several.
  const base = runtime.base.includes('/') ? runtime.base : `docker.io/library/${runtime.base}`;
  return packProgram(files, { ...runtime, base });
}
