/** Installs the command in each way with the real npm, and updates from a registry in which the name `lockwarden` is somebody else's. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, expect, it } from 'vitest';

import { loopbackAddress } from '../../src/sandbox/free-port.ts';
import { read, root } from '../project/style/tree.ts';
import { run, systemPath } from './support.ts';

/** LIMIT: each case starts npm four or five times, which takes half a minute on a busy machine. */
const timeout = 120_000;
const files = new Map<string, string | Buffer>();
const registry = createServer(({ url = '' }, response) => {
  response.statusCode = files.has(url) ? 200 : 404;
  response.end(files.get(url));
});
let folder: string;
let address: string;

/** Runs commands as a user with a home of its own, who has only the mock registry. */
async function shell(commands: string, home: string, cwd = home): Promise<string> {
  const settings = { prefix: join(home, 'global'), registry: address, audit: false, update_notifier: false };
  const variables = Object.entries(settings).map(([key, value]) => `npm_config_${key}=${value}`);
  const user = ['-i', `HOME=${home}`, `PATH=${systemPath}`, ...variables];
  const { code, stdout, stderr } = await run('env', [...user, 'sh', '-ec', commands], cwd);
  expect(code, stderr).toBe(0);
  return stdout.trim();
}

/** Writes a package whose command prints `answer`. Resolves to its folder. */
async function writePackage(manifest: { name: string; version: string }, answer: string): Promise<string> {
  const place = join(folder, answer);
  await mkdir(join(place, 'bin'), { recursive: true });
  const bin = { [manifest.name]: 'bin/main.js' };
  await writeFile(join(place, 'package.json'), JSON.stringify({ ...manifest, bin }));
  await writeFile(join(place, 'bin/main.js'), `#!/bin/sh\necho ${answer}\n`, { mode: 0o755 });
  return place;
}

async function publish(name: string, version: string, answer: string): Promise<void> {
  const place = await writePackage({ name, version }, answer);
  const packed = await shell('npm pack --silent', folder, place);
  files.set(`/${packed}`, await readFile(join(place, packed)));
  const bin = { [name]: 'bin/main.js' };
  const versions = { [version]: { name, version, bin, dist: { tarball: `${address}/${packed}` } } };
  files.set(`/${name}`, JSON.stringify({ name, 'dist-tags': { latest: version }, versions }));
}

/** Makes a checkout with lockwarden's install scripts, but with a program that needs no build, and packs it. */
async function writeCheckout(): Promise<void> {
  const own = JSON.parse(read('package.json')) as { name: string; version: string; scripts: object };
  const scripts = { ...own.scripts, prepack: undefined };
  const manifest = { name: own.name, version: own.version, type: 'module', files: ['bin'], scripts };
  const place = await writePackage(manifest, 'ours');
  for (const path of ['bin/become-link.js', 'bin/require-node.js', 'tools/package/prepare.js'])
    await cp(join(root, path), join(place, path));
  await shell('npm install && mv "$(npm pack --silent)" FILE.tgz', folder, place);
}

function commandsOf(page: string, pattern: RegExp): string {
  const blocks = read(page).match(/(?<=^```sh\n)[^`]+/gm) ?? [];
  return blocks.find((block) => pattern.test(block)) ?? 'false';
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-update-'));
  await once(registry.listen(0, loopbackAddress), 'listening');
  address = `http://${loopbackAddress}:${(registry.address() as AddressInfo).port}`;
  await publish('lockwarden', '0.1.0', 'theirs');
  await publish('other', '2.0.0', 'new');
  await writePackage({ name: 'other', version: '1.0.0' }, 'old');
  await writeCheckout();
}, timeout);

afterAll(async () => {
  registry.close();
  await rm(folder, { recursive: true, force: true });
});

const noScripts = 'export npm_config_ignore_scripts=true\n';
const linking = commandsOf('README.md', /npm install/);
const fromFile = commandsOf('docs/reference/installation.md', /FILE\.tgz/);
// npm 12 blocks install scripts by default.
const runsInstallScripts = Number.parseInt(execFileSync('npm', ['--version'], { encoding: 'utf8' })) < 12;
const copying = 'npm install --global ./FILE.tgz\n';

it.each([
  ['as in the README', linking, 'ours'],
  ['as in the README, without scripts', noScripts + linking, 'ours'],
  ['from a file, as in the manual', fromFile, 'ours'],
  ['from a file, as in the manual, without scripts', noScripts + fromFile, 'ours'],
  ['as a copy, twice', copying + copying, runsInstallScripts ? 'ours' : 'theirs'],
  // This control shows that the registry can replace the command.
  ['as a copy, without scripts', noScripts + copying, 'theirs'],
])('`npm update --global` after an installation %s', { timeout }, async (_, commands, answer) => {
  const home = await mkdtemp(join(folder, 'home-'));
  await shell(commands, home, join(folder, 'ours'));
  await shell('npm install --global --install-links ../old && npm update --global', home);
  expect(await shell('global/bin/lockwarden && global/bin/other', home)).toBe(`${answer}\nnew`);
});
