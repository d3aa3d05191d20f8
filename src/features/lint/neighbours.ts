/** Finds the policies that may cover the same locks as a given one, so that lint need not compare all pairs. */
import type { Policy } from '../../policy/policy.ts';
import { namesOf, namespacesOf } from './example-locks.ts';

/** Gives a policy's patterns for one property, such as the lock's name. Two policies share no lock if these cannot match a common prefix. */
type Trait = (policy: Policy) => readonly string[];

/** A range of indexes. `to` is exclusive. */
type Range = readonly [from: number, to: number];

/** LIMIT: comparing a policy with this many others takes less time than looking it up. */
const unindexedMax = 8;

/** An index of policies by the beginnings and the ends of their patterns, and by the label that best tells them apart. */
export class PolicyNeighbours<Each extends Policy> {
  readonly #policies: readonly Each[];
  #indexes: readonly PatternIndex[] | null = null;

  constructor(policies: readonly Each[]) {
    this.#policies = policies;
  }

  /** The policies that may overlap with this one, in their given order. The list has all that do, and may have others. */
  of(policy: Policy): readonly Each[] {
    if (this.#policies.length <= unindexedMax) return this.#policies;
    this.#indexes ??= indexesOf(this.#policies);
    const found = this.#indexes.map((index) => index.find(policy));
    const fewest = found.reduce((a, b) => (b.count < a.count ? b : a));
    if (fewest.count >= this.#policies.length) return this.#policies;
    const positions = [...new Set(fewest.positions())].sort((a, b) => a - b);
    return positions.flatMap((position) => this.#policies[position] ?? []);
  }
}

function indexesOf(policies: readonly Policy[]): readonly PatternIndex[] {
  const ofNames = [namespacesOf, namesOf];
  const traits = [...ofNames, ...ofNames.map(fromTheEnd), mostVariedLabelOf(policies)];
  return traits.map((trait) => new PatternIndex(policies, trait));
}

function fromTheEnd(trait: Trait): Trait {
  return (policy) => trait(policy).map((pattern) => pattern.split('').reverse().join(''));
}

/** The value that a policy demands of the label with the most different values. One that demands none takes any. */
function mostVariedLabelOf(policies: readonly Policy[]): Trait {
  const labelsOf = ({ spec }: Policy) =>
    new Map(Object.entries(spec.match?.namespaceSelector?.matchLabels ?? {}));
  const byKey = Map.groupBy(
    policies.flatMap((policy) => [...labelsOf(policy)]),
    ([key]) => key,
  );
  const varieties = [...byKey].map(([key, labels]) => ({
    key,
    values: new Set(labels.map(([, value]) => value)).size,
  }));
  const key = varieties.sort((a, b) => b.values - a.values)[0]?.key ?? '';
  return (policy) => [labelsOf(policy).get(key) ?? '*'];
}

/** The patterns of one trait, sorted by their beginnings. */
class PatternIndex {
  readonly #trait: Trait;
  readonly #entries: readonly { readonly start: string; readonly position: number }[];
  readonly #byStart = new Map<string, Range>();

  constructor(policies: readonly Policy[], trait: Trait) {
    this.#trait = trait;
    this.#entries = policies
      .flatMap((policy, position) => trait(policy).map((pattern) => ({ start: startOf(pattern), position })))
      .sort((a, b) => Number(a.start > b.start) - Number(a.start < b.start));
    for (const [index, { start }] of this.#entries.entries())
      this.#byStart.set(start, [this.#byStart.get(start)?.[0] ?? index, index + 1]);
  }

  /** Counts the patterns that may begin like one of the policy's. Listing the positions of their policies takes longer, and so waits. */
  find(policy: Policy): { readonly count: number; readonly positions: () => readonly number[] } {
    const ranges = this.#trait(policy).flatMap((pattern) => [...this.#rangesFor(pattern)]);
    return {
      count: ranges.reduce((sum, [from, to]) => sum + to - from, 0),
      positions: () => ranges.flatMap((range) => this.#entries.slice(...range)).map((each) => each.position),
    };
  }

  /** Yields the patterns with a shorter beginning and a wildcard, and then those that begin with all of this one's. */
  *#rangesFor(pattern: string): Generator<Range> {
    const [head = ''] = pattern.split('*');
    for (let length = 0; length < head.length; length += 1) yield* this.#exactly(`${head.slice(0, length)}*`);
    if (head === pattern) yield* [head, `${head}*`].flatMap((start) => this.#exactly(start));
    else yield [this.#firstFrom(head), this.#firstFrom(`${head}\uffff`)];
  }

  #exactly(start: string): readonly Range[] {
    const range = this.#byStart.get(start);
    return range === undefined ? [] : [range];
  }

  /** The index of the first entry that does not sort before `start`. */
  #firstFrom(start: string): number {
    let low = 0;
    let high = this.#entries.length;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if ((this.#entries[middle]?.start ?? '') < start) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** A pattern up to and with its first wildcard. */
function startOf(pattern: string): string {
  return pattern.replace(/\*.*/, '*');
}
