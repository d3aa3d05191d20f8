/** Builds and runs suites. Their texts omit `apiVersion` and `kind`, and so begin on line 3. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { monotonicMs, type MonotonicMs } from '../../../src/core/time/time.ts';
import { runSuiteOffline } from '../../../src/commands/test/offline/run.ts';
import type { TestResult } from '../../../src/commands/test/result.ts';
import { readSuite as readSuiteInRun, type Suite } from '../../../src/commands/test/suite.ts';
import { fenceReaders } from '../../../src/commands/test/seams.ts';
import { RunFiles } from '../../../src/commands/test/run-files.ts';

export const header = 'apiVersion: lockwarden.dev/v1alpha1\nkind: LockTest\n';
export const clock = { monotonicMs: (): MonotonicMs => monotonicMs(0) };
export const folder = mkdtempSync(join(tmpdir(), 'suites-'));
export const suitePath = join(folder, 'orders.locktest.yaml');
export const premature = '{ deny: PrematureTakeover }';

/** A test file passes this to `afterEach`. */
export function removeSuiteFiles(): void {
  rmSync(folder, { recursive: true, force: true });
}

/** Writes a file next to the suite, for the current test. */
export function put(path: string, text: string): string {
  const file = join(folder, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
  return file;
}

export function suiteOf(text: string): Suite {
  const { suite, faults } = readSuite(suitePath, header + text);
  if (suite === null) throw new Error(JSON.stringify(faults));
  return suite;
}

/** `line: message`, or `file:line: message` for a policy file. */
export function faultsIn(text: string): readonly string[] {
  return readSuite(suitePath, header + text).faults.map(
    ({ file, line, message }) => `${file === suitePath ? '' : `${basename(file)}:`}${line}: ${message}`,
  );
}

export async function resultOf(text: string): Promise<TestResult> {
  return (await runSuiteOffline(suiteOf(text), clock)).tests[0]!;
}

export function policy(spec: string, name = 'p', kind = 'ClusterLockPolicy'): string {
  return `{ apiVersion: lockwarden.dev/v1alpha1, kind: ${kind}, metadata: { name: ${name} }, spec: ${spec} }`;
}

/** A suite with one test of a lock that `a` holds. A step is `AT ACTOR ACTION EXPECT[, more fields]`. */
export function timeline(steps: readonly string[], { spec = '', lock = '' } = {}): string {
  const items = steps.map((step) =>
    step.replace(/^(\S+) (\S+) (\S+) (.*)/, '{ at: $1, actor: $2, action: $3, expect: $4 }'),
  );
  return `policies: [${spec === '' ? '' : policy(spec)}]
lock: { start: { holder: a } }
tests:
  - name: t
    lock: { ${lock} }
    steps: [${items.join(', ')}]
`;
}

const readers = await fenceReaders.load();

/** Reads a suite as a run of its own would. */
export function readSuite(
  path: string,
  text: string,
  run = new RunFiles(readers),
): ReturnType<typeof readSuiteInRun> {
  return readSuiteInRun(path, text, run);
}
