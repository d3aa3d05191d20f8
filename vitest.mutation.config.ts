import { defineConfig } from 'vitest/config';
import { isolate } from './test/support/environment.ts';

isolate(process.env);

// The tests that run against each mutant of src/core. The exhaustive comparison and the large property tests are left out: their
// thousands of cases would run for every mutant, and a mutant that only they kill shows a gap in the named tests.
export default defineConfig({
  test: {
    include: ['test/unit/core/{,holder/,memory/,names/,rules/,time/,semantics/,thefts/}*.test.ts'],
    exclude: ['test/unit/core/*properties.test.ts'],
    setupFiles: ['test/support/setup.ts'],
    // The core has no state, and starting a worker for each file takes longer than the tests.
    isolate: false,
  },
});
