/** lockwarden's own log during the demo. It goes to a file, so that it does not bury the narration. */
import { closeSync, openSync } from 'node:fs';
import { textAt } from '../../../core/locks/json.ts';
import { printable } from '../../../text/print/text.ts';
import { logLevels, type LogLevel } from '../../../reports/records/log-level.ts';
import {
  createLoggerWithFlushAndClose,
  type Log,
  type LoggerWithFlushAndClose,
} from '../../../reports/records/logger.ts';
import { writeRejectedLogMessage } from '../../../reports/records/record.ts';

/** Writes the JSON lines of a replica to `file`, and prints warnings and errors as one sentence each. */
export class DemoLog {
  readonly file: string;
  readonly log = Object.fromEntries(
    logLevels.map((level) => [level, (fields: object, msg: string) => this.#write(level, fields, msg)]),
  ) as Log;
  readonly #fd: number;
  readonly #logging: LoggerWithFlushAndClose;
  readonly #print: (line: string) => void;
  #showsRejections = false;
  #hasLackedPermission = false;

  constructor(file: string, print: (line: string) => void) {
    this.file = file;
    this.#fd = openSync(file, 'a', 0o600);
    this.#logging = createLoggerWithFlushAndClose({ level: 'info', fd: this.#fd, pretty: false });
    this.#print = print;
  }

  /** Rejections are not printed until this is called, because the narration quotes them. */
  showRejections(): void {
    this.#showsRejections = true;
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
    if (sentence.includes('grant it the verb')) this.#printLackOfPermission();
    else this.#print(printable(`   (lockwarden logs: ${sentence})`));
  }

  /**
   * Replaces the warnings about missing permissions.
   * Every watch logs one once the roles are deleted, with advice that is wrong during an uninstallation.
   */
  #printLackOfPermission(): void {
    if (this.#hasLackedPermission) return;
    this.#hasLackedPermission = true;
    this.#print(
      `   (lockwarden lacks permissions, as is normal while you uninstall it. Details: ${printable(this.file)})`,
    );
  }
}
