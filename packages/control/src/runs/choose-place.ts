import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { NotFoundError } from '@muster/core/runtime/errors';
import { parseUnitName, templateOf } from '@muster/core/unit-file/unit-name';
import type { ExecTargetBody } from '@muster/protocol/bodies';
import { RequestError } from '../common/errors.ts';

/** Lists the names to try for `web.service`: itself, then `web@.service`, then `web.timer`. */
export function candidateUnitNames(name: string): readonly string[] {
  const { stem, type, instance } = parseUnitName(name);
  if (type !== 'service') return [name];
  return [name, ...(instance === null ? [`${stem}@.service`] : []), `${stem}.timer`];
}

/** Resolves a name to a unit, or to a template with its sorted instances. Null if there is none. */
export function resolveRunTarget(
  snapshot: ClusterSnapshot,
  given: string,
): { readonly name: string; readonly units: readonly string[] } | null {
  for (const name of candidateUnitNames(given)) {
    const units = parseUnitName(name).isTemplate
      ? [...snapshot.units.keys()].filter((unit) => unit === name || templateOf(unit) === name)
      : [name].filter((unit) => snapshot.units.has(unit));
    units.sort((a, b) => a.length - b.length || (a < b ? -1 : 1));
    if (units.length > 0) return { name, units };
  }
  return null;
}

/** Chooses the first copy on a present machine, and prefers one that the machine has reported. */
export function chooseCopyForRun(
  snapshot: ClusterSnapshot,
  given: string,
  only?: string,
): ExecTargetBody {
  const found = resolveRunTarget(snapshot, given);
  if (found === null) throw new NotFoundError(`unit "${given}" does not exist`);
  const { name, units } = found;
  const all = units.flatMap((unit) =>
    holderAssignmentsOf(snapshot, unit).sort((a, b) => (a.machine < b.machine ? -1 : 1)),
  );
  if (all.length === 0) {
    const waiting = units.find((unit) => snapshot.units.get(unit)?.desiredState !== 'inactive');
    const remedy = waiting === undefined ? 'load it first' : `see "musterctl explain ${waiting}"`;
    throw new RequestError('not-placed', `unit "${name}" is not on any machine: ${remedy}`);
  }
  const copies = all.filter(({ machine }) => only === undefined || machine === only);
  if (copies.length === 0) {
    const message = `unit "${name}" is not on machine ${only}: "musterctl list-units" shows where it is`;
    throw new RequestError('not-on-machine', message);
  }
  const places = copies.flatMap(({ unit, machine }) => {
    const present = snapshot.machines.get(machine);
    return present ? [{ unit, machine, hostname: present.hostname, bootId: present.bootId }] : [];
  });
  const place =
    places.find(({ unit, machine }) => snapshot.states.get(unit)?.has(machine)) ?? places[0];
  if (place !== undefined) return place;
  throw new RequestError(
    'machine-absent',
    `machine ${copies[0]?.machine}, which has the unit, is down`,
  );
}
