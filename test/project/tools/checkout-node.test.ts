/** npm 10 leaves no `node_modules/.bin/node`. .ci/npm10.sh tries the real one. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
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
