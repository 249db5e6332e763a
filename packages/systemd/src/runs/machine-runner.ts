import { setMaxListeners } from 'node:events';
import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { ExecRefusedError } from '@muster/core/interfaces/exec';
import type { ExecHandle, ExecRunner, ExecRequest } from '@muster/core/interfaces/exec';
import { builderProjectOf } from '@muster/core/projects/builder-unit';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { Mutex } from '@muster/core/runtime/concurrency';
import { messageOf } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import { templateOf } from '@muster/core/unit-file/unit-name';
import type { CheckCommandOptions } from '../commands/check-commands.ts';
import type { LogindInhibitor } from '../host/host-system.ts';
import { ExecSession } from './local-run.ts';
import { planExec, validateExecRequest } from './plan-run.ts';
import type { ExecPlanDependencies } from './plan-run.ts';
import { readSavedExecState, saveExecState } from './run-notes.ts';
import type { SavedExecState } from './run-notes.ts';
import { execStopTimeoutMs } from './run-services.ts';
import { ExecSystemdClient } from './run-units.ts';

interface RunnerOptions extends Omit<ExecPlanDependencies, 'units'> {
  readonly bootId: string;
  /** Called repeatedly while musterd's shutdown waits for attached runs to end. */
  readonly whileStopping: () => void;
}

const maxRuns = 16;
/** A low limit, because each run gets its unit's memory and CPU on top of the project's quota. */
const maxRunsOfProject = 2;
const resultKeptMs = 10 * 60_000;

/** Manages this machine's `musterctl run` commands. Each gets a directory before it starts. */
export class LocalExecRunner implements ExecRunner {
  /** Is called when a run begins or ends. */
  readonly changes = new Listeners();
  readonly #parts: ExecPlanDependencies & RunnerOptions;
  readonly #directory: string;
  readonly #runs = new Map<string, ExecSession>();
  /** Admits requests one at a time, so that two with the same id cannot both start a run. */
  readonly #admissions = new Mutex();
  readonly #ends = new Listeners();
  #goesDown = (): boolean => false;
  #ending: Promise<void> | undefined;

  /** Takes over the runs of an earlier musterd. */
  constructor(options: RunnerOptions) {
    this.#parts = { ...options, units: new ExecSystemdClient(options) };
    this.#directory = join(options.directory, 'runs');
    // Each finished run listens to this signal for as long as its result is kept.
    setMaxListeners(Infinity, this.#parts.units.closed);
    for (const id of existsSync(this.#directory) ? readdirSync(this.#directory) : []) {
      const directory = join(this.#directory, id);
      try {
        const note = readSavedExecState(directory);
        if (note === null) this.#forget(id);
        else void this.#keep(id, new ExecSession(this.#parts, directory, note));
      } catch (err) {
        options.log.warn({ err }, 'cannot take over a run of an earlier musterd');
      }
    }
  }

  async open(request: ExecRequest): Promise<ExecHandle> {
    const problem = validateExecRequest(request);
    if (problem !== null) throw new ExecRefusedError('invalid-run', problem);
    if (request.bootId !== this.#parts.bootId)
      throw new ExecRefusedError('other-boot', 'the machine has rebooted since the request');
    const { run, isFirst } = await this.#admissions.run(async () => {
      const known = this.#runs.get(request.id);
      return { run: known ?? (await this.#admit(request)), isFirst: known === undefined };
    });
    if (run.note.unit !== request.unit)
      throw new ExecRefusedError('invalid-run', `the id belongs to a run of ${run.note.unit}`);
    await run.begun;
    return run.attach(isFirst);
  }

  async stop(unit: string): Promise<readonly string[]> {
    const runs = this.#going().filter(({ note }) =>
      [note.unit, note.service].some((name) => name === unit || templateOf(name) === unit),
    );
    for (const run of runs) run.stop('request');
    await Promise.all(runs.map((run) => run.result));
    return [...new Set(runs.map(({ note }) => note.service))];
  }

  /** Returns the runs for which a planned reboot has to wait. */
  blockers(): LogindInhibitor[] {
    return this.#going().map(({ note }) => ({
      who: note.service,
      why: `musterctl run ${note.unit}`,
    }));
  }

  buildingProjects(): string[] {
    return [...new Set(this.#going().flatMap(({ note }) => builderProjectOf(note.unit) ?? []))];
  }

  /** Refuses new runs whenever the function says that the machine is about to reboot. */
  refuseWhile(goesDown: () => boolean): void {
    this.#goesDown = goesDown;
  }

  /** Returns the credentials of unfinished runs, which must stay even if their units have left. */
  credentials(): string[] {
    return this.#going().flatMap(({ note }) => note.credentials);
  }

  onEnd(listener: () => void): Unsubscribe {
    return this.#ends.add(listener);
  }

  /** Refuses new runs, and stops those whose input would end with musterd. */
  hangUp(): void {
    this.#ending ??= this.#stopAttached();
  }

  /** Stops the attached runs. The others continue, and the next musterd takes them over. */
  async close(): Promise<void> {
    this.hangUp();
    await this.#ending;
    await this.#parts.units.close();
    for (const run of this.#going()) run.wake();
  }

  async #stopAttached(): Promise<void> {
    const { clock, units, whileStopping } = this.#parts;
    const runs = this.#going().filter(({ note }) => note.kind === 'attached');
    for (const run of runs) run.stop('hangup');
    const deadline = clock.monotonic() + 2 * execStopTimeoutMs;
    while (runs.some(({ note }) => note.clearedAt === undefined) && clock.monotonic() < deadline) {
      whileStopping();
      await clock.sleep(50, units.closed);
    }
  }

  async #admit(request: ExecRequest): Promise<ExecSession> {
    const { id, timeoutMs } = request;
    const directory = join(this.#directory, id);
    if (request.attachOnly === true || existsSync(directory))
      throw new ExecRefusedError('unknown-run', `the machine has no result of the run ${id}`);
    if (this.#going().length >= maxRuns) {
      const remedy = 'wait, or end some with musterctl run --stop UNIT';
      throw new ExecRefusedError('too-many-runs', `the machine has ${maxRuns} runs: ${remedy}`);
    }
    const short = id.slice(0, 8);
    const isTaken = this.#runs.keys().some((other) => other.startsWith(short));
    try {
      const plan = await planExec(this.#parts, request, isTaken ? `${id}-2` : short);
      this.#assertRoomFor(plan.note);
      if (this.#ending !== undefined || this.#goesDown())
        throw new ExecRefusedError('going-down', 'the machine or its musterd goes down: try later');
      const now = this.#parts.clock.monotonic();
      const limit = timeoutMs === undefined ? {} : { deadline: Math.ceil(now + timeoutMs) };
      const note = { ...plan.note, ...limit };
      mkdirSync(directory, { recursive: true, mode: 0o700 });
      saveExecState(directory, note);
      const { services } = plan;
      const run = new ExecSession(this.#parts, directory, note, { request, services });
      void this.#keep(id, run);
      return run;
    } catch (error) {
      if (error instanceof ExecRefusedError) throw error;
      this.#forget(id);
      throw new ExecRefusedError('cannot-start', `cannot run ${request.unit}: ${messageOf(error)}`);
    }
  }

  /** Limits a confined project's runs, jobs included, so that it leaves room for admins. */
  #assertRoomFor({ project }: SavedExecState): void {
    const runs = this.#going().filter(({ note }) => note.project === project);
    if (project === undefined || runs.length < maxRunsOfProject) return;
    throw new ExecRefusedError(
      'too-many-runs',
      `${project} has ${maxRunsOfProject} runs on this machine: wait, or end one with musterctl run --stop ${runs[0]?.note.unit}`,
    );
  }

  async #keep(id: string, run: ExecSession): Promise<void> {
    const { clock, units } = this.#parts;
    this.#runs.set(id, run);
    this.changes.call();
    await run.result;
    this.changes.call();
    this.#ends.call();
    const leftMs = (run.note.clearedAt ?? 0) + resultKeptMs - clock.monotonic();
    await clock.sleep(Math.max(0, leftMs), units.closed);
    if (!units.closed.aborted) this.#forget(id);
  }

  #forget(id: string): void {
    this.#runs.delete(id);
    try {
      rmSync(join(this.#directory, id), { recursive: true, force: true });
    } catch (err) {
      this.#parts.log.warn({ err }, 'cannot remove the note of a run');
    }
  }

  #going(): ExecSession[] {
    return [...this.#runs.values()].filter(({ note }) => note.clearedAt === undefined);
  }
}

/** Stops and forgets all runs, for a machine that leaves its cluster. musterd must not run. */
export async function removeAllExecs(options: CheckCommandOptions): Promise<void> {
  const all = join(options.directory, 'runs');
  const parts = { ...options, units: new ExecSystemdClient(options) };
  const ends = (existsSync(all) ? readdirSync(all) : []).map(async (id) => {
    const note = readSavedExecState(join(all, id));
    if (note === null) return;
    await new ExecSession(parts, join(all, id), { ...note, stopped: 'request' }).result;
  });
  try {
    await Promise.all(ends);
  } finally {
    await parts.units.close();
  }
  rmSync(all, { recursive: true, force: true });
}
