import { mayBeQuadlet, parseUnitFile, quadletTypeIn, getsNoFile } from '@muster/core';
import type { AgentRegistry, Containers, QuadletSource, Revision } from '@muster/core';
import type { CredentialKeeper } from '../credentials/credential-keeper.ts';
import { credentialNeeds } from '../credentials/credential-use.ts';
import type { CredentialNeeds } from '../credentials/credential-use.ts';
import { madeAtStart } from '../credentials/made-at-start.ts';
import { isUp } from '../decide/plan.ts';
import { holdBack } from '../decide/hold-back.ts';
import type { Obstacle, SortedTasks } from '../decide/hold-back.ts';
import type { UnitInput, UnitTask } from '../decide/plan.ts';
import { hashToPrepare, TaskTexts } from './task-texts.ts';

interface Providers {
  readonly containers?: Containers | undefined;
  readonly credentials?: Pick<CredentialKeeper, 'provide'> | undefined;
}

/** One attempt to make a unit ready. */
interface Preparation {
  readonly hash: string;
  /** The `revision` of the task for which it gets credentials. null: it gets none. */
  readonly credentialsFor: Revision | null;
  /** As in `UnitCheckpoint`. */
  providedRevision: Revision;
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
 * Makes units ready in the background: it generates the services of Quadlet files, and gets images
 * and credentials. Their tasks wait for that, so that nothing is stopped for something that cannot
 * be had. Nothing is stored: after a crash the same tasks are planned and prepared again.
 */
export class Preparations {
  readonly #providers: Providers;
  readonly #onChange: () => void;
  readonly #texts = new TaskTexts();
  readonly #all = new Map<string, Preparation>();

  constructor(providers: Providers, onChange: () => void) {
    this.#providers = providers;
    this.#onChange = onChange;
  }

  /** Returns whether no unit is being prepared, or has failed in that. */
  isIdle(): boolean {
    return this.#all.size === 0;
  }

  /** Returns unit → the image that it waits for. */
  pulling(): ReadonlyMap<string, string> {
    return new Map(
      [...this.#all].flatMap(([unit, { pulling }]) => (pulling === null ? [] : [[unit, pulling]])),
    );
  }

  /** Lets failed units with credentials be prepared anew. Returns whether there were any. */
  forgetCredentialFailures(): boolean {
    const failed = [...this.#all].filter(
      ([, { credentialsFor, state }]) =>
        credentialsFor !== null && (state === 'failed' || state === 'reported'),
    );
    for (const [unit] of failed) this.#all.delete(unit);
    if (failed.length > 0) this.#onChange();
    return failed.length > 0;
  }

  /** Begins what the tasks need, and returns those that can be carried out, with their texts. */
  async sort(
    tasks: readonly UnitTask[],
    allInputs: readonly UnitInput[],
    reader: Pick<AgentRegistry, 'unitFiles'>,
  ): Promise<SortedTasks> {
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
        const hasCredentials = hash !== '' && task.checkpoint?.credentialRevision !== undefined;
        if ((write !== null || task.job === 'restart' || hasCredentials) && outage !== null)
          obstacles.set(unit, { error: outage, isNew: true });
        return task;
      }
      const loaded = inputs.get(unit)?.loaded ?? null;
      const isRunning = isUp(loaded);
      const runsOn = isRunning && task.job !== 'restart';
      const needs = this.#credentialNeeds(task, text, { isRunning, runsOn });
      const containers = isQuadlet(unit, text) ? this.#providers.containers : undefined;
      if (containers === undefined && needs.length === 0) return { text, ...task };
      const preparation = this.#attemptFor(task, { unit, hash, text }, containers, needs);
      const { state, service, error, providedRevision } = preparation;
      const assignment = inputs.get(unit)?.assignment ?? null;
      if (state === 'ready' && assignment !== null && getsNoFile(assignment))
        return { ...task, write: null, reload: false };
      if (state === 'ready')
        return { ...(runsOn ? task : withProvided(task, providedRevision)), text: service ?? text };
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

  /** A launched unit that runs on, or is healed, has had its credentials and waits for none. */
  #credentialNeeds(
    task: UnitTask,
    text: string,
    { isRunning, runsOn }: { isRunning: boolean; runsOn: boolean },
  ): CredentialNeeds {
    const hasThem = task.isHealing || (runsOn && task.checkpoint?.desiredState === 'launched');
    if (hasThem || this.#providers.credentials === undefined) return [];
    const needs = credentialNeeds(task.unit, text);
    // A running unit is not ended in the hope that its next start creates a missing file.
    if (isRunning || needs.length === 0) return needs;
    const made = madeAtStart(task.unit, text);
    return needs.map((need) => (made.has(need.name) ? { ...need, isOptional: true } : need));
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

  #attemptFor(
    { write, revision, checkpoint }: UnitTask,
    source: QuadletSource,
    containers: Containers | undefined,
    needs: CredentialNeeds,
  ): Preparation {
    const known = this.#all.get(source.unit);
    const credentialsFor = needs.length === 0 ? null : revision;
    const lacksService = containers !== undefined && known?.service === null && write !== null;
    const isOutdated = known?.credentialsFor !== credentialsFor;
    if (known?.state === 'running') return known;
    if (known?.state === 'failed' && !isOutdated) return known;
    if (known?.state === 'ready' && !isOutdated && !lacksService) return known;
    const attempt: Preparation = {
      hash: source.hash,
      credentialsFor,
      providedRevision: 0,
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
    const { signal } = attempt.canceled;
    const provideCredentials = async (): Promise<void> => {
      const { credentials } = this.#providers;
      if (credentials === undefined || needs.length === 0 || signal.aborted) return;
      const required = checkpoint?.credentialRevision ?? 0;
      attempt.providedRevision = await credentials.provide(needs, required);
    };
    const prepare = async (): Promise<void> => {
      // A pull may need a credential, and may take so long that there are newer values after it.
      await provideCredentials();
      if (containers === undefined) return;
      if (write !== null) attempt.service ??= await containers.generate(source);
      await containers.provideImages(source, (pulling) => update({ pulling }), signal);
      await provideCredentials();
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

function withProvided(task: UnitTask, providedRevision: Revision): UnitTask {
  const starts = task.job === 'start' || task.job === 'restart';
  if (!starts || task.checkpoint === null || providedRevision === 0) return task;
  return { ...task, checkpoint: { ...task.checkpoint, providedRevision } };
}

function isQuadlet(unit: string, text: string): boolean {
  return (
    unit.endsWith('.service') && mayBeQuadlet(text) && quadletTypeIn(parseUnitFile(text)) !== null
  );
}
