/** Chooses the test files of `npm test` and `npm run test:all`. */
import { files, imports, read } from '../../test/style/tree.ts';

/**
 * The tests on a real API server that `npm test` runs: good clients pass and thieves are refused, whether lockwarden runs or not,
 * and the simulation's model of the API server agrees with a real one.
 * LIMIT: together they take about three minutes. They build nothing but client-go's elector, and none of them counts late answers.
 */
export const mainJob = [
  'api-server-model',
  'electors',
  'start',
  'cases/allowed-leases',
  'cases/denied-leases',
  'cases/records-and-deletion',
  'policies',
  'switch-end-to-end',
].map((name) => `test/conformance/${name}.test.ts`);

/** All test files but those that need kind. */
export function allTests(): string[] {
  return files('test/**/*.test.ts').filter((path) => !path.startsWith('test/kind/'));
}

/** The unit tests, which include the simulation, and the main job. */
export function quickTests(): string[] {
  return [...allTests().filter((path) => !/^test\/(?:conformance|packed)\//.test(path)), ...mainJob];
}

/** Whether a test on a real API server runs client-go's elector, or a tool that is built from a Go module. */
export function needsGo(test: string): boolean {
  return buildsTools(test) || uses(test, /inject\('elector'\)/);
}

/** Whether it may build kustomize, Helm or promtool. */
export function buildsTools(test: string): boolean {
  return test.startsWith('test/conformance/') && uses(test, /\b(?:ensureGoProgram|installedProgram)\(/);
}

/** Looks at the test, and at the test code and tools that it imports, directly or not. */
function uses(test: string, pattern: RegExp): boolean {
  const reached = new Set([test]);
  for (const path of reached) {
    if (pattern.test(read(path))) return true;
    for (const next of imports(path)) if (/^(?:test|tools)\/.*\.ts$/.test(next)) reached.add(next);
  }
  return false;
}
