import { mustWithholdUnitFile } from '@muster/core/model/assignment';
import type { Revision } from '@muster/core/model/unit';
import type { PendingDownload } from '@muster/core/model/unit-state';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { holdBackBlockedTasks } from '../decide/hold-back.ts';
import type { TaskBlocker, TasksByReadiness } from '../decide/hold-back.ts';
import { isRunningOrChanging } from '../decide/predicates.ts';
import type { UnitFileReader, UnitInput, UnitTask } from '../decide/unit-task.ts';
import type { PreparationAttempt, PreparationStep, Provider, UnitToPrepare } from './provider.ts';

interface Need {
  readonly provider: Provider;
  readonly provide: PreparationStep;
}

interface Preparation extends PreparationAttempt {
  readonly needs: readonly Need[];
  /** The task's revision if a provider's result can expire, otherwise null. */
  readonly validFor: Revision | null;
  /** The task writes the unit file, so the providers prepare `text`. */
  readonly writes: boolean;
  readonly canceled: AbortController;
  /** `reported` means that the applier knows of the failure, and will retry after a backoff. */
  state: 'running' | 'ready' | 'failed' | 'reported';
  download: PendingDownload | null;
  /** Why this attempt has failed or, while it runs, the one before it. */
  error: Error | null;
}

/**
 * Runs the providers in the background to get what units need. Their tasks wait for that, so that
 * no unit is stopped for a new version that cannot start. Nothing is stored: after a crash the same
 * tasks are planned and prepared again.
 */
export class PrerequisiteFetcher {
  readonly #providers: readonly Provider[];
  readonly #onChange: () => void;
  /** The unit files of open tasks by hash, so that a waiting task does not read etcd in each pass. */
  readonly #texts = new Map<string, string>();
  readonly #all = new Map<string, Preparation>();

  constructor(providers: readonly Provider[], onChange: () => void) {
    this.#providers = providers;
    this.#onChange = onChange;
  }

  /** Returns whether there are no preparations, not even failed ones. */
  isIdle(): boolean {
    return this.#all.size === 0;
  }

  /** Returns the image or the files that each unit is downloading. */
  downloads(): ReadonlyMap<string, PendingDownload> {
    const downloads = new Map<string, PendingDownload>();
    for (const [unit, { download }] of this.#all) if (download) downloads.set(unit, download);
    return downloads;
  }

  /** Lets failed preparations that use this provider be retried. Returns whether any existed. */
  forgetFailures(provider: Provider): boolean {
    const failed = [...this.#all].filter(
      ([, { needs, state }]) =>
        (state === 'failed' || state === 'reported') &&
        needs.some((need) => need.provider === provider),
    );
    for (const [unit] of failed) this.#all.delete(unit);
    if (failed.length > 0) this.#onChange();
    return failed.length > 0;
  }

  /**
   * Starts the preparations that the tasks need, and divides the tasks into ready, waiting and
   * failed. A ready task comes with the text of its unit file, if it needs one.
   */
  async sort(
    tasks: readonly UnitTask[],
    allInputs: readonly UnitInput[],
    reader: UnitFileReader,
  ): Promise<TasksByReadiness> {
    const outage = await this.#readTexts(tasks, reader);
    if (tasks.length + this.#all.size === 0) return { ready: [], waiting: [], failed: [] };
    const inputs = new Map(allInputs.map((input) => [input.unit, input]));
    this.#forgetNeedless(tasks, inputs);
    const blockers = new Map<string, TaskBlocker>();
    const texts = this.#texts;
    const completed = tasks.map((task) => {
      const { unit, write } = task;
      const hash = hashToPrepare(task) ?? '';
      const text = texts.get(hash);
      const hasCredentials = task.checkpoint?.credentialRevision !== undefined;
      const needsText = write !== null || task.job === 'restart' || (hash !== '' && hasCredentials);
      if (text === undefined && needsText && outage !== null) {
        blockers.set(unit, { error: outage, isNew: true });
        return task;
      }
      const isRunning = isRunningOrChanging(inputs.get(unit)?.loaded ?? null);
      const assignment = inputs.get(unit)?.assignment ?? null;
      const needs = [
        ...this.#needsOfUpdate(task, text, inputs.get(unit)),
        ...this.#needsOf(task, text, { isRunning, assignment }),
      ];
      if (text === undefined && needs.length === 0) return task;
      const fileless =
        assignment !== null && mustWithholdUnitFile(assignment)
          ? { ...task, write: null, reload: false }
          : null;
      if (needs.length === 0) return fileless ?? { text: text ?? '', ...task };
      const preparation = this.#attemptFor(task, text ?? '', needs);
      const { state, error } = preparation;
      if (state === 'ready') return fileless ?? withProvided(task, preparation, isRunning);
      blockers.set(unit, { error, isNew: state === 'failed' });
      if (state === 'failed') preparation.state = 'reported';
      return task;
    });
    // A unit has no task during its backoff, but must still block the units that depend on it.
    for (const [unit, { state, error }] of this.#all) {
      if (state === 'reported' && !blockers.has(unit)) blockers.set(unit, { error, isNew: false });
    }
    return holdBackBlockedTasks(completed, blockers, inputs, texts);
  }

  /** Asks the providers what a task needs. `text` is undefined for healing, or if etcd lacks it. */
  #needsOf(task: UnitTask, text: string | undefined, how: Omit<UnitToPrepare, 'text'>): Need[] {
    const startsWritten = task.write === null && hashToStart(task) !== null;
    return this.#providers.flatMap((provider) => {
      const provide =
        text === undefined
          ? startsWritten && provider.needForWritten?.(task)
          : provider.mayBeNeeded(text, task.unit) && provider.need(task, { text, ...how });
      return provide ? { provider, provide } : [];
    });
  }

  /** After a boot the machine has no earlier file, so the same assignment is no update then. */
  #needsOfUpdate({ unit, write }: UnitTask, text?: string, input?: UnitInput): Need[] {
    const before = input?.assignment?.isUpdate === true ? input.fileHash : null;
    if (!before || write === null || text === undefined) return [];
    return this.#providers.flatMap((provider) => {
      const provide = provider.needForUpdate?.(unit, before, text);
      return provide ? { provider, provide } : [];
    });
  }

  /** Cancels obsolete preparations. A pull continues if its unit only briefly has no task. */
  #forgetNeedless(tasks: readonly UnitTask[], inputs: ReadonlyMap<string, UnitInput>): void {
    const byUnit = new Map(tasks.map((task) => [task.unit, task]));
    for (const [unit, { hash, state, canceled, download }] of this.#all) {
      const assignment = inputs.get(unit)?.assignment;
      const task = byUnit.get(unit);
      const isNeeded =
        task === undefined
          ? state !== 'ready' && assignment?.hash === hash && assignment.role !== 'released'
          : hashToStart(task) === hash;
      if (isNeeded) continue;
      canceled.abort();
      this.#all.delete(unit);
      if (download !== null) this.#onChange();
    }
  }

  #attemptFor(task: UnitTask, text: string, needs: readonly Need[]): Preparation {
    const { unit, write, revision } = task;
    const known = this.#all.get(unit);
    const validFor = needs.some(({ provider }) => provider.expires) ? revision : null;
    const isCurrent = known?.validFor === validFor;
    if (known?.state === 'running' || (known?.state === 'failed' && isCurrent)) return known;
    if (known?.state === 'ready' && isCurrent && (known.writes || write === null)) return known;
    const update = (changes: Partial<Preparation>): void => {
      Object.assign(attempt, changes);
      this.#onChange();
    };
    const canceled = new AbortController();
    const attempt: Preparation = {
      signal: canceled.signal,
      progress: (download) => update({ download }),
      storedImage: null,
      generated: known?.generated ?? null,
      providedRevision: 0,
      needs,
      validFor,
      writes: write !== null,
      canceled,
      state: 'running',
      download: null,
      error: known?.error ?? null,
      hash: hashToStart(task) ?? '',
      text,
    };
    provideAll(attempt).then(
      () => update({ state: 'ready', download: null, error: null }),
      (cause: unknown) => {
        const error = cause instanceof Error ? cause : new Error(String(cause));
        update({ state: 'failed', download: null, error });
      },
    );
    this.#all.set(unit, attempt);
    return attempt;
  }

  /** Reads the tasks' files and forgets all others. Returns the error if etcd failed, else null. */
  async #readTexts(tasks: readonly UnitTask[], reader: UnitFileReader): Promise<Error | null> {
    const wanted = new Set(tasks.flatMap((task) => hashToPrepare(task) ?? []));
    for (const hash of this.#texts.keys()) if (!wanted.has(hash)) this.#texts.delete(hash);
    const missing = [...wanted.difference(this.#texts)];
    if (missing.length === 0) return null;
    try {
      for (const [hash, text] of await reader.unitFiles(missing)) this.#texts.set(hash, text);
      return null;
    } catch (cause) {
      return new StoreUnavailableError('cannot read unit files from etcd', { cause });
    }
  }
}

async function provideAll(attempt: Preparation): Promise<void> {
  // Repeat the steps that can expire: credentials may have changed during a long image pull.
  const again = attempt.needs.slice(0, -1).filter(({ provider }) => provider.expires);
  for (const { provide } of [...attempt.needs, ...again])
    if (!attempt.signal.aborted) await provide(attempt);
}

function withProvided(
  task: UnitTask,
  { text, providedRevision }: PreparationAttempt,
  isRunning: boolean,
): UnitTask {
  const starts = task.job === 'restart' || (task.job === 'start' && !isRunning);
  if (!starts || task.checkpoint === null || providedRevision === 0) return { ...task, text };
  return { ...task, text, checkpoint: { ...task.checkpoint, providedRevision } };
}

/** Returns the hash of the file that the task writes or starts. Healing starts are exempt. */
function hashToPrepare({ write, job, checkpoint, isHealing }: UnitTask): string | null {
  const starts = (job === 'start' || job === 'restart') && !isHealing;
  return write ?? (starts ? (checkpoint?.hash ?? null) : null);
}

/** Like `hashToPrepare`, but also for healing. */
function hashToStart(task: UnitTask): string | null {
  return hashToPrepare({ ...task, isHealing: false });
}
