/** Finds a program for tests and tools in `PATH`, or builds a pinned version from its Go module, which takes minutes. */
import type { GoProgram, GoBuildOptions } from '../src/sandbox/go-program.ts';
import { buildGoProgramIfNotCached } from './go-program.ts';
import { isInstalled } from './run.ts';

/** Resolves to the command to run. @throws LockwardenError `ToolMissing`, `ToolFailed` */
export async function installedProgram(program: GoProgram, options: GoBuildOptions = {}): Promise<string> {
  return isInstalled(program.name, options.env) ? program.name : buildGoProgramIfNotCached(program, options);
}
