export type NonEmptyArray<T> = [T, ...T[]];

/** Like `Map.groupBy`, but its type says that no group is empty. */
export function groupBy<T, Key>(
  items: Iterable<T>,
  keyOf: (item: T) => Key,
): Map<Key, NonEmptyArray<T>> {
  const groups = new Map<Key, NonEmptyArray<T>>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return groups;
}
