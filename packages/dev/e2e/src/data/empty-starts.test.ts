import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import type { StorageAnswer } from '@muster/agent/prepare/empty-start-guard';
import type { Assignment } from '@muster/core/model/assignment';
import type { AwaitedData } from '@muster/core/model/backup-group';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { UnitStartMarkers } from '@muster/data/machine/start-markers';
import { noOpTask } from '../../../../agent/src/decide/unit-task.ts';
import { EmptyStartGuard } from '../../../../agent/src/prepare/empty-start-guard.ts';
import { silentLog } from '../../../../registry/src/fake-registry.ts';
import { PlannedCluster } from '../../../../scheduler/src/testing/planned-cluster.ts';

const unit = 'db.service';

/** A guard with real markers and directories, and with a storage and a cluster that the test plays. */
class GuardedMachine {
  readonly root = mkdtempSync(`${tmpdir()}/empty-starts-`);
  readonly clock = new VirtualClock();
  readonly markers = new UnitStartMarkers(`${this.root}/markers`);
  readonly stop = new AbortController();
  answer: StorageAnswer = 'snapshots';
  isBackupKnown = false;
  hasBackup = true;
  /** The directories in which the cluster knows this machine to have had data. */
  filled: string[] = [];
  /** How often the cluster or the storage was asked. */
  questions = 0;
  state: AwaitedData | 'started' | undefined;
  #revision = 0;
  readonly #guard = new EmptyStartGuard({
    markers: this.markers,
    clock: this.clock,
    log: silentLog(),
    storage: {
      hasSecret: () => this.answer !== 'unset',
      ask: async () => {
        this.questions += 1;
        return this.answer;
      },
    },
    openView: async () => {
      this.questions += 1;
      const [timers, credentials] = [new Map(), new Map()];
      if (this.isBackupKnown) timers.set('db-backup.timer', { lastSuccess: 1 });
      if (this.answer !== 'unset') credentials.set('shop-backup.env', {});
      const filled = this.filled.map((name) => ({ unit, directory: `${this.root}/${name}` }));
      const report = { machine: 'm1', hostname: 'm1', directories: [], filled, modRevision: 1 };
      const records = { timers, credentials, machineData: new Map([['m1', report]]) };
      const snapshot = { ...new PlannedCluster().snapshot(), revision: 99, ...records };
      return { snapshot: () => snapshot };
    },
  });
  readonly running = this.#guard.run(this.stop.signal);

  write(name: string): void {
    mkdirSync(`${this.root}/${name}`, { recursive: true });
    writeFileSync(`${this.root}/${name}/rows`, '');
  }

  /** Assigns the unit anew, and asks for its start. */
  async start(names = ['a', 'b'], wasStarted = false): Promise<this['state']> {
    const backup = { unit, project: 'shop', paths: names.map((name) => `${this.root}/${name}`) };
    const assignment: Assignment = {
      unit,
      machine: 'm1',
      hash: '',
      desiredState: 'launched',
      restarts: 0,
      incarnation: 1,
      role: 'holder',
      reason: '',
      ...(this.hasBackup ? { backup } : { directories: backup.paths }),
      modRevision: ++this.#revision,
    };
    const { hash, desiredState, restarts, incarnation } = assignment;
    const job = { bootId: 'b', answers: 1, pending: null, wasStarted, jobResult: 'done' } as const;
    const checkpoint = wasStarted
      ? { unit, hash, desiredState, restarts, incarnation, ...job }
      : null;
    this.#guard.setUnits([{ unit, assignment, checkpoint, fileHash: null, loaded: null }]);
    const step = this.#guard.need({ ...noOpTask(unit, assignment, ''), job: 'start' });
    const prepared = step?.({
      hash: '',
      text: '',
      signal: this.stop.signal,
      storedImage: null,
      generated: null,
      providedRevision: 0,
      progress: ({ awaitsData }) => (this.state = awaitsData),
    });
    Promise.resolve(prepared).then(
      () => (this.state = 'started'),
      () => (this.state = undefined),
    );
    await this.clock.advance(2000);
    return this.state;
  }
}

const waiting = { unit, needsRestore: true };
let machine: GuardedMachine;

beforeEach(() => {
  machine = new GuardedMachine();
});
afterEach(async () => {
  machine.stop.abort();
  await machine.running;
  rmSync(machine.root, { recursive: true });
});

test.each([
  ['empty', 'started', undefined],
  ['unset', 'started', undefined],
  ['silent', 'started', [{ unit }]],
  ['snapshots', waiting, undefined],
] as const)('a first start with the answer %s', async (answer, state, unchecked) => {
  machine.answer = answer;
  expect(await machine.start()).toEqual(state);
  expect(machine.markers.listUnchecked()).toEqual(unchecked);
});

test('a known backup makes it wait whatever the storage says', async () => {
  machine.isBackupKnown = true;
  machine.answer = 'empty';
  expect(await machine.start()).toEqual(waiting);
});

test('data that have vanished make it wait, although there is no storage', async () => {
  Object.assign(machine, { answer: 'unset', filled: ['a'] });
  expect(await machine.start()).toEqual(waiting);
});

describe('without a backup', () => {
  beforeEach(() => {
    machine.hasBackup = false;
  });

  test('a first start does not wait, and later ones need no etcd', async () => {
    machine.filled = ['other'];
    expect(await machine.start(['a'])).toBe('started');
    machine.questions = 0;
    expect(await machine.start(['a'])).toBe('started');
    machine.write('a');
    machine.filled = ['a'];
    expect(await machine.start(['a', 'b'])).toBe('started');
    expect(machine.questions).toBe(0);
  });

  test('a directory that systemd has created again is reported until a start accepts it', async () => {
    machine.write('a');
    await machine.start(['a'], true);
    renameSync(`${machine.root}/a`, `${machine.root}/old`);
    machine.write('a');
    await machine.clock.advance(30_000);
    expect(machine.markers.listUnchecked()).toEqual([{ unit }]);
    expect(await machine.start(['a'], true)).toBe('started');
    await machine.clock.advance(30_000);
    expect(machine.markers.listUnchecked()).toBeUndefined();
  });

  test('a renamed unit starts on the directory that its predecessor has emptied', async () => {
    machine.write('a');
    machine.markers.markStarted({ unit: 'old.service', paths: [`${machine.root}/a`] });
    machine.filled = ['a'];
    rmSync(`${machine.root}/a/rows`);
    expect(await machine.start(['a'])).toBe('started');
  });

  test('it waits on a wiped disk, even if that has a lost+found', async () => {
    machine.filled = ['a'];
    mkdirSync(`${machine.root}/a/lost+found`, { recursive: true });
    expect(await machine.start()).toEqual(waiting);
  });

  test.each([
    ['waits if it has had them since it was pinned here', ['a'], waiting],
    ['starts if it was moved here without them', [], 'started'],
  ])('a unit whose data have left the machine %s', async (_, filled, state) => {
    machine.write('a');
    await machine.start();
    rmSync(`${machine.root}/a`, { recursive: true });
    machine.filled = filled;
    expect(await machine.start()).toEqual(state);
  });
});

test('an outage of the storage does not end a wait, but another storage does', async () => {
  await machine.start();
  machine.answer = 'silent';
  expect(await machine.start()).toEqual(waiting);
  machine.answer = 'empty';
  expect(await machine.start()).toBe('started');
});

test('existing data, an added directory and one that the unit has emptied need no question', async () => {
  machine.write('a');
  expect(await machine.start(['a'])).toBe('started');
  expect(await machine.start(['a', 'b'])).toBe('started');
  rmSync(`${machine.root}/a/rows`);
  expect(await machine.start()).toBe('started');
  expect(machine.questions).toBe(0);
});

test('it waits if one of two directories is gone, until that one is back', async () => {
  machine.write('a');
  machine.write('b');
  await machine.start();
  renameSync(`${machine.root}/b`, `${machine.root}/away`);
  expect(await machine.start()).toEqual(waiting);
  renameSync(`${machine.root}/away`, `${machine.root}/b`);
  await machine.clock.advance(1000);
  expect(machine.state).toBe('started');
  expect(machine.markers.isWaiting(unit)).toBe(false);
});

test('data that are copied by hand count only with the next request', async () => {
  await machine.start();
  machine.write('a');
  await machine.clock.advance(30_000);
  expect(machine.state).toEqual(waiting);
  expect(await machine.start()).toBe('started');
});

test.each([
  [true, undefined],
  [false, [{ unit, hasSnapshots: true }]],
])(
  'a directory that was replaced under a running unit, with the proof %s',
  async (isCopy, unchecked) => {
    machine.write('a');
    await machine.start(['a'], true);
    // oxlint-disable-next-line jest/no-restricted-jest-methods -- this test needs another result of one method
    jest.spyOn(machine.markers, 'isCopy').mockResolvedValue(isCopy);
    const marker = `${machine.root}/markers/${unit}`;
    writeFileSync(marker, `1 ${machine.root}/a\n`);
    await machine.clock.advance(30_000);
    expect(readFileSync(marker, 'utf8')).not.toMatch(/^1 /);
    expect(machine.markers.listUnchecked()).toEqual(unchecked);
  },
);

test.each([
  ['unset', 'snapshots', [{ unit, hasSnapshots: true }]],
  ['silent', 'empty', undefined],
] as const)(
  'after a start with %s, the later answer %s counts',
  async (first, later, unchecked) => {
    machine.answer = first;
    await machine.start();
    machine.answer = later;
    await machine.clock.advance(60_000);
    expect(machine.markers.listUnchecked()).toEqual(unchecked);
  },
);
