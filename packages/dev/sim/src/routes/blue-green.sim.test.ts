import type { LeaderCampaign, Leadership } from '@muster/core/interfaces/leadership';
import { isSurgeName } from '@muster/core/unit-file/surge-name';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { requestForMachine } from '../machine-requests.ts';
import {
  common,
  copies,
  deploy,
  isAtRest,
  pass,
  play,
  send,
  sim,
  startsOfInstances,
  unitsOf,
  until,
  versions,
} from './deploy-fixture.ts';
import { RoutesSimulation } from './simulation.ts';
import type { Plant } from './simulation.ts';

jest.setTimeout(240_000);

const run = (seed: number) => new RoutesSimulation({ ...common, seed, minutes: 0.5 }).run();

test.each([
  { machines: 1, before: 1, after: 1 },
  { machines: 3, before: 10, after: 10 },
  { machines: 2, before: 1, after: 3 },
  { machines: 2, before: 3, after: 1 },
])('all requests switch at once: %o', ({ machines, before, after }) =>
  play(machines, before, async () => {
    deploy('v2', { count: after });
    expect(await until(() => sim.served.includes('v2'))).toBeLessThan(4);
    await until(isAtRest('v2', after));
    expect(sim.served).toEqual(['v1', 'v2']);
  }),
);

test('a version that never passes gets no request, and no instance is touched', () =>
  play(1, 2, async () => {
    const starts = startsOfInstances();
    deploy('bad', { health: 'never' });
    await until(() => versions().includes('bad'));
    await until(() => !versions().includes('bad'));
    await pass(10);
    expect([sim.served, versions(), startsOfInstances()]).toEqual([['v1'], ['v1', 'v1'], starts]);
  }));

test.each([
  { health: 'never', running: ['v1', 'v1', 'v2', 'v2'], order: ['v1', 'v2'] },
  { health: 'after-1', running: ['v3'], order: ['v1', 'v2', 'v3'] },
])(
  'a removed instance keeps its surge copy only while that serves: %o',
  ({ health, running, order }) =>
    play(1, 2, async () => {
      deploy('v2', { more: 'CanarySec=1min' });
      await until(() => sim.served.includes('v2'));
      deploy('v3', { count: 1, health });
      await pass(90);
      expect([versions().sort(), sim.served]).toEqual([running, order]);
    }),
);

describe.each([1, 3])('a second apply within CanarySec=, with %d instances', (count) => {
  const begin = async (health: string): Promise<void> => {
    const project = () => sim.scene.records.fields('project/shop');
    await until(() => project().done?.at(-1) === project().revision);
    deploy('v2', { count, more: 'CanarySec=1h' });
    await until(() => sim.served.includes('v2'));
    deploy('v3', { count, health, more: 'CanarySec=20s' });
  };

  test('never brings the first version back', () =>
    play(2, count, async () => {
      await begin('after-3');
      await until(isAtRest('v3', count));
      expect(sim.served).toEqual(['v1', 'v2', 'v3']);
    }));

  test('switches back to the second version if it fails after its own switch', () =>
    play(2, count, async () => {
      await begin('after-1');
      await until(() => sim.served.includes('v3'));
      for (const { prober } of sim.scene.sites) prober.set('web@1.service', 'fails');
      await until(() => sim.served.length > 3);
      for (const { prober } of sim.scene.sites) prober.set('web@1.service', null);
      await pass(20);
      expect(sim.served).toEqual(['v1', 'v2', 'v3', 'v2']);
      deploy('v4', { count });
      await until(isAtRest('v4', count));
      expect(sim.served).toEqual(['v1', 'v2', 'v3', 'v2', 'v4']);
    }));

  test('keeps the second version if the third never passes', () =>
    play(2, count, async () => {
      await begin('never');
      await pass(30);
      expect(sim.served).toEqual(['v1', 'v2']);
    }));

  test('ends on a version that works if the second is lost too', () =>
    play(2, count, async () => {
      await begin('never');
      await until(() => versions().includes('v3'));
      const surges = copies().filter(({ unit }) => isSurgeName(unit));
      for (const { prober } of sim.scene.sites)
        for (const { unit } of surges) prober.set(unit, 'fails');
      await pass(60);
      expect([sim.served.at(-1), sim.served.includes('v3')]).toEqual(['v1', false]);
    }));

  test('can be undone', () =>
    play(2, count, async () => {
      await begin('never');
      await pass(20);
      send({ undo: 0 });
      await until(isAtRest('v1', count));
      expect(sim.served).toEqual(['v1', 'v2', 'v1']);
    }));
});

test('a removed instance that has started an abandoned version does not hold the rollout up', () =>
  play(1, 2, async () => {
    deploy('v2', { more: 'CanarySec=1h' });
    await until(() => sim.served.includes('v2'));
    deploy('v3', { health: 'after-4' });
    await until(() => versions().includes('v3'));
    deploy('v4', { count: 1 });
    await until(isAtRest('v4', 1));
    expect(sim.served).toEqual(['v1', 'v2', 'v4']);
  }));

test('instances that get one version from two revisions switch together', () =>
  play(1, 2, async () => {
    const v2 = { health: 'after-3' };
    deploy('v2', v2);
    await pass(1);
    deploy('v3', { count: 1, health: 'never' });
    await pass(1);
    deploy('v2', v2);
    await until(() => versions().filter((each) => each === 'v2').length === 2);
    sim.scene.sites[0]?.prober.set('muster-surge.web@2.service', 'fails');
    await pass(4);
    expect(sim.served).toEqual(['v1']);
    sim.scene.sites[0]?.prober.set('muster-surge.web@2.service', null);
    await until(isAtRest('v2', 2));
  }));

test('an instance that has left an update is stuck with the others, and fails over as it is', () =>
  play(3, 3, async () => {
    deploy('v2', { count: 3, health: 'after-4' });
    await pass(1);
    deploy('bad', { count: 1, health: 'never' });
    await pass(20);
    const [entry, ...others] = sim.scene.sites;
    const site = others.find(({ id }) =>
      ['web@2.service', 'web@3.service'].some((unit) => sim.scene.records.order(id, unit).isToRun),
    );
    if (entry === undefined || site === undefined) throw new Error('a machine is missing');
    const views = [unitsOf(entry).cluster()];
    await pass(1);
    const [snapshot] = (await Promise.all(views)).map((view) => view.snapshot());
    const waits = snapshot && createExplainer().waiting(snapshot, ['web@2.service']);
    expect(waits?.get('web@2.service')).toMatchObject({ isStuck: true });
    for (const each of sim.scene.sites) each.faults += 1;
    site.machine.powerOff();
    await pass(30);
    site.machine.powerOn();
    await pass(20);
    expect(versions()).toEqual(['v1', 'v1', 'v1']);
  }));

test('a failed update does not keep the next apply from removing an instance', () =>
  play(1, 2, async () => {
    deploy('bad', { health: 'never' });
    await pass(20);
    deploy('v3', { count: 1 });
    await until(isAtRest('v3', 1));
    expect(sim.served).toEqual(['v1', 'v3']);
  }));

test('a failure is kept until the instance that it holds back is removed', () =>
  play(1, 2, async () => {
    const failures = () => sim.scene.records.fields('change/web@.service').failures;
    deploy('bad', { health: 'never' });
    await pass(20);
    expect(failures()).toHaveLength(1);
    deploy('worse', { count: 1, health: 'never' });
    await pass(40);
    expect(failures()).toHaveLength(2);
  }));

test('an instance that has left an update joins it again if an apply keeps it', () =>
  play(1, 2, async () => {
    deploy('v2', { more: 'CanarySec=10s' });
    await until(() => sim.served.includes('v2'));
    deploy('bad', { count: 1, health: 'never' });
    await pass(20);
    deploy('v2', { more: 'CanarySec=10s' });
    await until(isAtRest('v2', 2));
    expect(sim.served).toEqual(['v1', 'v2']);
  }));

test('an instance that has left an update does not get its version after a crash', () =>
  play(1, 2, async () => {
    deploy('v2', { more: 'CanarySec=1min' });
    await until(() => sim.served.includes('v2'));
    deploy('bad', { count: 1, health: 'never' });
    await pass(20);
    sim.scene.sites[0]?.machine.systemd.crash('web@2.service');
    await pass(20);
    const instances = copies().filter(({ unit }) => !isSurgeName(unit));
    expect(instances.map(({ version }) => version)).not.toContain('v2');
  }));

test('an update ends if the next apply only removes an instance', () =>
  play(1, 2, async () => {
    deploy('v2', { more: 'CanarySec=10s' });
    await until(() => sim.served.includes('v2'));
    deploy('v2', { more: 'CanarySec=10s', count: 1 });
    await pass(5);
    expect(versions().sort()).toEqual(['v1', 'v1', 'v2', 'v2']);
    await until(isAtRest('v2', 1));
    expect(sim.served).toEqual(['v1', 'v2']);
  }));

test('a rename after the switch does not bring back the version of a removed instance', () =>
  play(1, 2, async () => {
    deploy('v2', { count: 1, more: 'CanarySec=1h' });
    await until(() => sim.served.includes('v2'));
    deploy('v3', { stem: 'app', health: 'never' });
    await pass(15);
    expect(sim.served).toEqual(['v1', 'v2']);
    deploy('v4');
    await until(isAtRest('v4', 2));
  }));

test('a sidecar that would stop the surge copy fails the update before the switch', () =>
  play(1, 1, async () => {
    const starts = startsOfInstances();
    const sidecar =
      '[Unit]\nPartOf=web@1.service\n[Service]\nExecStart=/bin/side\n[X-Fleet]\nPorts=auto\n';
    deploy('v2', { count: 1, more: '[Unit]\nRequires=side.service', sidecar });
    await pass(30);
    expect([sim.served, versions(), startsOfInstances()]).toEqual([['v1'], ['v1'], starts]);
    expect(JSON.stringify(sim.scene.records.fields('change/web@.service'))).toContain(
      'its temporary instance needs side.service',
    );
  }));

test.each<[string, () => void]>([
  ['an undo', () => send({ undo: 0 })],
  [
    'a crash of one surge copy',
    () => sim.scene.sites[0]?.machine.systemd.crash('muster-surge.web@1.service'),
  ],
])('%s within CanarySec= switches back without a start', (_, act) =>
  play(1, 2, async () => {
    const starts = startsOfInstances();
    deploy('v2', { more: 'CanarySec=1min' });
    await pass(30);
    act();
    expect(await until(() => sim.served.length > 2)).toBeLessThanOrEqual(1);
    await until(() => !versions().includes('v2'));
    expect([sim.served, startsOfInstances()]).toEqual([['v1', 'v2', 'v1'], starts]);
  }),
);

test('the surge copy serves until an instance that fails its second start is rolled back', () =>
  play(1, 1, async () => {
    deploy('v2', { count: 1 });
    await until(() => versions().join() === 'v2,v2');
    sim.scene.sites[0]?.machine.systemd.crash('web@1.service');
    await until(() => versions().join() === 'v1');
    expect(sim.served).toEqual(['v1', 'v2', 'v1']);
  }));

describe.each([0.5, 2.5, 4, 5, 6.5])('%d s into an update [nightly]', (seconds) => {
  const leader = () =>
    sim.scene.sites.find(({ id }) => id === sim.scene.records.fields('leader').machine);
  const begin = async (): Promise<void> => {
    deploy('v2', { count: 3 });
    await pass(seconds);
  };
  /** Counts as a fault for the checkers, which then expect no proxy to be up to date. */
  const during = async (forSeconds: number, fault: () => () => void): Promise<void> => {
    for (const site of sim.scene.sites) site.faults += 1;
    const revert = fault();
    await pass(forSeconds);
    revert();
    await until(isAtRest('v2', 3));
    for (const site of sim.scene.sites) site.faults -= 1;
  };

  test.each<[string, () => () => void]>([
    [
      'the leader crashes',
      () => {
        const machine = leader()?.machine;
        machine?.process?.kill();
        return () => machine?.start();
      },
    ],
    [
      'a machine loses power',
      () => {
        const machine = sim.scene.sites[2]?.machine;
        machine?.powerOff();
        return () => machine?.powerOn();
      },
    ],
    [
      'etcd is down',
      () => {
        sim.scene.network.outage('refused');
        return () => sim.scene.network.outage(null);
      },
    ],
  ])('%s, and the route keeps a copy', (_, fault) =>
    play(3, 3, async () => {
      await begin();
      await during(20, fault);
      expect(sim.served).not.toContain('none');
    }),
  );

  test('a drain keeps the versions apart', () =>
    play(3, 3, async () => {
      await begin();
      const [entry, , last] = sim.scene.sites;
      if (entry === undefined || last === undefined) throw new Error('a machine is missing');
      const writer = { units: unitsOf(entry), clock: sim.scene.clock };
      void requestForMachine('drain', writer, { unit: '', machine: last.id });
      await until(isAtRest('v2', 3));
      await until(() => copies().every(({ server }) => !server.startsWith(last.ip)));
      expect(sim.served).toEqual(['v1', 'v2']);
    }));

  test('a second apply takes over', () =>
    play(2, 3, async () => {
      await begin();
      deploy('v3', { count: 3 });
      await until(isAtRest('v3', 3));
      expect(sim.served.join(' ')).toMatch(/^v1 (v2 )?v3$/);
    }));
});

test('random requests and faults violate nothing [nightly]', async () => {
  let steps = 0;
  // Seed 14 ends with an unhealthy surge copy beside an unhealthy instance.
  for (const seed of [1, 2, 14]) {
    const { violation, trace, counts } = await run(seed);
    expect({ seed, violation, trace }).toEqual({ seed, violation: null, trace: [] });
    steps += counts['steps in which surge copies served'] ?? 0;
  }
  expect(steps).toBeGreaterThan(0);
});

test.each<[string, string, (leadership: Leadership) => void]>([
  [
    'X7',
    'addresses that are never on standby',
    (leadership) => {
      const write = leadership.writeAddresses.bind(leadership);
      leadership.writeAddresses = (changes) =>
        write(
          changes.map((each) => ({
            ...each,
            put: each.put.map((address) => ({ ...address, isStandby: undefined })),
          })),
        );
    },
  ],
  [
    'X8',
    'surge copies that are never destroyed',
    (leadership) => {
      const write = leadership.writeSurgeCopies.bind(leadership);
      leadership.writeSurgeCopies = (writes) => write(writes.filter(({ set }) => set !== null));
    },
  ],
])('%s notices %s', async (invariant, _, spoil) => {
  const plant: Plant = ({ parts }) => {
    const alterCampaign = (campaign: LeaderCampaign): LeaderCampaign => ({
      lead: async (signal) => {
        const leadership = await campaign.lead(signal);
        if (leadership !== null) spoil(leadership);
        return leadership;
      },
    });
    Object.assign(parts, { alterCampaign });
  };
  const options = { ...common, seed: 1, minutes: 0, machines: 1 };
  const { violation } = await new RoutesSimulation(options, plant).run(async (...given) => {
    [sim.scene, sim.advance] = given;
    await sim.advance(8_000);
    deploy('v2', { health: 'after-3' });
    await sim.advance(15_000);
  });
  expect(violation?.invariant).toBe(invariant);
});
