import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import type { Assignment } from '@muster/core/model/assignment';
import * as fc from 'fast-check';
import { checkpointBeforeJob, planUnitTask } from './plan.ts';
import type { MachineFacts, UnitInput } from './unit-task.ts';

const facts: MachineFacts = {
  bootId: 'b',
  isStopping: false,
  isLeaseValid: true,
  fenced: new Set(),
  mustStayUp: () => false,
};

const assignment = (over: Partial<Assignment> = {}): Assignment => ({
  unit: 'a.service',
  machine: 'm',
  hash: 'h1',
  desiredState: 'launched',
  restarts: 0,
  incarnation: 5,
  role: 'holder',
  reason: 'test',
  modRevision: 10,
  ...over,
});

/** Returns the checkpoint after an assignment was carried out. */
const checkpoint = (over: Partial<UnitCheckpoint> = {}): UnitCheckpoint => ({
  unit: 'a.service',
  bootId: 'b',
  answers: 10,
  incarnation: 5,
  hash: 'h1',
  desiredState: 'launched',
  restarts: 0,
  pending: null,
  wasStarted: true,
  jobResult: 'done',
  ...over,
});

const loaded = (activeState: string, job: string | null = null): LoadedUnit => ({
  name: 'a.service',
  loadState: 'loaded',
  activeState,
  subState: '',
  job,
});

const input = (over: Partial<UnitInput> = {}): UnitInput => ({
  unit: 'a.service',
  assignment: assignment(),
  checkpoint: checkpoint(),
  fileHash: 'h1',
  loaded: loaded('active'),
  ...over,
});

/** Summarises a task: `write`, `reload`, its job, `remove`, `save` (a checkpoint). null: there is no task. */
function gist(over: Partial<UnitInput>, machine: Partial<MachineFacts> = {}): string | null {
  const task = planUnitTask(input(over), { ...facts, ...machine });
  if (task === null) return null;
  return [
    task.write !== null ? 'write' : '',
    task.reload ? 'reload' : '',
    task.job ?? '',
    task.remove ? 'remove' : '',
    task.checkpoint !== null ? 'save' : '',
  ]
    .filter((word) => word !== '')
    .join(' ');
}

const fresh = { checkpoint: null, fileHash: null, loaded: null };

describe('a unit that is assigned here', () => {
  test.each<[string, Partial<UnitInput>, string | null]>([
    ['is written and started', fresh, 'write start save'],
    [
      'is only written if it has to be loaded',
      { ...fresh, assignment: assignment({ desiredState: 'loaded' }) },
      'write save',
    ],
    ['is left alone if nothing differs', {}, null],
    ['is left alone after a oneshot has finished', { loaded: null }, null],
    ['is left alone after it failed', { loaded: loaded('failed') }, null],
    [
      'is left alone if only reason or role have changed, but the answer is saved',
      { assignment: assignment({ modRevision: 11 }) },
      'save',
    ],
    [
      'is restarted with a new unit file after a daemon-reload',
      { assignment: assignment({ hash: 'h2' }) },
      'write reload restart save',
    ],
    [
      'is restarted with a new unit file that is on disk already',
      { assignment: assignment({ hash: 'h2' }), fileHash: 'h2' },
      'reload restart save',
    ],
    [
      'is started again if it was being stopped',
      { checkpoint: checkpoint({ pending: 'stop' }), loaded: loaded('deactivating', 'stop') },
      'start save',
    ],
    [
      'is restarted if it was launched again while its stop waits for another unit',
      { checkpoint: checkpoint({ desiredState: 'loaded' }), loaded: loaded('active', 'stop') },
      'restart save',
    ],
    [
      'is left alone if somebody else stops it, and the stop waits for another unit',
      { loaded: loaded('active', 'stop') },
      null,
    ],
    [
      'is restarted if a stop and a start were requested before the agent saw any of them',
      { assignment: assignment({ restarts: 1, modRevision: 9 }) },
      'restart save',
    ],
    [
      'is restarted if a pending stop never reached systemd, and the unit was created again',
      { checkpoint: checkpoint({ pending: 'stop' }), assignment: assignment({ incarnation: 9 }) },
      'restart save',
    ],
    ['is restarted on request', { assignment: assignment({ restarts: 1 }) }, 'restart save'],
    [
      'is not restarted if the restart counter is lower than before',
      {
        assignment: assignment({ restarts: 1 }),
        checkpoint: checkpoint({ restarts: 3, starts: 1 }),
      },
      'save',
    ],
    [
      'is restarted once if a restart and a start were requested',
      { assignment: assignment({ restarts: 1, starts: 1 }), loaded: loaded('failed') },
      'restart save',
    ],
    [
      'is restarted when it was destroyed and submitted again',
      { assignment: assignment({ incarnation: 6 }) },
      'restart save',
    ],
    [
      'is stopped once if it has to be loaded only',
      { assignment: assignment({ desiredState: 'loaded' }) },
      'stop save',
    ],
    [
      'is not stopped if it is loaded and its timer has started it',
      {
        assignment: assignment({ desiredState: 'loaded' }),
        checkpoint: checkpoint({ desiredState: 'loaded', wasStarted: false }),
      },
      null,
    ],
    [
      'is stopped on request if it is loaded and its timer has started it',
      {
        assignment: assignment({ desiredState: 'loaded', restarts: 1 }),
        checkpoint: checkpoint({ desiredState: 'loaded', wasStarted: false }),
      },
      'stop save',
    ],
    [
      'is stopped on request, although it looks inactive',
      {
        assignment: assignment({ desiredState: 'loaded', restarts: 1 }),
        checkpoint: checkpoint({ desiredState: 'loaded', wasStarted: false }),
        loaded: null,
      },
      'stop save',
    ],
    [
      'is stopped if it was started by its timer, then destroyed and loaded again',
      {
        assignment: assignment({ desiredState: 'loaded', incarnation: 6 }),
        checkpoint: checkpoint({ desiredState: 'loaded', wasStarted: false, restarts: 3 }),
      },
      'stop save',
    ],
    [
      'is only noted if it is down, was destroyed and loaded again',
      {
        loaded: loaded('inactive'),
        assignment: assignment({ desiredState: 'loaded', incarnation: 6 }),
        checkpoint: checkpoint({ desiredState: 'loaded', wasStarted: false, restarts: 3 }),
      },
      'save',
    ],
    [
      'is restarted if its timer started it and a restart was requested before it became launched',
      {
        assignment: assignment({ restarts: 1 }),
        checkpoint: checkpoint({ desiredState: 'loaded', wasStarted: false }),
      },
      'restart save',
    ],
    [
      'keeps running if its timer started it and it becomes launched',
      { checkpoint: checkpoint({ desiredState: 'loaded', wasStarted: false }) },
      'start save',
    ],
    [
      'is started when it becomes launched',
      { checkpoint: checkpoint({ desiredState: 'loaded', wasStarted: false }), loaded: null },
      'start save',
    ],
    ['gets a changed unit file repaired without a job', { fileHash: '' }, 'write reload save'],
    ['gets a missing unit file repaired without a job', { fileHash: null }, 'write reload save'],
    [
      'keeps running with a new unit file while it is only loaded',
      {
        assignment: assignment({ desiredState: 'loaded', hash: 'h2' }),
        checkpoint: checkpoint({ desiredState: 'loaded' }),
      },
      'write reload save',
    ],
  ])('%s', (_name, over, expected) => {
    expect(gist(over)).toBe(expected);
  });

  describe('is loaded, runs because its timer started it, and gets a new unit file', () => {
    const waiting = assignment({ desiredState: 'loaded', hash: 'h2', modRevision: 11 });
    const launched = assignment({ hash: 'h2', modRevision: 12 });
    const next = (over: Partial<UnitInput>): Partial<UnitInput> => {
      const saved = planUnitTask(input(over), facts)?.checkpoint ?? null;
      if (saved === null) throw new Error('no checkpoint is saved');
      return { checkpoint: saved, fileHash: 'h2' };
    };
    const runsOn = next({
      assignment: waiting,
      checkpoint: checkpoint({ desiredState: 'loaded' }),
    });

    test('it runs on, and nothing is repeated', () => {
      expect(gist({ ...runsOn, assignment: waiting })).toBeNull();
    });

    test('it is restarted when it becomes launched', () => {
      expect(gist({ ...runsOn, assignment: launched })).toBe('restart save');
    });

    test('it keeps running if it has ended and was started again since', () => {
      const ended = next({ ...runsOn, assignment: waiting, loaded: loaded('inactive') });
      expect(gist({ ...ended, assignment: launched })).toBe('start save');
    });

    test('it is not restarted if it gets the old unit file back', () => {
      const old = assignment({ desiredState: 'loaded', modRevision: 12 });
      const back = next({ ...runsOn, assignment: old });
      expect(gist({ ...back, fileHash: 'h1', assignment: assignment({ modRevision: 13 }) })).toBe(
        'start save',
      );
    });
  });

  test('is not started while the machine shuts down', () => {
    expect(gist(fresh, { isStopping: true })).toBeNull();
  });

  test.each<[string, boolean, LoadedUnit | null, string | null]>([
    ['Restart=always and not loaded', true, null, 'start save'],
    ['Restart=always and inactive', true, loaded('inactive'), 'start save'],
    ['Restart=always but failed: systemd gave up', true, loaded('failed'), null],
    ['Restart=always but a job is queued', true, loaded('inactive', 'start'), null],
    ['no Restart=always', false, loaded('inactive'), null],
  ])('that is down: %s', (_name, mustStayUp, state, expected) => {
    expect(gist({ loaded: state }, { mustStayUp: () => mustStayUp })).toBe(expected);
  });
});

describe('a unit with a requested start', () => {
  const again = {
    assignment: assignment({ starts: 2, modRevision: 11 }),
    checkpoint: checkpoint({ starts: 1 }),
  };
  const waiting = { ...loaded('activating'), subState: 'auto-restart' };

  test.each<[string, LoadedUnit | null, string]>([
    ['failed: it is started', loaded('failed'), 'start save'],
    ['inactive: it is started', loaded('inactive'), 'start save'],
    ['no longer loaded: it is started', null, 'start save'],
    ['stopping: it is started after that', loaded('deactivating'), 'start save'],
    ['waiting for a restart: it is started', waiting, 'start save'],
    ['up: it is left alone', loaded('active'), 'save'],
    ['starting: it is left alone', loaded('activating'), 'save'],
  ])('%s', (_name, state, expected) => {
    expect(gist({ ...again, loaded: state })).toBe(expected);
  });

  test('is not started again after the request was carried out', () => {
    const done = {
      ...again,
      checkpoint: checkpoint({ starts: 2, answers: 11 }),
      loaded: loaded('failed'),
    };
    expect(gist(done)).toBeNull();
  });

  test('is started even if musterd died before it could request the job', () => {
    const task = planUnitTask(input({ ...again, loaded: loaded('failed') }), facts);
    if (task === null) throw new Error('no task was planned');
    const kept = checkpointBeforeJob(again.checkpoint, task);
    expect(kept).toMatchObject({ pending: 'start', starts: 1 });
    expect(gist({ ...again, checkpoint: kept, loaded: loaded('failed') })).toBe('start save');
    expect(gist({ ...again, checkpoint: kept, loaded: waiting })).toBe('start save');
    expect(gist({ ...again, checkpoint: kept, loaded: loaded('active') })).toBe('save');
  });

  test('gets a new epoch if it has failed, but not if systemd is about to restart it', () => {
    const bound = { ...again, assignment: { ...again.assignment, onPartition: 'stop' as const } };
    const epochs = [loaded('failed'), waiting].map(
      (state) => planUnitTask(input({ ...bound, loaded: state }), facts)?.epoch,
    );
    expect(epochs).toEqual([11, null]);
  });
});

describe('musterd died between a request to systemd and the checkpoint after it', () => {
  const begun = (over: Partial<UnitInput>): UnitCheckpoint => {
    const before = input({ ...over });
    const task = planUnitTask(before, facts);
    if (task === null) throw new Error('no task was planned');
    const kept = checkpointBeforeJob(before.checkpoint, task);
    if (kept === null) throw new Error('nothing was noted');
    return kept;
  };

  test('a unit that was started is adopted', () => {
    expect(gist({ checkpoint: begun(fresh), loaded: loaded('active') })).toBe('reload save');
  });

  test.each<[string, Partial<Assignment>, string]>([
    ['a requested restart', { restarts: 1 }, 'reload restart save'],
    ['a new unit file', { hash: 'h2' }, 'write reload restart save'],
    ['been destroyed and submitted again', { incarnation: 9 }, 'reload restart save'],
    ['another reason only', { reason: 'another', modRevision: 11 }, 'reload save'],
  ])('a unit that was started, and that has %s since', (_name, since, expected) => {
    const changed = { checkpoint: begun(fresh), assignment: assignment(since) };
    expect(gist({ ...changed, loaded: loaded('active') })).toBe(expected);
  });

  test('a start by an earlier version, whose checkpoint has fewer fields, is adopted', () => {
    const { begins: _, ...earlier } = begun(fresh);
    const changed = { checkpoint: earlier, assignment: assignment({ restarts: 1 }) };
    expect(gist({ ...changed, loaded: loaded('active') })).toBe('reload save');
  });

  test('a start that did not happen, or may belong to an earlier run, is requested again', () => {
    expect(gist({ checkpoint: begun(fresh), loaded: null })).toBe('start save');
    expect(gist({ checkpoint: begun(fresh), loaded: loaded('failed') })).toBe('reload start save');
    expect(gist({ checkpoint: begun(fresh), loaded: loaded('deactivating') })).toBe(
      'reload restart save',
    );
  });

  test('a restart is requested again, after a daemon-reload', () => {
    const changed = { assignment: assignment({ hash: 'h2' }) };
    expect(gist({ ...changed, checkpoint: begun(changed), fileHash: 'h2' })).toBe(
      'reload restart save',
    );
  });

  test('a pending stop is undone if the unit becomes launched again', () => {
    const stopped = begun({ assignment: assignment({ desiredState: 'loaded' }) });
    expect(gist({ checkpoint: stopped })).toBe('start save');
  });
});

describe('a unit that is no longer assigned here', () => {
  test.each<[string, Partial<UnitInput>, string | null]>([
    ['is stopped first', {}, 'stop save'],
    ['is left alone while it stops', { loaded: loaded('deactivating', 'stop') }, null],
    [
      'is stopped during a restart, which would start it again',
      { loaded: loaded('deactivating', 'restart') },
      'stop save',
    ],
    [
      'is stopped if a start is queued for when it has ended',
      { loaded: loaded('deactivating', 'start') },
      'stop save',
    ],
    ['is removed once it is down', { loaded: loaded('inactive') }, 'remove'],
    ['is removed when it failed', { loaded: loaded('failed') }, 'remove'],
    ['is removed if systemd has unloaded it', { loaded: null }, 'remove'],
    ['is stopped if a start is queued', { loaded: loaded('inactive', 'start') }, 'stop save'],
    ['is removed if only its checkpoint is left', { fileHash: null, loaded: null }, 'remove'],
  ])('%s', (_name, over, expected) => {
    expect(gist({ assignment: null, ...over })).toBe(expected);
  });
});

describe('a released unit', () => {
  const released = { assignment: assignment({ role: 'released', modRevision: 12 }) };
  test('runs on', () => {
    expect(gist(released)).toBe('save');
    expect(gist({ ...released, checkpoint: checkpoint({ answers: 12 }) })).toBeNull();
  });
  test('is not started, written or repaired', () => {
    expect(gist({ ...released, ...fresh })).toBeNull();
    expect(
      gist(
        { ...released, checkpoint: checkpoint({ answers: 12 }), loaded: null },
        { mustStayUp: () => true },
      ),
    ).toBeNull();
  });
});

const anyInput = fc.record({
  assignment: fc.option(
    fc.record({
      hash: fc.constantFrom('h1', 'h2'),
      desiredState: fc.constantFrom('loaded' as const, 'launched' as const),
      restarts: fc.constantFrom(0, 1),
      starts: fc.constantFrom(0, 1),
      incarnation: fc.constantFrom(5, 6),
      role: fc.constantFrom('holder' as const, 'released' as const),
      modRevision: fc.constantFrom(10, 11),
    }),
  ),
  checkpoint: fc.option(
    fc.record({
      hash: fc.constantFrom('h1', 'h2', ''),
      desiredState: fc.constantFrom('loaded' as const, 'launched' as const),
      restarts: fc.constantFrom(0, 1),
      starts: fc.constantFrom(0, 1),
      incarnation: fc.constantFrom(5, 6),
      pending: fc.constantFrom(null, 'start' as const, 'stop' as const, 'restart' as const),
      wasStarted: fc.boolean(),
    }),
  ),
  fileHash: fc.constantFrom(null, '', 'h1', 'h2'),
  active: fc.constantFrom(null, 'active', 'inactive', 'failed', 'activating', 'deactivating'),
});

test('after a task was carried out, the same assignment needs no second job', async () => {
  await fc.assert(
    fc.property(anyInput, (drawn) => {
      const before = input({
        assignment: drawn.assignment === null ? null : assignment(drawn.assignment),
        checkpoint: drawn.checkpoint === null ? null : checkpoint(drawn.checkpoint),
        fileHash: drawn.fileHash,
        loaded: drawn.active === null ? null : loaded(drawn.active),
      });
      const task = planUnitTask(before, facts);
      if (task === null || before.assignment === null) return;
      const wantsUp = task.job === 'start' || task.job === 'restart';
      const after = planUnitTask(
        {
          ...before,
          checkpoint: task.checkpoint,
          fileHash: task.write ?? before.fileHash,
          loaded: task.job === null ? before.loaded : loaded(wantsUp ? 'active' : 'inactive'),
        },
        facts,
      );
      expect(after).toBeNull();
    }),
  );
});

test('no running unit is removed, and no released unit is started, nor any during a shutdown', async () => {
  await fc.assert(
    fc.property(anyInput, fc.boolean(), (drawn, isStopping) => {
      const task = planUnitTask(
        input({
          assignment: drawn.assignment === null ? null : assignment(drawn.assignment),
          checkpoint: drawn.checkpoint === null ? null : checkpoint(drawn.checkpoint),
          fileHash: drawn.fileHash,
          loaded: drawn.active === null ? null : loaded(drawn.active),
        }),
        { ...facts, isStopping, mustStayUp: () => true },
      );
      const starts = task?.job === 'start' || task?.job === 'restart';
      const wantsDown = drawn.assignment === null || drawn.assignment.desiredState === 'loaded';
      expect({
        removesRunning:
          task?.remove === true && ![null, 'inactive', 'failed'].includes(drawn.active),
        startsInShutdown: starts && isStopping,
        startsReleased: starts && drawn.assignment?.role === 'released',
        stopsLaunched: task?.job === 'stop' && !wantsDown,
      }).toEqual({
        removesRunning: false,
        startsInShutdown: false,
        startsReleased: false,
        stopsLaunched: false,
      });
    }),
  );
});

describe('a machine without a lease', () => {
  const withoutLease = { isLeaseValid: false };

  test.each<[string, Partial<UnitInput>]>([
    ['starts nothing', fresh],
    ['stops nothing', { assignment: null }],
    ['restarts nothing', { assignment: assignment({ hash: 'h2', modRevision: 11 }) }],
    ['removes nothing', { assignment: null, loaded: null }],
    ['writes nothing', { fileHash: '' }],
    ['does not stop a leaving unit', { assignment: assignment({ isLeaving: true }) }],
  ])('%s', (_, over) => {
    expect(gist(over)).not.toBeNull();
    expect(gist(over, withoutLease)).toBeNull();
  });

  test('starts a unit with Restart=always again that went down', () => {
    expect(gist({ loaded: null }, { ...withoutLease, mustStayUp: () => true })).toBe('start save');
  });
});

describe('a unit with OnPartition=stop', () => {
  const bound = assignment({ onPartition: 'stop', modRevision: 11 });
  const withoutLease = { isLeaseValid: false };
  const fenced = { fenced: new Set(['a.service']) };
  const down = { loaded: null };

  test.each<[string, Partial<UnitInput>, Partial<MachineFacts>, string | null]>([
    ['is not started without a lease', { ...fresh, assignment: bound }, withoutLease, null],
    ['is started with a lease', { ...fresh, assignment: bound }, {}, 'write start save'],
    [
      'is not restarted without a lease',
      { assignment: { ...bound, restarts: 1 } },
      withoutLease,
      null,
    ],
    [
      'is not healed without a lease',
      { assignment: bound, ...down },
      { ...withoutLease, mustStayUp: () => true },
      null,
    ],
    [
      'is started again when the lease is back, if it was up when the lease was lost',
      { assignment: bound, checkpoint: checkpoint({ answers: 11 }), ...down },
      fenced,
      'start save',
    ],
    [
      'is not started again while it is still ending',
      {
        assignment: bound,
        checkpoint: checkpoint({ answers: 11 }),
        loaded: loaded('deactivating', 'stop'),
      },
      fenced,
      null,
    ],
    [
      'is not started again if it was down when the lease was lost',
      { assignment: bound, checkpoint: checkpoint({ answers: 11 }), ...down },
      {},
      null,
    ],
    [
      'is not started again if it has to be loaded only',
      {
        assignment: { ...bound, desiredState: 'loaded' },
        checkpoint: checkpoint({ answers: 11, desiredState: 'loaded' }),
        ...down,
      },
      fenced,
      null,
    ],
  ])('%s', (_, over, machine, expected) => {
    expect(gist(over, machine)).toBe(expected);
  });

  test('its epoch is the revision of its assignment', () => {
    expect(planUnitTask(input({ ...fresh, assignment: bound }), facts)?.epoch).toBe(11);
    expect(planUnitTask(input(fresh), facts)?.epoch).toBeNull();
  });
});

describe('a leaving unit', () => {
  const leaving = assignment({ isLeaving: true, desiredState: 'loaded', modRevision: 11 });
  const left = checkpoint({ desiredState: 'loaded', answers: 11 });

  test.each<[string, Partial<UnitInput>, string | null]>([
    ['is stopped', { assignment: leaving }, 'stop save'],
    [
      'is stopped again if a timer or a person has started it',
      { assignment: leaving, checkpoint: left },
      'stop save',
    ],
    [
      'is stopped before it has been started',
      { assignment: leaving, loaded: loaded('inactive', 'start') },
      'stop save',
    ],
    [
      'is stopped during a restart',
      { assignment: leaving, loaded: loaded('deactivating', 'restart') },
      'stop save',
    ],
    ['is left alone while it ends', { assignment: leaving, loaded: loaded('deactivating') }, null],
    ['has its end saved, so that it is reported', { assignment: leaving, loaded: null }, 'save'],
    ['is reported as ended if it was never here', { ...fresh, assignment: leaving }, 'save'],
    [
      'needs nothing more after that',
      { assignment: leaving, checkpoint: left, loaded: null },
      null,
    ],
  ])('%s', (_, over, expected) => {
    expect(gist(over)).toBe(expected);
  });
});

describe('after a new credential, a unit', () => {
  const raised = assignment({ credentialRevision: 20, modRevision: 21 });
  const onlyLoaded = (pending: 'restart' | null = null): Partial<UnitInput> => ({
    assignment: { ...raised, desiredState: 'loaded' },
    checkpoint: checkpoint({ desiredState: 'loaded', pending }),
  });
  const begun = (credentialRevision: number): Partial<UnitInput> => ({
    checkpoint: checkpoint({
      pending: 'start',
      begins: { hash: 'h1', restarts: 0, credentialRevision },
    }),
  });

  test.each<[string, boolean, Partial<UnitInput>]>([
    ['that runs', true, {}],
    ['that has failed', true, { loaded: loaded('failed') }],
    ['that has finished', false, { loaded: null }],
    ['that has a restart request as well', true, { assignment: { ...raised, restarts: 1 } }],
    ['that was started with it', false, { checkpoint: checkpoint({ providedRevision: 20 }) }],
    ['whose pending start was for the old one', true, begun(9)],
    ['whose pending start was for the new one', false, begun(20)],
    ['that its socket has started', true, onlyLoaded()],
    ['that its socket has started, with a pending restart,', true, onlyLoaded('restart')],
    ['that its timer is running', false, { ...onlyLoaded(), loaded: loaded('activating') }],
    ['that is released', false, { assignment: { ...raised, role: 'released' } }],
  ])('%s is restarted once: %s', (_, isRestarted, over) => {
    const before = input({ assignment: raised, ...over });
    const task = planUnitTask(before, facts);
    expect(task?.job).toBe(isRestarted ? 'restart' : null);
    expect(planUnitTask({ ...before, checkpoint: task?.checkpoint ?? null }, facts)).toBeNull();
  });
});
