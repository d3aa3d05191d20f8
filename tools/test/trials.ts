/**
 * `npm run trials`: the repetitions and long waits that CI leaves out, and the property tests with a new seed. The argument `local`,
 * `clients` or `kind` runs only that part.
 */
import { randomInt } from 'node:crypto';
import { resolve } from 'node:path';
import { execaSync } from 'execa';
import { seed as givenSeed, seedMax } from '../../test/support/seed.ts';
import { trialFiles } from './trial-files.ts';

const seed = process.env['LOCKWARDEN_SEED'] ? givenSeed : randomInt(2, seedMax);
const env = {
  NODE_COMPILE_CACHE: resolve('node_modules/.cache/node'),
  ...process.env,
  LOCKWARDEN_LONG: '1',
  LOCKWARDEN_SEED: String(seed),
};

function passes(command: string, ...args: readonly string[]): boolean {
  return !execaSync(command, args, { stdio: 'inherit', env, reject: false }).failed;
}

const script = (name: string, ...args: readonly string[]): boolean =>
  passes('npm', 'run', '-s', name, '--', ...args);

function local(): boolean {
  return script('kubernetes:newest') && passes('vitest', 'run', ...trialFiles());
}

function clients(): boolean {
  return script('kubernetes:newest') && passes('vitest', 'run', '--config', 'vitest.clients.config.ts');
}

function kind(): boolean {
  const isPassed = script('kind:up') && script('test:kind', ...trialFiles());
  return script('kind:down') && isPassed;
}

const parts = { local, clients, kind };

const asked = process.argv.slice(2);
if (asked.every((name) => Object.hasOwn(parts, name))) {
  console.log(`LOCKWARDEN_SEED=${seed}`);
  const results = Object.entries(parts)
    .filter(([name]) => asked.length === 0 || asked.includes(name))
    .map(([name, run]) => [name, run()] as const);
  console.log(`LOCKWARDEN_SEED=${seed}; test/README.md#trials says how to repeat a file`);
  console.log(results.map(([name, isPassed]) => `${name}: ${isPassed ? 'passed' : 'FAILED'}`).join(', '));
  process.exitCode = results.every(([, isPassed]) => isPassed) ? 0 : 1;
} else {
  console.error('usage: npm run trials [-- local|clients|kind]');
  process.exitCode = 2;
}
