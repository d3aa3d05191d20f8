/** The changes between two texts, by line. */
import { structuredPatch } from 'diff';

/** Replaces the lines from `start` to `end` of the base. */
export interface Change {
  readonly start: number;
  readonly end: number;
  readonly lines: readonly string[];
}

const textOf = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');

/** The changes that turn `base` into `other`. */
export function changesOf(base: readonly string[], other: readonly string[]): readonly Change[] {
  const { hunks } = structuredPatch('', '', textOf(base), textOf(other), '', '', { context: 0 });
  return hunks.map(({ oldStart, oldLines, lines }) => ({
    start: oldStart - 1,
    end: oldStart - 1 + oldLines,
    lines: lines.filter((line) => line.startsWith('+')).map((line) => line.slice(1)),
  }));
}
