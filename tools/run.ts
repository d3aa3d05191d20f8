/** Runs the programs that tools are made of. */
import { spawnSync } from 'node:child_process';
import { LockwardenError } from '../src/runtime/errors.ts';

interface RunOptions {
  readonly input?: string;
  /** Whether standard output is returned. Otherwise it is shown on standard error. */
  readonly isCaptured?: boolean;
  /** Whether it gets the terminal, to ask for a confirmation or a second factor. */
  readonly isInteractive?: boolean;
  readonly cwd?: string;
}

/** LIMIT: the largest output is the SBOM of an image, of a few megabytes. */
const outputBytesMax = 2 ** 26;

/** @throws LockwardenError `ToolMissing`, `ToolFailed` */
export function run(
  command: string,
  args: readonly string[],
  { input = '', isCaptured = false, isInteractive = false, cwd }: RunOptions = {},
): string {
  const stdio = ['pipe' as const, isCaptured ? ('pipe' as const) : 2, 2];
  const { status, error, stdout } = spawnSync(command, args, {
    ...(isInteractive ? { stdio: 'inherit' } : { input, stdio }),
    cwd,
    encoding: 'utf8',
    maxBuffer: outputBytesMax,
  });
  if (error !== undefined && status === null)
    throw new LockwardenError('ToolMissing', `${command} cannot be run: ${error.message}`);
  if (status !== 0) throw new LockwardenError('ToolFailed', `\`${[command, ...args].join(' ')}\` failed`);
  return isCaptured ? stdout : '';
}

/** The standard output of a program, without the space around it. @throws LockwardenError `ToolMissing`, `ToolFailed` */
export function outputOf(command: string, args: readonly string[]): string {
  return run(command, args, { isCaptured: true }).trim();
}

export function isInstalled(command: string): boolean {
  return spawnSync(command, ['--help'], { stdio: 'ignore' }).status === 0;
}
