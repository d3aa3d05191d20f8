/**
 * `npm run release:publish`: publishes `build/release` from the release workflow. npm never takes a version twice, so it comes after
 * everything has been verified, and each step may be repeated.
 */
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { version } from '../../src/version.ts';
import { root } from '../image/bundle.ts';
import { run } from '../run.ts';
import { publishArtefacts, verifyArtefacts } from './artefacts.ts';
import { notesOf, npmArguments, npmPackages, releaseFolder } from './release.ts';
import { workflowSigner } from './signatures.ts';

const tag = process.env['GITHUB_REF_NAME'] ?? '';
const notes = notesOf(tag, version(), readFileSync(join(root, 'CHANGELOG.md'), 'utf8'));

const destination = {
  folder: releaseFolder,
  prefix: 'ghcr.io/lockwarden',
  signer: workflowSigner(version()),
};
await publishArtefacts(destination);
await verifyArtefacts(destination);

for (const [name, file] of Object.entries(npmPackages)) {
  const published = spawnSync('npm', ['view', `${name}@${version()}`, 'version'], { encoding: 'utf8' });
  if (published.stdout.trim() !== version()) run('npm', [...npmArguments(file), '--provenance']);
}

const flags = ['--verify-tag', '--notes-file=-', ...(version().includes('-') ? ['--prerelease'] : [])];
const files = readdirSync(releaseFolder).map((file) => join(releaseFolder, file));
run('gh', ['release', 'create', tag, ...flags, ...files], { input: notes });
