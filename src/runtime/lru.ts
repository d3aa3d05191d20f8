/**
 * Sets `key` as the most recently used entry of a Map that serves as an LRU cache. If the Map then has more than `sizeMax` entries, evicts
 * the least recently used entry and returns its value.
 */
export function setInLruMap<K, V>(map: Map<K, V>, key: K, value: V, sizeMax = Infinity): V | undefined {
  map.delete(key);
  map.set(key, value);
  if (map.size <= sizeMax) return undefined;
  const [oldest = key] = map.keys();
  const evicted = map.get(oldest);
  map.delete(oldest);
  return evicted;
}
