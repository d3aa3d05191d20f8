/** The usual times of an election, and lookups in lists that are sorted by time. Pure. */

/** SOURCE: https://github.com/kubernetes/component-base/blob/v0.36.3/config/v1alpha1/defaults.go */
export const [usualLeaseMs, usualDeadlineMs] = [15_000, 10_000];
/** LIMIT: the times of containers, deletions and managedFields are rounded down to seconds. */
export const kubernetesTimestampResolutionMs = 1_000;
/** LIMIT: leaders renew every few seconds, so those that one fault hits fail this close to each other. */
export const simultaneousFailuresWindowMs = 5_000;

/** The lines of a log without any time are counted from 1970, so that they meet no real event. */
export function isPlaceholderLogTimestamp(ms: number): boolean {
  return ms < 1e10;
}

/** Items in the order of time. A month of one flapping lock has 20,000 losses, so no lookup may go through all of them. */
export class TimeSortedList<Item> {
  readonly #items: Item[];
  readonly #timeOf: (item: Item) => number;

  constructor(items: readonly Item[], timeOf: (item: Item) => number) {
    this.#items = items.toSorted((a, b) => timeOf(a) - timeOf(b));
    this.#timeOf = timeOf;
  }

  get all(): readonly Item[] {
    return this.#items;
  }

  /** The last item up to `ms`. */
  lastUntil(ms: number): Item | undefined {
    return this.#items[this.#indexAfter(ms) - 1];
  }

  firstAfter(ms: number): Item | undefined {
    return this.#items[this.#indexAfter(ms)];
  }

  /** The first items after `fromMs` and up to `toMs`. */
  between(fromMs: number, toMs: number, max = Infinity): readonly Item[] {
    const start = this.#indexAfter(fromMs);
    return this.#items.slice(start, Math.min(this.#indexAfter(toMs), start + max));
  }

  /** Up to `count` items on each side of `ms`. */
  near(ms: number, count: number): readonly Item[] {
    const index = this.#indexAfter(ms);
    return this.#items.slice(Math.max(0, index - count), index + count);
  }

  add(item: Item): void {
    this.#items.splice(this.#indexAfter(this.#timeOf(item)), 0, item);
  }

  replace(old: Item, item: Item): void {
    const index = this.#items.lastIndexOf(old, this.#indexAfter(this.#timeOf(old)));
    if (this.#timeOf(item) === this.#timeOf(old)) this.#items[index] = item;
    else {
      this.#items.splice(index, 1);
      this.add(item);
    }
  }

  #indexAfter(ms: number): number {
    let [low, high] = [0, this.#items.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#timeOf(this.#items[middle] as Item) <= ms) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
