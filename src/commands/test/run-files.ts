/** Reads the files and folders that suites name. Many suites may name the same ones, so a run reads and parses each only once. */
import { readTextSync } from '../../text/input/files.ts';
import type { SourceFile } from '../../text/input/manifests.ts';
import type { FenceReader } from './seams.ts';

/** What one run has read, and worked out from that. `--watch` makes a new one for each run, and so sees every change. */
export class RunFiles {
  readonly #results = new Map<unknown, Map<unknown, unknown>>();
  readonly fenceReaders: readonly FenceReader[];

  constructor(fenceReaders: readonly FenceReader[]) {
    this.fenceReaders = fenceReaders;
  }

  /** Calls `derive` only the first time that the run asks for this input. An error is not kept. */
  once<Input, Result>(derive: (input: Input) => Result, input: Input, key: unknown = input): Result {
    const results = this.#results.getOrInsertComputed(derive, () => new Map<unknown, unknown>());
    return results.getOrInsertComputed(key, () => derive(input)) as Result;
  }

  /**
   * The file of this name. It is the same object each time, so `readManifests` parses it once.
   * @throws Error for `whyFileIsUnreadable`
   */
  file(name: string): SourceFile {
    return this.once(readFile, name);
  }
}

function readFile(name: string): SourceFile {
  return { name, text: readTextSync(name) };
}
