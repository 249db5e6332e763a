import type { Cluster } from '@muster/lab/cluster';
import { namePrefix } from './units.ts';
import type { CastUnit } from './units.ts';

/** The run's units on one machine, according to its systemd and its disk. */
export interface MachineUnits {
  readonly machine: number;
  /** Loaded unit → its ActiveState. */
  readonly states: ReadonlyMap<string, string>;
  /** Paths below the directories of systemd and muster whose names begin with the run's prefix. */
  readonly files: readonly string[];
}

/** The requested state, according to the store. */
export interface RequestedState {
  /** Unit → desired state. Units that do not exist are missing. */
  readonly desired: ReadonlyMap<string, string>;
  /** Units that were stopped with systemctl, and that no client has started since. */
  readonly stoppedByHand: ReadonlySet<string>;
  /** Machine → the metadata that clients have set. */
  readonly metadata: ReadonlyMap<number, Readonly<Record<string, unknown>>>;
}

const listing = `
  systemctl list-units --all --plain --no-legend --full '${namePrefix}*' |
    while read -r unit load active rest; do echo "state $unit $active"; done
  find /run/systemd /etc/systemd /run/muster -name '${namePrefix}*' 2>/dev/null | sed 's/^/file /'
  echo end`;

/** @throws if the machine does not answer */
export async function readMachine({ lab }: Cluster, machine: number): Promise<MachineUnits> {
  const lines = (await lab.sh(machine, listing)).split('\n');
  if (lines.at(-1) !== 'end') throw new Error(`machine ${machine} sent an incomplete answer`);
  const words = lines.map((line) => line.split(' '));
  const states = words.filter(([what]) => what === 'state');
  const files = words.filter(([what]) => what === 'file');
  return {
    machine,
    states: new Map(states.map(([, unit = '', active = '']) => [unit, active])),
    files: files.map(([, file = '']) => file),
  };
}

/** Returns one sentence for each difference between the machines and the requested state. */
export function unsettled(
  cast: readonly CastUnit[],
  { desired, stoppedByHand, metadata }: RequestedState,
  machines: readonly MachineUnits[],
): readonly string[] {
  const problems: string[] = [];
  const upOn = new Map(cast.map((unit) => [unit.name, machinesWith(machines, unit, isUp)]));
  for (const unit of cast) {
    const state = desired.get(unit.name) ?? 'absent';
    const up = upOn.get(unit.name) ?? [];
    const there = machinesWith(machines, unit, isThere);
    const report = (text: string): void => void problems.push(`${unit.name} (${state}): ${text}`);
    if (state === 'absent' || state === 'inactive') {
      if (there.length > 0) report(`something of it is left on ${numbers(there)}`);
      continue;
    }
    const places = unit.kind === 'everywhere' ? machines.map(({ machine }) => machine) : null;
    if (places !== null && there.length < places.length) report(`it is only on ${numbers(there)}`);
    if (places === null && there.length !== 1) report(`it is on ${numbers(there)}`);
    if (state === 'loaded' && up.length > 0 && unit.kind !== 'started')
      report(`it is up on ${numbers(up)}`);
    const mayBeDown = unit.kind === 'once' || stoppedByHand.has(unit.name);
    const wantedUp = state === 'launched' && !mayBeDown;
    if (wantedUp && up.length !== (places?.length ?? 1)) report(`it is up on ${numbers(up)}`);
    for (const machine of there) {
      if (!isAllowed(unit, machine, metadata)) report(`it may not be on machine ${machine}`);
    }
  }
  return [...problems, ...neighbours(cast, machines)];
}

/**
 * Checks units with `MachineOf=` and `Conflicts=`: who has to share a machine, and who must not.
 */
function neighbours(cast: readonly CastUnit[], machines: readonly MachineUnits[]): string[] {
  const thereOn = (name: string): readonly number[] =>
    machinesWith(machines, { name, kind: 'steady' }, isThere);
  const problems: string[] = [];
  for (const { name, follows, apart } of cast) {
    for (const machine of thereOn(name)) {
      if (follows !== null && !thereOn(follows).includes(machine)) {
        problems.push(`${name} is on machine ${machine} without ${follows}`);
      }
      const others = cast.filter(
        (other) => apart !== null && other.apart === apart && other.name < name,
      );
      for (const other of others) {
        if (!thereOn(other.name).includes(machine)) continue;
        problems.push(`${name} and ${other.name} are both on machine ${machine}`);
      }
    }
  }
  return problems;
}

type Named = Pick<CastUnit, 'name' | 'kind'>;

function machinesWith(
  machines: readonly MachineUnits[],
  unit: Named,
  holds: (listing: MachineUnits, unit: Named) => boolean,
): readonly number[] {
  return machines.filter((each) => holds(each, unit)).map(({ machine }) => machine);
}

function isUp({ states }: MachineUnits, { name, kind }: Named): boolean {
  const state = states.get(name) ?? '';
  // Between two runs, the unit waits for its restart.
  return state === 'active' || (kind === 'restless' && state === 'activating');
}

function isThere({ states, files }: MachineUnits, { name }: Named): boolean {
  const isFile = files.some((file) => file.endsWith(`/${name}`));
  return isFile || (states.get(name) ?? 'inactive') !== 'inactive';
}

function isAllowed(
  { only }: CastUnit,
  machine: number,
  metadata: RequestedState['metadata'],
): boolean {
  if (only === null) return true;
  if (only.type === 'machine') return only.machine === machine;
  return metadata.get(machine)?.[only.key] === only.value;
}

function numbers(machines: readonly number[]): string {
  if (machines.length === 0) return 'no machine';
  return `machine${machines.length === 1 ? '' : 's'} ${machines.join(', ')}`;
}
