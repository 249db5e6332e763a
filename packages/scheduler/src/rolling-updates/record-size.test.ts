import type { RollingUpdateFields } from '@muster/core/model/rolling-update';
import { truncateChangeRecord } from './record-size.ts';

/** Each instance has a file of its own, and all are rolled back. */
function recordOf(count: number, stem: string): RollingUpdateFields {
  const units = Array.from({ length: count }, (_, i) => `${stem}@${i}.service`);
  const [hash, machine] = ['a'.repeat(40), 'b'.repeat(32)];
  const rolledBack = units.map((unit) => ({ unit, machine }));
  const failed = { id: 'a', hash, unit: stem, machine, invocationId: null, reason: '', rolledBack };
  return {
    lastHealthy: new Map(units.map((unit) => [unit, hash])),
    requests: [{ id: 'a' }],
    failures: [{ ...failed, code: 'unhealthy' }],
    trials: [],
    forgiven: [],
  };
}

test('the record of 5,000 instances is whole', () => {
  const record = recordOf(5_000, 'web');
  expect(truncateChangeRecord(record)).toEqual(record);
});

test('the record of the largest template fits into etcd, and is not cut again', () => {
  const record = truncateChangeRecord(recordOf(10_000, 'w'.repeat(240)));
  const lastHealthy = [...record.lastHealthy].map(([unit, hash]) => ({ hash, units: [unit] }));
  expect(JSON.stringify({ ...record, lastHealthy }).length).toBeLessThan(1_400_000);
  expect(truncateChangeRecord(record).lastHealthy).toBe(record.lastHealthy);
});
