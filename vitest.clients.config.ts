import { defineConfig } from 'vitest/config';
import './test/support/cut-off.ts';

// A project of its own, since it needs Java, Maven and Python. `npm run trials -- clients` runs it.
export default defineConfig({
  test: {
    name: 'clients',
    include: ['test/clients/*.test.ts'],
    setupFiles: ['test/support/cut-off.ts', 'tools/with-extras.ts'],
    globalSetup: ['test/support/bundle-setup.ts'],
    reporters: ['verbose'],
    // The files build the same programs.
    fileParallelism: false,
    // LIMIT: elections mostly wait, but each may have three JVMs.
    maxConcurrency: 6,
    testTimeout: 600_000,
    // LIMIT: the first run compiles two versions of client-go.
    hookTimeout: 1_800_000,
  },
});
