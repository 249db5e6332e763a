import { renderRollout } from '@muster/control/projects/render-projects';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { buildHostNameTable } from '@muster/core/names/name-table';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { simulate } from '../simulation.ts';
import { firstRouteOnlySeed } from '../specs.ts';
import {
  copies,
  deploy,
  isAtRest,
  pass,
  play,
  sim,
  startsOfInstances,
  unitsOf,
  until,
  versions,
} from './deploy-fixture.ts';

jest.setTimeout(240_000);

const rolling = 'RouteOnly=yes';
const blueGreen = 'RouteOnly=yes\nStrategy=blue-green';
const health = 'good';

/** Runs the steps on three machines whose proxies have no open requests, which would delay stops. */
function update(lines: string, count: number, steps: () => Promise<void>): Promise<void> {
  const idleSteps = (): Promise<void> => {
    for (const { haproxy } of sim.scene.sites) {
      haproxy.serve = () => undefined;
      for (const { server } of copies()) haproxy.disconnect(server);
    }
    return steps();
  };
  return play(3, count, idleSteps, lines);
}

async function snapshot(): Promise<ClusterSnapshot> {
  const [view] = sim.scene.sites.slice(0, 1).map((site) => unitsOf(site).cluster());
  await sim.advance(500);
  if (view === undefined) throw new Error('there is no machine');
  return (await view).snapshot();
}

const rollout = async () => renderRollout(await snapshot(), createExplainer(), 'shop');

/** The simulation applies revision 1 itself, and `play` the second, so the tests begin with the third. */
const isRolledOut = (): boolean =>
  sim.scene.records.fields('project/shop').done?.includes(3) === true;

function crashOneOf(version: string): void {
  const { unit = '', server = '' } = copies().find((copy) => copy.version === version) ?? {};
  sim.scene.sites.find(({ ip }) => server.startsWith(`${ip}:`))?.machine.systemd.exit(unit, 1);
}

describe.each([rolling, blueGreen])('with %j', (lines) => {
  test('the new version serves within 4 s, and is watched for 6 s more', () =>
    update(lines, 2, async () => {
      deploy('v2', { health });
      expect(await until(() => sim.served.at(-1) === 'v2')).toBeLessThanOrEqual(4);
      const rest = await until(isRolledOut);
      expect(rest).toBeGreaterThanOrEqual(5);
      expect(rest).toBeLessThanOrEqual(8);
      await until(isAtRest('v2', 2));
      expect(sim.served).not.toContain('none');
    }));

  test('the rollout says that the new version serves only once it has all requests', () =>
    update(lines, 3, async () => {
      deploy('v2', { count: 3, health: 'after-2' });
      await pass(1);
      while ((await rollout()).serving === undefined) expect(isRolledOut()).toBe(false);
      await pass(0);
      expect(sim.served.at(-1)).toBe('v2');
      expect((await rollout()).serving).toMatchObject({ watchMs: 6_000 });
      const now = await snapshot();
      const behind = [...now.proxies].map(
        ([id, proxy]) => [id, { ...proxy, probedRevision: 1 }] as const,
      );
      const withSlowProxies = { ...now, proxies: new Map(behind) };
      expect(renderRollout(withSlowProxies, createExplainer(), 'shop').serving).toBeUndefined();
    }));

  test('one crash after 5 s takes all instances back', () =>
    update(lines, 2, async () => {
      const starts = startsOfInstances();
      deploy('v2', { health });
      await until(() => versions().includes('v2'));
      await pass(5);
      expect(sim.served.at(-1)).toBe('v2');
      crashOneOf('v2');
      await until(() => versions().join() === 'v1,v1' && sim.served.at(-1) === 'v1');
      await pass(20);
      expect(await rollout()).toMatchObject({ state: 'stuck', completed: [1, 2] });
      expect([versions(), sim.served.includes('none')]).toEqual([['v1', 'v1'], false]);
      expect(startsOfInstances() - starts).toBe(lines === blueGreen ? 0 : 4);
    }));
});

test('a surge copy that systemd restarts after its crash gets no more requests', () =>
  update(blueGreen, 2, async () => {
    deploy('v2', { health, more: '[Service]\nRestart=always' });
    await until(() => sim.served.at(-1) === 'v2');
    await pass(4);
    crashOneOf('v2');
    await pass(20);
    expect(sim.served).toEqual(['v1', 'v2', 'v1']);
  }));

test('a WebSocket keeps its surge copy running, but does not delay the end of the rollout', () =>
  update(blueGreen, 2, async () => {
    deploy('v2', { health });
    await until(() => sim.served.at(-1) === 'v2');
    const { server = '' } = copies().find(({ version }) => version === 'v2') ?? {};
    sim.scene.sites[0]?.haproxy.openWebSocket(server);
    expect(await until(isRolledOut)).toBeLessThanOrEqual(8);
    await pass(10);
    expect(copies().map((copy) => copy.server)).toContain(server);
    deploy('v3', { health });
    await until(isAtRest('v3', 2));
    expect(sim.served).toEqual(['v1', 'v2', 'v3']);
  }));

test('the only instance, which moves, is not watched a second time', () =>
  update(rolling, 1, async () => {
    deploy('v2', { count: 1, health });
    await until(() => sim.served.at(-1) === 'v2');
    const rest = await until(isRolledOut);
    expect(rest).toBeGreaterThanOrEqual(5);
    expect(rest).toBeLessThanOrEqual(8);
  }));

test('a version that never passes its check reaches only one instance', () =>
  update(rolling, 3, async () => {
    const starts = startsOfInstances();
    deploy('v2', { count: 3, health: 'never' });
    await pass(30);
    expect([sim.served, startsOfInstances() - starts]).toEqual([['v1'], 2]);
  }));

test.each(['CanarySec=5s', 'MinReadySec=6s', 'Rollback=no'])(
  'with %s, the first instance runs the new version alone',
  (more) =>
    update(rolling, 2, async () => {
      deploy('v2', { health, more });
      await until(() => sim.served.includes('v1+v2'));
      expect(await until(() => sim.served.at(-1) === 'v2')).toBeGreaterThanOrEqual(5);
    }),
);

test('adding the option takes the name away without a restart, and speeds up the next update', () =>
  update('', 2, async () => {
    const names = async () => {
      const addresses = [...(await snapshot()).addresses.values()];
      return buildHostNameTable(addresses.flatMap((each) => [...each.values()])).map(
        ({ name }) => name,
      );
    };
    expect(await names()).toContain('web.muster');
    const starts = startsOfInstances();
    deploy('v1', { more: rolling });
    await until(isRolledOut);
    expect(await names()).not.toContain('web.muster');
    expect(startsOfInstances()).toBe(starts);
    deploy('v2', { health, more: rolling });
    expect(await until(() => sim.served.at(-1) === 'v2')).toBeLessThanOrEqual(4);
  }));

test.each(['routes', 'blue-green', 'rollouts', 'changes'] as const)(
  'random requests and faults violate nothing in %s [nightly]',
  async (scenario) => {
    for (let seed = firstRouteOnlySeed; seed < firstRouteOnlySeed + 10; seed += 1) {
      const options = { seed, scenario, minutes: 0.5, without: new Set<never>(), print: null };
      const { violation, trace } = await simulate(options);
      expect({ seed, violation, trace }).toEqual({ seed, violation: null, trace: [] });
    }
  },
);
