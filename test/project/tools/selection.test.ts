import { describe, expect, it } from 'vitest';
import {
  allTests,
  buildsTools,
  mainJob,
  mayShareProcess,
  needsGo,
  quickTests,
} from '../../../tools/test/selection.ts';

describe('npm test', () => {
  it('names only files that exist, because vitest ignores the others', () => {
    expect(allTests()).toEqual(expect.arrayContaining(mainJob));
  });

  it('runs the unit tests and the main job, but no slow suite', () => {
    const quick = quickTests();
    expect(quick).toEqual(expect.arrayContaining(['test/unit/core/decide.test.ts', ...mainJob]));
    expect(quick.filter((path) => /^test\/(?:kind|packed|integration\/rotation)/.test(path))).toEqual([]);
  });

  it("builds nothing but client-go's elector, and skips only its tests without Go", () => {
    expect(mainJob.filter(buildsTools)).toEqual([]);
    expect(quickTests().filter(needsGo)).toEqual(['test/integration/electors.test.ts']);
  });
});

it.each(['chart', 'alerts', 'manifests', 'election'])('the test `%s` is known to need Go', (name) => {
  expect(needsGo(`test/integration/${name}.test.ts`)).toBe(true);
});

it.each([
  ['test/unit/core/decide.test.ts', true],
  ['test/unit/commands/sandbox/cache-lock.test.ts', false],
  ['test/unit/enforcement/stand-in/heartbeat.test.ts', false],
  ['test/simulation/seeds.test.ts', false],
])('%s may share a process: %s', (path, expected) => expect(mayShareProcess(path)).toBe(expected));
