/** Small functions on lists, for which arrays have no method. */

export function sum(values: Iterable<number>): number {
  return [...values].reduce((total, each) => total + each, 0);
}

/** The value, if all items are the same. Null if they differ, or there are none. */
export function soleValueOf<T>(values: Iterable<T>): T | null {
  const [value = null, ...others] = new Set(values);
  return others.length === 0 ? value : null;
}

/** Drops each item that has the same key as an earlier one. */
export function firstOfEach<T>(items: Iterable<T>, keyOf: (item: T) => unknown): T[] {
  return [...Map.groupBy(items, keyOf).values()].flatMap((all) => all.slice(0, 1));
}
