import { backendNameOf } from '@muster/ingress/haproxy/tables';
import { requestForMachine } from '../machine-requests.ts';
import type { MachineRequest } from '../machine-requests.ts';
import {
  copies,
  deploy,
  isAtRest,
  pass,
  play,
  sim,
  unitsOf,
  until,
  versions,
} from './deploy-fixture.ts';
import { serversOf } from './haproxy.ts';
import type { Site } from './scene.ts';
import { shopHost } from './units.ts';

jest.setTimeout(120_000);

const rolling = 'MinReadySec=2s';
const parallel = 'RouteOnly=yes';
const blueGreen = 'MinReadySec=2s\nStrategy=blue-green';
const refusal = /the proxy on m1 cannot connect to its port \d+/;

function site(id: string): Site {
  const found = sim.scene.sites.find((each) => each.id === id);
  if (found === undefined) throw new Error(`there is no machine ${id}`);
  return found;
}

const record = (key: string): string => JSON.stringify(sim.scene.records.fields(key));
const change = (): string => record('change/web@.service');
const isOn = ({ ip }: Site, server: string): boolean => server.startsWith(`${ip}:`);
const places = (): string[] =>
  copies().flatMap(({ server }) => sim.scene.sites.find((each) => isOn(each, server))?.id ?? []);

/** Lets the probes of the proxy on m1 to these machines fail. */
function cut(ids: readonly string[], fate: 'dropped' | 'stuck' = 'dropped'): void {
  for (const id of ids) site('m1').probes.set(site(id).ip, fate);
}

function ask(type: MachineRequest, machine: string): void {
  const writer = { units: unitsOf(site('m1')), clock: sim.scene.clock };
  void requestForMachine(type, writer, { unit: 'web@1.service', machine });
}

async function moveToProxy(): Promise<void> {
  if (!places().includes('m1')) ask('move', 'm1');
  await until(() => places().includes('m1') && !sim.scene.records.has('moves'));
  await pass(3);
}

/** Waits for the condition, while the proxy on m1 has to keep the instance on its own machine. */
function servesUntil(isDone: () => boolean): Promise<number> {
  return until(() => {
    const servers = serversOf(site('m1').haproxy.worker, backendNameOf(`${shopHost}/`));
    expect(servers.some((server) => isOn(site('m1'), server))).toBe(true);
    return isDone();
  });
}

const isDrained = (): boolean => record('maintenance/m1').includes('"drained"');

/** Runs the steps while the only instance is on the machine of a proxy. */
function playBesideProxy(
  machines: number,
  steps: () => Promise<void>,
  proxies?: number,
): Promise<void> {
  return play(machines, 1, () => moveToProxy().then(steps), rolling, proxies);
}

test('a drain keeps the instance that the proxy reaches, and names the proxy and the port', () =>
  playBesideProxy(2, async () => {
    cut(['m2']);
    ask('drain', 'm1');
    await servesUntil(isDrained);
    expect(record('maintenance/m1')).toMatch(refusal);
    expect(places()).toEqual(['m1']);

    ask('forced-drain', 'm1');
    await until(() => places().join() === 'm2');
  }));

test.each([
  ['m2', 'm3'],
  ['m3', 'm2'],
])('a drain that cannot use %s takes %s', (closed, open) =>
  playBesideProxy(3, async () => {
    cut([closed]);
    ask('drain', 'm1');
    await until(isDrained);
    expect(places()).toEqual([open]);
  }),
);

test('a machine that only its own proxy reaches can be drained', () =>
  playBesideProxy(
    3,
    async () => {
      cut(['m2', 'm3']);
      for (const id of ['m2', 'm3']) site(id).probes.set(site('m1').ip, 'dropped');
      await pass(70);
      ask('drain', 'm1');
      await until(isDrained);
      expect(places()).toEqual([expect.stringMatching(/m2|m3/)]);
    },
    3,
  ));

test('a drain that stops an instance first fails if the proxy reaches it on no machine', () =>
  play(
    3,
    2,
    async () => {
      await moveToProxy();
      cut(['m2', 'm3']);
      ask('drain', 'm1');
      await until(isDrained);
      expect(record('maintenance/m1')).toMatch(refusal);
    },
    `${rolling}\nOnPartition=stop`,
  ));

test('a reboot waits for an instance that the proxy reaches nowhere else', () =>
  playBesideProxy(2, async () => {
    cut(['m2']);
    ask('reboot', 'm1');
    await servesUntil(() => refusal.test(record('maintenance/m1')));
    const end = sim.scene.clock.monotonic() + 20_000;
    await servesUntil(() => sim.scene.clock.monotonic() >= end);
  }));

test('a machine is not well after its reboot if the proxy no longer reaches its instance', () =>
  play(
    2,
    1,
    async () => {
      deploy('v2', { count: 1, more: 'MachineID=m2' });
      await until(isAtRest('v2', 1));
      await pass(3);
      ask('reboot', 'm2');
      await until(() => places().length === 0);
      cut(['m2']);
      await until(() => places().length === 1);
      await pass(120);
      expect(record('maintenance/m2')).toContain('"checking"');
      site('m1').probes.clear();
      await until(() => !record('maintenance/m2').includes('"checking"'));
    },
    rolling,
  ));

test('the update of an only instance fails where the proxy cannot reach it', () =>
  playBesideProxy(2, async () => {
    cut(['m2']);
    deploy('v2', { count: 1 });
    await servesUntil(() => refusal.test(change()));
    await servesUntil(() => versions().join() === 'v1');
  }));

test.each([
  ['m2', 'm3'],
  ['m3', 'm2'],
])('the update of an only instance that cannot use %s takes %s', (closed, open) =>
  playBesideProxy(3, async () => {
    cut([closed]);
    deploy('v2', { count: 1 });
    await until(isAtRest('v2', 1));
    expect(places()).toEqual([open]);
  }),
);

test.each([rolling, parallel, blueGreen])(
  'an update with %j stops at the first unreachable instance, and is rolled back',
  (pace) =>
    play(
      3,
      3,
      async () => {
        deploy('v2', { count: 3 });
        cut(['m1', 'm2', 'm3']);
        await until(() => {
          const old = versions().filter((version) => version === 'v1');
          expect(old.length).toBeGreaterThanOrEqual(pace === blueGreen ? 3 : 2);
          return refusal.test(change());
        });
        await until(() => versions().join() === 'v1,v1,v1');
        expect(sim.served.some((each) => each.includes('v2'))).toBe(pace !== blueGreen);
      },
      pace,
    ),
);

test.each([
  ['reaches nothing', ['m1', 'm2', 'm3'], 'dropped', blueGreen],
  ['misses one machine', ['m2'], 'dropped', rolling],
  ['reports no more results', ['m1', 'm2', 'm3'], 'stuck', parallel],
  ['reports nothing on temporary instances', ['m1', 'm2', 'm3'], 'stuck', blueGreen],
] as const)('a proxy that %s does not stop an update', (_, ids, fate, pace) =>
  play(
    3,
    3,
    async () => {
      cut(ids, fate);
      await pass(75);
      deploy('v2', { count: 3 });
      await until(isAtRest('v2', 3));
    },
    pace,
  ),
);

test('a temporary instance stays while the proxy cannot reach the restarted one', () =>
  play(2, 1, async () => {
    deploy('v2', { count: 1 });
    await until(() => change().includes('"switched"'));
    cut(['m1', 'm2']);
    await until(() => versions().join() === 'v2,v2');
    await until(() => {
      expect(copies()).toHaveLength(2);
      return refusal.test(change());
    });
  }));
