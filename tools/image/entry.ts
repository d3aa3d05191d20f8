/** Runs the program, in a checkout and in the bundle. */
import { main } from '../../src/commands/main.ts';

process.exitCode = await main(process.argv.slice(2));
