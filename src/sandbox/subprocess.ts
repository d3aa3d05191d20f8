import { spawn, type ChildProcessByStdio, type SpawnOptions } from 'node:child_process';
import type { Readable } from 'node:stream';

import { killProcessOnExit } from './parent-watch.ts';

/** LIMIT: enough for the error that ended a process, and what led to it. */
const keptOutput = { characters: 16_384, lines: 15 };

/** A long-running child process. The constructor starts it, and it is killed when this process exits, even after a crash. */
export class Subprocess {
  protected readonly child: ChildProcessByStdio<null, Readable, Readable>;
  readonly #exit = Promise.withResolvers<number | null>();
  #hasEnded = false;
  #output = '';

  constructor(command: string, args: readonly string[], options: Pick<SpawnOptions, 'cwd' | 'env'> = {}) {
    // In its own process group, the child does not get the terminal's Ctrl-C, so the caller controls the order of the shutdown.
    const child = spawn(command, args, { ...options, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
    this.child = child;
    child.stdout.setEncoding('utf8').on('data', (text: string) => this.#record(text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => this.#record(text));
    child.on('error', (error) => this.#record(error.message));
    if (child.pid !== undefined) child.once('close', killProcessOnExit(child.pid));
    child.once('close', (exitCode) => {
      this.#hasEnded = true;
      this.#exit.resolve(exitCode);
    });
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** The last lines of its output, or the reason why the process could not start. */
  get lastLines(): string {
    return this.#output.trim().split('\n').slice(-keptOutput.lines).join('\n');
  }

  /** Resolves to the exit code, or to null if a signal killed the process. */
  untilEnd(): Promise<number | null> {
    return this.#exit.promise;
  }

  /** Sends SIGTERM, and resolves like `untilEnd`. */
  stop(): Promise<number | null> {
    this.child.kill('SIGTERM');
    // A paused process handles SIGTERM only after it resumes.
    this.resume();
    return this.untilEnd();
  }

  /** Sends SIGKILL, which simulates a crash, and waits for the end. */
  async kill(): Promise<void> {
    this.child.kill('SIGKILL');
    await this.untilEnd();
  }

  /** Freezes the process, to simulate a long garbage collection: its connections stay open, but it does not answer. */
  pause(): void {
    this.child.kill('SIGSTOP');
  }

  resume(): void {
    this.child.kill('SIGCONT');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }

  #record(text: string): void {
    this.#output = `${this.#output}${text}`.slice(-keptOutput.characters);
  }
}
