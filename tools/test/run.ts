/**
 * `npm test`, and with `--all`, `npm run test:all`. Lint and types are checked while the tests run, and a failure of one does not hide
 * the others. Further arguments go to vitest. If they name files, those run instead of the usual ones.
 */
import { resolve } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { execa } from 'execa';
import { parseCLI } from 'vitest/node';
import { messageOf } from '../../src/runtime/errors.ts';
import { findGo } from '../../src/sandbox/go-program.ts';
import { clientGo } from '../../test/support/control-plane.ts';

async function passes(command: string, args: readonly string[], env = {}): Promise<boolean> {
  const { failed } = await execa(command, args, { stdio: 'inherit', env, reject: false });
  return !failed;
}

/** Half of the slow suites run client-go, Helm, kustomize or promtool. */
async function requireGo(): Promise<void> {
  await findGo(clientGo, {}).catch((error: unknown) => {
    console.error(`${messageOf(error)}. \`npm test\` and \`npm run test:unit\` need no Go.`);
    process.exit(1);
  });
}

/** With this, the type checker takes more memory, and less CPU time. */
const fewerCollections = { GOGC: '400' };

/** Checks all code, but the types only of `src`. */
async function lintQuickly(): Promise<boolean> {
  const results = [
    await passes('oxlint', ['src'], fewerCollections),
    await passes('oxlint', ['--ignore-pattern=/src'], { LINT_WITHOUT_TYPES: '1' }),
    await passes('oxfmt', ['--check']),
  ];
  return results.every(Boolean);
}

const inProjects = (...names: readonly string[]): string[] => names.map((name) => `--project=${name}`);

const isAll = process.argv[2] === '--all';
const args = process.argv.slice(isAll ? 3 : 2);
const { filter, options } = parseCLI(['vitest', 'run', ...args]);
const isChosen = isAll || filter.length > 0 || options.project !== undefined;
const isQuick = !isChosen && options.changed === undefined;
if (isAll && filter.length === 0) await requireGo();
if (!isChosen) args.unshift(...inProjects('unit', 'smoke', ...(isQuick ? [] : ['slow'])));
// Many tests start the command from its source, and this cache halves the time of each start.
process.env['NODE_COMPILE_CACHE'] ??= resolve('node_modules/.cache/node');

const linted = isQuick ? lintQuickly() : passes('npm', ['run', '-s', 'lint'], fewerCollections);
const tests = await passes('vitest', ['run', ...args], isQuick ? { LOCKWARDEN_QUICK: '1' } : {});
if ((await Promise.race([linted, setImmediate(null)])) === null) console.log('waiting for lint and types');

const results = Object.entries({ 'lint and types': await linted, tests });
console.log(results.map(([name, isPassed]) => `${name}: ${isPassed ? 'passed' : 'FAILED'}`).join(', '));
process.exitCode = results.every(([, isPassed]) => isPassed) ? 0 : 1;
