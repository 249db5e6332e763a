import type { AgentRegistry, AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import type { JobEnd, Systemd } from '@muster/core/interfaces/systemd';
import type { Assignment } from '@muster/core/model/assignment';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { fixedPortsInAutoRange } from '../decide/choose-port.ts';
import { planUnitTask } from '../decide/plan.ts';
import { readRestartOptions } from '../decide/unit-options.ts';
import type { UnitFileReader, UnitInput, UnitTask } from '../decide/unit-task.ts';
import type { Provider } from '../prepare/provider.ts';
import type { MutableAgentState } from './applier.ts';
import { indexUnitsByName } from './pass-inputs.ts';

interface FastPathOptions {
  readonly registry: Pick<AgentRegistry, 'snapshot'>;
  readonly systemd: Pick<Systemd, 'findUnits' | 'isStopping'>;
  readonly bootId: string;
}

export type FastPathContext = Pick<MutableAgentState, 'checkpoints' | 'files' | 'isLeaseValid'>;

/** With more new units than this, the fast path saves little compared to a complete pass. */
const maxUnits = 10;

/**
 * The fast path for a few new units on a machine that has nothing else to do. It reads only these
 * units, so that the time until they are reported as active does not depend on the number of
 * others. It plans like a complete pass, and leaves every special case to one.
 */
export class NewUnitFastPath {
  readonly #options: FastPathOptions;
  readonly #providers: readonly Provider[];
  /** The snapshot of the last pass, or null if that pass had tasks. */
  #idleAt: AgentSnapshot | null = null;
  /** The assignments of the units that the last pass started on the fast path. */
  #started: readonly Assignment[] = [];

  constructor(options: FastPathOptions, providers: readonly Provider[]) {
    this.#options = options;
    this.#providers = providers;
  }

  /** Call this after a complete pass in which no unit had a task or waited for something. */
  allow(snapshot: AgentSnapshot): void {
    this.#idleAt = snapshot;
  }

  /** Call this when a complete pass finds that something has changed. */
  cancel(): void {
    this.#idleAt = null;
  }

  /** Returns start tasks for all new units, or none if any of them needs a complete pass. */
  async tasks(
    snapshot: AgentSnapshot,
    reader: UnitFileReader,
    known: FastPathContext,
  ): Promise<readonly UnitTask[]> {
    const { registry, systemd, bootId } = this.#options;
    if (snapshot.isOnHold === true) return [];
    const added = this.#idleAt === null ? [] : addedAssignments(this.#idleAt, snapshot);
    if (added.length === 0 || added.length > maxUnits || !added.every(isOrdinary)) return [];
    this.#idleAt = null;
    const [inputs, isStopping, texts] = await Promise.all([
      this.read(added, known),
      systemd.isStopping(),
      // If etcd is unreachable, fall back to the complete pass, which handles outages.
      reader.unitFiles(added.map(({ hash }) => hash)).catch(() => null),
    ]);
    if (registry.snapshot() !== snapshot) return [];
    const fenced = new Set<string>();
    const facts = {
      bootId,
      isStopping,
      isLeaseValid: known.isLeaseValid(),
      fenced,
      mustStayUp: () => false,
    };
    const tasks = inputs.filter(isUnknown).flatMap((input) => {
      const task = planUnitTask(input, facts);
      const text = texts?.get(task?.write ?? '');
      if (task === null || text === undefined || unitFactsOf(task.unit, text).hasAutoPort)
        return [];
      if (fixedPortsInAutoRange(task.unit, text).length > 0) return [];
      return needsCompletePass(task.unit, text, this.#providers) ? [] : [{ text, ...task }];
    });
    if (tasks.length < added.length) return [];
    this.#started = added;
    return tasks.sort((a, b) => a.revision - b.revision);
  }

  /**
   * Returns the assignments whose fast-path starts have just succeeded. Returns none if any of the
   * ended jobs is something else.
   */
  takeFinished(snapshot: AgentSnapshot, ended: readonly JobEnd[]): readonly Assignment[] {
    const finished = this.#started.filter(
      (assignment) =>
        ended.some(({ unit, result }) => unit === assignment.unit && result === 'done') &&
        snapshot.assignments.includes(assignment),
    );
    this.#started = [];
    return finished.length === ended.length ? finished : [];
  }

  async read(assignments: readonly Assignment[], known: FastPathContext): Promise<UnitInput[]> {
    const units = assignments.map(({ unit }) => unit);
    const loaded = indexUnitsByName(await this.#options.systemd.findUnits(units));
    return assignments.map((assignment) => ({
      unit: assignment.unit,
      assignment,
      checkpoint: known.checkpoints.get(assignment.unit),
      fileHash: known.files.get(assignment.unit) ?? null,
      loaded: loaded.get(assignment.unit) ?? null,
    }));
  }
}

function isOrdinary(assignment: Assignment): boolean {
  const { role, desiredState, isLeaving, onPartition, run, backup, directories } = assignment;
  const isLaunched = role === 'holder' && desiredState === 'launched' && isLeaving !== true;
  const needsData = backup !== undefined || directories !== undefined;
  const isBound = onPartition === 'stop' || assignment.needsLease === true;
  return isLaunched && !isBound && run === undefined && !needsData;
}

function isUnknown({ checkpoint, fileHash, loaded }: UnitInput): boolean {
  return checkpoint === null && fileHash === null && loaded === null;
}

function needsCompletePass(unit: string, text: string, providers: readonly Provider[]): boolean {
  // The service of a socket may be running already, and then has to make way.
  if (unit.endsWith('.socket')) return true;
  if (providers.some((provider) => provider.mayBeNeeded(text, unit))) return true;
  // `AgentRestartPolicy` has to see such a unit in one list with those that it is bound to.
  const { restartsAlways, boundTo } = readRestartOptions(text);
  return restartsAlways && boundTo.length > 0;
}

/** Returns the assignments that only `now` has, or none if any other has changed or gone. */
export function addedAssignments(before: AgentSnapshot, now: AgentSnapshot): Assignment[] {
  const hasMore = now.assignments.length > before.assignments.length;
  if (!hasMore || before.unreadable.length + now.unreadable.length > 0) return [];
  // Both lists are sorted, and an unchanged assignment is the same object.
  let kept = 0;
  const added = now.assignments.filter((assignment) => {
    if (assignment !== before.assignments[kept]) return true;
    kept += 1;
    return false;
  });
  return kept === before.assignments.length ? added : [];
}
