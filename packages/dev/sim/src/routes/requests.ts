import { applyProject } from '@muster/control/projects/apply-project';
import { destroyUnits } from '@muster/control/units/destroy-units';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { messageOf, MusterError } from '@muster/core/runtime/errors';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { request } from '../client.ts';
import { requestForMachine } from '../machine-requests.ts';
import type { Random } from '../random.ts';
import type { RoutesScene } from './scene.ts';
import {
  apiUnit,
  blogUnit,
  contestedHost,
  drawText,
  proxyText,
  proxyUnit,
  shopHost,
  withRouteOnly,
} from './units.ts';

/** The requests of the scenario `routes`, with the relative frequency of each. */
export const routeRequests = {
  'start proxy': 0.5,
  apply: 5,
  undo: 1,
  'start blog': 4,
  'destroy blog': 2,
  restart: 3,
  stop: 1,
  drain: 1,
  uncordon: 1,
  move: 1,
  reboot: 1,
} as const;

/** The requests of the scenario `blue-green`. None of them asks for the shop to be down. */
export const blueGreenRequests = { apply: 5, undo: 2, drain: 1, uncordon: 2, move: 1 } as const;

type RouteRequest = keyof typeof routeRequests;

const origin = { by: 'client' };
const desiredState = 'launched' as const;

/** Makes a request through any machine, with the code of its API. */
export async function sendRequest(
  scene: RoutesScene,
  type: RouteRequest,
  random: Random,
): Promise<void> {
  const { id, machine } = random.pick(scene.sites);
  if (machine.registry === null) return;
  const answer = await carryOut(scene, type, machine.registry.units, random).catch(
    (error: unknown) => {
      scene.count(`refused: ${type}, ${error instanceof MusterError ? error.code : 'other'}`);
      return messageOf(error);
    },
  );
  scene.count(`request ${type}`);
  scene.say('client', `answer of ${id}: ${type}: ${answer}`);
}

async function carryOut(
  { clock, sites, records, fixedPorts, isBlueGreen, isRouteOnly }: RoutesScene,
  type: RouteRequest,
  units: UnitRegistry,
  random: Random,
): Promise<string> {
  const unit = random.pick(['web@1.service', 'web@2.service', apiUnit, blogUnit, proxyUnit]);
  const file = (name: string, route: string, contests: number): string => {
    const text = drawText(
      random,
      random.chance(contests) ? [route, contestedHost] : [route],
      records.has('project/shop'),
      fixedPorts.get(name),
    );
    return isRouteOnly ? withRouteOnly(text) : text;
  };
  switch (type) {
    case 'start proxy':
      return request(units, { name: proxyUnit, file: proxyText, desiredState });
    case 'apply':
    case 'undo': {
      const instances = [1, 2, 3].slice(0, random.pick([1, 1, 2, 2, 3]));
      const all = [
        {
          name: 'web@.service',
          file: file('web@.service', shopHost, 0) + (isBlueGreen ? 'Strategy=blue-green\n' : ''),
          desiredState: 'inactive' as const,
          isCounted: true,
        },
        ...instances.map((i) => ({ name: `web@${i}.service`, desiredState })),
        ...(random.chance(0.7)
          ? [{ name: apiUnit, file: file(apiUnit, `${shopHost}/api`, 0.6), desiredState }]
          : []),
      ];
      const wanted = {
        ...(type === 'undo' ? { undo: 0 } : { units: all }),
        prune: true,
        most: 100,
      };
      const writer = { units, explainer: createExplainer(), origin };
      return `revision ${(await applyProject(writer, 'shop', wanted)).number}`;
    }
    case 'start blog':
      return request(units, {
        name: blogUnit,
        file: file(blogUnit, 'blog.test', 0.5),
        desiredState,
        replace: true,
        rolling: random.chance(0.5),
      });
    case 'destroy blog':
      return (await destroyUnits(units, [blogUnit], origin)).map(({ result }) => result).join();
    case 'restart':
      return `${unit} ${await request(units, { name: unit, restart: true, rolling: random.chance(0.5) })}`;
    case 'stop':
      return `${unit} ${await request(units, { name: unit, desiredState: 'loaded' })}`;
    case 'drain':
    case 'uncordon':
    case 'move':
    case 'reboot': {
      const machine = random.pick(sites).id;
      return `${machine} ${await requestForMachine(type, { units, clock }, { unit, machine })}`;
    }
  }
}
