import { piecesByChunk } from '../../../input/log-pieces.ts';
import { FormatDetector } from '../../../input/looks-like.ts';
import { counted } from '../../../print/words.ts';
import { parseLine, type Entry, type LoggedIncident } from '../../../inspect/review/entry.ts';

/** Receives the entries of all sources, and counts what was read. */
export class Collector {
  lines = 0;
  /** All rejections, before any filter. */
  rejections = 0;
  #incomplete = 0;
  readonly #onEntry: (entry: Entry) => void;
  readonly #onIncident: (incident: LoggedIncident) => void;

  constructor(
    onEntry: (entry: Entry) => void,
    onIncident: (incident: LoggedIncident) => void = () => undefined,
  ) {
    this.#onEntry = onEntry;
    this.#onIncident = onIncident;
  }

  /** A line about incomplete records, or an empty string if there were none. */
  get warning(): string {
    if (this.#incomplete === 0) return '';
    return `lockwarden: ${this.#incomplete} of ${counted(this.lines, 'line')} cut short or incomplete: those records are missing\n`;
  }

  add(entry: Entry): void {
    if (entry.kind === 'rejection') this.rejections += 1;
    this.#onEntry(entry);
  }

  /** Reads one log. If nothing in it is from lockwarden, resolves to a description of its content, else to null. */
  async addLog(chunks: AsyncIterable<Buffer>): Promise<string | null> {
    const detector = new FormatDetector('a log of lockwarden');
    for await (const pieces of piecesByChunk(chunks))
      for (const piece of pieces) {
        if ('tooLong' in piece) {
          this.lines += 1;
          this.#incomplete += 1;
          detector.skippedLongLine();
        } else this.#addLine(piece.bytes.toString('utf8'), detector);
      }
    return detector.whyNothing;
  }

  #addLine(line: string, detector: FormatDetector): void {
    if (line.trim() === '') return;
    this.lines += 1;
    for (const record of parseLine(line)) {
      if (typeof record === 'object' && record.kind === 'incident') this.#onIncident(record);
      else if (typeof record === 'object') this.add(record);
      if (record === 'incomplete') this.#incomplete += 1;
      if (record === 'incomplete' || record === 'foreign') detector.foundNothingIn(line);
      else detector.found();
    }
  }
}
