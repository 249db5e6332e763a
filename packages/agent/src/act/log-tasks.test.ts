import type { UnitTask } from '../decide/unit-task.ts';
import { logTasks } from './applier.ts';

const task = (unit: string, job: UnitTask['job']): UnitTask => ({
  unit,
  job,
  reason: 'requested',
  write: null,
  reload: false,
  resetsFailed: false,
  epoch: null,
  remove: false,
  checkpoint: null,
  isHealing: false,
  revision: 1,
});

test('many equal tasks share a line that names all units, and others keep their own', () => {
  const units = Array.from({ length: 21 }, (_, i) => `web@${i}.service`);
  const info = jest.fn();
  logTasks({ info }, [task('db.service', 'stop'), ...units.map((unit) => task(unit, 'start'))]);
  expect(info.mock.calls).toMatchObject([
    [{ unit: 'db.service', job: 'stop' }, 'carried out a task for a unit'],
    [{ units, job: 'start' }, 'carried out a task for units'],
  ]);
});
