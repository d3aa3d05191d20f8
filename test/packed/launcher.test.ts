/** The files of `bin` around a small program. */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

import { afterEach, beforeEach, expect, it } from 'vitest';

import { root } from '../project/style/tree.ts';
import { run, type ExitResult } from './support.ts';

const { engines } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
  engines: { node: string };
};
const oldest = Number(engines.node.replace('>=', ''));

let folder: string;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), text);
}

/** Runs the command on a Node that pretends to have this version. */
function runOn(version: string): Promise<ExitResult> {
  const pretend = `Object.defineProperty(process.versions, 'node', { value: '${version}' });`;
  write('launch.js', `${pretend} await import('./bin/lockwarden.js');`);
  return run(process.execPath, ['launch.js'], folder);
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'lockwarden launcher-'));
  cpSync(join(root, 'bin'), join(folder, 'bin'), { recursive: true });
  write('package.json', '{"type": "module"}');
  write('dist/lockwarden.js', `console.log('bundle');`);
});

afterEach(() => rmSync(folder, { recursive: true }));

it.each([`${oldest}.0.0`, '100.0.0'])('Node %s runs the bundle', async (version) =>
  expect(await runOn(version)).toEqual({ code: 0, stdout: 'bundle\n', stderr: '' }),
);

it('a checkout runs its sources, also if it has a bundle', async () => {
  write('tools/image/checkout.js', `console.log('sources');`);
  expect(await runOn(process.versions.node)).toEqual({ code: 0, stdout: 'sources\n', stderr: '' });
});

it.each(['20.20.2', `${oldest - 1}.99.0`])('Node %s is told which version is needed', async (version) =>
  expect(await runOn(version)).toEqual({
    code: 2,
    stdout: '',
    stderr: `lockwarden: Node ${version} is too old; install Node ${oldest} or later\n`,
  }),
);

it('a package that npm has not built says how to build it', async () => {
  rmSync(join(folder, 'dist'), { recursive: true });
  const { code, stderr } = await runOn(process.versions.node);
  expect(code).toBe(2);
  expect(stderr).toContain('--ignore-scripts=false');
});
