/** The text table of all commands, with aligned columns that fit the terminal. */
import { printable } from './text.ts';
import { createTextStyler, type TextStyler, type TextStyle } from './terminal.ts';
import { textWidth, truncateEnd, truncateMiddle } from './width.ts';

export type Column<Row> = readonly [
  title: string,
  text: (row: Row) => string,
  style?: (row: Row) => TextStyle | null,
];

export interface TableOptions {
  readonly colour?: boolean;
  /** The most columns of a cell. A wider one is cut off with an ellipsis. */
  readonly textMax?: number;
  readonly fit?: Fit | undefined;
}

/**
 * How a table is fitted into a width, by the titles of the columns that may be shortened or omitted. Columns with names that a user must be
 * able to copy belong in neither list.
 */
interface Fit {
  /** The width to fit. With Infinity, no cell is shortened or cut. */
  readonly width: number;
  readonly shorten: readonly string[];
  /** The columns to drop, in this order, if the first rows are still too wide after shortening. */
  readonly omit?: readonly string[];
}

interface Cell {
  readonly text: string;
  readonly style: TextStyle | null;
}

/** LIMIT: a wider column would push the next one off the screen. */
const widthMax = 60;
/**
 * The least width to which a column is shortened.
 * LIMIT: keeps the start of a pod's name, and its five random final characters.
 */
const shortenedMin = 14;
const gap = '  ';
/** LIMIT: an emoji of a family has eleven UTF-16 units in two columns. More are a pile of accents, which is cut like any long text. */
const unitsPerColumnMax = 8;

function cellText(untrusted: string, width: number): string {
  return truncateEnd(printable(untrusted, width * unitsPerColumnMax), width);
}

/** Formats rows as a text table. It escapes control characters itself, so cells may contain untrusted text. */
export class Table<Row> {
  #columns: readonly Column<Row>[];
  readonly #textMax: number;
  readonly #paint: TextStyler;
  readonly #fit: TableOptions['fit'];
  /**
   * The columns' widths, which are empty until the header is printed. Later rows only widen a column, unless the table must fit a width.
   */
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

  /**
   * Returns the lines for a batch of rows. The first batch includes the header. Later ones, as with `--watch`, continue in the same
   * columns.
   */
  print(rows: readonly Row[]): string {
    if (rows.length === 0) return '';
    const isFirst = this.#widths.length === 0;
    const lines = rows.map((row) =>
      this.#columns.map(([title, text, style]) => ({
        text: cellText(text(row), this.#mayShorten(title) ? Infinity : this.#textMax),
        style: style?.(row) ?? null,
      })),
    );
    if (isFirst) lines.unshift(this.#columns.map(([text]) => ({ text, style: 'bold' })));
    for (const cells of lines) {
      for (const [column, { text }] of cells.entries())
        this.#widths[column] = Math.max(this.#widths[column] ?? 0, Math.min(widthMax, textWidth(text)));
    }
    const fits = this.#narrow();
    const omitted = !fits && isFirst ? this.#nextToOmit() : undefined;
    if (omitted !== undefined) return this.#printWithout(omitted, rows);
    return lines.map((cells) => this.#line(cells)).join('');
  }

  #mayShorten(title = ''): boolean {
    return this.#fit?.shorten.includes(title) === true;
  }

  /** Narrows the widest of the columns that may be shortened. Returns whether the table fits. */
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

  /** The title of the next column that may be omitted. Undefined if none is left. */
  #nextToOmit(): string | undefined {
    return this.#fit?.omit?.find((each) => this.#columns.some(([title]) => title === each));
  }

  #printWithout(omitted: string, rows: readonly Row[]): string {
    this.#columns = this.#columns.filter(([title]) => title !== omitted);
    this.#widths.length = 0;
    return this.print(rows);
  }

  #line(cells: readonly Cell[]): string {
    const padded = cells.map(({ text: whole, style }, column) => {
      const width = this.#widths[column] ?? 0;
      const text = this.#mayShorten(this.#columns[column]?.[0]) ? truncateMiddle(whole, width) : whole;
      const padding = ''.padEnd(width - textWidth(text));
      return `${style === null ? text : this.#paint(style, text)}${padding}`;
    });
    return `${padded.join(gap).trimEnd()}\n`;
  }
}
