/**
 * `npm run release:rehearse [PREFIX]`: publishes `build/release` to a registry on loopback with a new key, and verifies it. Without
 * PREFIX, such as `127.0.0.1:5000/lockwarden`, it runs a registry of its own. `BASE` replaces the base image.
 */
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startRegistry } from '../image/registry.ts';
import { run } from '../run.ts';
import { publishArtefacts, verifyArtefacts } from './artefacts.ts';
import { npmArguments, npmPackages, releaseFolder } from './release.ts';
import { localSigner } from './signatures.ts';

const [, , given] = process.argv;
if (given?.startsWith('127.0.0.1:') === false) throw new Error('a rehearsal pushes only to 127.0.0.1');

const registry = given === undefined ? await startRegistry() : null;
const work = mkdtempSync(join(tmpdir(), 'lockwarden-rehearsal-'));
try {
  // A copy, so that the release itself gets no signature of this key.
  const folder = join(work, 'release');
  cpSync(releaseFolder, folder, { recursive: true });
  const destination = {
    folder,
    prefix: given ?? `${registry?.host ?? ''}/lockwarden`,
    signer: localSigner(work),
  };
  await publishArtefacts(destination);
  await verifyArtefacts(destination);
  for (const file of Object.values(npmPackages))
    run('npm', [...npmArguments(file), '--dry-run', '--offline', '--loglevel=warn']);
  console.log(
    'The release was pushed, signed and verified. Keyless signing, npm and GitHub were not involved.',
  );
} finally {
  registry?.stop();
  rmSync(work, { recursive: true });
}
