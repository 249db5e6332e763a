import type { ChangeContent } from '@muster/core';

/** etcd writes 1.4 MB at once, and a record that it refuses would hold up every plan. */
const maxListBytes = 600_000;
/** Besides the unit's name, an entry has at most a hash or a machine id, and the names of its fields. */
const entryBytes = 64;

/**
 * Cuts the two lists that grow with the instances, beyond about 7,500 of them. An instance without
 * its own good file has that of another one. A copy that is not listed is not rolled back.
 */
export function withinLimits(record: ChangeContent): ChangeContent {
  const good = [...record.good].filter(takesUpToLimit(([unit]) => unit));
  const fits = takesUpToLimit(({ unit }: { readonly unit: string }) => unit);
  const failures = record.failures.map((failure) => {
    const rolledBack = failure.rolledBack.filter(fits);
    return rolledBack.length < failure.rolledBack.length ? { ...failure, rolledBack } : failure;
  });
  return {
    ...record,
    failures,
    good: good.length < record.good.size ? new Map(good) : record.good,
  };
}

function takesUpToLimit<T>(unitOf: (entry: T) => string): (entry: T) => boolean {
  let bytes = 0;
  return (entry) => {
    bytes += unitOf(entry).length + entryBytes;
    return bytes <= maxListBytes;
  };
}
