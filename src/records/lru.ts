/** Sets `key` as the newest entry of a map that is ordered by last use. Evicts the oldest entry if there are more than `sizeMax`. */
export function setNewest<K, V>(map: Map<K, V>, key: K, value: V, sizeMax = Infinity): void {
  map.delete(key);
  map.set(key, value);
  if (map.size <= sizeMax) return;
  const [oldest = key] = map.keys();
  map.delete(oldest);
}
