import type { Plan } from './placement/plan.ts';
import { PlannedCluster as Cluster } from './testing/planned-cluster.ts';

const unit = 'a.service';
const cluster = (fleet = ''): Cluster => {
  const made = new Cluster().machine('m1').machine('m2').machine('m3').unit(unit, fleet);
  made.settle();
  return made;
};
const where = (made: Cluster): string[] | undefined => made.where()[unit];
const reasons = ({ changes }: Plan): string[] =>
  changes.flatMap(({ assign, withdraw }) => [
    ...assign.map(({ machine, role, reason }) => `${machine} ${role}: ${reason}`),
    ...withdraw.map(({ machine, reason }) => `${machine} withdrawn: ${reason}`),
  ]);

describe('a change depends on the absence of a machine', () => {
  const absentFor = ({ changes }: Plan) =>
    Object.fromEntries(changes.map((change) => [change.unit, change.whileAbsent ?? []]));

  test('if a unit is placed elsewhere because of it', () => {
    expect(absentFor(cluster().lose('m1').applyPlan())).toEqual({ [unit]: ['m1'] });
  });

  test('if the machine was forgotten', () => {
    const made = cluster().unit('all.service', 'Global=true');
    made.settle();
    made.lose('m1').accept('m1', true);
    expect(absentFor(made.applyPlan())).toEqual({ [unit]: ['m1'], 'all.service': ['m1'] });
  });

  test('but not if the unit was destroyed', () => {
    const made = cluster().lose('m1');
    made.units.delete(unit);
    expect(absentFor(made.applyPlan())).toEqual({ [unit]: [] });
  });

  test('and not if it concerns another unit', () => {
    const made = cluster().lose('m1').unit('d.service');
    expect(absentFor(made.applyPlan(false))).toEqual({ 'd.service': [] });
  });
});

describe('a machine that is back', () => {
  test('keeps its units if they have not been moved', () => {
    const made = cluster().lose('m1');
    expect(made.applyPlan(false).changes).toEqual([]);
    made.machine('m1').state(unit, 'm1', 'active');
    expect(made.applyPlan().changes).toEqual([]);
  });

  test('runs its copy until the new one has been up for a while', () => {
    const made = cluster().lose('m1');
    made.applyPlan();
    made.machine('m1').state(unit, 'm1', 'active').state(unit, 'm2', 'activating');
    expect(made.applyPlan().changes).toEqual([]);
    expect(where(made)).toEqual(['m1:released', 'm2']);
    expect(made.state(unit, 'm2', 'active').applyPlan()).toMatchObject({
      changes: [],
      wakeAt: 2_000,
    });
    made.now = 2_000;
    expect(reasons(made.applyPlan())).toEqual(['m1 withdrawn: it is up on m2']);
    expect(where(made)).toEqual(['m2']);
  });

  test.each(['active', 'failed'])(
    'keeps its copy while musterd is stopped where the new one was %s',
    (state) => {
      const made = cluster().lose('m1');
      made.applyPlan();
      made.machine('m1').state(unit, 'm1', 'active').state(unit, 'm2', state);
      expect(made.machine('m2', {}, 1).applyPlan().changes).toEqual([]);
      expect(where(made)).toEqual(['m1:released', 'm2']);
      made.machine('m2').applyPlan();
      if (made.waitForArrivals()) made.applyPlan();
      expect(where(made)).toEqual([state === 'active' ? 'm2' : 'm1']);
    },
  );

  test('gets its unit back if the new copy fails', () => {
    const made = cluster().lose('m1');
    made.applyPlan();
    made.machine('m1').state(unit, 'm1', 'active').state(unit, 'm2', 'failed');
    expect(reasons(made.applyPlan())).toEqual([
      'm1 holder: it runs there and failed on m2',
      'm2 withdrawn: it failed there and runs on m1',
    ]);
    expect(where(made)).toEqual(['m1']);
    expect(made.settle()).toEqual([]);
  });

  test('gets its unit back if the new copy ends with status 0', () => {
    for (const wasUp of [false, true]) {
      const made = cluster().lose('m1');
      made.applyPlan();
      if (wasUp) made.state(unit, 'm2', 'active').applyPlan();
      made.now += 1_500;
      made.state(unit, 'm2', 'inactive', { result: 'success' }).applyPlan();
      made.now += 60_000;
      expect(made.applyPlan().changes).toEqual([]);
      made.machine('m1').state(unit, 'm1', 'active');
      expect(reasons(made.applyPlan())).toEqual([
        'm1 holder: it runs there and ended on m2',
        'm2 withdrawn: it ended there and runs on m1',
      ]);
      expect(where(made)).toEqual(['m1']);
    }
  });

  test.each([
    ['a.service', '[Service]\nType=oneshot\nExecStart=/bin/true\n', 'm2'],
    ['a.service', '[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n', 'm1'],
    ['a.timer', '[Timer]\nOnActiveSec=1\nRemainAfterElapse=no\n', 'm2'],
    ['a.timer', '[Timer]\nOnActiveSec=1\n', 'm1'],
  ])(
    'a new copy that has ended successfully counts if that is normal for the unit: %s %j',
    (name, text, left) => {
      const made = new Cluster().machine('m1').machine('m2').file(name, text);
      made.settle();
      made.lose('m1').applyPlan();
      made.machine('m1').state(name, 'm1', 'active');
      made.state(name, 'm2', 'inactive', { result: 'success' }).applyPlan();
      if (made.waitForArrivals()) made.applyPlan();
      expect(made.where()).toEqual({ [name]: [left] });
    },
  );

  test('does not get its unit back before the copy runs', () => {
    const made = cluster().lose('m1');
    made.applyPlan();
    made.machine('m1').state(unit, 'm2', 'failed');
    expect(made.applyPlan().changes).toEqual([]);
    made.state(unit, 'm1', 'activating');
    expect(made.applyPlan().changes).toEqual([]);
    made.state(unit, 'm1', 'active').applyPlan();
    expect(where(made)).toEqual(['m1']);
  });

  test('does not get its unit back if the unit may not be there any more', () => {
    const made = new Cluster().machine('m1', { disk: 'ssd' }).machine('m2', { disk: 'ssd' });
    made.unit(unit, 'MachineMetadata=disk=ssd').settle();
    made.lose('m1').applyPlan();
    made.machine('m1').state(unit, 'm1', 'active').state(unit, 'm2', 'failed').applyPlan();
    expect(where(made)).toEqual(['m1:released', 'm2']);
  });

  test('loses a copy that is down', () => {
    for (const down of ['inactive', 'failed']) {
      const made = cluster().lose('m1');
      made.applyPlan();
      made.machine('m1').state(unit, 'm1', down);
      expect(reasons(made.applyPlan())).toEqual(['m1 withdrawn: it does not run there any more']);
      expect(where(made)).toEqual(['m2']);
    }
  });

  test('gets its unit back if the machine of the new copy fails first', () => {
    const made = cluster().lose('m1');
    made.applyPlan();
    made.machine('m1').state(unit, 'm1', 'active').lose('m2').applyPlan();
    expect(where(made)).toEqual(['m1', 'm2:released']);
    made.report().settle();
    expect(where(made)).toEqual(['m1']);
  });

  test('still has its unit if no other machine could take it', () => {
    const made = new Cluster().machine('m1', { disk: 'ssd' }).machine('m2');
    made.unit(unit, 'MachineMetadata=disk=ssd').settle();
    made.lose('m1').applyPlan();
    expect(where(made)).toEqual(['m1']);
    made.machine('m1', { disk: 'ssd' }).state(unit, 'm1', 'active');
    expect(made.applyPlan().changes).toEqual([]);
  });

  test('ignores a state from before a reboot', () => {
    const made = cluster().lose('m1');
    made.applyPlan();
    made.machine('m1').state(unit, 'm1', 'active').state(unit, 'm2', 'active');
    const state = made.states.get(unit)?.get('m2');
    if (state === undefined) throw new Error('m2 reports nothing');
    made.states.get(unit)?.set('m2', { ...state, bootId: 'the one before' });
    expect(made.applyPlan().changes).toEqual([]);
  });
});

test('exactly one copy is left after several machines have failed and are back', () => {
  const made = cluster().lose('m1');
  made.applyPlan();
  made.lose('m2').applyPlan();
  expect(where(made)).toEqual(['m1:released', 'm2:released', 'm3']);
  made.machine('m2').state(unit, 'm2', 'active').machine('m1').state(unit, 'm1', 'active');
  made.lose('m3').applyPlan();
  expect(where(made)).toEqual(['m1', 'm2:released', 'm3:released']);
  made.machine('m3').report().settle();
  expect(where(made)).toEqual(['m1']);
});

test('units that follow each other move together from a failed machine', () => {
  const made = new Cluster().machine('m1').machine('m2');
  made.unit('x.service', 'MachineOf=y.service').unit('y.service', 'MachineOf=x.service').settle();
  expect(made.where()).toEqual({ 'x.service': ['m1'], 'y.service': ['m1'] });
  made.lose('m1').settle();
  expect(made.where()).toEqual({ 'x.service': ['m2'], 'y.service': ['m2'] });
});

describe('a forgotten machine', () => {
  test('loses all assignments, and its units are placed elsewhere', () => {
    const made = cluster();
    made.unit('all.service', 'Global=true').settle();
    made.lose('m1').accept('m1', true);
    expect(reasons(made.applyPlan()).sort()).toEqual([
      'm1 withdrawn: its machine was removed',
      'm1 withdrawn: its machine was removed',
      'm2 holder: machine m1 was removed',
    ]);
    expect(made.where()).toEqual({ 'a.service': ['m2'], 'all.service': ['m2', 'm3'] });
    expect(made.report().settle()).toEqual([]);
  });

  test('leaves pinned units without a machine, and they say why', () => {
    const made = cluster('MachineID=m1').lose('m1');
    expect(made.applyPlan().changes).toEqual([]);
    made.accept('m1', true);
    const { unplaced } = made.applyPlan();
    expect(made.where()).toEqual({});
    const reason = 'MachineID=m1 is another machine';
    expect(unplaced).toEqual([
      {
        unit,
        reason: 'no machine can take it',
        machines: ['m2', 'm3'].map((machine) => ({ machine, reason })),
      },
    ]);
    made.losses.clear();
    made.machine('m1').settle();
    expect(where(made)).toEqual(['m1']);
  });

  test('loses released copies, and units that no other machine can take', () => {
    const made = new Cluster().machine('m1', { disk: 'ssd' }).machine('m2');
    made.unit(unit, 'MachineMetadata=disk=ssd').unit('b.service').settle();
    made.lose('m1').lose('m2').accept('m1', true).accept('m2', true);
    made.machine('m3').applyPlan();
    expect(made.where()).toEqual({ 'b.service': ['m3'] });
  });

  test('keeps its assignments while it is present or does not count as failed', () => {
    const made = cluster().accept('m1', true);
    expect(made.applyPlan().changes).toEqual([]);
    made.lose('m1');
    expect(made.applyPlan(false).changes).toEqual([]);
  });
});
