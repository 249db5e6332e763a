import { replicationTimeoutMs } from './keep-bundle.ts';

test('a replica gets time for many small files, as it does for many bytes', () => {
  expect(replicationTimeoutMs({ bytes: 190e6, files: 1 })).toBeGreaterThan(240_000);
  expect(replicationTimeoutMs({ bytes: 1e6, files: 190_000 })).toBeGreaterThan(240_000);
});
