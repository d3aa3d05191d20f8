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
