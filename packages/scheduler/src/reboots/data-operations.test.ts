import type { DataOperation } from '@muster/core/model/data-operation';
import { buildModel } from '../planner/incremental-model.ts';
import { Scene } from '../testing/reboot-scene.ts';
import { decideReboots } from './decide-reboots.ts';

const move: DataOperation = {
  kind: 'move',
  unit: 'db.service',
  id: 'a',
  from: 'm2',
  to: 'm3',
  phase: 'copying',
  units: ['db.service'],
  launched: [],
  loaded: [],
  paths: [],
  oldData: [],
  attempts: 1,
  origin: { by: 'root' },
  requestedAt: 1,
  messages: [],
  modRevision: 1,
};
const waits = 'it takes part in the move of the data of db.service';

test.each<[string, Partial<DataOperation>, string, boolean, string]>([
  ['the source waits', { from: 'm1' }, 'm2', false, waits],
  ['the target waits', { to: 'm1' }, 'm2', false, waits],
  ['the leader waits', {}, 'm1', false, waits],
  ['another machine begins', {}, 'm2', false, 'it is next'],
  ['the leader begins with --force', {}, 'm1', true, 'it is next'],
  ['the leader begins after a failure', { result: 'failed' }, 'm1', false, 'it is next'],
])('in a move with data, the reboot of %s', (_, changes, leader, isForced, why) => {
  const scene = new Scene().task('waiting', isForced ? { isForced } : {});
  const snapshot = {
    ...scene.cluster.snapshot(),
    leader: { machine: leader, apiUrl: null, createRevision: 1 },
    dataOperations: new Map([[move.unit, { ...move, ...changes }]]),
  };
  const [decision] = decideReboots({
    model: buildModel(snapshot, new Map()),
    at: 0,
    members: () => scene.members,
    disrupted: new Set(),
    hasLasted: () => false,
    givenUp: [],
    tried: new Set(),
  });
  expect(decision?.why).toBe(why);
});
