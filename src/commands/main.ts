/** Runs any of lockwarden's commands. */
import { ownVersion } from '../runtime/version.ts';
import { ignoreClosedPipes, runProgram } from './cli/run.ts';
import { buildCommandTree } from './program.ts';

/** Runs the command that `args` name, and resolves to its exit code. */
export async function main(args: readonly string[]): Promise<number> {
  if (args[0] !== 'demo-candidate') return runProgram(buildCommandTree(ownVersion()), args);
  // Internal: the demo of `lockwarden start` runs this executable again for each candidate.
  ignoreClosedPipes();
  const { runCandidate } = await import('./start/demo/candidate.ts');
  return runCandidate(args.slice(1));
}
