import { defineConfig } from 'vitest/config';

// The tests that run against each mutant of src/core. The exhaustive comparison is left out: its thirty thousand cases would
// run for every mutant, and a mutant that only it kills shows a gap in the tests of the named clauses.
export default defineConfig({
  test: {
    include: ['test/semantics/**/*.test.ts', 'test/core/**/*.test.ts', 'test/bypass/**/*.test.ts'],
    // The core has no state, and starting a worker for each file takes longer than the tests.
    isolate: false,
  },
});
