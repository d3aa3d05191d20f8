/** Sends lockwarden's own log to a file during the demo, so that log lines do not bury the demo's explanations in the terminal. */
import { closeSync, openSync } from 'node:fs';
import { textAt } from '../../general/json.ts';
import { isKubeError } from '../../kube-client/errors.ts';
import { printable } from '../../text/print/text.ts';
import { logLevels, type LogLevel } from '../../webhook/log/log-level.ts';
import { createBufferedLogger, type Log, type BufferedLogger } from '../../webhook/log/logger.ts';
import { writeRejectedLogMessage } from '../../webhook/log/record.ts';

/** Writes JSON lines to `file`, and prints each warning and error as one sentence. */
export class DemoLog {
  readonly file: string;
  readonly log = Object.fromEntries(
    logLevels.map((level) => [level, (fields: object, msg: string) => this.#write(level, fields, msg)]),
  ) as Log;
  readonly #fd: number;
  readonly #logging: BufferedLogger;
  readonly #print: (line: string) => void;
  /** The messages of the requests that have failed for a missing permission. */
  readonly #denials = new Set<string>();
  #showsRejections = false;
  #hasLackedPermission = false;

  constructor(file: string, print: (line: string) => void) {
    this.file = file;
    this.#fd = openSync(file, 'a', 0o600);
    this.#logging = createBufferedLogger({ level: 'info', fd: this.#fd, pretty: false });
    this.#print = print;
  }

  /** Prints rejections from now on. They are hidden at first, because the demo's own steps print them. */
  showRejections(): void {
    this.#showsRejections = true;
  }

  /** Notes why a request of the replica has failed, because its log line has only the error's message. */
  noteFailedRequest(error: unknown): void {
    if (isKubeError(error, 'forbidden') && error.missing !== null) this.#denials.add(error.message);
  }

  async close(): Promise<void> {
    await this.#logging.close();
    closeSync(this.#fd);
  }

  #write(level: LogLevel, fields: object, msg: string): void {
    this.#logging.log[level](fields, msg);
    if (level !== 'warn' && level !== 'error') return;
    if (msg === writeRejectedLogMessage && !this.#showsRejections) return;
    const detail = ['detail', 'error', 'reason'].map((key) => textAt(fields, key)).find(Boolean);
    const sentence = `${msg}${detail === undefined ? '' : `: ${detail}`}`;
    if (this.#denials.has(textAt(fields, 'reason'))) this.#printLackOfPermission();
    else this.#print(printable(`   (lockwarden logs: ${sentence})`));
  }

  /**
   * Prints one notice about missing permissions. When the user uninstalls lockwarden, every watch logs a warning with the misleading advice
   * to grant one.
   */
  #printLackOfPermission(): void {
    if (this.#hasLackedPermission) return;
    this.#hasLackedPermission = true;
    this.#print(
      `   (lockwarden lacks permissions, as is normal while you uninstall it. Details: ${printable(this.file)})`,
    );
  }
}
