import * as fc from 'fast-check';
import { PlannedCluster } from './testing/planned-cluster.ts';

const three = (): PlannedCluster => new PlannedCluster().machine('m1').machine('m2').machine('m3');

function fenced(fleet = 'OnPartition=stop'): PlannedCluster {
  const cluster = three().unit('a.service', fleet);
  cluster.settle();
  expect(cluster.where()).toEqual({ 'a.service': ['m1'] });
  return cluster;
}

/** machine → its assignment of the unit, in short. */
function stored(cluster: PlannedCluster): Record<string, string> {
  const places = cluster.assignments.get('a.service') ?? new Map<string, never>();
  return Object.fromEntries(
    [...places.values()].map((a) => [
      a.machine,
      [a.desiredState, a.onPartition ?? 'keep', ...(a.isLeaving ? ['leaving'] : [])].join(' '),
    ]),
  );
}

test('an assignment says what the machine does when it is cut off', () => {
  const cluster = fenced();
  expect(stored(cluster)).toEqual({ m1: 'launched stop' });
  cluster.unit('a.service', 'OnPartition=keep').settle();
  expect(stored(cluster)).toEqual({ m1: 'launched keep' });
});

test('an assignment by a leader of an older version is updated', () => {
  const cluster = fenced();
  const [place] = cluster.assignments.get('a.service')?.values() ?? [];
  if (place === undefined) throw new Error('it is nowhere');
  const { onPartition: _, ...old } = place;
  cluster.assignments.set('a.service', new Map([['m1', old]]));
  cluster.applyPlan();
  expect(stored(cluster)).toEqual({ m1: 'launched stop' });
});

describe('a unit whose machine is absent', () => {
  test('is placed elsewhere only when the machine has been absent for long enough', () => {
    const cluster = fenced().lose('m1');
    cluster.now = 5_000;
    const waiting = cluster.applyPlan();
    expect(waiting.changes).toEqual([]);
    expect(waiting.unplaced).toEqual([
      {
        unit: 'a.service',
        reason:
          'its machine m1 is down and has to be for longer before OnPartition=stop allows another',
        namesAbsence: true,
        machines: [],
      },
    ]);
    expect(waiting.wakeAt).toBe(15_000);
    cluster.now = 14_999;
    expect(cluster.applyPlan().changes).toEqual([]);
    cluster.now = 15_000;
    const [change, ...others] = cluster.applyPlan().changes;
    expect(others).toEqual([]);
    expect(change).toMatchObject({
      assign: [
        { machine: 'm2', role: 'holder', onPartition: 'stop', reason: 'machine m1 is gone' },
      ],
      withdraw: [{ machine: 'm1', reason: 'its machine is gone' }],
      whileAbsent: ['m1'],
    });
    expect(cluster.where()).toEqual({ 'a.service': ['m2'] });
  });

  test('is placed elsewhere at once if the machine reported its shutdown and is still absent', () => {
    const cluster = fenced().shutDown('m1');
    const revision = cluster.losses.get('m1')?.modRevision;
    expect(cluster.applyPlan().changes).toMatchObject([
      {
        assign: [{ machine: 'm2', role: 'holder' }],
        withdraw: [{ machine: 'm1' }],
        whileAbsent: ['m1'],
        whileShutDown: new Map([['m1', revision]]),
      },
    ]);
    expect(cluster.where()).toEqual({ 'a.service': ['m2'] });
  });

  test('keeps its assignment if no other machine can take it', () => {
    const cluster = new PlannedCluster().machine('m1').unit('a.service', 'OnPartition=stop');
    cluster.settle();
    cluster.lose('m1').applyPlan();
    cluster.now = 60_000;
    expect(cluster.applyPlan().unplaced[0]?.reason).toBe('there is no machine');
    expect(stored(cluster)).toEqual({ m1: 'launched stop' });
  });

  test('waits from the start again if its machine was back in between', () => {
    const cluster = fenced().lose('m1');
    cluster.applyPlan();
    cluster.now = 9_000;
    cluster.machine('m1').applyPlan();
    cluster.lose('m1');
    cluster.now = 11_000;
    expect(cluster.applyPlan().wakeAt).toBe(21_000);
  });

  test('stays if only musterd was stopped there', () => {
    const cluster = fenced().machine('m1', {}, 1);
    cluster.applyPlan();
    cluster.now = 600_000;
    expect(cluster.applyPlan().changes).toEqual([]);
  });

  test('stays if it is global', () => {
    const cluster = three().unit('a.service', 'Global=true\nOnPartition=stop');
    cluster.settle();
    cluster.lose('m1').applyPlan();
    cluster.now = 60_000;
    expect(cluster.applyPlan().changes).toEqual([]);
  });
});

describe('a unit that has to leave a present machine', () => {
  function fencedOnSsd(): PlannedCluster {
    const cluster = new PlannedCluster()
      .machine('m1', { disk: 'ssd' })
      .machine('m2', { disk: 'ssd' })
      .unit('a.service', 'OnPartition=stop\nMachineMetadata=disk=ssd');
    cluster.settle();
    cluster.machine('m1', {});
    return cluster;
  }

  test('ends there and reports it before it is placed elsewhere', () => {
    const cluster = fencedOnSsd();
    const reason = 'MachineMetadata wants disk=ssd, the machine has no disk';
    expect(cluster.applyPlan().changes).toMatchObject([{ assign: [{ machine: 'm1', reason }] }]);
    expect(stored(cluster)).toEqual({ m1: 'loaded stop leaving' });
    // The old state does not answer the new assignment, and neither does a missing one.
    expect(cluster.applyPlan().changes).toEqual([]);
    cluster.state('a.service', 'm1', 'deactivating');
    expect(cluster.applyPlan().changes).toEqual([]);
    cluster.states.clear();
    expect(cluster.applyPlan().unplaced).toMatchObject([{ unit: 'a.service' }]);
    expect(cluster.applyPlan().changes).toEqual([]);
    cluster.state('a.service', 'm1', 'failed');
    expect(cluster.applyPlan().changes).toMatchObject([
      { assign: [{ machine: 'm2', reason }], withdraw: [{ machine: 'm1', reason }] },
    ]);
    expect(stored(cluster)).toEqual({ m2: 'launched stop' });
  });

  test('is placed elsewhere by another leader', () => {
    const cluster = fencedOnSsd();
    cluster.applyPlan();
    cluster.relocations = new Map();
    cluster.state('a.service', 'm1', 'inactive');
    expect(cluster.applyPlan().changes).toMatchObject([
      { assign: [{ machine: 'm2', reason: expect.stringContaining('disk=ssd') }] },
    ]);
  });

  test('waits for as long as usual if that machine vanishes', () => {
    const cluster = fencedOnSsd();
    cluster.applyPlan();
    cluster.lose('m1');
    expect(cluster.applyPlan()).toMatchObject({ changes: [], wakeAt: 10_000 });
    cluster.now = 10_000;
    expect(cluster.applyPlan().changes).toMatchObject([
      { assign: [{ machine: 'm2' }], withdraw: [{ machine: 'm1' }], whileAbsent: ['m1'] },
    ]);
  });

  test('stays if it may stay again before it has ended', () => {
    const cluster = fencedOnSsd();
    cluster.applyPlan();
    cluster.machine('m1', { disk: 'ssd' }).applyPlan();
    expect(stored(cluster)).toEqual({ m1: 'launched stop' });
  });

  test.each<[string, (cluster: PlannedCluster) => void]>([
    ['it was destroyed', (cluster) => cluster.units.delete('a.service')],
    [
      'it was made inactive',
      (cluster) => cluster.unit('a.service', 'OnPartition=stop', 'inactive'),
    ],
  ])('%s and requested again: it is placed only after it has ended', (_, take) => {
    const cluster = fenced();
    take(cluster);
    cluster.applyPlan();
    expect(stored(cluster)).toEqual({ m1: 'loaded stop leaving' });
    cluster.machine('m1', {}, 1).unit('a.service', 'OnPartition=stop').applyPlan();
    expect(stored(cluster)).toEqual({ m1: 'loaded stop leaving' });
    cluster.machine('m1');
    cluster.report().applyPlan();
    expect(cluster.where()).toEqual({ 'a.service': ['m1'] });
  });
});

test('any unit whose machine has not answered yet ends there before it is placed elsewhere', () => {
  const cluster = new PlannedCluster()
    .machine('m1', { disk: 'ssd' })
    .machine('m2', { disk: 'ssd' })
    .unit('a.service', 'MachineMetadata=disk=ssd');
  cluster.applyPlan();
  cluster.machine('m1', {}).applyPlan();
  expect(stored(cluster)).toEqual({ m1: 'loaded keep leaving' });
  expect(cluster.applyPlan().changes).toEqual([]);
  cluster.report().applyPlan();
  expect(stored(cluster)).toEqual({ m2: 'launched keep' });
});

/** Events that concern a unit and its machines. */
const step = fc.oneof(
  fc.record({ type: fc.constant('lose' as const), machine: fc.constantFrom('m1', 'm2', 'm3') }),
  fc.record({
    type: fc.constant('machine' as const),
    machine: fc.constantFrom('m1', 'm2', 'm3'),
    disk: fc.constantFrom('ssd', 'hdd'),
  }),
  fc.record({ type: fc.constant('wait' as const), ms: fc.integer({ min: 0, max: 12_000 }) }),
  fc.record({
    type: fc.constantFrom(
      'answer' as const,
      'destroy' as const,
      'submit' as const,
      'new session' as const,
    ),
  }),
);

test('a unit gets a second machine only when it cannot run on the first one any more', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
      const cluster = three();
      const unit = 'OnPartition=stop\nMachineMetadata=disk=ssd';
      /**
       * machine → until when the unit may run there unseen, in ms; Infinity: the machine is
       * present.
       */
      const mayRun = new Map<string, number>();
      for (const s of steps) {
        if (s.type === 'lose' && cluster.machines.has(s.machine)) {
          cluster.lose(s.machine);
          // After the lease has ended, the unit runs on for the grace period at most.
          if (mayRun.has(s.machine)) mayRun.set(s.machine, cluster.now + 10_000);
        }
        if (s.type === 'machine') {
          cluster.machine(s.machine, { disk: s.disk });
          if (mayRun.has(s.machine)) mayRun.set(s.machine, Infinity);
        }
        // States are lost with the lease, even if the machine is back at once.
        if (s.type === 'new session') cluster.states.clear();
        if (s.type === 'wait') cluster.now += s.ms;
        if (s.type === 'submit') cluster.unit('a.service', unit);
        if (s.type === 'destroy') cluster.units.delete('a.service');
        if (s.type === 'answer') {
          cluster.report();
          const places = cluster.assignments.get('a.service');
          for (const machine of cluster.machines.keys()) {
            // When a machine reports, the units that are not assigned to it any more have ended.
            const place = places?.get(machine);
            if (place === undefined || place.isLeaving === true) mayRun.delete(machine);
          }
        }
        for (const [machine, until] of mayRun) if (until <= cluster.now) mayRun.delete(machine);
        cluster.applyPlan();
        for (const { machine, isLeaving } of cluster.assignments.get('a.service')?.values() ?? []) {
          if (isLeaving === true) continue;
          expect([...mayRun.keys()].filter((other) => other !== machine)).toEqual([]);
          if (cluster.machines.has(machine)) mayRun.set(machine, Infinity);
        }
      }
    }),
    { numRuns: 500 },
  );
});
