import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { staleDataWarning, unusedDataWarning } from './consent.ts';

test('a restore on a server that still has its data names recover', () => {
  const state = mkdtempSync(join(tmpdir(), 'muster-consent-'));
  const withoutData = unusedDataWarning(state, { ownStore: null });
  mkdirSync(join(state, 'etcd/data/member/wal'), { recursive: true });
  const withoutMajority = unusedDataWarning(state, { ownStore: null });
  const withMajority = unusedDataWarning(state, { ownStore: { restore: null } });
  rmSync(state, { recursive: true });
  expect([withoutData, withoutMajority, withMajority]).toEqual([
    [],
    [expect.stringContaining('"musterctl recover"')],
    [],
  ]);
});

test('recover says so if a worker has seen more than this server has', () => {
  const report = {
    machine: 's',
    role: 'server' as const,
    generation: 1,
    restore: null,
    isStoreWorking: false,
    servers: [],
    machines: [],
  };
  const linesAt = (revision: number): string[] => {
    const own = { ...report, revision: 50, data: { revision: 50, raftTerm: 1, raftIndex: 1 } };
    const worker = { ...report, revision, data: null };
    return staleDataWarning({ reports: new Map(Object.entries({ own, worker })) }, 'own');
  };
  expect([linesAt(50), linesAt(900)]).toEqual([[], [expect.stringContaining('a backup may')]]);
});
