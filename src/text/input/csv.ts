import { parse } from 'csv-parse/sync';

/** Splits one line of a CSV file. A line that is damaged, or is only a part of a row, has no cells. */
export function csvCellsOf(line: string, delimiter: string): readonly string[] {
  return parse(line, { delimiter, trim: true, relaxQuotes: true, skipRecordsWithError: true })[0] ?? [];
}
