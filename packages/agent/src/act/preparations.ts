import { mayBeQuadlet, parseUnitFile, quadletTypeIn, getsNoFile } from '@muster/core';
import type { AgentRegistry, Containers, QuadletSource } from '@muster/core';
import { holdBack } from '../decide/hold-back.ts';
import type { Obstacle, SortedTasks } from '../decide/hold-back.ts';
import type { UnitInput, UnitTask } from '../decide/plan.ts';
import { hashToPrepare, TaskTexts } from './task-texts.ts';

/** One attempt to make a unit ready. */
interface Preparation {
  readonly hash: string;
  readonly canceled: AbortController;
  /** `reported`: the applier knows of the failure. When it allows, the next attempt begins. */
  state: 'running' | 'ready' | 'failed' | 'reported';
  /** The generated unit file. null: there is none yet, or the one on disk is right. */
  service: string | null;
  pulling: string | null;
  /** Why this attempt has failed or, while it runs, the one before it. */
  error: Error | null;
}

/**
 * Makes the units of Quadlet files ready in the background: it generates the service and gets the
 * images. Their tasks wait for that, so that nothing is stopped for a file or an image that cannot
 * be had. Nothing is stored: after a crash the same tasks are planned and prepared again.
 */
export class Preparations {
  readonly #containers: Containers | undefined;
  readonly #onChange: () => void;
  readonly #texts = new TaskTexts();
  readonly #all = new Map<string, Preparation>();

  constructor(containers: Containers | undefined, onChange: () => void) {
    this.#containers = containers;
    this.#onChange = onChange;
  }

  /** Returns unit → the image that it waits for. */
  pulling(): ReadonlyMap<string, string> {
    return new Map(
      [...this.#all].flatMap(([unit, { pulling }]) => (pulling === null ? [] : [[unit, pulling]])),
    );
  }

  /** Begins what the tasks need, and returns those that can be carried out, with their texts. */
  async sort(
    tasks: readonly UnitTask[],
    allInputs: readonly UnitInput[],
    reader: Pick<AgentRegistry, 'unitFiles'>,
  ): Promise<SortedTasks> {
    const containers = this.#containers;
    const outage = await this.#texts.read(tasks, reader);
    if (tasks.length + this.#all.size === 0) return { ready: [], waiting: [], failed: [] };
    const inputs = new Map(allInputs.map((input) => [input.unit, input]));
    this.#forgetNeedless(tasks, inputs);
    const obstacles = new Map<string, Obstacle>();
    const texts = this.#texts.known;
    const completed = tasks.map((task) => {
      const { unit, write } = task;
      const hash = hashToPrepare(task) ?? '';
      const text = texts.get(hash);
      if (text === undefined) {
        if ((write !== null || task.job === 'restart') && outage !== null)
          obstacles.set(unit, { error: outage, isNew: true });
        return task;
      }
      if (containers === undefined || !isQuadlet(unit, text)) return { ...task, text };
      const preparation = this.#attemptFor(task, { unit, hash, text }, containers);
      const { state, service, error } = preparation;
      const assignment = inputs.get(unit)?.assignment ?? null;
      if (state === 'ready' && assignment !== null && getsNoFile(assignment))
        return { ...task, write: null, reload: false };
      if (state === 'ready') return service === null ? task : { ...task, text: service };
      obstacles.set(unit, { error, isNew: state === 'failed' });
      if (state === 'failed') preparation.state = 'reported';
      return task;
    });
    // A unit has no task during the delay after a failure, but other units may need it.
    for (const [unit, { state, error }] of this.#all) {
      if (state === 'reported' && !obstacles.has(unit))
        obstacles.set(unit, { error, isNew: false });
    }
    return holdBack(completed, obstacles, inputs, texts);
  }

  /** A pull goes on while its unit has no task for a time, as when the lease is lost. */
  #forgetNeedless(tasks: readonly UnitTask[], inputs: ReadonlyMap<string, UnitInput>): void {
    const byUnit = new Map(tasks.map((task) => [task.unit, task]));
    for (const [unit, { hash, state, canceled, pulling }] of this.#all) {
      const assignment = inputs.get(unit)?.assignment;
      const task = byUnit.get(unit);
      const isNeeded =
        task === undefined
          ? state !== 'ready' && assignment?.hash === hash && assignment.role !== 'released'
          : hashToPrepare(task) === hash;
      if (isNeeded) continue;
      canceled.abort();
      this.#all.delete(unit);
      if (pulling !== null) this.#onChange();
    }
  }

  #attemptFor({ write }: UnitTask, source: QuadletSource, containers: Containers): Preparation {
    const known = this.#all.get(source.unit);
    const lacksService = known?.state === 'ready' && known.service === null && write !== null;
    if (known !== undefined && known.state !== 'reported' && !lacksService) return known;
    const attempt: Preparation = {
      hash: source.hash,
      canceled: new AbortController(),
      state: 'running',
      service: known?.service ?? null,
      pulling: null,
      error: known?.error ?? null,
    };
    const update = (changes: Partial<Preparation>): void => {
      Object.assign(attempt, changes);
      this.#onChange();
    };
    const prepare = async (): Promise<void> => {
      if (write !== null) attempt.service ??= await containers.generate(source);
      const { signal } = attempt.canceled;
      await containers.provideImages(source, (pulling) => update({ pulling }), signal);
    };
    prepare().then(
      () => update({ state: 'ready', pulling: null, error: null }),
      (cause: unknown) => {
        const error = cause instanceof Error ? cause : new Error(String(cause));
        update({ state: 'failed', pulling: null, error });
      },
    );
    this.#all.set(source.unit, attempt);
    return attempt;
  }
}

function isQuadlet(unit: string, text: string): boolean {
  return (
    unit.endsWith('.service') && mayBeQuadlet(text) && quadletTypeIn(parseUnitFile(text)) !== null
  );
}
