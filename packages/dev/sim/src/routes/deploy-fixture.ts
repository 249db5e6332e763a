import { deepStrictEqual } from 'node:assert';
import { applyProject } from '@muster/control/projects/apply-project';
import { isSurgeName } from '@muster/core/unit-file/surge-name';
import { backendNameOf } from '@muster/ingress/haproxy/tables';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { serversOf } from './haproxy.ts';
import type { RoutesScene, Site } from './scene.ts';
import { RoutesSimulation } from './simulation.ts';
import { shopHost } from './units.ts';

export const common = { scenario: 'blue-green', without: new Set<never>(), print: null } as const;

interface Running {
  scene: RoutesScene;
  advance: (ms: number) => Promise<void>;
  /** The versions to which the first proxy has sent requests, one entry for each change. */
  served: string[];
}

/** The simulation that is running, which `play` fills in. */
export const sim = {} as Running;

const blueGreenPace = 'MinReadySec=2s\nStrategy=blue-green';
/** The lines of the shop's file that set the strategy and the waits. */
let pace = blueGreenPace;

export function unitsOf({ machine }: Site) {
  if (machine.registry === null) throw new Error('its musterd does not run');
  return machine.registry.units;
}

export function send(request: ProjectApplyRequest): void {
  const [units] = sim.scene.sites.filter(({ machine }) => machine.registry !== null).map(unitsOf);
  if (units === undefined) throw new Error('no musterd runs');
  const writer = { units, explainer: createExplainer(), origin: { by: 'test' } };
  void applyProject(writer, 'shop', { ...request, prune: true, most: 100 });
}

export function deploy(
  version: string,
  { count = 2, health = 'after-1', more = '', sidecar = '', stem = 'web' } = {},
): void {
  const file = `[Service]\nExecStart=/bin/${version}\nEnvironment=HEALTH=${health}\n[X-Fleet]\nPorts=auto\nRoute=${shopHost}\nCheck=/up\nCheckStartSec=5s\n${pace}\n${more}\n`;
  const instances = Array.from({ length: count }, (_, i) => `${stem}@${i + 1}.service`);
  send({
    units: [
      { name: `${stem}@.service`, file, desiredState: 'inactive', isCounted: true },
      ...instances.map((name) => ({ name, desiredState: 'launched' as const })),
      ...(sidecar === ''
        ? []
        : [{ name: 'side.service', file: sidecar, desiredState: 'launched' as const }]),
    ],
  });
}

/** Returns the running copies of the shop. */
export function copies() {
  return sim.scene.sites.flatMap(({ ip, machine: { systemd } }) =>
    [...systemd.ports.byUnit].flatMap(([unit, port]) => {
      const found = systemd.peek(unit);
      if (!unit.includes('web@') || found?.activeState !== 'active') return [];
      const version = /bin\/(\w+)/.exec(found.startedWith)?.[1] ?? '';
      return [{ unit, server: `${ip}:${port}`, version }];
    }),
  );
}

export const versions = () => copies().map(({ version }) => version);
export const startsOfInstances = () =>
  sim.scene.sites.flatMap(({ machine }) =>
    machine.systemd.asked.filter(({ unit }) => unit.startsWith('web@')),
  ).length;

/** Lets time pass until the condition holds. @returns the seconds that have passed */
export async function until(isDone: () => boolean): Promise<number> {
  for (let seconds = 0; seconds < 180; seconds += 0.5) {
    const worker = sim.scene.sites[0]?.haproxy.worker ?? null;
    const servers = serversOf(worker, backendNameOf(`${shopHost}/`));
    const used = copies().filter(({ server }) => servers.includes(server));
    const now = [...new Set(used.map(({ version }) => version))].sort().join('+') || 'none';
    if (sim.served.at(-1) !== now) sim.served.push(now);
    if (isDone()) return seconds;
    await sim.advance(500);
  }
  throw new Error(`this has not come true: ${String(isDone)}, ${JSON.stringify(copies())}`);
}

export async function pass(seconds: number): Promise<void> {
  const end = sim.scene.clock.monotonic() + seconds * 1000;
  await until(() => sim.scene.clock.monotonic() >= end);
}

export const isAtRest = (version: string, count: number) => (): boolean =>
  !sim.scene.records.has('change/web@.service') &&
  copies().length === count &&
  copies().every((copy) => copy.version === version && !isSurgeName(copy.unit));

/** Runs the steps on a cluster in which `count` instances of v1 serve. */
export async function play(
  machines: number,
  count: number,
  steps: () => Promise<void>,
  lines = blueGreenPace,
  proxies?: number,
): Promise<void> {
  pace = lines;
  const scenario = lines.includes('blue-green') ? 'blue-green' : 'routes';
  const options = { ...common, scenario, seed: 1, minutes: 0, machines, proxies } as const;
  const { violation, trace } = await new RoutesSimulation(options)
    .run(async (...given) => {
      [sim.scene, sim.advance, sim.served] = [...given, []];
      await sim.advance(8_000);
      deploy('v1', { count });
      await until(isAtRest('v1', count));
      await sim.advance(3_000);
      sim.served = [];
      await steps();
    })
    .finally(() => void (pace = blueGreenPace));
  deepStrictEqual({ violation, trace }, { violation: null, trace: [] });
}
