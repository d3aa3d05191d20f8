/** The speed of a virtual machine varies by a third within a minute. So a run has short rounds, in which all programs take turns. */
import { median, shuffled } from './statistics.ts';

/** LIMIT: the median of five ignores two slow rounds. */
const usualRounds = 5;

/** Resolves to the median of each figure, for each program in the given order. */
export async function inRounds<Program>(
  programs: Readonly<Record<string, Program>>,
  measure: (program: Program, name: string) => Promise<object>,
  rounds = usualRounds,
): Promise<readonly (readonly [name: string, figures: object])[]> {
  const results = new Map(Object.keys(programs).map((name) => [name, [] as object[]]));
  for (let round = 0; round < rounds; round += 1)
    for (const [name, program] of shuffled(Object.entries(programs)))
      results.get(name)?.push(await measure(program, name));
  return [...results].map(([name, all]) => [name, medians(all)]);
}

function medians(results: readonly object[]): object {
  const figures = results.flatMap((each) => Object.entries(each) as [string, number][]);
  const byName = [...Map.groupBy(figures, ([name]) => name)];
  return Object.fromEntries(byName.map(([name, all]) => [name, median(all.map(([, value]) => value))]));
}
