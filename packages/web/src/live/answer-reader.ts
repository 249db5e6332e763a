import type {
  ClusterBody,
  DrainBody,
  MachineBody,
  MachinesBody,
  StatesBody,
  UnitBody,
  UnitsBody,
  UnitStateBody,
  UpdatesBody,
} from '@muster/api/client';
import { ListCopy, rowKeys } from '@muster/api/lists';
import type { Answers } from '../model/cluster.ts';
import { ask, hasStatus } from './calls.ts';

/** The progress of each drain takes a request. Further drains are shown without it. */
const maxDrains = 8;

/** The list of updates has a row for each machine, so it is not read for every change. */
const updatesMaxAgeMs = { busy: 1500, atRest: 30_000 };

/** Reads all that the page needs. Of the long lists it asks only for what has changed. */
export class AnswerReader {
  readonly #machines = new ListCopy<MachineBody>(rowKeys.machines);
  readonly #units = new ListCopy<UnitBody>(rowKeys.units);
  readonly #states = new ListCopy<UnitStateBody>(rowKeys.states);
  #updates: UpdatesBody = { revision: 0, groups: [], machines: [] };
  #updatesDueAt = 0;

  /** The oldest revision among the last answers, except that of the updates. */
  revision = 0;

  get updatesRevision(): number {
    return this.#updates.revision;
  }

  expireUpdates(): void {
    this.#updatesDueAt = 0;
  }

  /** @param revision - the answers are at least as new as this */
  async read(revision: number): Promise<Answers> {
    const query = `?afterRevision=${revision}`;
    const [units, states, machines, summary, { projects }, updates] = await Promise.all([
      ask<UnitsBody>(`v1/units${query}&since=${this.#units.revision}`),
      ask<StatesBody>(`v1/states${query}&since=${this.#states.revision}`),
      ask<MachinesBody>(`v1/machines${query}&since=${this.#machines.revision}`),
      ask<ClusterBody>(`v1/cluster${query}`),
      askIfKnown<Pick<Answers, 'projects'>>(`v1/projects${query}`, { projects: [] }),
      this.#readUpdates(query),
    ]);
    const lists = {
      machines: this.#machines.apply(machines, machines.machines),
      units: this.#units.apply(units, units.units),
      states: this.#states.apply(states, states.states),
    };
    this.revision = Math.min(...[units, states, machines, summary].map((each) => each.revision));
    const draining = lists.machines.filter(
      ({ task }) => task?.type === 'drain' && task.state === 'draining',
    );
    const drains = await Promise.all(
      draining.slice(0, maxDrains).map(({ id }) => ask<DrainBody>(`v1/machines/${id}/drain`)),
    );
    return { ...lists, pending: states.pending ?? [], summary, projects, updates, drains };
  }

  async #readUpdates(query: string): Promise<Answers['updates']> {
    if (performance.now() < this.#updatesDueAt) return this.#updates;
    this.#updatesDueAt = Infinity;
    try {
      this.#updates = await askIfKnown(`v1/updates${query}`, this.#updates);
    } catch (error) {
      this.expireUpdates();
      throw error;
    }
    const isBusy = this.#updates.machines.some(({ task }) => task === 'reboot');
    // An event may have expired the answer while it was on its way.
    this.#updatesDueAt = Math.min(
      this.#updatesDueAt,
      performance.now() + updatesMaxAgeMs[isBusy ? 'busy' : 'atRest'],
    );
    return this.#updates;
  }
}

/** Reads a route that an older musterd does not have. */
async function askIfKnown<T>(path: string, otherwise: T): Promise<T> {
  try {
    return await ask<T>(path);
  } catch (error) {
    if (hasStatus(error, 404)) return otherwise;
    throw error;
  }
}
