import type { Invariant } from './invariants.ts';
import { CheckerFixture } from './checker-fixture.ts';
import { differences } from './settled.ts';

const plain = 'plain1.service';
const bound = 'bound1.service';

test.each<[string, Invariant[], (planted: CheckerFixture) => void]>([
  [
    'a second copy starts although the machine of the first one was never absent',
    ['I2', 'I1'],
    (p) => {
      p.running('m1', plain);
      p.assign('m2', plain);
      p.start('m2', plain);
    },
  ],
  [
    'a second copy starts because the machine of the first one is cut off',
    [],
    (p) => {
      p.running('m1', plain);
      p.faults.begin('m1', 'cut');
      p.now += 11_000;
      p.commit({
        [`assignment/m1/${plain}`]: p.assignmentOf(plain, { role: 'released' }),
        [`assignment/m2/${plain}`]: p.assignmentOf(plain),
      });
      p.start('m2', plain);
    },
  ],
  [
    'a global unit starts everywhere',
    [],
    (p) => {
      p.running('m1', 'all.service');
      p.assign('m2', 'all.service');
      p.start('m2', 'all.service');
    },
  ],
  [
    'an agent stops a unit although its assignment has not changed',
    ['I2'],
    (p) => {
      p.running('m1', plain);
      p.stop('m1', plain);
    },
  ],
  [
    'an agent stops a unit that has to be inactive',
    [],
    (p) => {
      p.running('m1', plain);
      p.submit(plain, 'inactive');
      p.put(`assignment/m1/${plain}`, null);
      p.stop('m1', plain);
    },
  ],
  [
    'the leader removes an assignment without a request',
    ['I2'],
    (p) => {
      p.running('m1', plain);
      p.put(`assignment/m1/${plain}`, null);
    },
  ],
  [
    'the leader moves a unit because the store was unavailable for everybody',
    ['I2'],
    (p) => {
      p.running('m1', plain);
      p.faults.begin('store', 'away')();
      p.commit({
        [`assignment/m1/${plain}`]: p.assignmentOf(plain, { role: 'released' }),
        [`assignment/m2/${plain}`]: p.assignmentOf(plain),
      });
    },
  ],
  [
    'a released copy is removed before the new one is up',
    ['I3'],
    (p) => {
      p.running('m1', plain);
      p.faults.begin('m1', 'cut')();
      p.commit({
        [`assignment/m1/${plain}`]: p.assignmentOf(plain, { role: 'released' }),
        [`assignment/m2/${plain}`]: p.assignmentOf(plain),
      });
      p.now += 120_000;
      p.put(`assignment/m1/${plain}`, null);
    },
  ],
  [
    'a unit with MachineID= is assigned to another machine',
    ['I4'],
    (p) => {
      p.submit('pin.service');
      const pinnedTo = p.repertoire.specs.get('pin.service')?.[0]?.machineId;
      p.assign(pinnedTo === 'm1' ? 'm2' : 'm1', 'pin.service');
    },
  ],
  [
    'a former leader changes an assignment',
    ['I5'],
    (p) => {
      p.submit(plain);
      p.put('leader', { machine: 'm2' }, 'm2.1');
      p.commit({ [`assignment/m1/${plain}`]: p.assignmentOf(plain) }, 'm3.1');
    },
  ],
  [
    'the states of a machine end after a graceful stop of musterd',
    ['S1'],
    (p) => {
      p.put('machine/m1', { awaySince: 5 }, 'm1.1');
      p.checker.recordEnded(`state/m1/${plain}`);
    },
  ],
  [
    'a unit with OnPartition=stop gets a second copy because the first one is cut off',
    ['I1'],
    (p) => {
      p.running('m1', 'bound1.service');
      p.faults.begin('m1', 'cut');
      p.now += 11_000;
      p.commit({
        'assignment/m1/bound1.service': null,
        'assignment/m2/bound1.service': p.assignmentOf('bound1.service'),
      });
      p.start('m2', 'bound1.service');
    },
  ],
  [
    'an agent carries out an older assignment after a newer one',
    ['I9'],
    (p) => {
      p.saveCheckpoint('m1', plain, 12);
      p.saveCheckpoint('m1', plain, 11);
    },
  ],
  [
    'an agent that was suspended starts a unit whose assignment was removed meanwhile',
    ['I9'],
    (p) => {
      p.put('machine/m1', {}, 'm1.1');
      p.submit(plain);
      p.assign('m1', plain);
      p.submit(plain, 'inactive');
      p.put(`assignment/m1/${plain}`, null);
      p.now += 60_000;
      p.checker.jobRequested('m1', plain, 'start');
    },
  ],
  [
    'a machine that booted without the store starts its cached assignments',
    [],
    (p) => {
      p.put('machine/m1', {}, 'm1.1');
      p.submit(plain);
      p.assign('m1', plain);
      p.now += 1_000;
      p.checker.rebooted('m1');
      p.submit(plain, 'inactive');
      p.put(`assignment/m1/${plain}`, null);
      p.now += 60_000;
      p.checker.jobRequested('m1', plain, 'start');
    },
  ],
  [
    'a finished oneshot is started again',
    ['E1'],
    (p) => {
      p.running('m1', plain);
      p.checker.stateChanged('m1', plain, 'inactive');
      p.checker.jobRequested('m1', plain, 'start');
    },
  ],
  [
    'an agent that crashed before it saved its checkpoint repeats a start',
    [],
    (p) => {
      p.submit(plain);
      p.assign('m1', plain);
      p.now += 1_000;
      p.faults.begin('m1', 'crash');
      p.checker.jobRequested('m1', plain, 'start');
      p.checker.jobRequested('m1', plain, 'start');
    },
  ],
  [
    'after a crash, the agent restarts a unit that it had started',
    ['I2'],
    (p) => {
      p.submit(plain);
      p.assign('m1', plain);
      p.now += 3;
      p.faults.begin('m1', 'crash');
      p.checker.jobRequested('m1', plain, 'start');
      p.checker.stateChanged('m1', plain, 'active');
      p.now += 1_000;
      p.checker.jobRequested('m1', plain, 'restart');
    },
  ],
  [
    'an agent that has not crashed repeats a start',
    ['E1'],
    (p) => {
      p.submit(plain);
      p.assign('m1', plain);
      p.now += 1_000;
      p.checker.jobRequested('m1', plain, 'start');
      p.checker.jobRequested('m1', plain, 'start');
    },
  ],
  [
    'an agent repeats a start that the lease guard had refused',
    [],
    (p) => {
      p.running('m1', bound);
      p.checker.stateChanged('m1', bound, 'inactive');
      p.faults.begin('m1', 'bus-noise')();
      p.checker.jobRequested('m1', bound, 'start');
      p.saveCheckpoint('m1', bound);
      p.now += 60_000;
      p.checker.jobRequested('m1', bound, 'start');
    },
  ],
  [
    'a unit with OnPartition=stop that was up is started again without a lost lease',
    ['E1'],
    (p) => {
      p.running('m1', bound);
      p.checker.stateChanged('m1', bound, 'inactive');
      p.checker.jobRequested('m1', bound, 'start');
    },
  ],
  [
    'a finished oneshot is started again after a reboot',
    [],
    (p) => {
      p.running('m1', plain);
      p.checker.stateChanged('m1', plain, 'inactive');
      p.checker.rebooted('m1');
      p.checker.jobRequested('m1', plain, 'start');
    },
  ],
])('%s: %j', (_name, expected, plant) => {
  const planted = new CheckerFixture();
  plant(planted);
  expect(planted.seen()).toEqual(expected);
});

test.each<[string, Invariant[], (planted: CheckerFixture) => Promise<void> | void]>([
  ['everything is as requested', [], () => undefined],
  ['a unit has no machine although one could take it', ['I6'], (p) => p.submit('plain2.service')],
  ['a unit that has to be inactive is still assigned', ['I6'], (p) => p.submit(plain, 'inactive')],
  ['a unit still has its old file', ['I6'], (p) => p.submit(plain, 'launched', 1)],
  [
    'a launched unit is down',
    ['I6', 'S1'],
    async (p) => {
      p.stop('m1', plain);
      await p.machine(1).systemd.stop(plain);
    },
  ],
  [
    'a unit is up where it is not assigned',
    ['I6'],
    async (p) => {
      const { systemd } = p.machine(2);
      await systemd.writeFile(plain, { hash: '', text: '[Service]\nExecStart=/bin/true\n' });
      await systemd.start(plain);
    },
  ],
  [
    'a destroyed unit still runs',
    ['I10'],
    (p) => {
      const paths = [`unit/${plain}`, `assignment/m1/${plain}`, `state/m1/${plain}`];
      p.commit(Object.fromEntries([...paths, `placement/${plain}`].map((path) => [path, null])));
    },
  ],
  ['records of a destroyed unit are left', ['I10'], (p) => p.put(`unit/${plain}`, null)],
  [
    'a checkpoint of a destroyed unit is left',
    ['I10'],
    (p) => p.machine(3).checkpointed.push('gone.service'),
  ],
  ['a state of a unit that has moved is left', ['I10'], (p) => p.put(`state/m2/${plain}`, {})],
  [
    'a placement of a unit without a machine is left',
    ['I10'],
    (p) => p.put('placement/x.service', {}),
  ],
])('settled cluster, %s: %j', async (_name, expected, plant) => {
  const planted = new CheckerFixture();
  await planted.settled(1, plain);
  await plant(planted);
  await planted.clock.advance(10_000);
  const found = await differences(planted);
  expect(found.map(({ invariant }) => invariant)).toEqual(expected);
});

test.each<[string, boolean, (planted: CheckerFixture) => void]>([
  ['waits for a machine', false, () => undefined],
  ['has changed since', true, (p) => p.submit(plain, 'launched', 1)],
  ['is destroyed', true, (p) => p.put(`unit/${plain}`, null)],
])('the failover history of a unit that %s is a leftover: %s', async (_name, expected, plant) => {
  const planted = new CheckerFixture();
  planted.submit(plain);
  const unitRevision = planted.world.units.get(plain)?.revision;
  const failures = { attempts: 0, machines: [], unitRevision };
  planted.put(`placement/${plain}`, { machines: [], failures });

  plant(planted);

  const found = await differences(planted);
  expect(found.some(({ invariant }) => invariant === 'I10')).toBe(expected);
});

test.each<[string, Invariant | undefined, (planted: CheckerFixture) => void]>([
  ['nothing is written', undefined, () => undefined],
  ['a state is written', 'R1', (p) => p.put(`state/m1/${plain}`, {})],
  ['a machine writes the same presence record again', 'R1', (p) => p.put('machine/m1', {})],
  ['an unused unit file is removed', undefined, (p) => p.put('file/0', null)],
  [
    'a unit has stopped flapping',
    undefined,
    (p) => {
      p.put(`state/m1/${plain}`, { flapping: 5 });
      p.writes.begin();
      p.put(`state/m1/${plain}`, {});
    },
  ],
])('settled cluster, %s: %s', (_name, expected, plant) => {
  const planted = new CheckerFixture();
  planted.writes.begin();
  plant(planted);
  expect(planted.writes.difference(45_000)?.invariant).toBe(expected);
});
