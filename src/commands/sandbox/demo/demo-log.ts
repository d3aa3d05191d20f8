/** lockwarden's own log during the demo. It must not bury the narration, on a terminal or in a file. */
import { PassThrough } from 'node:stream';
import { incidentMessage } from '../../../reports/diagnosis/incident-record.ts';
import { textAt } from '../../../core/locks/json.ts';
import { printable } from '../../../text/print/text.ts';
import { logLevels, type LogLevel } from '../../../reports/records/log-level.ts';
import type { Log } from '../../../reports/records/logger.ts';
import { rejectionMessage } from '../../../reports/records/record.ts';

/** Prints warnings and errors as one sentence each, and keeps all lines for the commands that read logs. */
export class DemoLog {
  /** Every line as JSON, as a pod's log would have it. */
  readonly lines = new PassThrough();
  readonly log = Object.fromEntries(
    logLevels.map((level) => [level, (fields: object, msg: string) => this.#write(level, fields, msg)]),
  ) as Log;
  /** The lines about lost leaders, for the diagnosis at the end. */
  readonly incidents: string[] = [];
  readonly #print: (line: string) => void;
  #showsRefusals = false;

  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  /** Refusals are left out until this is called, because the narration quotes them. */
  showRefusals(): void {
    this.#showsRefusals = true;
  }

  #write(level: LogLevel, fields: object, msg: string): void {
    const line = `${JSON.stringify({ level, time: new Date().toISOString(), ...fields, msg })}\n`;
    this.lines.write(line);
    if (msg === incidentMessage) this.incidents.push(line);
    if (level !== 'warn' && level !== 'error') return;
    if (msg === rejectionMessage && !this.#showsRefusals) return;
    const detail = ['detail', 'error', 'reason'].map((key) => textAt(fields, key)).find(Boolean);
    this.#print(printable(`   (lockwarden logs: ${msg}${detail === undefined ? '' : `: ${detail}`})`));
  }
}
