/** Sets `key` as the newest entry of a map that is ordered by last use. Evicts and returns the oldest value beyond `sizeMax`. */
export function setInLruMap<K, V>(map: Map<K, V>, key: K, value: V, sizeMax = Infinity): V | undefined {
  map.delete(key);
  map.set(key, value);
  if (map.size <= sizeMax) return undefined;
  const [oldest = key] = map.keys();
  const evicted = map.get(oldest);
  map.delete(oldest);
  return evicted;
}
