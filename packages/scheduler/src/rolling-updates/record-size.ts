import type { RollingUpdateFields } from '@muster/core/model/rolling-update';

/** etcd limits a write to 1.4 MB, and a record that it refuses would block every plan. */
const maxListBytes = 600_000;
/** The most bytes in an entry besides the unit's name: a hash or machine id, and field names. */
const entryBytes = 64;

/**
 * Truncates `lastHealthy` and `rolledBack` beyond about 7,500 instances. An instance without an
 * entry in `lastHealthy` uses that of another one. A copy that is not in `rolledBack` is not rolled
 * back.
 */
export function truncateChangeRecord(record: RollingUpdateFields): RollingUpdateFields {
  const lastHealthy = [...record.lastHealthy].filter(takesUpToLimit(([unit]) => unit));
  const fits = takesUpToLimit(({ unit }: { readonly unit: string }) => unit);
  const failures = record.failures.map((failure) => {
    const rolledBack = failure.rolledBack.filter(fits);
    return rolledBack.length < failure.rolledBack.length ? { ...failure, rolledBack } : failure;
  });
  return {
    ...record,
    failures,
    lastHealthy:
      lastHealthy.length < record.lastHealthy.size ? new Map(lastHealthy) : record.lastHealthy,
  };
}

function takesUpToLimit<T>(unitOf: (entry: T) => string): (entry: T) => boolean {
  let bytes = 0;
  return (entry) => {
    bytes += unitOf(entry).length + entryBytes;
    return bytes <= maxListBytes;
  };
}
