/** The comparison with admission policies and OPA says what bench/thefts.ts has measured. */
import { expect, it } from 'vitest';
import { read } from './tree.ts';

const strongest = ['careful', 'opa', 'lockwarden'] as const;
const checks = ['policy', ...strongest, 'standIn'] as const;
type Row = Record<(typeof checks)[number], number> & { readonly attempt: string; readonly isTheft: boolean };

const { tries, rejected } = JSON.parse(read('bench/results/thefts.json')) as {
  readonly tries: number;
  readonly rejected: readonly Row[];
};
const kinds = [true, false].map((isTheft) => rejected.filter((row) => row.isTheft === isTheft));

it('comparison.md has the result of each attempt in which a strong check is wrong', () => {
  const words: Record<number, string> = { 0: 'passes', [tries]: '**rejected**' };
  const lineOf = (row: Row): string =>
    `| ${row.attempt} | ${strongest.map((check) => words[row[check]] ?? 'varies').join(' | ')} |`;
  const isMistaken = (row: Row): boolean =>
    strongest.some((check) => row[check] !== (row.isTheft ? tries : 0));
  expect(read('docs/reference/comparison.md').match(/^\| [A-Z].*/gmu)).toEqual(
    rejected.filter(isMistaken).map(lineOf),
  );
});

it('comparison.md has the sums', () => {
  const [section = ''] = read('docs/reference/comparison.md').split('## The cases');
  const shown = [...section.matchAll(/^\| [^|]+ \| (\d+) \| (\d+)/gmu)].map((row) =>
    row.slice(1).map(Number),
  );
  expect(shown).toEqual(
    checks.map((check) => kinds.map((rows) => rows.filter((row) => row[check] > 0).length)),
  );
  expect(section).toContain(
    `thefts rejected, of ${kinds[0]?.length} | honest writes rejected, of ${kinds[1]?.length} |`,
  );
});
