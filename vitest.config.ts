import { defineConfig } from 'vitest/config';
import { isolate } from './test/support/environment.ts';

isolate(process.env);

// `unit` and `isolated` need nothing but Node. `integration` runs against a real kube-apiserver and etcd, which its global set-up
// provides. `alone` does too, one file at a time, because its tests have limits on real time, or load every core.
// tools/test/selection.ts says which files `npm test` runs.
const alone = ['rotation', 'recovery', 'upgrade', 'two-replicas', 'busy', 'speed'].map(
  (name) => `test/integration/${name}.test.ts`,
);

// Unit tests share a process, so that they import the source once for each core. These files get a process each: they replace modules,
// measure the heap, or watch for unhandled rejections.
const isolated = ['test/**/*.isolated.test.ts', 'test/simulation/**/*.test.ts'];

const setupFiles = ['test/support/setup.ts'];

const unit = {
  setupFiles,
  // LIMIT: only a test that hangs should reach this, also on a busy machine and beside the linter.
  testTimeout: 180_000,
  hookTimeout: 180_000,
  // By default vitest leaves one core idle, which is half of a small machine.
  maxWorkers: '100%',
};

export default defineConfig({
  test: {
    // The JSON report is what .ci/totals.mjs counts.
    reporters: ['default', ['json', { outputFile: 'reports/tests.json' }]],
    projects: [
      {
        test: {
          ...unit,
          name: 'unit',
          include: ['test/**/*.test.ts'],
          exclude: ['test/integration/**', 'test/packed/**', 'test/kind/**', ...isolated],
          isolate: false,
        },
      },
      { test: { ...unit, name: 'isolated', include: isolated } },
      {
        test: {
          name: 'integration',
          include: ['test/integration/**/*.test.ts', 'test/packed/**/*.test.ts'],
          exclude: alone,
          setupFiles,
          globalSetup: ['test/support/integration-setup.ts'],
          // LIMIT: the longest tests take a minute, and several times that on a busy machine.
          testTimeout: 360_000,
          hookTimeout: 360_000,
          maxWorkers: 3,
          // After the unit tests: elections with real clocks should not compete with them for the processor.
          sequence: { groupOrder: 1 },
        },
      },
      {
        test: {
          name: 'alone',
          include: alone,
          setupFiles,
          globalSetup: ['test/support/integration-setup.ts'],
          testTimeout: 60_000,
          hookTimeout: 120_000,
          maxWorkers: 1,
          fileParallelism: false,
          sequence: { groupOrder: 2 },
        },
      },
    ],
  },
});
