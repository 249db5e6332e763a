/** Adds `by` to the count of a key. A count of zero is removed from the map. */
export function addCount<T>(counts: Map<T, number>, key: T, by: number): void {
  const now = (counts.get(key) ?? 0) + by;
  if (now === 0) counts.delete(key);
  else counts.set(key, now);
}
