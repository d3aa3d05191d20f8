/** Runs before each test file, also if the files share a process. */
import './cut-off.ts';
import '../../tools/with-extras.ts';
import * as fc from 'fast-check';
import { afterAll, beforeEach, vi } from 'vitest';
import { Random } from '../simulation/random.ts';
import { cases } from './effort.ts';
import { seed } from './seed.ts';

fc.configureGlobal({ seed, numRuns: cases(100) });

// Back-offs, watches and electors take their jitter from `Math.random`. Each unit test gets the same numbers, whatever ran before it.
beforeEach(({ task }) => {
  if (task.file.name.startsWith('test/unit/')) Math.random = new Random(seed).next;
});

// The next file may run in the same process.
afterAll(() => {
  vi.useRealTimers().restoreAllMocks().unstubAllEnvs().unstubAllGlobals();
});
