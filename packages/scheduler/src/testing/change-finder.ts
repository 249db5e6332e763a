import type {
  ByUnitAndMachine,
  ChangedRecords,
  ClusterSnapshot,
} from '@muster/core/interfaces/cluster-view';

type Seen = Pick<
  ClusterSnapshot,
  | 'units'
  | 'placements'
  | 'machines'
  | 'settings'
  | 'maintenance'
  | 'files'
  | 'assignments'
  | 'states'
  | 'addresses'
  | 'pins'
  | 'runs'
  | 'changes'
  | 'credentials'
>;

const nothing: Seen = {
  units: new Map(),
  placements: new Map(),
  machines: new Map(),
  settings: new Map(),
  maintenance: new Map(),
  files: new Map(),
  assignments: new Map(),
  states: new Map(),
  addresses: new Map(),
  pins: new Map(),
  runs: new Map(),
  changes: new Map(),
  credentials: new Map(),
};

/**
 * A view of records that a test changes in place. It finds the changes by comparing them with a
 * copy.
 */
export class ChangeFinder {
  readonly #read: () => ClusterSnapshot;
  #seen: Seen | null = null;

  constructor(read: () => ClusterSnapshot) {
    this.#read = read;
  }

  snapshot(): ClusterSnapshot {
    return this.#read();
  }

  changed(): ChangedRecords {
    const isAll = this.#seen === null;
    const before = this.#seen ?? nothing;
    const now = copyOf(this.#read());
    this.#seen = now;
    return {
      isAll,
      addresses: new Set(differingPairs(before.addresses, now.addresses).keys()),
      credentials: differing(before.credentials, now.credentials),
      changes: differing(before.changes, now.changes),
      units: union(
        differing(before.units, now.units),
        differing(before.placements, now.placements),
        differing(before.pins, now.pins),
        differing(before.runs, now.runs),
      ),
      machines: union(
        differing(before.machines, now.machines),
        differing(before.settings, now.settings),
        differing(before.maintenance, now.maintenance),
      ),
      files: differing(before.files, now.files),
      assignments: differingPairs(before.assignments, now.assignments),
      states: differingPairs(before.states, now.states),
    };
  }
}

function copyOf(snapshot: ClusterSnapshot): Seen {
  const { units, placements, machines, settings, maintenance, files, assignments, states } =
    snapshot;
  return {
    units: new Map(units),
    placements: new Map(placements),
    machines: new Map(machines),
    settings: new Map(settings),
    maintenance: new Map(maintenance),
    files: new Map(files),
    assignments: copyOfNested(assignments),
    states: copyOfNested(states),
    addresses: copyOfNested(snapshot.addresses),
    pins: new Map(snapshot.pins),
    runs: new Map(snapshot.runs),
    changes: new Map(snapshot.changes),
    credentials: new Map(snapshot.credentials),
  };
}

function copyOfNested<T>(records: ByUnitAndMachine<T>): ByUnitAndMachine<T> {
  return new Map([...records].map(([unit, byMachine]) => [unit, new Map(byMachine)]));
}

function differing<T>(before: ReadonlyMap<string, T>, now: ReadonlyMap<string, T>): Set<string> {
  const names = [...before.keys(), ...now.keys()];
  return new Set(names.filter((name) => before.get(name) !== now.get(name)));
}

function differingPairs<T>(
  before: ByUnitAndMachine<T>,
  now: ByUnitAndMachine<T>,
): Map<string, ReadonlySet<string>> {
  const none: ReadonlyMap<string, T> = new Map();
  const units = new Set([...before.keys(), ...now.keys()]);
  return new Map(
    [...units]
      .map((unit) => {
        const machines = differing(before.get(unit) ?? none, now.get(unit) ?? none);
        return [unit, machines] as const;
      })
      .filter(([, machines]) => machines.size > 0),
  );
}

function union<T>(...sets: readonly ReadonlySet<T>[]): Set<T> {
  return new Set(sets.flatMap((set) => [...set]));
}
