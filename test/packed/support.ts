import { execFile } from 'node:child_process';

/** The path of a user's shell, without the programs of the checkout's packages. */
export const systemPath = (process.env['PATH'] ?? '')
  .split(':')
  .filter((folder) => !folder.includes('/node_modules/'))
  .join(':');

export interface ExitResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a program to its end. Does not reject on a non-zero exit code. */
export function run(command: string, args: readonly string[], cwd: string): Promise<ExitResult> {
  return new Promise((resolve, reject) => {
    execFile(command, args, { cwd, maxBuffer: 64 * 1024 * 1024 }, (error, stdout, stderr) => {
      if (error !== null && typeof error.code !== 'number') reject(new Error(command, { cause: error }));
      else resolve({ code: typeof error?.code === 'number' ? error.code : 0, stdout, stderr });
    });
  });
}
