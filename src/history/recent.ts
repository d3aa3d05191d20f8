/** Sets an entry and marks it as the most recently used. If the map is then too large, removes and returns the least recently used value. */
export function setRecent<T>(map: Map<string, T>, key: string, value: T, sizeMax: number): T | undefined {
  // A Map iterates in insertion order.
  map.delete(key);
  map.set(key, value);
  if (map.size <= sizeMax) return undefined;
  const [oldest = key] = map.keys();
  const evicted = map.get(oldest);
  map.delete(oldest);
  return evicted;
}
