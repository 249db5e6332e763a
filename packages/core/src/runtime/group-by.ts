export type Several<T> = [T, ...T[]];

/** Like `Map.groupBy`, which Node 20 and older browsers lack. */
export function groupBy<T, Key>(items: Iterable<T>, keyOf: (item: T) => Key): Map<Key, Several<T>> {
  const groups = new Map<Key, Several<T>>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return groups;
}
