import { runProgram } from '../../../src/commands/cli/run.ts';
import { buildCommandTree } from '../../../src/commands/program.ts';
import { ownVersion } from '../../../src/runtime/version.ts';

/** Runs a command in this process, as src/main.ts does. Resolves to its exit code. */
export function main(args: readonly string[]): Promise<number> {
  return runProgram(buildCommandTree(ownVersion()), args);
}
