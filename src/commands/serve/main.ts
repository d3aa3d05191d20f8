/** The entry point of the program that `lockwarden install` stores in Secrets. It has only what a replica needs. */
import { ownVersion } from '../../runtime/version.ts';
import { createProgram, runProgram } from '../cli/run.ts';
import { addServeCommand } from './flags.ts';
import { extras } from '../../extras/list.ts';
import { plugIntoReplica } from '../extra.ts';

plugIntoReplica(extras);
const program = createProgram(ownVersion());
addServeCommand(program);
program
  .description('This copy only runs a replica. Run the other commands outside the pod.')
  .showHelpAfterError();
process.exitCode = await runProgram(program, process.argv.slice(2));
