/** A list for lookups by time. Pure. */

/** A list in the order of time. It is searched by bisection, because a month of one flapping lock gives 20,000 changes of leader. */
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

  lastUntil(ms: number): Item | undefined {
    return this.#items[this.#indexAfter(ms) - 1];
  }

  firstAfter(ms: number): Item | undefined {
    return this.#items[this.#indexAfter(ms)];
  }

  /** The first `max` items after `fromMs`, up to and including `toMs`. */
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
    let low = 0;
    let high = this.#items.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#timeOf(this.#items[middle] as Item) <= ms) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
