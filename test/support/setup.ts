/** Runs before each test file, also if the files share a process. */
import fc from 'fast-check';
import { seed } from './seed.ts';

fc.configureGlobal({ seed });
