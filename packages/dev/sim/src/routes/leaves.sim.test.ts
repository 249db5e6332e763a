import type { Agent } from '@muster/agent/agent';
import { destroyUnits } from '@muster/control/units/destroy-units';
import { backendNameOf } from '../../../../ingress/src/haproxy/tables.ts';
import { request } from '../client.ts';
import { requestForMachine } from '../machine-requests.ts';
import { serversOf } from './haproxy.ts';
import type { RoutesScene, Site } from './scene.ts';
import { RoutesSimulation } from './simulation.ts';
import type { Plant } from './simulation.ts';
import { blogUnit, proxyUnit } from './units.ts';

jest.setTimeout(120_000);

let scene: RoutesScene;
let advance: (ms: number) => Promise<void>;
let entry: Site;
/** The machine on which the blog starts, with a WebSocket open. */
let pin: Site;
let areFilesUnreadable: boolean;
const agents = new Map<Site, Agent>();

function found<T>(value: T | null | undefined): T {
  if (value == null) throw new Error('a part of the cluster is missing');
  return value;
}

const unitsOf = ({ machine }: Site) => found(machine.registry).units;
const mayGoDown = (site: Site) => found(agents.get(site)).leaving.mayGoDown();
const servers = () => serversOf(entry.haproxy.worker, backendNameOf('blog.test/'));
const blogOn = ({ machine }: Site) => machine.systemd.peek(blogUnit);
const hasBlog = (site: Site) => blogOn(site)?.activeState === 'active';

/** Returns the virtual seconds that have passed. */
async function until(isDone: () => boolean): Promise<number> {
  for (let seconds = 0; seconds < 120; seconds += 0.5) {
    if (isDone()) return seconds;
    await advance(500);
  }
  throw new Error(`this has not come true: ${String(isDone)}`);
}

function deploy(health: string, rolling: boolean): void {
  const file = `[Service]\nExecStart=/bin/blog\nEnvironment=HEALTH=${health}\n[X-Fleet]\nPorts=8082\nRoute=blog.test\nCheck=/up\n`;
  void request(unitsOf(entry), {
    name: blogUnit,
    file,
    desiredState: 'launched',
    replace: true,
    rolling,
  });
}

/** No musterd follows reboots here, as none does that is being stopped for `musterctl leave`. */
const plant: Plant = ({ parts, site }) => {
  Object.assign(parts, { offlineMs: 2_000, onAgent: (agent: Agent) => agents.set(site, agent) });
  const { agent } = parts.registry;
  const read = agent.unitFiles.bind(agent);
  agent.unitFiles = (hashes) =>
    areFilesUnreadable ? Promise.reject(new Error('no answer')) : read(hashes);
};

async function play(machines: number, steps: () => Promise<void>): Promise<void> {
  areFilesUnreadable = false;
  const options = { seed: 1, minutes: 0, without: new Set<never>(), print: null, machines };
  const { violation } = await new RoutesSimulation(options, plant).run(async (...given) => {
    [scene, advance] = given;
    entry = found(scene.sites[0]);
    deploy('good', false);
    await advance(20_000);
    pin = found(scene.sites.find(hasBlog));
    entry.haproxy.openWebSocket(found(servers()[0]));
    await steps();
  });
  expect(violation).toBeNull();
}

test('a new musterd that cannot read the file of a destroyed copy at first lets the proxies leave it', () =>
  play(2, async () => {
    pin.machine.process?.kill();
    void destroyUnits(unitsOf(found(scene.sites.find((site) => site !== pin))), [blogUnit], {
      by: 'test',
    });
    await until(() => !scene.records.has(`address/${blogUnit}/${pin.id}`));
    areFilesUnreadable = true;
    pin.machine.start();
    await advance(5_000);
    areFilesUnreadable = false;
    await advance(15_000);
    expect(hasBlog(pin)).toBe(true);
    await until(() => !hasBlog(pin));
  }));

test.each([true, false])('a stop says whether it cuts off requests: %s', (hasRequest) =>
  play(1, async () => {
    if (!hasRequest) entry.haproxy.disconnect(found(servers()[0]));
    const before = scene.store.revision;
    deploy('after-1', true);
    await advance(40_000);
    const states = JSON.stringify(
      scene.store.backup().history.filter(({ revision }) => revision > before),
    );
    expect(states.includes('cutsRequests')).toBe(hasRequest);
  }),
);

test('a proxy that crashes in its wait goes on with it', () =>
  play(1, async () => {
    entry.haproxy.disconnect(found(servers()[0]));
    mayGoDown(entry);
    await advance(7_000);
    entry.machine.systemd.crash(proxyUnit);
    for (let ms = 0; ms < 200; ms += 10) {
      await scene.clock.advance(10);
      expect(mayGoDown(entry)).toBe(false);
    }
    await advance(500);
    expect([mayGoDown(entry), entry.haproxy.worker?.isLeaving]).toEqual([false, true]);
    expect(await until(() => mayGoDown(entry))).toBeLessThan(4);
    agents.get(entry)?.leaving.staysUp();
  }));

test('a proxy that was started without etcd is not ready while its machine leaves', () =>
  play(1, async () => {
    entry.machine.powerOff();
    scene.network.outage('silent');
    entry.machine.powerOn();
    await until(() => entry.haproxy.worker !== null);
    await advance(2_000);
    mayGoDown(entry);
    await advance(1_000);
    expect(entry.haproxy.worker?.isLeaving).toBe(true);
    expect(await until(() => mayGoDown(entry))).toBeGreaterThanOrEqual(9);
    agents.get(entry)?.leaving.staysUp();
    scene.network.outage(null);
  }));

test('a route always has a server while the machine of its only copy leaves the cluster', () =>
  play(2, async () => {
    const writer = { units: unitsOf(entry), clock: scene.clock };
    void requestForMachine('drain', writer, { unit: '', machine: pin.id });
    const seconds = await until(() => {
      expect(servers()).not.toEqual([]);
      return !hasBlog(pin) && mayGoDown(pin);
    });
    expect(seconds).toBeGreaterThanOrEqual(30);
    agents.get(pin)?.leaving.staysUp();
  }));

test('the only copy is back before held requests fail, despite a WebSocket and a version that never passes', () =>
  play(1, async () => {
    deploy('never', true);
    await until(() => servers().length === 0);
    const waited = await until(() => found(blogOn(pin)).startedWith.includes('HEALTH=never'));
    expect(waited + (await until(() => servers().length > 0))).toBeLessThan(50);
    expect(blogOn(pin)?.startedWith).toContain('HEALTH=good');
  }));
