/** The table printer of all commands. */
import { printable } from './text.ts';
import { createTextStyler, type TextStyler, type TerminalTextStyle } from './terminal.ts';

/** A column: its title, the text of a row's cell, and the colour of that cell. */
export type Column<Row> = readonly [
  title: string,
  text: (row: Row) => string,
  style?: (row: Row) => TerminalTextStyle | null,
];

export interface TableOptions {
  /** Whether titles and cells may be coloured. */
  readonly colour?: boolean;
  /** The text of a cell is cut to this length. */
  readonly textMax?: number;
  readonly fit?: Fit | undefined;
}

/**
 * Says which columns may be shortened or omitted, by their titles, to fit lines into `width`.
 * Columns with names that a user must copy belong in neither list.
 */
interface Fit {
  /** The width of a line. With Infinity, no cell is shortened or cut. */
  readonly width: number;
  readonly shorten: readonly string[];
  /** The columns to omit, in this order, if shortening is not enough for the first rows. */
  readonly omit?: readonly string[];
}

interface Cell {
  readonly text: string;
  readonly style: TerminalTextStyle | null;
}

/** LIMIT: a wider column would push the next one off the screen. */
const widthMax = 60;
/** LIMIT: a shortened cell keeps the start of a pod's name, and the five characters that tell it from its siblings. */
const shortenedMin = 14;
const gap = '  ';

/** Prints rows in aligned columns. Cells are escaped here, so they may contain untrusted text. */
export class Table<Row> {
  #columns: readonly Column<Row>[];
  readonly #textMax: number;
  readonly #paint: TextStyler;
  readonly #fit: TableOptions['fit'];
  /** The widths of the columns; empty until the titles are printed. They only grow, unless the lines must fit a width. */
  readonly #widths: number[] = [];

  constructor(
    columns: readonly Column<Row>[],
    { colour = false, textMax = widthMax, fit }: TableOptions = {},
  ) {
    this.#columns = columns;
    const isUnlimited = fit?.width === Infinity;
    this.#textMax = isUnlimited ? Infinity : textMax;
    this.#paint = createTextStyler(colour);
    this.#fit = isUnlimited ? undefined : fit;
  }

  /** Prints rows, each with a final newline. The first rows come with the titles; later ones stay in the same columns. */
  print(rows: readonly Row[]): string {
    if (rows.length === 0) return '';
    const isFirst = this.#widths.length === 0;
    const lines = rows.map((row) =>
      this.#columns.map(([title, text, style]) => ({
        text: printable(text(row), this.#mayShorten(title) ? Infinity : this.#textMax),
        style: style?.(row) ?? null,
      })),
    );
    if (isFirst) lines.unshift(this.#columns.map(([text]) => ({ text, style: 'bold' })));
    for (const cells of lines) {
      for (const [column, { text }] of cells.entries())
        this.#widths[column] = Math.max(this.#widths[column] ?? 0, Math.min(widthMax, text.length));
    }
    if (!this.#narrow() && isFirst && this.#omitColumn()) return this.print(rows);
    return lines.map((cells) => this.#line(cells)).join('');
  }

  #mayShorten(title = ''): boolean {
    return this.#fit?.shorten.includes(title) === true;
  }

  /**
   * Shortens the widest of the columns that allow it, until the lines fit or none can shrink further.
   * Returns whether the lines fit.
   */
  #narrow(): boolean {
    const widths = this.#widths;
    const total = widths.reduce((sum, width) => sum + gap.length + width);
    for (let excess = total - (this.#fit?.width ?? Infinity); excess > 0; excess -= 1) {
      const spare = this.#columns.map(([title], column) =>
        this.#mayShorten(title) ? (widths[column] ?? 0) - Math.max(shortenedMin, title.length) : 0,
      );
      const most = Math.max(...spare);
      if (most <= 0) return false;
      const column = spare.indexOf(most);
      widths[column] = (widths[column] ?? 0) - 1;
    }
    return true;
  }

  /** Omits the next optional column. Returns false if there is none. */
  #omitColumn(): boolean {
    const omitted = this.#fit?.omit?.find((each) => this.#columns.some(([title]) => title === each));
    if (omitted === undefined) return false;
    this.#columns = this.#columns.filter(([title]) => title !== omitted);
    this.#widths.length = 0;
    return true;
  }

  #line(cells: readonly Cell[]): string {
    const padded = cells.map(({ text: whole, style }, column) => {
      const width = this.#widths[column] ?? 0;
      const text = this.#mayShorten(this.#columns[column]?.[0]) ? truncateMiddle(whole, width) : whole;
      // Colour codes have no width, so the padding is computed from the plain text.
      const padding = ''.padEnd(width - text.length);
      return `${style === null ? text : this.#paint(style, text)}${padding}`;
    });
    return `${padded.join(gap).trimEnd()}\n`;
  }
}

/** Shortens a text by cutting out its middle, because generated names differ at their ends. */
export function truncateMiddle(text: string, width: number): string {
  if (text.length <= width) return text;
  const endLength = Math.floor((width - 1) / 2);
  return `${text.slice(0, width - 1 - endLength)}…${text.slice(-endLength)}`.toWellFormed();
}
