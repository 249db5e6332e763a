import { ListCopy, rowKeys } from '@muster/protocol';
import type {
  MachineBody,
  MachinesBody,
  StatesBody,
  UnitBody,
  UnitsBody,
  UnitStateBody,
} from '@muster/protocol';

/** The three long lists. */
export interface ListClient {
  machines(): Promise<readonly MachineBody[]>;
  /** Also returns absent machines to which units are assigned. */
  allMachines(): Promise<MachinesBody>;
  units(): Promise<readonly UnitBody[]>;
  /**
   * Long poll: resolves when the cluster has changed since `revision`, or after about 20 s. With 0
   * it resolves at once.
   */
  statesAfter(revision: number, signal?: AbortSignal): Promise<StatesBody>;
}

interface Calls {
  readonly json: <T>(method: string, path: string) => Promise<T>;
  readonly longPoll: <T>(path: string, revision: number, signal?: AbortSignal) => Promise<T>;
}

/** Older versions of musterd do not send these fields. */
function withDefaults(
  machine: Omit<MachineBody, 'promised' | 'cordon' | 'task'> & Partial<MachineBody>,
): MachineBody {
  const {
    promised = { cpus: 0, memoryBytes: 0, diskBytes: 0, tasks: 0 },
    cordon = null,
    task = null,
  } = machine;
  return { ...machine, promised, cordon, task };
}

/** @param keepsCopies - after its first answer, ask only for the changes of each list */
export function listClient({ json, longPoll }: Calls, keepsCopies: boolean): ListClient {
  const machines = new ListCopy<MachineBody>(rowKeys.machines);
  const units = new ListCopy<UnitBody>(rowKeys.units);
  const states = new ListCopy<UnitStateBody>(rowKeys.states);
  const since = ({ revision }: { revision: number }): string =>
    keepsCopies ? `?since=${revision}` : '';
  const allMachines = async (): Promise<MachinesBody> => {
    const body = await json<MachinesBody>('GET', `/v1/machines${since(machines)}`);
    return { ...body, machines: machines.apply(body, body.machines.map(withDefaults)) };
  };
  return {
    allMachines,
    machines: async () => (await allMachines()).machines,
    units: async () => {
      const body = await json<UnitsBody>('GET', `/v1/units${since(units)}`);
      return units.apply(body, body.units);
    },
    statesAfter: async (revision, signal) => {
      const path = `/v1/states${since(states)}`;
      // Older versions of musterd do not send `pending`.
      const body = await longPoll<Omit<StatesBody, 'pending'>>(path, revision, signal);
      return { pending: [], ...body, states: states.apply(body, body.states) };
    },
  };
}
