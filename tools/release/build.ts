/** `npm run release`: writes every file of a release to `build/release`, with checksums. README.md in this folder says where each goes. */
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ownVersion } from '../../src/runtime/version.ts';
import { packPaths, rewriteArchive, writeArchive } from '../archive.ts';
import { findHome } from '../home.ts';
import { root } from '../image/bundle.ts';
import { buildProgram, programFolder } from '../image/program.ts';
import { run } from '../run.ts';
import { checksumsName, checksumsOf } from './checksums.ts';
import { buildExecutables } from './executables.ts';
import { krewManifest } from './krew.ts';
import { nameManifests, namePackage, namePages } from './names.ts';
import { notesOfTag, npmPackages, releaseFiles, releaseFolder as release } from './release.ts';
import { beginScript } from './script.ts';

beginScript('release');
// The tests take an hour, so a wrong tag should not wait for them.
if (process.env['GITHUB_REF_TYPE'] === 'tag') notesOfTag();

const home = findHome();
const name = `lockwarden-${ownVersion()}`;
const at = (file: string): string => join(release, file);

rmSync(release, { recursive: true, force: true });
mkdirSync(release, { recursive: true });

for (const cwd of [root, join(root, 'packages/election')])
  run('npm', ['pack', '--silent', '--pack-destination', release], { cwd, isCaptured: true });

const program = join(root, programFolder);
await buildProgram(program);
cpSync(join(program, 'sbom.cdx.json'), at(`${name}.cdx.json`));
writeArchive(program, at(releaseFiles.program));

// Components refer to the policies and certificates beside the manifests.
packPaths(root, ['manifests', 'policies', 'certs/cert-manager', 'LICENSE'], at(releaseFiles.manifests));
packPaths(join(root, 'charts'), ['lockwarden'], at(releaseFiles.chart));
for (const file of [releaseFiles.command, releaseFiles.manifests, releaseFiles.chart]) {
  rewriteArchive(at(file), at(file), (folder) => {
    if (home !== null) nameManifests(folder, home);
    // `namePackage` names the pages of the command.
    if (home !== null && file !== releaseFiles.command)
      namePages(folder, file === releaseFiles.chart ? 'charts' : '', home);
    if (file === releaseFiles.manifests)
      cpSync(join(folder, 'manifests/install.yaml'), at(releaseFiles.install));
  });
}

const archives = await buildExecutables(release, name);
if (home !== null) {
  for (const { name, file, source } of npmPackages(home))
    rewriteArchive(at(source), at(file), (folder) => namePackage(join(folder, 'package'), name, home));
  writeFileSync(at('lockwarden.krew.yaml'), await krewManifest(archives, home));
}

const checksums = await checksumsOf(release);
writeFileSync(at(checksumsName), checksums);
console.log(`build/release:\n${checksums}`);
if (home === null)
  console.log(
    'GITHUB_REPOSITORY is not set, so the manifests name no real image, and there is nothing for npm or krew',
  );
if (ownVersion().endsWith('-dev')) console.log(`${ownVersion()} is not a release: do not publish it`);
