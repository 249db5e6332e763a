import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { FakeSystemd } from '@muster/systemd/fake/fake';
import { MemoryCheckpointStore } from '@muster/systemd/fake/memory-checkpoint-store';
import type { UnitTask } from '../decide/unit-task.ts';
import { Applier } from './applier.ts';
import { CheckpointCache } from './checkpoints.ts';

const checkpoint: UnitCheckpoint = {
  unit: 'a.service',
  bootId: 'b',
  answers: 10,
  incarnation: 5,
  hash: 'h',
  desiredState: 'launched',
  restarts: 0,
  pending: null,
  wasStarted: true,
  jobResult: null,
};
const start: UnitTask = {
  unit: 'a.service',
  reason: 'launched here',
  write: 'h',
  text: '[Service]\nExecStart=/bin/true\n',
  reload: false,
  resetsFailed: false,
  job: 'start',
  epoch: null,
  remove: false,
  checkpoint,
  isHealing: false,
  revision: 10,
};

type Step = 'begin' | 'write' | 'save' | 'end';

/**
 * Carries out a task, and loses the lease at the given step. Returns the jobs that were requested.
 */
async function apply(task: UnitTask, lostWith: Step): Promise<string[]> {
  const clock = new VirtualClock();
  const systemd = new FakeSystemd(clock);
  const notes = new MemoryCheckpointStore('b');
  let isLeaseValid = true;
  const take = (step: Step): void => {
    if (step === lostWith) isLeaseValid = false;
  };
  const written = systemd.writeFile.bind(systemd);
  systemd.writeFile = (...args) => {
    take('write');
    return written(...args);
  };
  const saved = notes.save.bind(notes);
  notes.save = (...args) => {
    take('save');
    return saved(...args);
  };
  const say = (): void => undefined;
  const log = { debug: say, info: say, warn: say, error: say };
  const applier = new Applier({ systemd, clock, log });
  take('begin');
  await applier.apply([task], {
    checkpoints: await CheckpointCache.load(notes, log),
    files: new Map(),
    awaited: new Map(),
    marksAtRequest: new Map(),
    isLeaseValid: () => isLeaseValid,
  });
  expect(applier.problems).toEqual(new Map());
  return systemd.asked.map(({ type }) => type);
}

test.each<[Step, string[]]>([
  ['begin', []],
  ['write', []],
  ['save', []],
  ['end', ['start']],
])('if the lease is lost at the step "%s", the requested jobs are %j', async (step, expected) => {
  expect(await apply(start, step)).toEqual(expected);
});

test('a unit that went down by itself is started again without a lease', async () => {
  expect(await apply({ ...start, isHealing: true }, 'begin')).toEqual(['start']);
});
