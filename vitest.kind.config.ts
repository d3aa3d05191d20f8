import { defineConfig } from 'vitest/config';
import { selection } from './test/support/effort.ts';
import './test/support/cut-off.ts';

// A project of its own, since it needs a cluster that `npm run kind:up` has made. One test after another: they share it.
export default defineConfig({
  test: {
    ...selection,
    reporters: ['default', ['json', { outputFile: 'reports/kind.json' }]],
    name: 'kind',
    include: ['test/kind/**/*.test.ts'],
    setupFiles: ['test/support/cut-off.ts', 'tools/with-extras.ts'],
    fileParallelism: false,
    maxWorkers: 1,
    // LIMIT: a rolling restart of two replicas takes up to four minutes, most of it API servers' idle connections.
    testTimeout: 600_000,
    hookTimeout: 300_000,
  },
});
