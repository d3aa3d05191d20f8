import { showProgress } from '../../text/print/progress.ts';
import type { TextOutputStream } from '../../text/print/terminal.ts';

/** The progress line of a long command. It is shown only on a terminal, so that redirected output has only the report. */
export class ProgressLine {
  readonly #stream: TextOutputStream;
  readonly #prefix: string;
  #end: () => void = () => undefined;

  constructor(stream: TextOutputStream, prefix: string) {
    this.#stream = stream;
    this.#prefix = prefix;
  }

  /** Shows the line, and updates it from `line` until `end` is called. */
  begin(line: () => string): void {
    if (this.#stream.isTTY !== true) return;
    const { progress, intervalMs, done } = showProgress(this.#stream);
    progress(this.#prefix);
    const timer = setInterval(() => progress(`${this.#prefix}: ${line()}`), intervalMs);
    this.#end = () => {
      clearInterval(timer);
      done();
    };
  }

  end(): void {
    this.#end();
  }
}
