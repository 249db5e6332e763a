import type { InvocationNote, TakenDown } from '@muster/core/interfaces/local-state';
import type { JobEnd, LoadedUnit, Systemd } from '@muster/core/interfaces/systemd';
import { isHolder } from '@muster/core/model/assignment';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { readStopLinks, StopGraph } from '@muster/core/unit-facts/stop-graph';
import type { StopLinks } from '@muster/core/unit-facts/stop-graph';
import type { CheckpointCache } from '../act/checkpoints.ts';
import {
  findRecoveryObstacle,
  findStopOrigins,
  isUpOrStarting,
  possibleCauses,
  wouldEndJob,
} from '../decide/dependents.ts';
import type { RelatedUnits } from '../decide/dependents.ts';
import { isRunningOrChanging } from '../decide/predicates.ts';
import type { MachineFacts, UnitFileReader, UnitInput } from '../decide/unit-task.ts';

interface TrackerOptions extends ClockAndLog {
  readonly systemd: Pick<Systemd, 'runTimes'>;
}

interface PassEvents {
  readonly loaded: ReadonlyMap<string, LoadedUnit>;
  readonly ended: readonly JobEnd[];
  readonly awaited: ReadonlyMap<string, unknown>;
  readonly checkpoints: Pick<CheckpointCache, 'noteOf' | 'note'>;
}

/** A list of units, and its time in ms on the boot clock. */
interface Sighting {
  readonly at: number;
  readonly listed: ReadonlyMap<string, LoadedUnit>;
}

type Marks = Pick<InvocationNote, 'upSince' | 'takenDown'>;

/** A job whose start has ended like this has not finished its work. */
const unfinishedResults: ReadonlySet<unknown> = new Set(['dependency', 'canceled']);

/**
 * Notes which launched units went down with another one. The notes are in the checkpoints, so the
 * next musterd starts these units too. A unit that was never seen up or starting gets no note.
 */
export class DependentTracker {
  readonly #options: TrackerOptions;
  readonly #links = new Map<string, StopLinks & { readonly hash: string }>();
  readonly #lastUp = new Map<string, Sighting>();
  #graph = new StopGraph(this.#links);
  #latest: Sighting = { at: 0, listed: new Map() };

  constructor(options: TrackerOptions) {
    this.#options = options;
  }

  /** Call this with each list of all units, before the crashes of services are looked for. */
  async observe(
    all: readonly UnitInput[],
    texts: UnitFileReader,
    events: PassEvents,
  ): Promise<void> {
    const { loaded: listed, ended, checkpoints } = events;
    const inputs = new Map(all.map((input) => [input.unit, input]));
    const isComplete = await this.#readFiles(inputs, texts);
    const machine = { graph: this.#graph, inputs, listed };
    const now = { at: this.#options.clock.monotonic(), listed };
    const starts = ended.filter(({ type }) => type !== 'stop');
    const results = new Map(starts.map(({ unit, result }) => [unit, result]));
    for (const input of all) {
      const { unit, loaded } = input;
      const note = checkpoints.noteOf(unit);
      let marks: Marks = {};
      if (isKeptUp(input) && (isUpOrStarting(loaded) || loaded?.job === 'restart')) {
        this.#lastUp.set(unit, now);
        if (canBeTakenDown(unit, machine)) marks = { upSince: note.upSince ?? now.at };
      } else if (isKeptUp(input)) {
        marks = await this.#marksIfDown(input, results.get(unit), machine, events);
        // An unread file may have the reason.
        if (!isComplete && marks.takenDown === undefined) continue;
      }
      const { upSince, takenDown } = marks;
      if (upSince !== note.upSince || takenDown !== note.takenDown)
        await checkpoints.note(unit, { ...note, upSince, takenDown });
    }
    this.#latest = now;
  }

  /** Returns which units have to start again, and restricts the rule for `Restart=always`. */
  rules(
    all: readonly UnitInput[],
    checkpoints: Pick<CheckpointCache, 'noteOf'>,
    restartsAlways: MachineFacts['mustStayUp'],
  ): Pick<MachineFacts, 'mustStayUp' | 'recoveryOf' | 'wouldEndJob'> {
    let inputs: ReadonlyMap<string, UnitInput> | undefined;
    const takenDown = (unit: string): TakenDown | undefined => checkpoints.noteOf(unit).takenDown;
    const obstacleOf = (unit: string) => {
      if (takenDown(unit) === undefined) return undefined;
      inputs ??= new Map(all.map((input) => [input.unit, input]));
      const machine = { graph: this.#graph, inputs, listed: this.#latest.listed };
      return findRecoveryObstacle(unit, machine, takenDown);
    };
    return {
      mustStayUp: (unit, hash) => restartsAlways(unit, hash) && obstacleOf(unit) !== 'held',
      wouldEndJob: (unit) => wouldEndJob(unit, { graph: this.#graph, listed: this.#latest.listed }),
      recoveryOf: ({ unit, assignment }) => {
        const note = takenDown(unit);
        if (note === undefined || !this.#links.has(unit) || obstacleOf(unit) !== null) return null;
        // Starts with `Once=yes` have no backoff, so each change on the machine gives only one try.
        return assignment?.run === undefined || latestAnswer(all) > note.revision ? note : null;
      },
    };
  }

  /** @param result - how a start that the agent had requested has just ended, if one has */
  async #marksIfDown(
    { unit, loaded, checkpoint }: UnitInput,
    result: string | undefined,
    machine: RelatedUnits,
    events: PassEvents,
  ): Promise<Marks> {
    const note = events.checkpoints.noteOf(unit);
    const { upSince, takenDown } = note;
    const mark = (by: readonly string[]) => ({
      by,
      revision: latestAnswer(machine.inputs.values()),
    });
    if (result === 'dependency') return { takenDown: { ...mark([]), isRetry: true } };
    const hasFailed = result === 'done' ? loaded?.activeState === 'failed' : result !== 'canceled';
    if (result !== undefined && hasFailed) return {};
    if (machine.graph.isJob(unit) && !unfinishedResults.has(checkpoint?.jobResult)) return {};
    if (takenDown !== undefined) {
      const by = takenDown.by.filter((origin) => !isDispensable(origin, unit, machine));
      return { takenDown: by.length === takenDown.by.length ? takenDown : { ...takenDown, by } };
    }
    if ((upSince === undefined && result === undefined) || !hasRelations(unit, machine)) return {};
    const seen = upSince === undefined ? this.#latest : this.#lastUp.get(unit);
    const at = seen?.at ?? Math.max(upSince ?? 0, note.active?.since ?? 0);
    const requested = new Set([...events.awaited.keys(), ...events.ended.map((end) => end.unit)]);
    const find = (started: ReadonlySet<string>) =>
      findStopOrigins(unit, machine, { before: seen?.listed ?? null, started, requested });
    const origins = find(new Set()) ?? find(await this.#startedSince(at, unit, machine));
    if (origins === null) return isRunningOrChanging(loaded) ? { upSince } : {};
    return { takenDown: mark(origins.filter((origin) => !isDispensable(origin, unit, machine))) };
  }

  /** Finds the units whose restart or short run lay between two lists. */
  async #startedSince(at: number, unit: string, machine: RelatedUnits): Promise<Set<string>> {
    const others = [...possibleCauses(unit, machine.graph)].filter(
      (name) => name !== unit && machine.listed.has(name),
    );
    const started = [...(await this.#options.systemd.runTimes(others))].filter(
      ([, { mainStartedAt, activeAt }]) => Math.max(mainStartedAt ?? 0, activeAt ?? 0) > at,
    );
    return new Set(started.map(([name]) => name));
  }

  /** Brings the graph up to date. Returns false if files could not be read. */
  async #readFiles(
    inputs: ReadonlyMap<string, UnitInput>,
    reader: UnitFileReader,
  ): Promise<boolean> {
    const gone = [...this.#links.keys()].filter((unit) => !inputs.has(unit));
    const changed = [...inputs.values()].flatMap(({ unit, fileHash, checkpoint }) => {
      const hash = fileHash || checkpoint?.hash;
      return hash && hash !== this.#links.get(unit)?.hash ? { unit, hash } : [];
    });
    if (gone.length + changed.length === 0) return true;
    try {
      const texts = await reader.unitFiles(changed.map(({ hash }) => hash));
      for (const { unit, hash } of changed)
        this.#links.set(unit, { ...readStopLinks(unit, texts.get(hash) ?? ''), hash });
    } catch (err) {
      this.#options.log.debug({ err }, 'cannot read the dependencies of units now');
      return false;
    }
    for (const unit of gone) {
      this.#links.delete(unit);
      this.#lastUp.delete(unit);
    }
    this.#graph = new StopGraph(this.#links);
    return true;
  }
}

function latestAnswer(inputs: Iterable<UnitInput>): number {
  return Math.max(...Array.from(inputs, ({ checkpoint }) => checkpoint?.answers ?? 0));
}

function isKeptUp({ assignment, checkpoint }: UnitInput): boolean {
  if (assignment === null || checkpoint === null) return false;
  return assignment.desiredState === 'launched' && isHolder(assignment);
}

function hasRelations(unit: string, { graph }: RelatedUnits): boolean {
  return graph.related(unit, 'needs', 'follows', 'conflicts', 'socket').length > 0;
}

/** Most paths have no mount of their own, so the unit's checkpoint needs no further write. */
function canBeTakenDown(unit: string, { graph, listed }: RelatedUnits): boolean {
  const others = graph.related(unit, 'needs', 'follows', 'conflicts', 'socket');
  return !graph.isJob(unit) && others.some((name) => !name.endsWith('.mount') || listed.has(name));
}

/** Returns whether an origin is being removed from the machine, and the unit can do without it. */
function isDispensable(origin: string, unit: string, { graph, inputs }: RelatedUnits): boolean {
  if (inputs.get(origin)?.assignment !== null) return false;
  const isRequired = graph.related(unit, 'needs').includes(origin);
  // A slice needs no file, and the link of `RequiredBy=` is removed with its unit.
  return !isRequired || origin.endsWith('.slice') || graph.isRequiredByLink(origin, unit);
}
