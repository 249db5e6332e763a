import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isHolder } from '@muster/core/model/assignment';
import type { Unit } from '@muster/core/model/unit';
import { groupBy } from '@muster/core/runtime/group-by';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { isSurgeName } from '@muster/core/unit-file/surge-name';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { OsUpdatesBody } from '@muster/protocol/bodies';

type Outdated = NonNullable<OsUpdatesBody['outdated']>;
type Remedy = Pick<Outdated['units'][number], 'command' | 'note'>;

const maxNamedInstances = 4;

const remedyByOwnService: Readonly<Record<string, Remedy>> = {
  'musterd.service': {
    command: 'systemctl restart musterd',
    note: 'on each machine; its units keep running',
  },
  'muster-etcd.service': {
    command: 'systemctl restart muster-etcd',
    note: 'on one server at a time, while `musterctl servers` shows all up',
  },
};

/** Merges the machines' reports of units that run replaced files, and says how to restart each. */
export function renderOutdatedUnits(snapshot: ClusterSnapshot): Outdated {
  const reports = [...snapshot.machines.values()]
    // Programs may not start while dpkg runs, and the reboot that follows restarts them anyway.
    .filter(({ system }) => system?.packages?.state !== 'installing')
    .flatMap(({ id, system }) => (system?.outdated ? { machine: id, ...system.outdated } : []))
    .sort((a, b) => (a.machine < b.machine ? -1 : 1));
  if (reports.length === 0) return { units: [], incomplete: [] };
  const entries = reports.flatMap(({ machine, units }) =>
    // A surge copy ends with its update.
    units.filter(({ name }) => !isSurgeName(name)).map((unit) => ({ ...unit, machine })),
  );
  const instances = groupBy([...snapshot.units.values()], ({ name }) => templateOrName(name));
  const units = [...groupBy(entries, ({ name }) => name)].flatMap(([name, found]) => {
    const machines = found.map(({ machine }) => machine);
    const remedy =
      remedyByOwnService[name] ?? remedyOf(snapshot, name, instances.get(name) ?? [], machines);
    return remedy === null ? [] : { name, machines, file: found[0].file, ...remedy };
  });
  return {
    units: units.sort((a, b) => (a.name < b.name ? -1 : 1)),
    incomplete: reports
      .filter(({ omitted, error }) => omitted > 0 || error !== undefined)
      .map(({ machine, omitted, error = null }) => ({ machine, omitted, error })),
  };
}

/** Returns null if the machines no longer hold the unit or any of its instances. */
function remedyOf(
  snapshot: ClusterSnapshot,
  name: string,
  instances: readonly Unit[],
  machines: readonly string[],
): Remedy | null {
  const holdersOf = (unit: Unit): string[] =>
    machines.filter((id) => {
      const copy = snapshot.assignments.get(unit.name)?.get(id);
      return copy !== undefined && isHolder(copy);
    });
  const held = instances.filter((unit) => holdersOf(unit).length > 0);
  const launched = held.filter(({ desiredState }) => desiredState === 'launched');
  const [first = held[0]] = launched;
  if (first === undefined) return null;
  const { isOneshot, requirements } = unitFactsIn(snapshot, first.name, first.hash);
  if (isOneshot) return { command: null, note: 'it is a job, whose next run gets the new files' };
  // `musterctl restart` would launch a unit that only its socket, timer or path unit should start.
  if (launched.length === 0) {
    const command = `systemctl try-restart ${quote(first.name)}`;
    return { command, note: 'on one machine at a time, because it is only loaded' };
  }
  const { isGlobal, isSticky, machineId, availability } = requirements;
  const cannotMove = isGlobal || isSticky || machineId !== null;
  if (cannotMove && availability.maxUnavailable.amount === 0) {
    const command = `musterctl restart --machine ${holdersOf(first)[0]} ${quote(first.name)}`;
    return { command, note: 'one instance at a time; MaxUnavailable=0 forbids a rolling restart' };
  }
  const usesPattern =
    launched.length > maxNamedInstances &&
    instances.every(({ desiredState }) => desiredState !== 'loaded');
  const names = usesPattern ? [name.replace('@.', '@*.')] : launched.map((unit) => unit.name);
  return {
    command: `musterctl restart --rolling ${names.sort().map(quote).join(' ')}`,
    note: null,
  };
}

/** Quotes for a shell. A unit's name may contain backslashes, but no quotes. */
function quote(name: string): string {
  return /^[\w@.:-]+$/.test(name) ? name : `'${name}'`;
}
