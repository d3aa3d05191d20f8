/**
 * `npm test`, and with `--all`, `npm run test:all`. Lint and types are checked while the tests run, and a failure of one does not hide
 * the others. Further arguments go to vitest. If they name files, those run instead of the usual ones.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { parseCLI } from 'vitest/node';
import { messageOf } from '../../src/runtime/errors.ts';
import { findGo } from '../../src/commands/start/sandbox/go-program.ts';
import { clientGo } from '../../test/support/control-plane.ts';

async function passes(command: string, args: readonly string[]): Promise<boolean> {
  const child = spawn(command, args, { stdio: 'inherit' });
  const [code] = (await once(child, 'exit')) as [number | null];
  return code === 0;
}

/** Half of the slow suites run client-go, Helm, kustomize or promtool. */
async function requireGo(): Promise<void> {
  await findGo(clientGo, {}).catch((error: unknown) => {
    console.error(`${messageOf(error)}. \`npm test\` and \`npm run test:unit\` need no Go.`);
    process.exit(1);
  });
}

const isAll = process.argv[2] === '--all';
const args = process.argv.slice(isAll ? 3 : 2);
const { filter, options } = parseCLI(['vitest', 'run', ...args]);
if (filter.length === 0) {
  if (isAll) await requireGo();
  else process.env['LOCKWARDEN_QUICK'] = options.changed === undefined ? '1' : 'changed';
}
// Many tests start the command from its source, and this cache halves the time of each start.
process.env['NODE_COMPILE_CACHE'] ??= resolve('node_modules/.cache/node');

const linted = passes('npm', ['run', '-s', 'lint']);
const tests = await passes('vitest', ['run', ...args]);
if ((await Promise.race([linted, setImmediate(null)])) === null) console.log('waiting for lint and types');

const results = Object.entries({ 'lint and types': await linted, tests });
console.log(results.map(([name, isPassed]) => `${name}: ${isPassed ? 'passed' : 'FAILED'}`).join(', '));
process.exitCode = results.every(([, isPassed]) => isPassed) ? 0 : 1;
