// suite: nightly
import type { LeaderCampaign } from '@muster/core/interfaces/leadership';
import { withDefect } from '../faults/planted.ts';
import type { Defect } from '../faults/planted.ts';
import { requestForMachine } from '../machine-requests.ts';
import { failDependency } from './faults.ts';
import { RoutesSimulation } from './simulation.ts';
import type { Plant, Script } from './simulation.ts';
import { blogUnit, contestedHost } from './units.ts';

// A run takes less than a second, but much longer if the machine is busy.
jest.setTimeout(120_000);

const run = (seed: number, plant?: Plant) =>
  new RoutesSimulation({ seed, minutes: 0.25, without: new Set(), print: null }, plant).run();

test('nothing is violated, although copies stop, proxies reload and the CA is asked', async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 5; seed += 1) {
    const { violation, trace, counts } = await run(seed);
    expect({ seed, violation, trace }).toEqual({ seed, violation: null, trace: [] });
    for (const what of Object.keys(counts)) seen.add(what);
  }
  expect([...seen]).toEqual(
    expect.arrayContaining([
      'stops of copies that no proxy used',
      'reloads',
      'starts with a fixed port',
      'orders at the CA',
      'ports whose hash was taken',
    ]),
  );
});

test('a new musterd lets the proxies leave a copy that has lost its address meanwhile', async () => {
  for (const seed of [3715, 3956]) expect((await run(seed)).violation).toBeNull();
});

describe('a drain while a dependency is down', () => {
  const script: Script = async (scene, advance) => {
    const { records, sites, clock } = scene;
    await advance(10_000);
    const revert = failDependency(scene);
    await advance(15_000);
    const site = sites.find(({ id }) => records.order(id, blogUnit).isToRun);
    if (!site?.machine.registry) throw new Error(`${blogUnit} has no machine`);
    const target = { unit: blogUnit, machine: site.id };
    void requestForMachine('drain', { units: site.machine.registry.units, clock }, target);
    await advance(30_000);
    revert();
    await advance(30_000);
  };
  const drain = (plant?: Plant) =>
    new RoutesSimulation(
      { seed: 2, minutes: 1, without: new Set(), print: null, machines: 2 },
      plant,
    ).run(script);

  test('moves the last copy only when its successor has passed', async () => {
    const { violation, counts } = await drain();
    expect(violation).toBeNull();
    expect(counts['moves and rollbacks of copies that served']).toBeGreaterThan(0);
  });

  test('X5 notices a leader that takes an unhealthy copy for one that is down', async () => {
    const { violation } = await drain(({ parts, scene: { records } }) => {
      const defect: Defect = (change) => {
        if (!change.assign.some(({ role }) => role === 'released')) return change;
        const failing = records
          .names(`address/${change.unit}`)
          .filter((machine) => records.fields(`address/${change.unit}/${machine}`).isFailing);
        const assign = change.assign.filter(({ machine }) => !failing.includes(machine));
        return {
          ...change,
          assign,
          withdraw: failing.map((machine) => ({ machine, reason: 'down' })),
        };
      };
      Object.assign(parts, {
        alterCampaign: (campaign: LeaderCampaign) => withDefect(campaign, defect),
      });
    });
    expect(violation?.invariant).toBe('X5');
  });
});

test('a seed gives the same run again', async () => {
  expect((await run(1)).digest).toBe((await run(1)).digest);
});

test.each<[string, string, Plant]>([
  [
    'X1',
    'an agent that ignores the proxies',
    ({ parts }) => {
      parts.registry.proxy.portsInUse = async () => new Set();
    },
  ],
  [
    'X1',
    'a proxy that overlooks open requests',
    ({ site }) => {
      site.haproxy.connections = async () => new Set();
    },
  ],
  [
    'X2',
    'commands without effect',
    ({ site }) => {
      site.haproxy.send = async () => undefined;
    },
  ],
  [
    'X2',
    'a reload for each change',
    ({ site: { haproxy } }) => {
      haproxy.send = async () => {
        await haproxy.reload();
      };
    },
  ],
  [
    'X3',
    'one port for all',
    ({ site }) => {
      const { ports } = site.machine.systemd;
      ports.set = async (unit) => void ports.byUnit.set(unit, 20_000);
    },
  ],
  [
    'X3',
    'a host that is taken from its owner',
    ({ scene: { clock, store } }) => {
      const record = JSON.stringify({ project: 'other', paths: [] });
      clock.after(2_000, () => store.put(`/muster/route/${contestedHost}`, record));
    },
  ],
  [
    'X4',
    'an order that is repeated at once',
    ({ issuers }) => {
      const order = issuers.order.bind(issuers);
      issuers.order = (...args) => order(...args).catch(() => order(...args));
    },
  ],
  [
    'X4',
    'a leader whose calendar races',
    ({ parts: { clock }, scene }) => {
      clock.now = () => scene.clock.now() + 1_000 * Math.floor(clock.monotonic());
    },
  ],
])('%s notices %s', async (invariant, _, plant) => {
  let found: string | undefined;
  for (let seed = 1; seed <= 30 && found !== invariant; seed += 1)
    found = (await run(seed, plant)).violation?.invariant;
  expect(found).toBe(invariant);
});
