import pMap from 'p-map';

/** LIMIT: this many requests run at once, because a kubelet takes up to a second to serve one log. */
const readsAtOnce = 16;

/** Calls `work` for each item, several at a time. It rejects at the first error, and then starts no further item. */
export async function forEachConcurrently<Item>(
  items: readonly Item[],
  work: (item: Item) => Promise<unknown>,
): Promise<void> {
  await pMap(items, work, { concurrency: readsAtOnce });
}
