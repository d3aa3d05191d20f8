/**
 * Measures the seeds of `npm test` by the bugs that they find: `node tools/mutation/simulation.ts SAMPLE COUNT [FILE:LINE...]`.
 * With places, only those mutants of the sample are tried.
 *
 * A mutant that survives costs all seeds. So many are switched on at once, and a run that fails is repeated with fewer, until one mutant
 * breaks an invariant alone. One may hide another, so the share is a lower bound.
 */
import { Random } from '../../test/simulation/random.ts';
import { describeMutant, plantMutants, type Mutant } from './mutants.ts';

const folders = ['core', 'judge', 'failover', 'stand-in', 'election', 'certificates', 'serve'];
const groupSize = 40;
/** LIMIT: a whole run reaches no line this often, unless it is in an endless loop. */
const hitsMax = 5_000_000;

const [sample = NaN, count = 100] = process.argv.slice(2, 4).map(Number);
const places = process.argv.slice(4);
if (!Number.isInteger(sample) || !Number.isInteger(count) || count < 1)
  throw new Error('Give the number of the sample, and how many mutants to draw: 1 100');

let active = new Set<string>();
const hits = new Map<string, number>();
const planted = await plantMutants(folders, count, new Random(sample), (id) => {
  const hit = (hits.get(id) ?? 0) + 1;
  hits.set(id, hit);
  return active.has(id) && hit < hitsMax;
});
const { fixedSeeds, randomFaults, simulate } = await import('../../test/simulation/run.ts');
// The switch of a mutant in a constant is read only once, at the import.
const mutants = planted
  .filter(({ id }) => !hits.has(id))
  .filter(
    ({ fileName, location }) =>
      places.length === 0 || places.includes(`${fileName}:${location.start.line + 1}`),
  );
const reached = new Set<string>();

/** Resolves to the invariant that is broken, or null. */
async function run(seed: number, group: readonly Mutant[]): Promise<string | null> {
  active = new Set(group.map(({ id }) => id));
  hits.clear();
  const result = await simulate(seed, randomFaults).catch(() => null);
  for (const { id } of group) if (hits.has(id)) reached.add(id);
  if (group.some(({ id }) => (hits.get(id) ?? 0) >= hitsMax)) return 'a run comes to an end';
  return result === null ? 'no replica meets an unhandled error' : (result.violation?.invariant ?? null);
}

const soundness = new Map<number, boolean>();

/** A seed that fails without any mutant proves nothing. */
async function isSound(seed: number): Promise<boolean> {
  if (!soundness.has(seed)) {
    const broken = await run(seed, []);
    soundness.set(seed, broken === null);
    if (broken !== null) console.log(`Seed ${seed} is left out. It breaks this without a mutant: ${broken}`);
  }
  return soundness.get(seed) === true;
}

/** Halves a group that fails, for as long as one half still does. */
async function narrow(seed: number, group: readonly Mutant[], invariant: string) {
  const half = Math.ceil(group.length / 2);
  for (const part of group.length > 1 ? [group.slice(0, half), group.slice(half)] : []) {
    const broken = await run(seed, part);
    if (broken !== null) return narrow(seed, part, broken);
  }
  return { group, invariant };
}

/** Returns the mutants that were not found. */
async function hunt(group: readonly Mutant[]): Promise<readonly Mutant[]> {
  let left = group;
  const apart: Mutant[] = [];
  for (const seed of fixedSeeds) {
    console.error(`seed ${seed}, with ${left.length} mutants`);
    for (let broken = await run(seed, left); broken !== null; broken = await run(seed, left)) {
      const suspects = left.filter(({ id }) => hits.has(id));
      if (!(await isSound(seed))) break;
      const {
        group: [first, ...others],
        invariant,
      } = await narrow(seed, suspects, broken);
      if (first === undefined) break;
      left = left.filter((each) => each !== first);
      // They fail only together, which says nothing about each. One of them gets a later turn.
      if (others.length > 0) apart.push(first);
      else console.log(`found     ${describeMutant(first)} (seed ${seed}: ${invariant})`);
    }
  }
  return apart.length === 0 ? left : [...left, ...(await hunt(apart))];
}

Error.stackTraceLimit = 0;
let missed = 0;
for (let from = 0; from < mutants.length; from += groupSize)
  for (const mutant of await hunt(mutants.slice(from, from + groupSize))) {
    missed += 1;
    console.log(`${reached.has(mutant.id) ? 'survived ' : 'unreached'} ${describeMutant(mutant)}`);
  }
console.log(
  `The seeds found ${mutants.length - missed} of ${mutants.length} mutants. Read the others: many break no guarantee.`,
);
