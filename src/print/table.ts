/** The table printer of all commands. */
import { printable } from './text.ts';
import { painter, type Paint, type Style } from './terminal.ts';

/** A column: its title, the text of a row's cell, and the colour of that cell. */
export type Column<Row> = readonly [
  title: string,
  text: (row: Row) => string,
  style?: (row: Row) => Style | null,
];

export interface TableOptions {
  /** Whether titles and cells may be coloured. */
  readonly colour?: boolean;
  /** Longer text is cut. */
  readonly textMax?: number;
}

interface Cell {
  readonly text: string;
  readonly style: Style | null;
}

/** LIMIT: a wider column would push the next one off the screen. */
const widthMax = 60;

/** Prints rows in aligned columns. Cells are escaped here, so they may contain untrusted text. */
export class Table<Row> {
  readonly #columns: readonly Column<Row>[];
  readonly #textMax: number;
  readonly #paint: Paint;
  /** Empty until the titles are printed. Columns only grow. */
  readonly #widths: number[] = [];

  constructor(columns: readonly Column<Row>[], { colour = false, textMax = widthMax }: TableOptions = {}) {
    this.#columns = columns;
    this.#textMax = textMax;
    this.#paint = painter(colour);
  }

  /** Prints rows, each with a final newline. The first rows come with the titles; later ones stay in the same columns. */
  print(rows: readonly Row[]): string {
    if (rows.length === 0) return '';
    const lines = rows.map((row) =>
      this.#columns.map(([, text, style]) => ({
        text: printable(text(row), this.#textMax),
        style: style?.(row) ?? null,
      })),
    );
    if (this.#widths.length === 0) lines.unshift(this.#columns.map(([text]) => ({ text, style: 'bold' })));
    for (const cells of lines) {
      for (const [column, { text }] of cells.entries())
        this.#widths[column] = Math.max(this.#widths[column] ?? 0, Math.min(widthMax, text.length));
    }
    return lines.map((cells) => this.#line(cells)).join('');
  }

  #line(cells: readonly Cell[]): string {
    const padded = cells.map(({ text, style }, column) => {
      // Colour codes have no width, so the padding is computed from the plain text.
      const padding = ''.padEnd((this.#widths[column] ?? 0) - text.length);
      return `${style === null ? text : this.#paint(style, text)}${padding}`;
    });
    return `${padded.join('  ').trimEnd()}\n`;
  }
}
