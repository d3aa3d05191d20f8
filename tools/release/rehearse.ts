/**
 * `npm run release:rehearse -- [PREFIX] [--keep]`: publishes `build/release` to registries on loopback, with a new key: too early, for the first time,
 * again, and with other content. Without PREFIX, such as `127.0.0.1:5000/lockwarden`, it runs a registry of its own. `BASE` replaces the
 * base image. `--keep` goes on serving what was published, so that it can be installed.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { usageError } from '../../src/runtime/errors.ts';
import { ownVersion } from '../../src/runtime/version.ts';
import { rewriteArchive } from '../archive.ts';
import { chartOf, requireHome } from '../home.ts';
import { startRegistry } from '../image/registry.ts';
import { outputOf, run } from '../run.ts';
import { publishedAs } from './artefacts.ts';
import { checksumsName, checksumsOf } from './checksums.ts';
import { startNpmRegistry, type LoopbackNpm } from './npm-on-loopback.ts';
import { reserve, type NpmRegistry } from './npm.ts';
import type { ReleasePage } from './page.ts';
import { npmPackages, releaseFiles, releaseFolder, commandPackage, type NpmPackage } from './release.ts';
import { beginScript } from './script.ts';
import { localSigner } from './signatures.ts';
import { publishRelease, type Destination } from './steps.ts';

const { values, positionals } = beginScript('release:rehearse', {
  options: { keep: { type: 'boolean' } },
  allowPositionals: true,
});
const [given] = positionals;
if (given?.startsWith('127.0.0.1:') === false) throw usageError('a rehearsal pushes only to 127.0.0.1');
const home = requireHome();
const work = mkdtempSync(join(tmpdir(), 'lockwarden-rehearsal-'));
const pageFolder = join(work, 'page');

function pageIn(folder: string): ReleasePage {
  return {
    checksums: () => (existsSync(folder) ? readFileSync(join(folder, checksumsName), 'utf8') : null),
    create: (files) => files.forEach((file) => cpSync(file, join(folder, basename(file)))),
  };
}

/** A copy of the release, in which one archive has one more file. */
async function releaseWithOther(file: string): Promise<string> {
  const copy = join(work, 'other');
  cpSync(releaseFolder, copy, { recursive: true });
  rewriteArchive(join(copy, file), join(copy, file), (folder) => {
    const top = readdirSync(folder, { withFileTypes: true }).find((each) => each.isDirectory());
    writeFileSync(join(folder, top?.name ?? '', 'other'), '');
  });
  writeFileSync(join(copy, checksumsName), await checksumsOf(copy));
  return copy;
}

/** What a user gives to `npm install`. */
function specOf({ name, file }: NpmPackage): string {
  return home.isOnNpm ? `${name}@${ownVersion()}` : join(pageFolder, file);
}

/** Installs both packages as a user would, and runs them. */
function tryPackages(npm: NpmRegistry | null): void {
  const project = join(work, 'project');
  const flags = [`--prefix=${project}`, '--no-audit', ...(npm?.flags ?? ['--offline'])];
  run('npm', ['install', ...flags, ...npmPackages(home).map(specOf)]);
  assert.equal(outputOf(join(project, 'node_modules/.bin/lockwarden'), ['--version']), ownVersion());
  const script = `import '${home.scope}/lockwarden/election'; import '${home.scope}/lockwarden-election';`;
  run(process.execPath, ['--input-type=module', '--eval', script], { cwd: project });
}

async function rehearse(destination: Destination): Promise<void> {
  const { npm, page } = destination;
  const repositories = ['lockwarden', 'charts/lockwarden'].map(
    (path) => `${destination.home.prefix}/${path}`,
  );
  const published = (): unknown[] => [...repositories.map(publishedAs), page.checksums()];

  if (npm !== null) {
    await assert.rejects(publishRelease(releaseFolder, destination), /release:reserve/);
    assert.deepEqual(published(), [null, null, null]);
    console.log('Before the packages were reserved, nothing was published.');
    for (const { name } of npmPackages(home)) reserve(name, npm.flags);
  }

  await publishRelease(releaseFolder, destination);
  const first = published();
  assert(!first.includes(null));
  tryPackages(npm);
  console.log('The first release was published, signed and verified.');

  await publishRelease(releaseFolder, destination);
  assert.deepEqual(published(), first);
  console.log('A second run changed nothing.');

  const { chart, program, manifests } = releaseFiles;
  for (const [file, rejection] of [
    ...npmPackages(home).map(({ file, name }) => [file, npm === null ? file : `${name}@`] as const),
    [program, `${repositories[0] ?? ''}:`],
    [chart, `${repositories[1] ?? ''}:`],
    [manifests, manifests],
  ] as const) {
    const isExpected = ({ message }: Error): boolean => message.startsWith(rejection);
    await assert.rejects(publishRelease(await releaseWithOther(file), destination), isExpected);
  }
  assert.deepEqual(published(), first);
  console.log(
    'Other content was rejected. Keyless signing, trusted publishing and GitHub were not involved.',
  );
}

/** Prints the variables of the manual's commands, and waits for a signal. */
async function serve(prefix: string, npm: LoopbackNpm | null): Promise<void> {
  const lines = [
    `VERSION=${ownVersion()}`,
    `PACKAGE=${specOf(commandPackage(home))}`,
    `CHART=${chartOf({ prefix })}`,
    `FILES=${pageFolder}`,
    `IMAGE=${prefix}/lockwarden:${ownVersion()}`,
    ...(npm === null ? [] : [`NPM_FLAG=${npm.scopeFlag}`]),
  ];
  console.log(
    `The release stays until Ctrl-C. To install it, paste these into another terminal:\n\n${lines.map((line) => `export ${line}`).join('\n')}`,
  );
  // A signal handler does not keep Node running, and this process may have started no registry.
  const timer = setInterval(() => undefined, 60_000);
  await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')]);
  clearInterval(timer);
}

const registry = given === undefined ? await startRegistry() : null;
try {
  const npm = home.isOnNpm ? await startNpmRegistry(join(work, 'npm'), home.scope) : null;
  const prefix = given ?? `${registry?.host ?? ''}/lockwarden`;
  try {
    await rehearse({ home: { ...home, prefix }, npm, page: pageIn(pageFolder), signer: localSigner(work) });
    if (values.keep === true) await serve(prefix, npm);
  } finally {
    npm?.stop();
  }
} finally {
  registry?.stop();
  rmSync(work, { recursive: true });
}
