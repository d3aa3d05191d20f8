import { spawn, type ChildProcessByStdio, type SpawnOptions } from 'node:child_process';
import type { Readable } from 'node:stream';

import { killProcessOnExit } from './parent-watch.ts';

/** LIMIT: this much output is kept, enough for the error that ended a process and what led to it. */
const keptOutput = { characters: 16_384, lines: 15 };

/** A long-running process. The constructor starts it, and it ends with this process, even after a crash. */
export class Subprocess {
  protected readonly child: ChildProcessByStdio<null, Readable, Readable>;
  readonly #exit = Promise.withResolvers<number | null>();
  #hasEnded = false;
  #output = '';

  constructor(command: string, args: readonly string[], options: Pick<SpawnOptions, 'cwd' | 'env'> = {}) {
    // A separate process group does not get the terminal's Ctrl-C, so the caller controls the order of the shutdown.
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

  get pid(): number {
    return this.child.pid ?? 0;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** The end of the process's output, or the reason why it could not start. */
  get lastLines(): string {
    return this.#output.trim().split('\n').slice(-keptOutput.lines).join('\n');
  }

  /** Resolves to the process's exit code, or to null if a signal ended it. */
  untilEnd(): Promise<number | null> {
    return this.#exit.promise;
  }

  /** Stops the process gracefully, and resolves to its exit code. */
  stop(): Promise<number | null> {
    this.child.kill('SIGTERM');
    // A paused process handles SIGTERM only after SIGCONT.
    this.resume();
    return this.untilEnd();
  }

  /** Kills the process, to simulate a crash. */
  async kill(): Promise<void> {
    this.child.kill('SIGKILL');
    await this.untilEnd();
  }

  /** Freezes the process, as a long garbage collection does: its connections stay open, but it does not answer. */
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
