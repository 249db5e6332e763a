import type {
  ClusterProblemsBody,
  ClusterBody,
  DrainProgressBody,
  FailedChangesBody,
  MachineBody,
  ProjectsBody,
  UnitStatesBody,
  UnitBody,
  UnitStateBody,
  OsUpdatesBody,
} from '@muster/protocol/bodies';
import { evaluateCopyStatus, worseStatus } from './status.ts';
import type { DisplayStatus } from './status.ts';
import { naturalOrder } from './text.ts';

/** The last known details of a machine, from the machine list or its `machine-left` event. */
export type LastKnownMachine = Pick<MachineBody, 'hostname' | 'metadata' | 'address' | 'version'>;

/** The API responses from which the page is built. */
export interface ClusterResponses
  extends Pick<UnitStatesBody, 'states' | 'pending'>, Pick<ProjectsBody, 'projects'> {
  readonly summary: ClusterBody;
  readonly problems: ClusterProblemsBody;
  readonly failedChanges: FailedChangesBody['changes'];
  readonly machines: readonly MachineBody[];
  readonly units: readonly UnitBody[];
  readonly updates: Pick<OsUpdatesBody, 'groups' | 'machines' | 'outdated' | 'packageRollouts'>;
  readonly drains: readonly DrainProgressBody[];
}

/** A unit on one machine, or a unit that waits for a machine. */
export interface Copy {
  readonly unit: string;
  readonly machine: string | null;
  readonly status: DisplayStatus;
  /** Null if no machine has reported a state for this copy. */
  readonly state: UnitStateBody | null;
  /** Why the copy has failed or is pending. */
  readonly reason: string | null;
}

export interface Unit {
  readonly body: UnitBody;
  readonly copies: Copy[];
  /** The worst status of its copies. */
  status: DisplayStatus;
}

export interface Machine {
  readonly id: string;
  readonly name: string;
  /** An `absent` machine still has units. A `gone` one has none, and is no longer listed. */
  readonly presence: 'present' | 'rebooting' | 'absent' | 'gone';
  /** Null unless the machine is present. */
  readonly body: MachineBody | null;
  readonly known: LastKnownMachine | null;
  readonly update: OsUpdatesBody['machines'][number] | null;
  readonly copies: Copy[];
}

export interface Cluster {
  readonly answers: ClusterResponses;
  /** The machines by id, sorted by name. */
  readonly machines: ReadonlyMap<string, Machine>;
  /** The machines by the first 8 digits of their ids, which is how event texts refer to them. */
  readonly shortIds: ReadonlyMap<string, Machine>;
  readonly units: ReadonlyMap<string, Unit>;
  readonly copies: readonly Copy[];
}

/** Joins the API lists into one model. Their revisions may differ, so references can dangle. */
export function buildCluster(
  answers: ClusterResponses,
  known: ReadonlyMap<string, LastKnownMachine>,
): Cluster {
  const machines = buildMachines(answers, known);
  const units = new Map<string, Unit>();
  for (const body of answers.units) units.set(body.name, { body, copies: [], status: 'idle' });
  const copies: Copy[] = [];
  const add = (copy: Copy): void => {
    copies.push(copy);
    machines.get(copy.machine ?? '')?.copies.push(copy);
    const unit = units.get(copy.unit);
    if (unit === undefined) return;
    unit.copies.push(copy);
    unit.status = worseStatus(unit.status, copy.status);
  };
  for (const state of answers.states) {
    const { unit, machine } = state;
    add({ unit, machine, state, ...evaluateCopyStatus(state) });
  }
  for (const { unit, machine, code, reason } of answers.pending) {
    const isExpected =
      (code === 'placing' && machine === null) ||
      machines.get(machine ?? '')?.presence === 'rebooting';
    add({ unit, machine, status: isExpected ? 'changing' : 'pending', state: null, reason });
  }
  for (const { body, copies: reported } of units.values()) {
    if (reported.length >= body.machines.length) continue;
    const places = new Set(reported.map(({ machine }) => machine));
    for (const { machine, role } of body.machines) {
      if (role === 'released' || places.has(machine) || !machines.get(machine)?.body) continue;
      add({ unit: body.name, machine, status: 'changing', state: null, reason: null });
    }
  }
  const shortIds = new Map([...machines].map(([id, machine]) => [id.slice(0, 8), machine]));
  return { answers, machines, shortIds, units, copies };
}

function buildMachines(
  answers: ClusterResponses,
  earlier: ReadonlyMap<string, LastKnownMachine>,
): Map<string, Machine> {
  const present = new Map(answers.machines.map((body) => [body.id, body]));
  const absent = new Map(answers.summary.absent.map((body) => [body.id, body]));
  const updates = new Map(answers.updates.machines.map((row) => [row.machine, row]));
  const ids = new Set([...present.keys(), ...absent.keys(), ...updates.keys(), ...earlier.keys()]);
  const machines = [...ids].map((id): Machine => {
    const body = present.get(id) ?? null;
    const known = body ?? earlier.get(id) ?? null;
    const update = updates.get(id) ?? null;
    const name = known?.hostname ?? absent.get(id)?.hostname ?? update?.hostname ?? id.slice(0, 8);
    const common = { id, name, body, known, update, copies: [] };
    if (body !== null) return { ...common, presence: 'present' };
    if (update?.state === 'rebooting' && !update.problem)
      return { ...common, presence: 'rebooting' };
    return { ...common, presence: absent.has(id) || update?.task === 'reboot' ? 'absent' : 'gone' };
  });
  machines.sort((a, b) => naturalOrder(a.name, b.name) || naturalOrder(a.id, b.id));
  return new Map(machines.map((machine) => [machine.id, machine]));
}

export function machineName({ machines }: Cluster, id: string | null): string {
  return machines.get(id ?? '')?.name ?? id?.slice(0, 8) ?? '';
}

/** Returns a one-word label such as `cordoned` or `down`, or null for a normal machine. */
export function machineBadge({ presence, body }: Machine): string | null {
  if (body === null) return presence === 'absent' ? 'down' : presence;
  if (body.task && body.task.state !== 'waiting') return body.task.state;
  if (body.awaySince !== null) return 'away';
  return body.cordon ? 'cordoned' : null;
}
