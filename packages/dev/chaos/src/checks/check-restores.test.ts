import type { Evidence, Note, PastRestore, Violation } from '../evidence.ts';
import { history, ran, requested, restored, unit, wrote } from '../testing/history.ts';
import { checkRequests } from './check-requests.ts';
import {
  checkEpochs,
  checkOldServers,
  checkRecoveredWrites,
  checkRestoredUnits,
} from './check-restores.ts';
import { checkAnswers, checkConstraints, checkFence } from './check-store.ts';

/** The restore begins at 30 s, is accepted at 50 s, and is over at 90 s. */
function withRestore(parts: Partial<Evidence>, restore: Partial<PastRestore> = {}): Evidence {
  return history({ restores: [restored(restore)], ...parts });
}

function texts(violations: readonly Violation[]): string[] {
  return violations.map(({ invariant, text }) => `${invariant} ${text}`);
}

describe('K1', () => {
  const release = requested({ action: 'release', unit: 'a.service' }, { askedAt: 55_000 });
  const stop = requested({ action: 'stop', unit: 'a.service' });
  const ends = (at: number, parts: Partial<Evidence> = {}, restore: Partial<PastRestore> = {}) =>
    texts(checkRestoredUnits(withRestore({ processes: [ran(2, [1, at])], ...parts }, restore)));

  test('no process may end in the hold or after it', () => {
    expect(ends(40)).toEqual([
      'K1 restore at 30.00 s: a.service ended on machine 2 at 40.00 s, before accept',
    ]);
    expect(ends(60)).toEqual([expect.stringContaining('after accept')]);
    expect(ends(95)).toEqual([]);
  });

  test('another copy is no reason', () => {
    expect(ends(60, { processes: [ran(2, [1, 60]), ran(3, [52, null])] })).toHaveLength(1);
  });

  test('it may end when the backup is to win, or with OnPartition=stop', () => {
    expect(ends(60, { requests: [release] })).toEqual([]);
    expect(ends(52, { requests: [release] })).toHaveLength(1);
    expect(ends(40, { cast: [unit({ kind: 'exclusive' })] })).toEqual([]);
  });

  test('a stop during the hold counts after it, and a restart does not', () => {
    const during = (action: 'stop' | 'restart') => ({
      requests: [requested({ action, unit: 'a.service' }, { askedAt: 35_000 })],
    });
    expect(ends(60, during('stop'))).toEqual([]);
    expect(ends(40, during('stop'))).toHaveLength(1);
    expect(ends(60, during('restart'))).toHaveLength(1);
  });

  test('an earlier request counts only for recover, and only after the hold', () => {
    expect(ends(60, { requests: [stop] })).toHaveLength(1);
    expect(ends(40, { requests: [stop] }, { kind: 'recover' })).toHaveLength(1);
    expect(ends(60, { requests: [stop] }, { kind: 'recover' })).toEqual([]);
  });
});

describe('K2', () => {
  const changes = [wrote(5, 'unit/a.service', {}), wrote(9, 'unit/a.service', {})];
  const lost = (restore: Partial<PastRestore>, parts: Partial<Evidence> = { changes }) => {
    const whole = { records: changes.slice(1), counter: { confirmed: 7, found: 8 } };
    return texts(
      checkRecoveredWrites(withRestore(parts, { kind: 'recover', ...whole, ...restore })),
    );
  };

  test('the counter has to be as high as was confirmed', () => {
    expect(lost({})).toEqual([]);
    expect(lost({ counter: { confirmed: 7, found: 6 } })).toEqual([
      'K2 recover at 30.00 s: 7 writes were confirmed, and 6 kept',
    ]);
    expect(lost({ counter: null })).toEqual([expect.stringContaining('confirmed no write')]);
  });

  test('a unit may not be older, missing, or back after it was destroyed', () => {
    const text = 'K2 recover at 30.00 s: the change of unit/a.service at revision 9 is lost';
    expect(lost({ records: changes.slice(0, 1) })).toEqual([text]);
    expect(lost({ records: [] })).toEqual([text]);
    const destroyed = { changes: [...changes, wrote(10, 'unit/a.service', null)] };
    expect(lost({}, destroyed)).toHaveLength(1);
    expect(lost({ records: [] }, destroyed)).toEqual([]);
  });
});

describe('K3', () => {
  const begin = (seconds: number, machine: number, epoch?: number): Note => ({
    what: 'begin',
    unit: 'a.service',
    machine,
    innerPid: 1,
    at: seconds * 1000,
    ...(epoch === undefined ? {} : { epoch }),
  });
  const after27 = (note: Note) => {
    const cast = [unit({ kind: 'exclusive' })];
    return texts(checkEpochs(withRestore({ cast, notes: [note, begin(1, 2, 27)] })));
  };

  test('the epoch has to rise across a restore, also on the same machine', () => {
    expect(after27(begin(60, 2, 16))).toEqual([
      'K3 a.service had the MUSTER_EPOCH 27 on machine 2 at 1.00 s, and then 16 on machine 2 at 60.00 s',
    ]);
    expect(after27(begin(60, 2, 27))).toHaveLength(1);
    expect(after27(begin(60, 2))).toHaveLength(1);
    expect(after27(begin(60, 2, 28))).toEqual([]);
  });

  test('otherwise it may stay the same on the same machine only', () => {
    expect(after27(begin(10, 2, 27))).toEqual([]);
    expect(after27(begin(10, 3, 27))).toHaveLength(1);
  });
});

describe('K4', () => {
  const deeds = (parts: Partial<Evidence>, hasBooted = true) => {
    const oldServers = [{ machine: 2, from: 60_000, until: 70_000, hasBooted }];
    return texts(checkOldServers(withRestore(parts, { oldServers })));
  };

  test('an old server may lead only after its join', () => {
    expect(deeds({ journal: [{ what: 'leads', machine: 2, at: 65_000 }] })).toEqual([
      'K4 restore at 30.00 s: the old server 2 led before it joined',
    ]);
    expect(deeds({ journal: [{ what: 'leads', machine: 2, at: 75_000 }] })).toEqual([]);
    expect(deeds({ journal: [{ what: 'leads', machine: 1, at: 65_000 }] })).toEqual([]);
  });

  test('it starts no unit, but systemd may restart one that has run all the time', () => {
    const processes = [ran(2, [65, null])];
    const cast = [unit({ kind: 'restless' })];
    expect(deeds({ processes }, false)).toEqual([expect.stringContaining('started a.service')]);
    expect(deeds({ processes, cast })).toHaveLength(1);
    expect(deeds({ processes, cast }, false)).toEqual([]);
  });
});

describe('the checks of the store go on with the restored data', () => {
  test('the leader of the lost store may not write', () => {
    const changes = [wrote(5, 'leader', {}), wrote(1001, 'placement/a.service', { nonce: '5.1' })];
    expect(checkFence(history({ changes }))).toEqual([]);
    expect(checkFence(withRestore({ changes }))).toHaveLength(1);
  });

  test('a restored assignment counts for Conflicts=', () => {
    const cast = ['a.service', 'b.service'].map((name) => unit({ name, apart: 'x' }));
    const records = [wrote(5, 'assignment/id1/a.service', { role: 'holder' })];
    const changes = [wrote(1001, 'assignment/id1/b.service', { role: 'holder' })];
    expect(checkConstraints(withRestore({ cast, changes }, { records }))).toHaveLength(1);
  });

  test('a machine may go back to a restored assignment only at the restore', () => {
    const state = (revision: number, answers: number) =>
      wrote(revision, 'state/id1/a.service', { answers, bootId: 'b' });
    const changes = [state(10, 9), state(1001, 5)];
    expect(checkAnswers(withRestore({ changes }))).toEqual([]);
    expect(checkAnswers(withRestore({ changes: [...changes, state(1002, 4)] }))).toHaveLength(1);
  });

  test('only the server that is replaced may lose its metadata without a request', () => {
    const faults = [
      { fault: { kind: 'replace-server', server: 1 }, from: 0, until: 9000 } as const,
    ];
    const removal = (id: string) => [wrote(5, `machine-settings/${id}`, null)];
    expect(checkRequests(history({ faults, changes: removal('id1') }))).toEqual([]);
    expect(checkRequests(history({ faults, changes: removal('id2') }))).toHaveLength(1);
  });
});
