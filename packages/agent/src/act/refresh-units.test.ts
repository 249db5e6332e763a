import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import type { Assignment } from '@muster/core/model/assignment';
import { refreshUnitsBeforeStart } from './pass-inputs.ts';

const unit = 'a.service';
const common = { unit, hash: 'h', desiredState: 'launched', restarts: 0, incarnation: 5 } as const;
const assignment: Assignment = {
  ...common,
  machine: 'm',
  starts: 1,
  role: 'holder',
  reason: '',
  modRevision: 11,
};
const checkpoint: UnitCheckpoint = {
  ...common,
  bootId: 'b',
  answers: 10,
  pending: null,
  wasStarted: true,
  jobResult: 'done',
};
const loaded = (activeState: string): LoadedUnit => ({
  name: unit,
  loadState: 'loaded',
  activeState,
  subState: '',
  job: null,
});

test.each<[string, Partial<UnitCheckpoint>, string]>([
  ['is read again if a start is requested', {}, 'inactive'],
  ['is not read again without a request', { starts: 1 }, 'activating'],
  [
    'is not read again if the start is pending, so that a oneshot runs once',
    { pending: 'start' },
    'activating',
  ],
])('a unit that is listed as up and has ended since %s', async (_, noted, expected) => {
  const input = {
    unit,
    assignment,
    checkpoint: { ...checkpoint, ...noted },
    fileHash: 'h',
    loaded: loaded('activating'),
  };
  const [checked] = await refreshUnitsBeforeStart([input], {
    findUnits: async () => [loaded('inactive')],
    runs: async () => new Map(),
  });
  expect(checked?.loaded?.activeState).toBe(expected);
});
