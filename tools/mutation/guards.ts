/** Breaks each guard in turn, and lists those for which no unit test fails. */
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execaSync } from 'execa';
import { Command } from 'commander';
import { files } from '../../test/project/style/tree.ts';
import { findGuards, type Guard } from './guards/find.ts';

const toTry = 'reports/guards-to-try.json';
const foundFile = 'reports/guards-found.txt';

/** Returns the guards of a file that begin in a line which is new or changed since the commit. */
function guardsSince(commit: string, file: string): readonly Guard[] {
  const diff = execaSync('git', ['diff', '--unified=0', commit, '--', file]).stdout;
  const hunks = [...diff.matchAll(/^@@ \S+ \+(\d+)(?:,(\d+))?/gm)];
  if (hunks.length === 0) return [];
  return findGuards(file).filter(({ line }) =>
    hunks.some(([, first, count = 1]) => line >= Number(first) && line < Number(first) + Number(count)),
  );
}

/** The slow tests and the property tests of a folder are left out. They run if they are named. */
function testFilesOf(path: string): readonly string[] {
  if (path.endsWith('.test.ts')) return files(path);
  return files(join(path, '**/*.test.ts')).filter((file) => !/(\.slow|properties)\.test\.ts$/.test(file));
}

function notFound(guards: readonly Guard[]): readonly Guard[] {
  const found = new Set(readFileSync(foundFile, 'utf8').split('\n'));
  return guards.filter(({ id }) => !found.has(id));
}

process.chdir(join(import.meta.dirname, '../..'));
const command = new Command('node tools/mutation/guards.ts')
  .argument('<sources>', "the files to break, such as 'src/core/**/*.ts'")
  .argument('<tests...>', 'the files or folders in test/unit to run')
  .option('--since <commit>', 'break only the lines that changed since then')
  .option('--resume', 'skip the bugs that earlier runs found')
  .parse();
const [sources = '', ...paths] = command.args;
const tests = paths.flatMap(testFilesOf);
const { since, resume } = command.opts<{ since?: string; resume?: true }>();

const guards = files(sources).flatMap((file) =>
  since === undefined ? findGuards(file) : guardsSince(since, file),
);
mkdirSync('reports', { recursive: true });
(resume ? appendFileSync : writeFileSync)(foundFile, '');
writeFileSync(toTry, JSON.stringify(notFound(guards)));
const { failed } = execaSync(
  process.execPath,
  ['node_modules/vitest/vitest.mjs', 'run', '--config=tools/mutation/guards/vitest.config.ts', ...tests],
  { stdio: ['ignore', 2, 2], env: { GUARDS_TO_TRY: toTry, GUARDS_FOUND: foundFile }, reject: false },
);

const missed = notFound(guards);
for (const { file, line, id } of missed) console.log(id.replace(file, `${file}:${line}`));
console.log(`The tests found ${guards.length - missed.length} of ${guards.length} bugs.`);
if (failed) command.error('The test run failed, so some tests may not have been tried.');
