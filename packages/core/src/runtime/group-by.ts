export type NonEmptyArray<T> = [T, ...T[]];

/** Like `Map.groupBy`, but its type says that no group is empty. */
export function groupBy<T, Key>(
  items: Iterable<T>,
  keyOf: (item: T) => Key,
): Map<Key, NonEmptyArray<T>> {
  return Map.groupBy(items, keyOf) as Map<Key, NonEmptyArray<T>>;
}
