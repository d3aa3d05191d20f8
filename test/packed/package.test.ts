/** Packs the packages as npm does for a git dependency, and installs them into an empty project. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cp, mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { createInterface } from 'node:readline';

import { publint } from 'publint';
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest';

import { createKubeClient } from '../../src/kube-client/client.ts';
import { listAt, textAt } from '../../src/general/json.ts';
import { loadKubeconfig } from '../../src/kube-client/login/kubeconfig.ts';
import { killProcessOnExit } from '../../src/sandbox/parent-watch.ts';
import { root } from '../project/style/tree.ts';
import { run, systemPath, type ExitResult } from './support.ts';

let folder: string;
/** The sources, as npm gets them from a git address. */
let clone: string;
let project: string;
/** The packed files of lockwarden and of the elector. */
let tarballs: string[];
/** Where the package is installed. */
let installed: string;
let packed: readonly string[];

/** LIMIT: packing builds types and a bundle, which takes twenty seconds on a busy machine. */
const timeoutMs = 240_000;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-package-'));
  project = join(folder, 'project');
  installed = join(project, 'node_modules', 'lockwarden');
  await mkdir(project);
  clone = join(folder, '_cacache/tmp/git-clone1');
  const isLeftOut = /^(?:\.|(?:node_modules|dist|build|reports)$)/;
  await cp(root, clone, { recursive: true, filter: (path) => !isLeftOut.test(relative(root, path)) });
  // LIMIT: npm would install them anew, which takes a minute.
  await symlink(join(root, 'node_modules'), join(clone, 'node_modules'));
  // For a git dependency, npm runs only `prepare`.
  const prepared = await run(
    'env',
    [`INIT_CWD=${project}`, `PATH=${systemPath}`, 'node', 'tools/package/prepare.js'],
    clone,
  );
  expect(prepared.code, prepared.stderr).toBe(0);
  const packages = ['.', './packages/election'];
  const options = ['--ignore-scripts', '--json', '--silent', '--pack-destination', folder];
  const pack = await run('npm', ['pack', ...packages, ...options], clone);
  expect(pack.code, pack.stderr).toBe(0);
  const made = JSON.parse(pack.stdout) as { filename: string; files: { path: string }[] }[];
  packed = made[0]!.files.map(({ path }) => path).sort();
  tarballs = made.map(({ filename }) => join(folder, filename));
  await writeFile(
    join(project, 'package.json'),
    JSON.stringify({ name: 'a-project', private: true, type: 'module' }),
  );
  // Offline, since they need no other package.
  const install = await run('npm', ['install', '--offline', ...tarballs], project);
  expect(install.code, install.stderr).toBe(0);
}, timeoutMs);

afterAll(() => rm(folder, { recursive: true, force: true }));

describe('the package', () => {
  it('names the flag that a global install from git needs', async () => {
    const { code, stderr } = await run(
      'env',
      [`INIT_CWD=${project}`, 'npm_config_global=true', 'node', 'tools/package/prepare.js'],
      clone,
    );
    expect(code).toBe(1);
    expect(stderr).toContain('add --install-links');
  });

  it('keeps `allow-scripts` from the npm that installs what the build needs', async () => {
    const empty = await mkdtemp(join(folder, 'empty-'));
    await writeFile(join(empty, 'npm'), '#!/bin/sh\nenv; exit 1', { mode: 0o755 });
    const settings = ['npm_config_allow_scripts=a', 'NPM_CONFIG_ALLOW_SCRIPTS=a', 'npm_config_offline=true'];
    const variables = [`INIT_CWD=${project}`, `PATH=${empty}:${systemPath}`, ...settings];
    const { stdout } = await run(
      'env',
      ['-i', ...variables, 'node', join(clone, 'tools/package/prepare.js')],
      empty,
    );
    expect(stdout.match(/^npm_config.*/gim)).toEqual(['npm_config_offline=true']);
  });

  it('contains only the files that users need', () => {
    const places = [
      ...new Set(
        packed.map((path) => path.replace(/(?<=^[^/]*\/)[^/]*$|(?<=^(?:src|test)\/[^/]*\/[^/]*\/).*/, '')),
      ),
    ];
    const others = places.filter((path) => !/^(?:dist|policies|manifests|certs)\//.test(path));
    expect(others).toEqual([
      'CHANGELOG.md',
      'LICENSE',
      'README.md',
      'bin/',
      'package.json',
      'src/sandbox/go-etcd/',
      'src/sandbox/go-kube-apiserver/',
    ]);
    expect(packed).toContain('dist/THIRD_PARTY_LICENSES');
    for (const name of ['replica/lockwarden.js', 'replica/THIRD_PARTY_LICENSES', 'runtime.json'])
      expect(packed).toContain(`dist/${name}`);
    expect(packed.filter((path) => path.endsWith('.ts') && !path.endsWith('.d.ts'))).toEqual([]);
    expect(packed.filter((path) => /\.(?:map|log|tgz|test\.js)$/.test(path))).toEqual([]);
  });

  it('passes publint', async () => {
    for (const file of tarballs) {
      const tarball = new Uint8Array(await readFile(file)).buffer;
      const { messages } = await publint({ pack: { tarball }, strict: true, level: 'warning' });
      expect(messages).toEqual([]);
    }
  });

  it('has types that resolve in every ESM resolution mode', async () => {
    const attw = await run(
      'npx',
      [
        '--no-install',
        'attw',
        tarballs[0]!,
        '--profile=esm-only',
        '--format=ascii',
        '--no-color',
        '--entrypoints=election',
      ],
      root,
    );
    expect(attw.code, attw.stdout).toBe(0);
    expect(attw.stdout).toContain('lockwarden/election');
    // The default of TypeScript 5 for CommonJS. It does not read `exports`.
    expect(attw.stdout).toMatch(/node10: \(ignored\) 🟢/);
  });
});

describe('in an empty project', () => {
  const bin = (...args: string[]): Promise<ExitResult> =>
    run(join(project, 'node_modules', '.bin', 'lockwarden'), args, project);

  it('the command runs directly and with npx', async () => {
    const { version } = JSON.parse(await readFile(join(root, 'package.json'), 'utf8')) as { version: string };
    expect(await bin('--version')).toMatchObject({ code: 0, stdout: `${version}\n` });
    const npx = ['--yes', '--offline', `--package=${tarballs[0]}`, 'lockwarden', '--version'];
    expect(await run('npx', npx, folder)).toMatchObject({ code: 0, stdout: `${version}\n` });
  });

  it('the packages have no dependencies', async () => {
    const names = await readdir(join(project, 'node_modules'));
    expect(names.filter((name) => !name.startsWith('.'))).toEqual(['@lockwarden', 'lockwarden']);
  });

  // test/integration/extras/demo/start.test.ts runs it from the same bundle.
  it('the demonstration runs, with a control plane of its own', { tags: 'trial' }, async () => {
    const { code, stdout, stderr } = await bin('start', '--once');
    expect(stdout).toMatch(/^5\. /m);
    expect({ code, stderr }).toMatchObject({ code: 0 });
  });

  it('the bundled policies pass lint and their tests', async () => {
    const policies = join(installed, 'policies');
    expect(await bin('lint', policies)).toMatchObject({ code: 0 });
    const { code, stdout } = await bin('test', policies);
    expect(stdout).toMatch(/^[1-9]\d* passed in/m);
    expect(code).toBe(0);
  });

  it('lockwarden/election is the elector of @lockwarden/election', async () => {
    const script = `const names = async (name) => Object.keys(await import(name)).join();
console.log((await names('lockwarden/election')) === (await names('@lockwarden/election')));`;
    const ended = await run(process.execPath, ['--input-type=module', '--eval', script], project);
    expect(ended).toMatchObject({ code: 0, stdout: 'true\n' });
  });

  it('the example of @lockwarden/election leads until SIGTERM, and records Events', async () => {
    const modules = join(project, 'node_modules');
    await symlink(join(root, 'node_modules/@kubernetes'), join(modules, '@kubernetes'));
    const env = { ...process.env, KUBECONFIG: inject('kubeconfig') };
    const example = join(modules, '@lockwarden/election/example.mjs');
    const child = spawn(process.execPath, [example], { env, stdio: ['ignore', 'pipe', 'inherit'] });
    if (child.pid !== undefined) killProcessOnExit(child.pid);
    const ended = once(child, 'exit');
    const lines: string[] = [];
    for await (const line of createInterface({ input: child.stdout })) {
      lines.push(line);
      if (line.startsWith('leading')) child.kill('SIGTERM');
    }
    expect(await ended).toEqual([0, null]);
    expect(lines).toContain('stopped');
    const client = createKubeClient(loadKubeconfig({ file: inject('kubeconfig') }));
    const path = '/apis/events.k8s.io/v1/namespaces/default/events';
    const { body } = await client.request({ method: 'GET', path });
    client.close();
    const notes = listAt(body, 'items').map((each) => textAt(each, 'note'));
    expect(notes).toContainEqual(expect.stringMatching(/^example_.* became leader$/));
  });

  it('internal modules cannot be imported', async () => {
    const script = `await import('lockwarden/dist/main.js')`;
    const ended = await run(process.execPath, ['--input-type=module', '--eval', script], project);
    expect(ended.stderr).toContain('ERR_PACKAGE_PATH_NOT_EXPORTED');
  });

  it.each(['nodenext', 'commonjs'])(
    'TypeScript with %s resolves the types of the elector and rejects wrong use',
    async (module) => {
      const program = `import { Elector, NotLeading, type ElectorOptions, type Term } from 'lockwarden/election';
import type { LiveTerm } from '@lockwarden/election';
export const wait = (term: LiveTerm): Promise<void> => term.whenCertain();
export function elect(options: ElectorOptions): Elector { return new Elector(options); }
export function isOver(term: Term, error: unknown): boolean { return error instanceof NotLeading && term.signal.aborted; }
// @ts-expect-error -- an elector needs its options
export const wrong = new Elector();
`;
      await writeFile(join(project, 'elect.ts'), program);
      const types = ['--types', 'node', '--typeRoots', join(root, 'node_modules/@types')];
      const flags = [
        '--noEmit',
        '--strict',
        '--skipLibCheck',
        '--module',
        module,
        '--target',
        'es2026',
        ...types,
      ];
      const tsc = await run(
        'node',
        [join(root, 'node_modules/typescript/bin/tsc'), ...flags, 'elect.ts'],
        project,
      );
      expect(tsc.stdout).toBe('');
      expect(tsc.code).toBe(0);
    },
  );
});

it('nothing is built in a checkout, which runs its sources', async () => {
  await rm(join(clone, 'dist'), { recursive: true });
  const prepared = await run('env', [`INIT_CWD=${clone}`, 'node', 'tools/package/prepare.js'], clone);
  expect(prepared).toMatchObject({ code: 0 });
  expect(await readdir(clone)).not.toContain('dist');
});
