import type { MachineLoss } from '@muster/core/model/machine';
import {
  decideBrake,
  delayBrakeRelease,
  isLeaseOverdue,
  needsLeaseCheck,
  nextBrakeRecord,
  obsoleteLossRecords,
  readBrakeInput,
} from './brake.ts';
import type { BrakeInput } from './brake.ts';
import { buildModel } from '../planner/incremental-model.ts';
import { PlannedCluster as Cluster } from '../testing/planned-cluster.ts';

const names = (count: number, from = 1): string[] =>
  Array.from({ length: count }, (_, i) => `m${from + i}`);
const input = (lost: number, present: number, accepted: readonly string[] = []): BrakeInput => ({
  lost: new Set(names(lost)),
  accepted: new Set(accepted),
  present,
  others: names(present, lost + 1),
});
const none = new Set<string>();

test.each([
  ['no machine is lost', 0, 5, 'off'],
  ['one of two', 1, 1, 'off'],
  ['two of two are fewer than three', 2, 0, 'off'],
  ['three of five', 3, 2, 'on'],
  ['three of six are half, not more', 3, 3, 'off'],
  ['four of seven', 4, 3, 'on'],
  ['forty of a hundred', 40, 60, 'off'],
  ['all', 5, 0, 'on'],
] as const)('%s: %i lost, %i present: %s', (_, lost, present, expected) => {
  expect(decideBrake(input(lost, present), none)).toBe(expected);
});

test.each([
  ['two more with overdue leases would be too many', 1, 4, ['m2', 'm3'], 'waits'],
  ['one more would not', 1, 4, ['m2'], 'off'],
  ['an absent machine with an overdue lease counts once', 2, 3, ['m2', 'm3'], 'waits'],
  ['no machine is lost, so nothing would be moved', 0, 5, [], 'off'],
] as const)('%s', (_, lost, present, suspects, expected) => {
  expect(decideBrake(input(lost, present), new Set(suspects))).toBe(expected);
});

test.each([
  ['two others are still held back', 2, 2, ['m8'], 'on'],
  ['one other is still held back', 1, 2, ['m8', 'm9'], 'on'],
  ['none is left to be held back', 0, 2, ['m7', 'm8', 'm9'], 'off'],
  ['enough are back', 1, 3, ['m8'], 'off'],
] as const)(
  'the brake is on, and an operator accepts some machines as lost: %s',
  (_, lost, present, accepted, expected) => {
    const inputOf = input(lost, present, accepted);
    expect(decideBrake(inputOf, none)).toBe(expected);
    expect(needsLeaseCheck(input(lost, present, accepted), none)).toBe(lost === 1 && present === 3);
  },
);

test('without lease ages, no unit is moved', () => {
  expect(decideBrake(input(1, 4), null)).toBe('waits');
  expect(decideBrake(input(3, 2), null)).toBe('on');
});

test.each([
  ['no machine is lost', input(0, 5), [], false],
  ['one of five', input(1, 4), [], true],
  ['the leases were checked before', input(1, 4), ['m1'], false],
  ['another machine has vanished since', input(2, 3), ['m1'], true],
  ['too many are absent anyway', input(3, 2), [], false],
  ['one of two: the brake cannot go on', input(1, 1), [], false],
] as const)(
  'whether the leases of other machines are checked: %s',
  (_, inputOf, cleared, expected) => {
    expect(needsLeaseCheck(inputOf, new Set(cleared))).toBe(expected);
  },
);

test.each([
  [8, 7, false],
  [8, 5, false],
  [8, 4, false],
  [8, 3, true],
  [8, 1, true],
  // The shortest ttl. A renewal is due after 1.3 s. A machine that is cut off has used up 2.7 s.
  [4, 2, false],
  [4, 1, true],
  [600, 597, false],
  [600, 2, true],
])('a lease of %i s with %i s left is overdue: %s', (grantedSeconds, leftSeconds, expected) => {
  expect(isLeaseOverdue({ grantedSeconds, leftSeconds })).toBe(expected);
});

test('after each machine that is back, the brake waits for the next one', () => {
  const at = (now: number, before: Parameters<typeof delayBrakeRelease>[0], ...lost: string[]) =>
    delayBrakeRelease(before, { lost: new Set(lost), now, graceMs: 10 });
  const first = at(5, null, 'm1', 'm2');
  expect(first.isOver).toBe(false);
  expect(at(14, first, 'm1', 'm2').isOver).toBe(false);
  expect(at(15, first, 'm1', 'm2').isOver).toBe(true);
  const second = at(14, first, 'm1');
  expect(at(23, second, 'm1').isOver).toBe(false);
  expect(at(24, second, 'm1').isOver).toBe(true);
  expect(at(15, second).isOver).toBe(true);
});

function inputOf(cluster: Cluster, absent: readonly string[]): BrakeInput {
  const model = buildModel(cluster.snapshot(), new Map());
  return readBrakeInput(model, new Map(absent.map((machine) => [machine, 0])));
}

describe('the machines that count', () => {
  const five = (): Cluster => {
    const cluster = new Cluster();
    for (const id of names(5)) cluster.machine(id);
    for (const id of names(5)) cluster.unit(`${id}.service`);
    cluster.unit('all.service', 'Global=true').settle();
    return cluster;
  };

  test('are absent machines with units that would be moved; the others are listed', () => {
    const cluster = five().machine('m3', {}, 1).lose('m1').lose('m2');
    expect(inputOf(cluster, ['m1', 'm2'])).toEqual({
      lost: new Set(['m1', 'm2']),
      accepted: none,
      present: 3,
      others: ['m4', 'm5'],
    });
  });

  test('include a machine that an operator has accepted as lost, until it is back', () => {
    const cluster = five().lose('m1').lose('m2').lose('m3');
    cluster.brake = { isOn: true, machines: ['m1', 'm2', 'm3'], reason: '', at: 0, modRevision: 1 };
    const count = () => {
      const { lost, accepted } = inputOf(cluster, ['m1', 'm2', 'm3']);
      return [[...lost], [...accepted]];
    };
    expect(count()).toEqual([['m1', 'm2', 'm3'], []]);
    cluster.accept('m1');
    expect(count()).toEqual([['m2', 'm3'], ['m1']]);
    // The leader has moved its units, so that no records of the machine are left.
    cluster.losses.clear();
    cluster.assignments.get('m1.service')?.clear();
    expect(count()).toEqual([['m2', 'm3'], ['m1']]);
    cluster.machine('m1');
    expect(count()).toEqual([['m2', 'm3'], []]);
    cluster.lose('m1').brake = { ...cluster.brake, isOn: false };
    expect(count()).toEqual([['m2', 'm3'], []]);
  });

  test('do not include machines whose units would stay where they are', () => {
    const cluster = five();
    cluster.unit('m1.service', '', 'inactive').unit('m2.service', 'MachineID=m2').settle();
    cluster.lose('m1').lose('m2').lose('m3');
    expect(inputOf(cluster, ['m1', 'm2', 'm3']).lost).toEqual(new Set(['m3']));
  });

  test('do not include accepted losses, nor machines whose units have moved', () => {
    const cluster = five().lose('m1').lose('m2');
    cluster.accept('m1');
    expect(inputOf(cluster, ['m1', 'm2']).lost).toEqual(new Set(['m2']));
    cluster.settle();
    expect(inputOf(cluster, ['m1', 'm2']).lost).toEqual(new Set());
  });

  test('do not include a machine with an unreadable presence record', () => {
    const cluster = five().lose('m1').lose('m2');
    cluster.corrupt.push({ key: '/muster/machine/m2', problem: 'bootId is not a string' });
    expect(inputOf(cluster, ['m1'])).toMatchObject({ lost: new Set(['m1']), present: 4 });
  });
});

describe('the record of the brake', () => {
  const snapshot = (
    brake: { isOn: boolean; machines: string[] } | null,
    more: { present?: string[]; accepted?: string[] } = {},
  ) => ({
    brake: brake === null ? null : { ...brake, reason: 'so', at: 1, modRevision: 7 },
    machines: new Map((more.present ?? []).map((id) => [id, machineOf(id)] as const)),
    policy: null,
    losses: new Map((more.accepted ?? []).map((id) => [id, lossOf(id)] as const)),
  });
  const machineOf = (id: string) => {
    const found = new Cluster().machine(id).machines.get(id);
    if (found === undefined) throw new Error(`there is no ${id}`);
    return found;
  };
  const lossOf = (machine: string): MachineLoss => {
    return { machine, isForgotten: false, origin: { by: 'root@x' }, modRevision: 3 };
  };
  const held = { isOn: true, machines: ['m1', 'm2', 'm3'] };

  test('lists the absent machines, and is written only when they change', () => {
    const expected = { ...held, reason: '3 of 5 machines are down' };
    expect(nextBrakeRecord(snapshot(null), 'on', input(3, 2))).toEqual(expected);
    expect(nextBrakeRecord(snapshot(held), 'on', input(3, 2))).toBeNull();
    expect(nextBrakeRecord(snapshot(held), 'on', input(4, 1))).toEqual({
      isOn: true,
      machines: ['m1', 'm2', 'm3', 'm4'],
      reason: '4 of 5 machines are down',
    });
    expect(nextBrakeRecord(snapshot(held), 'on', input(2, 2, ['m3']))).toBeNull();
    expect(nextBrakeRecord(snapshot(null), 'off', input(1, 4))).toBeNull();
    expect(nextBrakeRecord(snapshot(null), 'waits', input(1, 4))).toBeNull();
    expect(nextBrakeRecord(snapshot(held), 'waits', input(2, 3))).toBeNull();
  });

  test.each([
    ['two are back', { present: ['m1', 'm2'] }, '2 of them are back'],
    ['one is back', { present: ['m3', 'm9'] }, '1 of them is back'],
    [
      'an operator accepts the losses',
      { accepted: ['m1', 'm2', 'm3'] },
      'root@x accepts the loss of 3',
    ],
    [
      'both',
      { present: ['m1'], accepted: ['m2'] },
      '1 of them is back, root@x accepts the loss of 1',
    ],
    ['their units were destroyed', {}, 'nothing is to be held back'],
  ])('says why the brake went off: %s', (_, more, reason) => {
    expect(nextBrakeRecord(snapshot(held, more), 'off', input(0, 5))).toEqual({
      isOn: false,
      machines: ['m1', 'm2', 'm3'],
      reason,
    });
  });
});

test('a loss record is over when the machine is back or has no assignments', () => {
  const cluster = new Cluster().machine('m1').machine('m2').unit('a.service').unit('b.service');
  cluster.settle();
  const over = (): string[] =>
    obsoleteLossRecords(buildModel(cluster.snapshot(), new Map())).map(({ machine }) => machine);
  cluster.lose('m1').accept('m1').accept('m9');
  expect(over()).toEqual(['m9']);
  cluster.applyPlan();
  expect(over()).toEqual(['m9']);
  cluster.report().settle();
  expect(over()).toEqual(['m1', 'm9']);
  cluster.lose('m2').accept('m2').machine('m2');
  expect(over()).toContain('m2');
});
