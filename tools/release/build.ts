/** `npm run release`: writes every file of a release to `build/release`, with checksums. CONTRIBUTING.md says where each goes. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileDigest } from '../../src/sandbox/cache-entry.ts';
import { version } from '../../src/version.ts';
import { root } from '../image/bundle.ts';
import { buildProgram, programFolder } from '../image/program.ts';
import { buildExecutables } from './executables.ts';
import { krewManifest } from './krew.ts';

const release = join(root, 'build/release');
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

const files = readdirSync(release).sort();
const sums = await Promise.all(files.map((file) => fileDigest(join(release, file), 'sha256')));
writeFileSync(
  join(release, 'SHA256SUMS'),
  files.map((file, index) => `${sums[index] ?? ''}  ${file}\n`).join(''),
);
console.log(`build/release:\n${readFileSync(join(release, 'SHA256SUMS'), 'utf8')}`);
if (version().includes('-')) console.log(`${version()} is not a release: do not publish it`);
