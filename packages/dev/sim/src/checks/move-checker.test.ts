import type { Invariant } from './invariants.ts';
import { CheckerFixture } from './checker-fixture.ts';
import { differences } from './settled.ts';
import { undrained } from './settled-moves.ts';

const plain = 'plain1.service';
const web = (number: number): string => `web@${number}.service`;

/** A cluster with one instance of a template on each of its three machines. */
function withInstances(): CheckerFixture {
  const planted = new CheckerFixture();
  for (const i of [1, 2, 3]) {
    planted.running(`m${i}`, web(i));
    planted.put(`state/m${i}/${web(i)}`, { activeState: 'active' });
  }
  planted.now += 60_000;
  return planted;
}

function requestRollingRestart(p: CheckerFixture): void {
  for (const i of [1, 2, 3]) {
    const hash = p.hash(web(i));
    p.put(`unit/${web(i)}`, { hash, desiredState: 'launched', rolling: { hash } }, 'm1.1');
  }
}

/** The leader decides that the instance has to restart. */
function decideRestart(p: CheckerFixture, number: number): void {
  p.assign(`m${number}`, web(number), { restarts: 1 });
}

function restart(p: CheckerFixture, number: number): void {
  p.checker.jobRequested(`m${number}`, web(number), 'restart');
  p.checker.stateChanged(`m${number}`, web(number), 'inactive');
  p.checker.stateChanged(`m${number}`, web(number), 'active');
}

/** A user destroys the instance and submits it again. @returns its new incarnation */
function resubmit(p: CheckerFixture, number: number): number | undefined {
  p.put(`unit/${web(number)}`, null, 'm1.1');
  p.submit(web(number));
  return p.world.units.get(web(number))?.incarnation;
}

function drain(p: CheckerFixture, machine: string, more: object = {}): void {
  const task = { type: 'drain', state: 'draining', ...more };
  p.put(`maintenance/${machine}`, { task }, 'm1.1');
}

function beginMove(
  p: CheckerFixture,
  unit: string,
  { order = 'stop-first', asker = { type: 'drain', machine: 'm1' } }: Partial<MoveTraits> = {},
): void {
  const move = { units: [{ unit, revision: 1 }], from: 'm1', to: 'm2', order, asker };
  p.put('moves', { moves: [move] });
  p.now += 10;
}

interface MoveTraits {
  readonly order: 'stop-first' | 'successor-first';
  readonly asker: { readonly type: string; readonly machine?: string };
}

test.each<[string, Invariant[], (planted: CheckerFixture) => void]>([
  [
    'a rolling change restarts two instances at once',
    ['M2'],
    (p) => {
      requestRollingRestart(p);
      decideRestart(p, 1);
      decideRestart(p, 2);
    },
  ],
  [
    'a rolling change restarts the next instance when the first one is up again',
    [],
    (p) => {
      requestRollingRestart(p);
      decideRestart(p, 1);
      restart(p, 1);
      p.now += 5_000;
      decideRestart(p, 2);
    },
  ],
  [
    'a user restarts all instances at once',
    [],
    (p) => {
      for (const i of [1, 2, 3]) decideRestart(p, i);
    },
  ],
  [
    'a rolling change restarts an instance while another one is down',
    ['M2'],
    (p) => {
      p.checker.stateChanged('m2', web(2), 'failed');
      p.now += 2_000;
      requestRollingRestart(p);
      decideRestart(p, 1);
    },
  ],
  [
    'a rolling change restarts an instance just after another one has failed',
    [],
    (p) => {
      requestRollingRestart(p);
      p.checker.stateChanged('m2', web(2), 'failed');
      p.now += 900;
      decideRestart(p, 1);
    },
  ],
  [
    'a drain stops an instance while another one is down',
    ['M2'],
    (p) => {
      p.checker.stateChanged('m2', web(2), 'failed');
      p.now += 2_000;
      drain(p, 'm1');
      beginMove(p, web(1));
      p.put(`assignment/m1/${web(1)}`, null);
    },
  ],
  [
    'a forced drain stops an instance while another one is down',
    [],
    (p) => {
      p.checker.stateChanged('m2', web(2), 'failed');
      p.now += 2_000;
      drain(p, 'm1', { isForced: true });
      beginMove(p, web(1));
      p.put(`assignment/m1/${web(1)}`, null);
    },
  ],
  [
    'a user moves an instance while another one is down',
    [],
    (p) => {
      p.checker.stateChanged('m2', web(2), 'failed');
      p.now += 2_000;
      beginMove(p, web(1), { asker: { type: 'user' } });
      p.put(`assignment/m1/${web(1)}`, null);
    },
  ],
  [
    'a service that moves is ended before its new copy is up',
    ['M1'],
    (p) => {
      drain(p, 'm1');
      beginMove(p, web(1), { order: 'successor-first' });
      p.commit({
        [`assignment/m1/${web(1)}`]: null,
        [`assignment/m2/${web(1)}`]: p.assignmentOf(web(1)),
      });
    },
  ],
  [
    'a service that moves is ended after its new copy has come up',
    [],
    (p) => {
      drain(p, 'm1');
      beginMove(p, web(1), { order: 'successor-first' });
      p.commit({
        [`assignment/m1/${web(1)}`]: p.assignmentOf(web(1), { role: 'released' }),
        [`assignment/m2/${web(1)}`]: p.assignmentOf(web(1)),
      });
      p.start('m2', web(1));
      p.now += 2_000;
      p.put(`assignment/m1/${web(1)}`, null);
    },
  ],
  ['the leader drains a machine without a request', ['I2'], (p) => beginMove(p, web(1))],
])('%s: %j', (_name, expected, plant) => {
  const planted = withInstances();
  plant(planted);
  expect(planted.seen()).toEqual(expected);
});

describe('while the second instance is down', () => {
  function withOneDown(): CheckerFixture {
    const planted = withInstances();
    planted.checker.stateChanged('m2', web(2), 'failed');
    planted.now += 2_000;
    return planted;
  }

  test.each([
    { afterMs: 10, isAssigned: false, expected: [] },
    { afterMs: 10, isAssigned: true, expected: ['M2'] },
    { afterMs: 1_000, isAssigned: false, expected: ['M2'] },
  ])('it is submitted anew, and another is restarted: %j', ({ afterMs, isAssigned, expected }) => {
    const p = withOneDown();
    requestRollingRestart(p);
    const incarnation = resubmit(p, 2);
    if (isAssigned) p.assign('m2', web(2), { incarnation });
    p.now += afterMs;
    decideRestart(p, 1);
    expect(p.seen()).toEqual(expected);
  });

  test('another may be submitted anew, but its next rolling restart has to wait', () => {
    const p = withOneDown();
    const incarnation = resubmit(p, 1);
    requestRollingRestart(p);
    p.assign('m1', web(1), { incarnation });
    restart(p, 1);
    expect(p.seen()).toEqual([]);
    p.now += 5_000;
    p.assign('m1', web(1), { incarnation, restarts: 1 });
    expect(p.seen()).toEqual(['M2']);
  });
});

test.each<[string, Invariant[], (planted: CheckerFixture) => void]>([
  [
    'a move is not over',
    ['I6'],
    (p) => beginMove(p, plain, { asker: { type: 'user' }, order: 'successor-first' }),
  ],
  ['a machine is still drained', ['I6'], (p) => drain(p, 'm3')],
])('settled cluster, %s: %j', async (_name, expected, plant) => {
  const planted = new CheckerFixture();
  await planted.settled(1, plain);
  plant(planted);
  const found = await differences(planted);
  expect(found.map(({ invariant }) => invariant)).toEqual(expected);
});

test.each<[string, number, (planted: CheckerFixture) => void]>([
  ['can go', 1, () => undefined],
  ['ran on no other machine', 0, (p) => drain(p, 'm1', { failed: { [plain]: 'it failed' } })],
  [
    'can go nowhere',
    0,
    (p) => {
      drain(p, 'm2');
      drain(p, 'm3');
    },
  ],
])('a machine is still being drained, and its unit %s: %i differences', (_name, count, plant) => {
  const planted = new CheckerFixture();
  planted.running('m1', plain);
  drain(planted, 'm1');
  plant(planted);
  expect(undrained(planted)).toHaveLength(count);
});
