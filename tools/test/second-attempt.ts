/**
 * `npm run test:all` runs a few failed files a second time, alone. Several hundred of its tests race real clocks, watches and API servers
 * on two cores. A file that fails twice, a unit test, and `npm test` get no such help. .ci/totals.mjs names each test that needed it.
 */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { relative } from 'node:path';
import type { Reporter } from 'vitest/node';

const firstReport = 'reports/tests-first.json';
const listPath = 'reports/failed-files.json';
/** LIMIT: more failures than this have a common cause. */
const filesMax = 5;

/** Vitest's JSON report lacks unhandled errors. One that belongs to no file is listed as the empty string. */
export const listFailedFiles: Reporter = {
  onTestRunEnd(modules, unhandledErrors) {
    const paths = [
      ...modules.filter((each) => !each.ok()).map(({ moduleId }) => moduleId),
      ...unhandledErrors.map(({ VITEST_TEST_PATH: path }) => (typeof path === 'string' ? path : '.')),
    ];
    mkdirSync('reports', { recursive: true });
    writeFileSync(listPath, JSON.stringify([...new Set(paths.map((path) => relative('.', path)))]));
  },
};

/** Call this before a run, so that one that crashes leaves no list. */
export function forgetFailures(): void {
  for (const path of [listPath, firstReport]) rmSync(path, { force: true });
}

export function failedFiles(): readonly string[] {
  return existsSync(listPath) ? (JSON.parse(readFileSync(listPath, 'utf8')) as string[]) : [];
}

export function mayRunAgain(failed: readonly string[]): boolean {
  const isFew = failed.length > 0 && failed.length <= filesMax;
  return isFew && failed.every((path) => path.startsWith('test/conformance/'));
}

/** The second attempt would overwrite it. */
export function keepFirstReport(): void {
  renameSync('reports/tests.json', firstReport);
}
