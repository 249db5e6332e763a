import type { Unit } from '@muster/core/model/unit';
import { globMatches } from '@muster/core/text/glob';
import * as fc from 'fast-check';
import { isAccepted, PlannedCluster } from './testing/planned-cluster.ts';

const machines = (...ids: string[]): PlannedCluster => {
  const cluster = new PlannedCluster();
  for (const id of ids) cluster.machine(id);
  return cluster;
};

/** Why the plan does not place the unit. */
const why = (cluster: PlannedCluster, unit: string): unknown =>
  cluster.plan().unplaced.find((entry) => entry.unit === unit);

describe('MachineOf= with a pattern', () => {
  test('stands for every unit that matches and should run', () => {
    const cluster = machines('m1', 'm2')
      .unit('db-1.service')
      .unit('db-2.service', 'MachineOf=db-1.service')
      .unit('db-3.service', '', 'inactive')
      .unit('web.service', 'MachineOf=db-*.service');
    cluster.applyPlan();
    expect(cluster.where()).toEqual({
      'db-1.service': ['m1'],
      'db-2.service': ['m1'],
      'web.service': ['m1'],
    });
  });

  test('cannot be met while the matching units are on several machines', () => {
    const cluster = machines('m1', 'm2').unit('db-1.service').unit('db-2.service');
    cluster.applyPlan();
    cluster.unit('web.service', 'MachineOf=db-*.service').applyPlan();
    expect(cluster.where()['web.service']).toBeUndefined();
    expect(why(cluster, 'web.service')).toEqual({
      unit: 'web.service',
      reason: 'no machine can take it',
      machines: [
        {
          machine: 'm1',
          reason: 'db-2.service of MachineOf=db-*.service is not on it',
          blockedBy: 'db-2.service',
        },
        {
          machine: 'm2',
          reason: 'db-1.service of MachineOf=db-*.service is not on it',
          blockedBy: 'db-1.service',
        },
      ],
    });
  });

  test('waits until a unit matches', () => {
    const cluster = machines('m1').unit('web.service', 'MachineOf=db-*.service');
    cluster.applyPlan();
    expect(why(cluster, 'web.service')).toMatchObject({
      machines: [{ reason: 'MachineOf=db-*.service matches no unit that is to run' }],
    });
    cluster.unit('db-1.service');
    cluster.settle();
    expect(cluster.where()['web.service']).toEqual(['m1']);
  });

  test('places units that match their own pattern together, on a machine that takes all', () => {
    const cluster = machines('m1', 'm2', 'm3');
    cluster.machine('m3', { disk: 'ssd' }).machine('m2', { disk: 'ssd', gpu: 'yes' });
    cluster.unit('shop-a.service', 'MachineOf=shop-*.service');
    cluster.unit('shop-b.service', 'MachineOf=shop-*.service\nMachineMetadata=disk=ssd');
    cluster.unit('shop-c.service', 'MachineOf=shop-*.service\nMachineMetadata=gpu');
    cluster.applyPlan();
    expect(cluster.where()).toEqual({
      'shop-a.service': ['m2'],
      'shop-b.service': ['m2'],
      'shop-c.service': ['m2'],
    });
  });

  test('places none of them if no machine takes all, and says why', () => {
    const cluster = machines('m1');
    cluster.unit('shop-a.service', 'MachineOf=shop-*.service');
    cluster.unit('shop-b.service', 'MachineOf=shop-*.service\nMachineMetadata=gpu');
    cluster.applyPlan();
    expect(cluster.where()).toEqual({});
    expect(why(cluster, 'shop-a.service')).toMatchObject({
      machines: [
        {
          reason:
            'shop-b.service has to come along: MachineMetadata wants gpu, the machine has no gpu',
        },
      ],
    });
  });

  test('lets the first of them run alone, and the others follow', () => {
    const cluster = machines('m1', 'm2').unit('shop-a.service', 'MachineOf=shop-*.service');
    cluster.settle();
    cluster.unit('other.service').unit('shop-b.service', 'MachineOf=shop-*.service');
    cluster.settle();
    expect(cluster.where()).toMatchObject({ 'shop-a.service': ['m1'], 'shop-b.service': ['m1'] });
  });

  test('keeps the oldest of separated units where it is', () => {
    const cluster = machines('m1', 'm2').unit('shop-a.service').unit('shop-b.service');
    cluster.settle();
    cluster.unit('shop-b.service', 'MachineOf=shop-*.service');
    cluster.unit('shop-a.service', 'MachineOf=shop-*.service');
    cluster.settle();
    expect(cluster.where()).toEqual({ 'shop-a.service': ['m1'], 'shop-b.service': ['m1'] });
  });
});

describe('a unit that matches a pattern and arrives later', () => {
  const placed = (): PlannedCluster => {
    const cluster = machines('m1', 'm2').unit('db-2.service', '', 'inactive').unit('db-1.service');
    cluster.unit('x.service', 'MachineOf=db-*.service').settle();
    expect(cluster.where()).toEqual({ 'db-1.service': ['m1'], 'x.service': ['m1'] });
    return cluster;
  };
  const withdrawn = (cluster: PlannedCluster): unknown =>
    cluster.settle().flatMap(({ changes }) => changes.flatMap(({ withdraw }) => withdraw));

  test('goes to the machine of its follower', () => {
    const cluster = placed().unit('db-3.service', 'PreferMetadata=disk=ssd');
    cluster.machine('m2', { disk: 'ssd' }).settle();
    expect(cluster.where()).toMatchObject({ 'db-3.service': ['m1'], 'x.service': ['m1'] });
    expect(cluster.assignments.get('db-3.service')?.get('m1')?.reason).toMatch(
      /^beside what follows it, then by its preferences, then /,
    );
  });

  test('goes elsewhere if it has to, and the follower stays', () => {
    const cluster = placed().machine('m2', { disk: 'ssd' });
    cluster.unit('db-3.service', 'MachineMetadata=disk=ssd');
    expect(withdrawn(cluster)).toEqual([]);
    expect(cluster.where()).toMatchObject({ 'db-3.service': ['m2'], 'x.service': ['m1'] });
  });

  test('does not move the follower, even if it is older and was only inactive', () => {
    const cluster = placed().machine('m2', { disk: 'ssd' });
    cluster.unit('db-2.service', 'MachineMetadata=disk=ssd');
    expect(withdrawn(cluster)).toEqual([]);
    expect(cluster.where()).toMatchObject({ 'db-2.service': ['m2'], 'x.service': ['m1'] });
  });

  test('does not move the follower, even if no other match is left there', () => {
    const cluster = placed().machine('m2', { disk: 'ssd' });
    cluster.unit('db-3.service', 'MachineMetadata=disk=ssd').settle();
    cluster.units.delete('db-1.service');
    cluster.settle();
    expect(cluster.where()).toEqual({ 'db-3.service': ['m2'], 'x.service': ['m1'] });
  });

  test('moves with its follower if it was the only match there', () => {
    const cluster = placed().machine('m2', { disk: 'ssd' });
    cluster.unit('db-1.service', 'MachineMetadata=disk=ssd').settle();
    expect(cluster.where()).toEqual({ 'db-1.service': ['m2'], 'x.service': ['m2'] });
  });

  test('is joined by a unit whose changed file follows it', () => {
    const cluster = machines('m1', 'm2').unit('x.service');
    cluster.settle();
    cluster.unit('db-1.service').settle();
    expect(cluster.where()).toEqual({ 'db-1.service': ['m2'], 'x.service': ['m1'] });
    cluster.unit('x.service', 'MachineOf=db-*.service').settle();
    expect(cluster.where()).toEqual({ 'db-1.service': ['m2'], 'x.service': ['m2'] });
  });

  test('returns to the followers that name it if it is created again', () => {
    const cluster = machines('m1', 'm2').unit('db.service').unit('other.service');
    cluster.unit('x.service', 'MachineOf=db.service').settle();
    cluster.unit('more.service').settle();
    cluster.units.delete('db.service');
    cluster.settle();
    cluster.unit('db.service');
    expect(withdrawn(cluster)).toEqual([]);
    expect(cluster.where()).toMatchObject({ 'db.service': ['m1'], 'x.service': ['m1'] });
  });
});

describe('units that follow others', () => {
  const chain = (cluster: PlannedCluster, ...fleet: readonly [string, string, string]): void => {
    cluster.unit('c.service', fleet[2]);
    cluster.unit('b.service', `MachineOf=c.service\n${fleet[1]}`);
    cluster.unit('a.service', `MachineOf=b.service\n${fleet[0]}`);
  };

  test('a chain goes to a machine that takes all of it, even if another is better for its first unit', () => {
    const cluster = machines('m1', 'm2', 'm3').machine('m3', { gpu: 'yes' });
    cluster.unit('busy.service', 'MachineMetadata=gpu').applyPlan();
    chain(cluster, 'MachineMetadata=gpu', '', '');
    cluster.applyPlan();
    expect(cluster.where()).toMatchObject({
      'a.service': ['m3'],
      'b.service': ['m3'],
      'c.service': ['m3'],
    });
  });

  test('the place of a follower is reserved within the plan', () => {
    const cluster = machines('m1', 'm2');
    chain(cluster, 'Conflicts=plain*.service', '', '');
    cluster.unit('plain1.service').unit('plain2.service').unit('plain3.service');
    cluster.applyPlan();
    const { 'a.service': a, 'plain1.service': plain } = cluster.where();
    expect(a).toEqual(['m1']);
    expect(plain).toEqual(['m2']);
    expect(cluster.settle()).toEqual([]);
  });

  test('a unit that follows two unplaced units brings them together', () => {
    const cluster = machines('m1', 'm2').unit('x.service').unit('y.service');
    cluster.unit('a.service', 'MachineOf=x.service y.service');
    cluster.applyPlan();
    expect(cluster.where()).toEqual({
      'a.service': ['m1'],
      'x.service': ['m1'],
      'y.service': ['m1'],
    });
  });

  test('the first of them goes where the second one can run', () => {
    const cluster = machines('m1', 'm2').machine('m2', { gpu: 'yes' });
    cluster.unit('x.service').unit('y.service', 'MachineMetadata=gpu');
    cluster.unit('a.service', 'MachineOf=x.service y.service');
    cluster.applyPlan();
    expect(cluster.where()).toEqual({
      'a.service': ['m2'],
      'x.service': ['m2'],
      'y.service': ['m2'],
    });
  });

  test('a follower that no machine can take does not keep the others from running', () => {
    const cluster = machines('m1', 'm2').machine('m2', { disk: 'ssd' });
    chain(cluster, 'MachineMetadata=gpu', 'MachineMetadata=disk=ssd', '');
    cluster.applyPlan();
    expect(cluster.where()).toEqual({ 'b.service': ['m2'], 'c.service': ['m2'] });
    expect(why(cluster, 'a.service')).toMatchObject({
      machines: [
        { machine: 'm1', reason: 'MachineOf=b.service is not on it' },
        { machine: 'm2', reason: 'MachineMetadata wants gpu, the machine has no gpu' },
      ],
    });
  });

  test('they move together from a failed machine', () => {
    const cluster = machines('m1', 'm2', 'm3').machine('m3', { gpu: 'yes' });
    cluster.machine('m1', { gpu: 'yes' });
    chain(cluster, 'MachineMetadata=gpu', '', '');
    cluster.settle();
    cluster.lose('m1');
    cluster.applyPlan();
    const holders = Object.values(cluster.where()).map((places) =>
      places.filter((place) => !place.endsWith(':released')),
    );
    expect(holders).toEqual([['m3'], ['m3'], ['m3']]);
  });

  const names = ['u0', 'u1', 'u2', 'u3', 'u4'].map((name) => `${name}.service`);
  const option = fc.oneof(
    fc.constant(''),
    fc.constantFrom(...names).map((name) => `MachineOf=${name}`),
    fc.constantFrom('MachineOf=u*.service', 'MachineOf=u[01].service', 'MachineOf=u[^2].service'),
    fc.constantFrom('MachineMetadata=disk=ssd', 'MachineMetadata=!gpu', 'Conflicts=u3.service'),
  );
  const metadata = fc.constantFrom({}, { disk: 'ssd' }, { gpu: 'yes' });
  const step = fc.record({
    name: fc.constantFrom(...names),
    options: fc.array(option, { maxLength: 2 }),
    isWanted: fc.boolean(),
    machine: fc.constantFrom('m0', 'm1', 'm2'),
    /** null: the machine vanishes. */
    has: fc.option(metadata, { freq: 6 }),
  });

  test('units are always on the same machine as the units that they follow', async () => {
    await fc.assert(
      fc.property(fc.array(step, { minLength: 1, maxLength: 14 }), (steps) => {
        const cluster = machines('m0', 'm1', 'm2');
        const follows = new Map<string, string[]>();
        for (const { name, options, isWanted, machine, has } of steps) {
          const allowed = options.filter((each) => !each.endsWith(`=${name}`));
          if (!isAccepted(name, allowed.join('\n'))) continue;
          cluster.unit(name, allowed.join('\n'), isWanted ? 'launched' : 'inactive');
          follows.set(
            name,
            allowed.flatMap((each) => /^MachineOf=(.*)$/.exec(each)?.[1] ?? []),
          );
          if (has === null) cluster.lose(machine);
          else cluster.machine(machine, has);
          cluster.applyPlan();
          cluster.report();
        }
        cluster.settle();
        // Released copies do not count.
        const where = new Map(
          Object.entries(cluster.where()).flatMap(([name, places]) => {
            const held = places.filter((place) => !place.endsWith(':released'));
            return held.length === 0 ? [] : [[name, held]];
          }),
        );
        const running = [...cluster.units.values()].filter((u) => u.desiredState === 'launched');
        // Units that follow each other must not be apart, and neither must a unit and one that it
        // names.
        const mayBeApart = (name: string, other: Unit): boolean => {
          const globs = (of: string): string[] => follows.get(of) ?? [];
          const isMutual = globs(other.name).some((word) => globMatches(word, name));
          if (isMutual || globs(name).includes(other.name)) return false;
          if (other.createRevision > (cluster.units.get(name)?.createRevision ?? 0)) return true;
          const beside = running.filter(
            (each) => where.get(each.name)?.[0] === where.get(name)?.[0],
          );
          return globs(name)
            .filter((word) => globMatches(word, other.name))
            .some((word) => beside.some((e) => e.name !== name && globMatches(word, e.name)));
        };
        const apart = [...where].flatMap(([name, places]) =>
          running
            .filter((other) => follows.get(name)?.some((word) => globMatches(word, other.name)))
            .filter((other) => other.name !== name)
            .filter(() => cluster.machines.has(places[0] ?? ''))
            .filter((other) => where.get(other.name)?.[0] !== places[0])
            // A unit stays when the unit that it follows is on no machine any more.
            .filter((other) => where.has(other.name))
            .filter((other) => !mayBeApart(name, other))
            .map((other) => `${name} without ${other.name}`),
        );
        expect(apart).toEqual([]);
        expect(cluster.planBackwards().changes).toEqual([]);
      }),
      { numRuns: 300 },
    );
  });
});
