/** Which Node `tools/node/link.js` chooses for the checkout. .ci/npm10.sh tries the real one. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { Machine } from '../../unit/commands/sandbox/machine.ts';
import { read } from '../style/tree.ts';

const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };

/** Runs a script as npm does, in a checkout whose programs print nothing. */
function runScript(machine: Machine, name: string): string {
  for (const path of ['tools/node/link.js', 'tools/node/package.json']) machine.write(path, read(path));
  machine.write('bin/lockwarden.js', '');
  machine.write('node_modules/.bin/other', '');
  machine.script('bin/node', `exec '${process.execPath}' "$@"`);
  const env = { PATH: `${machine.home}/node_modules/.bin:${machine.home}/bin` };
  return execFileSync('/bin/sh', ['-c', scripts[name]!], { cwd: machine.home, env, encoding: 'utf8' });
}

it.each(['start', 'lockwarden', 'test', 'test:all'])(
  "`npm run %s` links the checkout's Node and uses it",
  (name) => {
    const machine = new Machine();
    machine.script(`node_modules/node-${process.platform}-${process.arch}/bin/node`, 'echo "own Node"');
    expect(runScript(machine, name)).toBe('own Node\n');
  },
);

it('a system without a package of Node uses its own', () => {
  const machine = new Machine();
  expect(runScript(machine, 'start')).toBe('');
  expect(existsSync(join(machine.home, 'node_modules/.bin/node'))).toBe(false);
});

it('npm links no Node itself, because install scripts would fail on one that does not start', () => {
  const { packages } = JSON.parse(read('package-lock.json')) as {
    packages: Record<string, { bin?: Record<string, string> }>;
  };
  const linked = Object.keys(packages).filter((path) => packages[path]!.bin?.['node'] !== undefined);
  expect(linked, 'remove `bin` from these entries of package-lock.json').toEqual([]);
});

it('the fallback is a locked Node 24 for each Linux that the checkout has a Node for', () => {
  const versionsIn = (path: string): Record<string, string> =>
    (JSON.parse(read(path)) as { optionalDependencies: Record<string, string> }).optionalDependencies;
  const fallback = versionsIn('tools/node/fallback/package.json');
  const names = Object.keys(versionsIn('tools/node/package.json')).filter((name) => name.includes('linux'));
  expect(Object.keys(fallback)).toEqual(names);
  for (const [name, version] of Object.entries(fallback)) {
    expect(version).toMatch(/^24\.\d+\.\d+$/);
    expect(JSON.parse(read('tools/node/fallback/package-lock.json'))).toMatchObject({
      packages: { [`node_modules/${name}`]: { version } },
    });
  }
});

describe("if the checkout's Node does not start", () => {
  const binary = `node_modules/node-${process.platform}-${process.arch}/bin/node`;
  const noLibatomic = 'error while loading shared libraries: libatomic.so.1: cannot open shared object file';

  /** A checkout whose Node fails with `fault`, and an npm that installs one which works. */
  function checkout(fault = noLibatomic): Machine {
    const machine = new Machine();
    for (const name of ['link.js', 'package.json', 'fallback/package.json', 'fallback/package-lock.json'])
      machine.write(`tools/node/${name}`, read(`tools/node/${name}`));
    machine.script(binary, `echo '${fault}' >&2; exit 127`);
    machine.script('older', 'echo "older Node"');
    machine.write('installations', '');
    machine.script(
      'bin/npm',
      `echo "$1" >> "$HOME/installations"
      [ -f package-lock.json ] && mkdir -p ${dirname(binary)} && cp "$HOME/older" ${binary}`,
    );
    return machine;
  }

  /** Runs link.js on a Node that claims to have this version. */
  function link(machine: Machine, version: string): { status: number | null; stderr: string } {
    const claim = machine.write(
      'version.cjs',
      `Object.defineProperty(process.versions, 'node', { value: '${version}' });`,
    );
    const options = { cwd: machine.home, env: machine.env, encoding: 'utf8' } as const;
    return spawnSync(process.execPath, ['--require', claim, 'tools/node/link.js'], options);
  }

  const linkOf = (machine: Machine): string => join(machine.home, 'node_modules/.bin/node');

  it('Node 20 installs a Node that needs no libatomic, once', () => {
    const machine = checkout();
    expect(link(machine, '20.19.0')).toMatchObject({
      status: 0,
      stderr:
        "lockwarden: the checkout's Node needs libatomic, which this system lacks; installing Node 24 instead\n",
    });
    expect(execFileSync(linkOf(machine), { encoding: 'utf8' })).toBe('older Node\n');
    expect(link(machine, '20.19.0')).toMatchObject({ status: 0, stderr: '' });
    expect(machine.installations).toEqual(['ci']);
  });

  it('a system with Node 24 uses its own, and downloads nothing', () => {
    const machine = checkout();
    expect(link(machine, '24.0.0').status).toBe(0);
    expect(realpathSync(linkOf(machine))).toBe(realpathSync(process.execPath));
    expect(machine.installations).toEqual([]);
  });

  it('the message names the package to install if no other Node can be had', () => {
    const machine = checkout();
    machine.script('bin/npm', 'exit 1');
    const { status, stderr } = link(machine, '20.19.0');
    expect(stderr).toContain('Install the package libatomic1');
    expect([status, existsSync(linkOf(machine))]).toEqual([1, false]);
  });

  it('another reason is shown as it is, and nothing is downloaded', () => {
    const machine = checkout('GLIBC_2.28 not found');
    const { status, stderr } = link(machine, '20.19.0');
    expect(stderr).toContain('does not start (GLIBC_2.28 not found). Install Node 24 or later');
    expect([status, machine.installations]).toEqual([1, []]);
  });
});
