/** Sets `key` as the most recently used entry. Beyond `sizeMax` entries, evicts the least recently used one and returns its value. */
export function setInLruMap<K, V>(map: Map<K, V>, key: K, value: V, sizeMax = Infinity): V | undefined {
  map.delete(key);
  map.set(key, value);
  if (map.size <= sizeMax) return undefined;
  const [oldest = key] = map.keys();
  const evicted = map.get(oldest);
  map.delete(oldest);
  return evicted;
}

/**
 * Like `setInLruMap`, for a large map that is full most of the time. It keeps up to twice `sizeMin` entries, and evicts half of them at
 * once, because the search for the oldest entry passes over all that were evicted before.
 */
export function setInLargeLruMap<K, V>(map: Map<K, V>, key: K, value: V, sizeMin: number): void {
  setInLruMap(map, key, value);
  if (map.size < 2 * sizeMin) return;
  for (const oldest of map.keys().take(map.size - sizeMin)) map.delete(oldest);
}
