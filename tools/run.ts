/** Runs the programs that tools are made of. */
import { execaSync } from 'execa';
import { LockwardenError } from '../src/runtime/errors.ts';

interface RunOptions {
  readonly input?: string;
  /** Whether standard output is returned. Otherwise it is shown on standard error. */
  readonly isCaptured?: boolean;
  /** Whether it gets the terminal, to ask for a confirmation or a second factor. */
  readonly isInteractive?: boolean;
  readonly cwd?: string;
}

/** @throws LockwardenError `ToolMissing`, `ToolFailed` */
export function run(
  command: string,
  args: readonly string[],
  { input = '', isCaptured = false, isInteractive = false, cwd = process.cwd() }: RunOptions = {},
): string {
  const streams = { input, stdout: isCaptured ? 'pipe' : 2, stderr: 2 } as const;
  const {
    failed,
    code,
    originalMessage = '',
    stdout = '',
  } = execaSync(command, args, {
    ...(isInteractive ? { stdio: 'inherit' } : streams),
    cwd,
    reject: false,
  });
  if (code === 'ENOENT' || code === 'EACCES')
    throw new LockwardenError('ToolMissing', `${command} cannot be run: ${originalMessage}`);
  if (failed) throw new LockwardenError('ToolFailed', `\`${[command, ...args].join(' ')}\` failed`);
  return isCaptured ? stdout : '';
}

/** The standard output of a program, without the space around it. @throws LockwardenError `ToolMissing`, `ToolFailed` */
export function outputOf(command: string, args: readonly string[]): string {
  return run(command, args, { isCaptured: true }).trim();
}

export function isInstalled(command: string, env = process.env): boolean {
  return !execaSync(command, ['--help'], { env, extendEnv: false, stdio: 'ignore', reject: false }).failed;
}
