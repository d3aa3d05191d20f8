/** `npm run release`: writes every file of a release to `build/release`, with checksums. CONTRIBUTING.md says where each goes. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { version } from '../../src/version.ts';
import { root } from '../image/bundle.ts';
import { buildProgram, programFolder } from '../image/program.ts';
import { checksumsName, checksumsOf } from './checksums.ts';
import { buildExecutables } from './executables.ts';
import { krewManifest } from './krew.ts';
import { releaseFolder as release } from './release.ts';

const name = `lockwarden-${version()}`;

function run(command: string, args: readonly string[], cwd = root): void {
  execFileSync(command, args, { cwd, stdio: ['ignore', 'ignore', 'inherit'] });
}

rmSync(release, { recursive: true, force: true });
mkdirSync(release, { recursive: true });

run('npm', ['pack', '--silent', '--pack-destination', release]);
run('npm', ['pack', '--silent', '--pack-destination', release], join(root, 'packages/election'));

const program = join(root, programFolder);
await buildProgram(program);
cpSync(join(program, 'sbom.cdx.json'), join(release, `${name}.cdx.json`));
run('tar', ['-czf', join(release, `${name}-image.tar.gz`), '-C', program, '.']);

cpSync(join(root, 'manifests/install.yaml'), join(release, 'install.yaml'));
// Components refer to the policies and certificates beside the manifests.
run('tar', [
  '-czf',
  join(release, `${name}-manifests.tar.gz`),
  'manifests',
  'policies',
  'certs/cert-manager',
]);
run('tar', ['-czf', join(release, `${name}-chart.tgz`), '-C', 'charts', 'lockwarden']);

const archives = await buildExecutables(release, name);
writeFileSync(join(release, 'lockwarden.krew.yaml'), await krewManifest(archives));

const checksums = await checksumsOf(release);
writeFileSync(join(release, checksumsName), checksums);
console.log(`build/release:\n${checksums}`);
if (version().endsWith('-dev')) console.log(`${version()} is not a release: do not publish it`);
