import { ownProgram } from '../integration/support/serve-process.ts';
import { testFourUses } from './four-uses.ts';

testFourUses(ownProgram);
