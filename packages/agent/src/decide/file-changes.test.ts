import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import { adaptFileChanges } from './file-changes.ts';
import type { MachineUnits } from './file-changes.ts';
import { noOpTask } from './unit-task.ts';
import type { UnitInput, UnitTask } from './unit-task.ts';

const unit = 'a.service';
const common = { unit, desiredState: 'launched', restarts: 0, incarnation: 5 } as const;
const running = { activeState: 'active', subState: 'running', job: null };

/** Returns the tasks that replace the write and restart of a launched unit. */
function tasksFor(
  versions: readonly [before: string, after: string],
  state: Pick<LoadedUnit, 'activeState' | 'subState' | 'job'>,
  neededByHost: MachineUnits['neededByHost'] = new Map(),
): readonly UnitTask[] {
  // The facts of a file are cached by its hash, so each text is its own hash.
  const [before = '', after = ''] = versions.map((lines) => `[Service]\n${lines}\n`);
  const answered = { bootId: 'b', answers: 10, pending: null, wasStarted: true, jobResult: null };
  const assigned = { machine: 'm', role: 'holder', reason: 'test', modRevision: 11 } as const;
  const input: UnitInput = {
    unit,
    assignment: { ...common, ...assigned, hash: after },
    checkpoint: { ...common, ...answered, hash: before },
    fileHash: before,
    loaded: { name: unit, loadState: 'loaded', ...state },
  };
  const task: UnitTask = { ...noOpTask(unit, assigned, 'test'), write: after, job: 'restart' };
  const files = new Map([before, after].map((text) => [text, text]));
  const machine = { inputs: new Map([[unit, input]]), files, neededByHost };
  return adaptFileChanges({ ready: [task], waiting: [], failed: [] }, machine).ready;
}

describe('a unit whose stop command changes', () => {
  const versions = ['ExecStart=/a\nExecStop=/old', 'ExecStart=/a\nExecStop=/new'] as const;

  test('is stopped first also if its start is only queued', () => {
    const queued = { activeState: 'inactive', subState: 'dead', job: 'start' };
    expect(tasksFor(versions, queued)).toMatchObject([{ job: 'stop', write: null }]);
  });

  test('stops alone if a unit of the host requires it', () => {
    expect(tasksFor(versions, running)[0]?.stopsAlone).toBeUndefined();
    const tasks = tasksFor(versions, running, new Map([[unit, 'required']]));
    expect(tasks).toMatchObject([{ job: 'stop', stopsAlone: true }]);
  });

  test('gets a plain restart if a unit of the host is bound to it', () => {
    const tasks = tasksFor(versions, running, new Map([[unit, 'bound']]));
    expect(tasks).toMatchObject([{ job: 'restart' }]);
  });
});

test.each([
  ['a job finishes its run', '', []],
  ['a setup is restarted', 'RemainAfterExit=yes\nExecStop=/undo', ['restart']],
])('of oneshots that are still starting, %s', (_, lines, jobs) => {
  const version = (command: string) => `Type=oneshot\nExecStart=${command}\n${lines}`;
  const starting = { activeState: 'activating', subState: 'start', job: 'start' };
  const tasks = tasksFor([version('/old'), version('/new')], starting);
  expect(tasks.map(({ job }) => job)).toEqual(jobs);
});
