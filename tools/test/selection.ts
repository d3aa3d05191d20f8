/** Chooses the test files of `npm test`, `npm run test:all` and `npm run trials`. */
import { files, imports, read } from '../../test/project/style/tree.ts';

/**
 * The tests on a real API server that `npm test` runs: good clients pass and thieves are rejected, whether lockwarden runs or not,
 * and the simulation's model of the API server agrees with a real one.
 * LIMIT: together they take about a minute and a half. They build nothing, and none of them counts late answers.
 */
export const mainJob = [
  'api-server-model',
  'start',
  'cases/allowed-leases',
  'cases/denied-leases',
  'cases/records-and-deletion',
  'policies',
  'stand-in-end-to-end',
].map((name) => `test/integration/${name}.test.ts`);

/** All test files but those that need kind. */
export function allTests(): string[] {
  return files('test/**/*.test.ts').filter((path) => !path.startsWith('test/kind/'));
}

/** The files that do more in `npm run trials`, but for those that need kind. */
export function trialTests(): string[] {
  return allTests().filter((path) => /^import .*\bisTrial\b/m.test(read(path)));
}

/** The tests that need only Node. */
function unitTests(): string[] {
  return allTests().filter((path) => !/^test\/(?:integration|packed)\//.test(path));
}

/** The unit tests and the main job. Of the simulation, the seeds are part of it, and the scripts and the schedules of certificates are not. */
export function quickTests(): string[] {
  const isLong = (path: string): boolean =>
    path === 'test/unit/certificates/simulation.test.ts' ||
    testCodeOf(path).includes('test/simulation/scenario.ts');
  return [...unitTests().filter((path) => !isLong(path)), ...mainJob];
}

/** Whether a test on a real API server runs client-go's elector, or a tool that is built from a Go module. */
export function needsGo(test: string): boolean {
  return buildsTools(test) || uses(test, /inject\('elector'\)/);
}

/** Whether it may build kustomize, Helm or promtool. */
function buildsTools(test: string): boolean {
  return (
    test.startsWith('test/integration/') && uses(test, /\b(?:buildGoProgramIfNotCached|installedProgram)\(/)
  );
}

function uses(test: string, pattern: RegExp): boolean {
  return testCodeOf(test).some((path) => pattern.test(read(path)));
}

/** The test, and the test code and tools that it imports, directly or not. */
function testCodeOf(test: string): string[] {
  const reached = new Set([test]);
  for (const path of reached)
    for (const next of imports(path)) if (/^(?:test|tools)\/.*\.ts$/.test(next)) reached.add(next);
  return [...reached];
}
