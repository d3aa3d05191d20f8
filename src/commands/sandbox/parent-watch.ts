import { spawn } from 'node:child_process';

/**
 * Kills process `pid` when this process ends, for whatever reason. The returned function cancels this.
 *
 * Signal and exit handlers would miss SIGKILL. Instead, a shell waits for the end of its input, because the operating system
 * always closes a dead process's pipes. The shell has its own process group, so it survives a Ctrl-C.
 */
export function killProcessOnExit(pid: number): () => void {
  return runAfterExit('kill -KILL "$1"', String(pid));
}

/** Like `endWithParent`, but deletes `folder`. */
export function removeFolderOnExit(folder: string): () => void {
  // Processes that are still ending may write more files, so delete again a second later.
  return runAfterExit('rm -rf "$1"; sleep 1; rm -rf "$1"', folder);
}

function runAfterExit(script: string, argument: string): () => void {
  const shell = spawn('/bin/sh', ['-c', `read -r _; ${script}`, 'sh', argument], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  // If the shell cannot start, only this cleanup is lost.
  shell.on('error', () => undefined);
  shell.stdin.on('error', () => undefined);
  shell.unref();
  return () => {
    shell.kill('SIGKILL');
  };
}
