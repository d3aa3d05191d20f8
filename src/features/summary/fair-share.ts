/** Trims the summary's rows to a byte limit, so that a flood from one tenant displaces only its own rows. Pure. */

interface RowOwner {
  readonly namespace: string;
  readonly lock: string;
  readonly lastMs: number;
}

/**
 * Divides rows into those that fit into `bytesMax` and the rest. Rows of a higher rank get their space first. Within a rank, namespaces
 * share the space equally, and so do the locks within a namespace. Each lock keeps its newest rows.
 */
export function trimFairly<Row>(
  rows: readonly Row[],
  bytesMax: number,
  ownerOf: (row: Row) => RowOwner,
  rankOf: (row: Row) => number = () => 0,
): Record<'kept' | 'dropped', Row[]> {
  const sized = rows
    .map((row) => ({ row, ...ownerOf(row), bytes: Buffer.byteLength(JSON.stringify(row)) + 1 }))
    .sort((a, b) => b.lastMs - a.lastMs);
  // Ranks are computed only if some rows must go, because that can be costly.
  const isFull = sized.reduce((sum, { bytes }) => sum + bytes, 0) > bytesMax;
  const ranks = [...Map.groupBy(sized, ({ row }) => (isFull ? rankOf(row) : 0))].sort(([a], [b]) => b - a);
  const queue = ranks.flatMap(([, equals]) =>
    inTurns(
      inTurns(equals, ({ namespace, lock }) => `${namespace}/${lock}`),
      ({ namespace }) => namespace,
    ),
  );
  const result: Record<'kept' | 'dropped', Row[]> = { kept: [], dropped: [] };
  let total = 0;
  for (const { row, bytes } of queue) {
    total += bytes;
    result[total > bytesMax ? 'dropped' : 'kept'].push(row);
  }
  return result;
}

/** Sorts items as in fair queueing: by the bytes of the same owner's earlier items. Ties keep their original order. */
function inTurns<Item extends { readonly bytes: number }>(
  items: readonly Item[],
  ownerOf: (item: Item) => string,
): readonly Item[] {
  const used = new Map<string, number>();
  const turns = items.map((item) => {
    const before = used.get(ownerOf(item)) ?? 0;
    used.set(ownerOf(item), before + item.bytes);
    return { item, before };
  });
  return turns.sort((a, b) => a.before - b.before).map(({ item }) => item);
}
