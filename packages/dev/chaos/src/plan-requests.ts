import type { Random } from '@muster/sim/random';
import type { Action, RequestContent } from './evidence.ts';
import { randomFor, whole } from './draw.ts';
import { movingKey, movingValue } from './units.ts';
import type { CastUnit } from './units.ts';

/** A request of a schedule. `atMs` counts from the start of the round. */
export interface TimedRequest {
  readonly atMs: number;
  /** The content of the request. */
  readonly wish: RequestContent;
  readonly by: 'api' | 'musterctl';
  /** The machine that gets the request. */
  readonly via: number;
}

/** The requests of one round: one list for each client, which makes one request after the other. */
export type Clients = readonly (readonly TimedRequest[])[];

/** The round for which requests are drawn. */
interface RoundOutline {
  readonly cast: readonly CastUnit[];
  readonly machines: number;
  /** Machines 1 to this number are servers, and only they accept changes; 0: all machines do. */
  readonly servers: number;
  readonly lengthMs: number;
  /**
   * Whether the round measures a failover. A unit that a request has touched cannot be measured, so
   * there are requests for only a few units, and none for machines.
   */
  readonly isLossRound: boolean;
}

/** Draws the requests of one round. The same seed and round give the same requests. */
export function planRequests(seed: number, round: number, outline: RoundOutline): Clients {
  const asked = outline.cast.filter((unit) => !outline.isLossRound || unit.asked === 'everything');
  const perUnit = asked.flatMap((unit) => {
    const random = randomFor(seed, 'requests', round, unit.name);
    if (unit.asked === 'nothing' || random.chance(0.4)) return [];
    // Sometimes two clients change the same unit at the same time.
    const clients = random.chance(0.2) ? 2 : 1;
    return Array.from({ length: clients }, () => drawRequests(random, unit, outline));
  });
  if (outline.isLossRound) return perUnit;
  return [
    ...perUnit,
    drawMetadataChanges(randomFor(seed, 'metadata', round), outline),
    drawMaintenance(randomFor(seed, 'maintenance', round), outline),
  ];
}

/** Returns one line for each request with a machine or unit that the run does not have. */
export function impossibleRequests(
  requests: readonly TimedRequest[],
  { cast, machines }: { cast: readonly CastUnit[]; machines: number },
): readonly string[] {
  return requests.flatMap(({ wish, via }) => {
    const asked = 'machine' in wish ? [via, wish.machine] : [via];
    const unknown = asked.filter((machine) => machine < 1 || machine > machines);
    const found = unknown.map((machine) => `${wish.action}: there is no machine ${machine}`);
    if ('unit' in wish && !cast.some(({ name }) => name === wish.unit)) {
      found.push(`${wish.action}: there is no unit ${wish.unit}`);
    }
    return found;
  });
}

function drawRequests(random: Random, unit: CastUnit, outline: RoundOutline): TimedRequest[] {
  const { lengthMs } = outline;
  const times = someTimes(random, whole(random, 1, 4), lengthMs);
  return times.map((atMs, i) => {
    // Most lists end with a start, because faults can only harm units that run.
    const isLast = i === times.length - 1 && random.chance(0.8);
    const action: Action = isLast ? 'start' : random.pick(actionsFor(unit));
    return {
      atMs,
      wish: { action, unit: unit.name },
      by: random.chance(0.15) ? 'musterctl' : 'api',
      via: drawVia(random, outline),
    };
  });
}

function actionsFor({ asked, kind }: CastUnit): readonly Action[] {
  const verbs: readonly Action[] = ['start', 'stop', 'restart', 'load', 'halt', 'hand-stop'];
  if (kind === 'once') return ['start', 'restart'];
  return asked === 'everything' ? [...verbs, 'replace', 'roll', 'destroy'] : verbs;
}

/**
 * Draws changes of the metadata `colour`. Machine 1 keeps its value, so that units that need it
 * have a place.
 */
function drawMetadataChanges(random: Random, outline: RoundOutline): TimedRequest[] {
  const { machines, lengthMs } = outline;
  return someTimes(random, whole(random, 0, 2), lengthMs).map((atMs) => ({
    atMs,
    wish: {
      action: 'metadata',
      machine: whole(random, 2, machines),
      key: movingKey,
      value: random.pick([movingValue, 'red']),
    },
    by: 'api',
    via: drawVia(random, outline),
  }));
}

/** Draws drains, and units that are moved by name. The round ends with `uncordon` for everybody. */
function drawMaintenance(random: Random, outline: RoundOutline): TimedRequest[] {
  const { cast, machines, lengthMs } = outline;
  const movable = cast.filter(({ only, follows }) => only === null && follows === null);
  return someTimes(random, whole(random, 0, 4), lengthMs).map((atMs) => {
    const machine = whole(random, 1, machines);
    const action = random.pick(['drain', 'drain', 'uncordon', 'move'] as const);
    const wish: RequestContent =
      action === 'move'
        ? { action, machine, unit: random.pick(movable).name }
        : { action, machine };
    return { atMs, wish, by: 'api', via: drawVia(random, outline) };
  });
}

/** Draws the machine that gets a request. Some go to a worker, which has to refuse them. */
function drawVia(random: Random, { machines, servers }: RoundOutline): number {
  return whole(random, 1, servers > 0 && random.chance(0.8) ? servers : machines);
}

function someTimes(random: Random, count: number, lengthMs: number): number[] {
  return Array.from({ length: count }, () => whole(random, 0, lengthMs)).toSorted((a, b) => a - b);
}
