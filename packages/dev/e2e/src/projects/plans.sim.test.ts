import { isHolder } from '@muster/core/model/assignment';
import type { ProjectPlanBody, UnitWriteRequest } from '@muster/protocol/bodies';
import * as fc from 'fast-check';
import { ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

jest.setTimeout(120_000);

async function withCluster(size: number, run: (cluster: ProjectCluster) => Promise<void>) {
  const cluster = new ProjectCluster(size);
  await cluster.start();
  try {
    await run(cluster);
  } finally {
    await cluster.stop();
  }
}

async function placesIn(cluster: ProjectCluster): Promise<Record<string, readonly string[]>> {
  const { assignments } = await cluster.snapshot();
  return Object.fromEntries(
    [...assignments].map(([unit, copies]) => {
      const holders = [...copies.values()].filter(isHolder);
      return [unit, holders.map(({ machine }) => machine).sort()];
    }),
  );
}

/** Returns where a reader of the plan expects the units to be afterwards. */
function promised(
  plan: ProjectPlanBody,
  before: Record<string, readonly string[]>,
): Record<string, readonly string[]> {
  const places = new Map(Object.entries(before));
  for (const { unit, action, placement } of plan.changes) {
    if (action === 'destroy') places.delete(unit);
    else if (placement !== null) places.set(unit, placement.machines);
  }
  for (const { unit, takes } of plan.others) places.set(unit, takes);
  return Object.fromEntries([...places].filter(([, machines]) => machines.length > 0));
}

const names = ['a', 'b', 'c', 'd', 'e', 'f'];

interface RandomUnit {
  /** 0: a plain service. */
  readonly instances: number;
  readonly program: string;
  readonly after: readonly string[];
  /** With it, units come up in another order than they are written in. */
  readonly readySeconds: number;
}

const randomProject = fc.dictionary(
  fc.constantFrom(...names),
  fc.record<RandomUnit>({
    instances: fc.constantFrom(0, 0, 0, 2, 3),
    program: fc.constantFrom('v1', 'v2'),
    after: fc.subarray(names, { maxLength: 2 }),
    readySeconds: fc.nat(3),
  }),
  { minKeys: 2 },
);

const randomOption = fc.constantFrom(
  '',
  '',
  'Sticky=yes\n[Service]\nStateDirectory=db',
  'Ports=80',
  'Conflicts=%p@*.service',
  'MaxUnavailable=0',
  'MachineOf=a.service',
);

/** Each name keeps its option: while an old file still binds a unit, the plan may be out of reach. */
const randomHistory = fc.record({
  size: fc.integer({ min: 3, max: 5 }),
  options: fc.array(randomOption, { minLength: names.length, maxLength: names.length }),
  revisions: fc.array(randomProject, { minLength: 2, maxLength: 3 }),
});

function unitsOf(project: Record<string, RandomUnit>, options: readonly string[]): Units {
  return Object.entries(project).flatMap(([name, { instances, program, after, readySeconds }]) => {
    const order = after.filter((each) => each !== name).map((each) => `${each}.service`);
    const option = options[names.indexOf(name)] ?? '';
    const own = option === `MachineOf=${name}.service` ? '' : option;
    const fleet = `MinReadySec=${readySeconds}\n${own}\n[Unit]\nAfter=${order.join(' ')}`;
    if (instances === 0) return service(name, program, fleet);
    return template(name, instances, program, fleet);
  });
}

test('a rollout that is completed has used the machines that its plan named [nightly]', async () => {
  let completed = 0;
  const property = fc.property(randomHistory, ({ size, options, revisions }) =>
    withCluster(size, async (cluster) => {
      for (const project of revisions) {
        const request = { units: unitsOf(project, options), prune: true, most: 100 };
        const plan = await cluster.plan(request);
        const isUnplaced = plan.changes.some(({ placement }) => placement?.machines.length === 0);
        if (plan.refusals.length > 0 || isUnplaced) continue;
        const expected = promised(plan, await placesIn(cluster));
        if ((await cluster.apply(request)).state !== 'done') return;
        expect(await placesIn(cluster)).toEqual(expected);
        completed += 1;
      }
    }),
  );
  await fc.assert(property, { numRuns: 30, endOnFailure: true });
  expect(completed).toBeGreaterThan(20);
}, 120_000);

test('units that are written in the order of After= go where the plan says', () =>
  withCluster(3, async (cluster) => {
    const later = ['a', 'b', 'c'].map((name) => service(name, 'v1', '[Unit]\nAfter=zdb.service'));
    const units = [...later, service('zdb', 'v1', 'Sticky=yes'), service('x')];
    const expected = promised(await cluster.plan({ units }), {});
    await cluster.apply({ units });
    expect(await placesIn(cluster)).toEqual(expected);
  }));

test('a new unit waits for the machine of its plan while a destroyed one still ends there', () =>
  withCluster(2, async (cluster) => {
    const slow = service('a', 'v1', 'Ports=80\n[Service]\nExecStop=/bin/sleep 3');
    await cluster.apply({ units: [slow, service('b', 'v1', 'Ports=80')] });
    const request = { units: template('web', 2, 'v1', 'Ports=80'), prune: true };
    const expected = promised(await cluster.plan(request), await placesIn(cluster));
    await cluster.apply(request);
    expect(await placesIn(cluster)).toEqual(expected);
  }));

describe('a dry run names the machines that units then get', () => {
  async function dryRun(
    cluster: ProjectCluster,
    units: UnitWriteRequest[],
    destroy: string[] = [],
  ) {
    const plan = await cluster.dryRun({ units, destroy });
    const placed = plan.units.filter(({ explanation }) => explanation.status === 'placed');
    return Object.fromEntries(
      placed.map(({ name, explanation }) => [
        name,
        explanation.machines.map((each) => each.machine),
      ]),
    );
  }

  test('more units than one transaction takes', () =>
    withCluster(3, async (cluster) => {
      const units = [
        ...template('web', 100),
        ...template('with', 20, 'v1', 'MachineOf=web@%i.service'),
      ];
      const expected = await dryRun(cluster, units);
      const registry = cluster.machine(1).registry.units;
      const write = registry.write.bind(registry);
      // The leader plans between the transactions, as it does with a real etcd.
      registry.write = async (writes) => {
        const first = await write(writes.slice(0, 50));
        await cluster.clock.advance(500);
        return [...first, ...(await write(writes.slice(50)))];
      };
      await cluster.byHand(...units);
      expect(await placesIn(cluster)).toEqual(expected);
    }));

  test('a rolling update with MaxUnavailable=0', () =>
    withCluster(3, async (cluster) => {
      await cluster.byHand(service('web', 'v1', 'MaxUnavailable=0'));
      const change = { ...service('web', 'v2', 'MaxUnavailable=0'), replace: true, rolling: true };
      const expected = await dryRun(cluster, [change]);
      await cluster.byHand(change);
      await cluster.clock.advance(20_000);
      expect(await placesIn(cluster)).toEqual(expected);
    }));

  test('a scale that starts one instance, and then destroys another', () =>
    withCluster(2, async (cluster) => {
      await cluster.byHand(service('web@1'), service('web@3'));
      const expected = await dryRun(cluster, [service('web@2')], ['web@3.service']);
      await cluster.byHand(service('web@2'));
      await cluster.destroy('web@3.service');
      expect(await placesIn(cluster)).toMatchObject(expected);
    }));

  test('it warns of a replaced file that loses its peer', () =>
    withCluster(2, async (cluster) => {
      await cluster.byHand(service('db', 'v1', 'Sticky=yes'));
      const change = { ...service('db', 'v1', 'MachineOf=wbe.service'), replace: true };
      const { units } = await cluster.dryRun({ units: [change], destroy: [] });
      expect(units.flatMap(({ warnings }) => warnings)).toEqual([
        expect.stringContaining('MachineOf=wbe.service matches no unit'),
      ]);
    }));
});

describe('a plan warns of a unit that could not be placed again', () => {
  const warningsOf = ({ changes }: ProjectPlanBody): string[] =>
    changes.flatMap(({ unit, warnings }) => warnings.map((each) => `${unit}: ${each}`));
  const side = (fleet: string): Units[number] => service('side', 'v1', fleet);

  test.each([
    ['MachineOf=wbe.service', 'side.service: MachineOf=wbe.service matches no unit'],
    ['MachineOf=wbe*.service', 'side.service: MachineOf=wbe*.service matches no unit'],
    ['MachineID=01234567', 'side.service: no machine can take it with its new file'],
    ['MachineMetadata=disk=sdd', 'side.service: no machine can take it with its new file'],
  ])('%s', (fleet, warning) =>
    withCluster(2, async (cluster) => {
      await cluster.apply({ units: [service('web'), side('MachineOf=web.service')] });
      const planWith = (option: string) => cluster.plan({ units: [service('web'), side(option)] });
      expect(warningsOf(await planWith('MachineOf=we*.service'))).toEqual([]);
      expect(warningsOf(await planWith(fleet))).toEqual([expect.stringContaining(warning)]);
    }),
  );

  test('a peer that is renamed, while its follower is not changed', () =>
    withCluster(2, async (cluster) => {
      await cluster.apply({ units: [service('web'), side('MachineOf=web.service')] });
      const units = [service('www'), side('MachineOf=web.service')];
      expect(warningsOf(await cluster.plan({ units }))).toEqual([]);
      expect(warningsOf(await cluster.plan({ units, prune: true }))).toEqual([
        expect.stringContaining('web.service: MachineOf=web.service of side.service then matches'),
      ]);
    }));
});

test('a plan suggests a check only for the named services without one that it restarts', () =>
  withCluster(2, async (cluster) => {
    const unitsWith = (program: string): Units => [
      ...template('web', 2, program, 'Ports=80'),
      service('checked', program, 'Ports=81\nCheck=tcp'),
      service('silenced', program, 'Ports=82\nCheck=none'),
      service('nameless', program, 'Ports=127.0.0.1:83'),
      service('same', 'v1', 'Ports=84'),
    ];
    const suggested = async (program: string): Promise<string[]> => {
      const { changes } = await cluster.plan({ units: unitsWith(program) });
      return changes.filter(({ lacksCheck }) => lacksCheck).map(({ unit }) => unit);
    };
    expect(await suggested('v1')).toEqual([]);
    await cluster.apply({ units: unitsWith('v1') });
    expect(await suggested('v2')).toEqual(['web@1.service', 'web@2.service']);
  }));
