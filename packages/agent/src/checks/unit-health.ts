import type { SavedHealthCheckState, InvocationNote } from '@muster/core/interfaces/local-state';
import type { Systemd, InvocationResult } from '@muster/core/interfaces/systemd';
import type { Crash } from '@muster/core/model/check-state';
import { isActive } from '@muster/core/status/activity';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import type { CheckpointCache } from '../act/checkpoints.ts';
import type { AssignmentProblem, HealthStateFields } from '../decide/states.ts';
import { readRestartOptions } from '../decide/unit-options.ts';
import type { UnitFileReader, UnitInput, UnitTask } from '../decide/unit-task.ts';
import type { BundleMountOptions } from '../prepare/placed-unit.ts';
import {
  detectCrashes,
  findNewlyEndedRun,
  hasActiveRunEnded,
  isCrashCauseUnknown,
  ranAtLeastAsLong,
} from './crashes.ts';
import type { ServiceObservation } from './crashes.ts';
import { LostMountDetector } from './lost-mounts.ts';
import { ProbeLoops } from './probe-loops.ts';
import type { ProbedServiceRun, ProbeLoopsOptions } from './probe-loops.ts';
import {
  podmanCheckState,
  markTallyOutdated,
  newPassingTally,
  newPendingTally,
  resumeProbeTally,
} from './probe-tally.ts';
import type { ProbeTally } from './probe-tally.ts';
import { ContainerInspector } from './running-containers.ts';
import type { ContainerInspectorOptions } from './running-containers.ts';
import { podmanHealthCheckKey, ServiceFileCache } from './service-files.ts';
import type { ServiceHealthCheck } from './service-files.ts';
import { UpHistory } from './up-history.ts';
import type { UpHistoryOptions } from './up-history.ts';

export interface HealthMonitorOptions
  extends ProbeLoopsOptions, BundleMountOptions, ContainerInspectorOptions, UpHistoryOptions {
  readonly systemd: Pick<Systemd, 'runTimes' | 'pastRun' | 'fenced' | 'isStopping'>;
}

/** The data that `UnitHealthMonitor` needs from a pass, besides the units' inputs. */
export interface HealthPassContext {
  /** Units with a job that has ended. */
  readonly ended: ReadonlySet<string>;
  /** Units with a job that has not ended. */
  readonly awaited: Pick<ReadonlySet<string>, 'has'>;
  readonly checkpoints: Pick<CheckpointCache, 'noteOf' | 'note' | 'unwritten'>;
  /** Null if unit files cannot be read now. */
  readonly texts: UnitFileReader | null;
}

/** After this time the leader has seen a published crash, so a quicker crash may replace it. */
const crashStaysMs = 60_000;

/**
 * Monitors this machine's services: it runs their health checks and detects crashes. Its findings
 * are stored in the `InvocationNote` of each checkpoint, where the next musterd finds them.
 */
export class UnitHealthMonitor {
  readonly #options: HealthMonitorOptions;
  readonly #files: ServiceFileCache;
  readonly #loops: ProbeLoops;
  readonly #mounted: LostMountDetector;
  readonly #containers: ContainerInspector;
  readonly #history: UpHistory;
  readonly #probed = new Map<string, ProbedServiceRun & { readonly invocationId: string }>();
  readonly #requestedAt = new Map<string, number>();
  readonly #askedAgain = new WeakSet<Crash>();
  readonly #publishedAt = new WeakMap<Crash, number>();

  /** @param onChange - called when the state of a check or the mounted files have changed */
  constructor(options: HealthMonitorOptions, onChange: () => void) {
    this.#options = options;
    this.#files = new ServiceFileCache(options.log);
    this.#loops = new ProbeLoops(options, onChange);
    this.#mounted = new LostMountDetector(options, onChange);
    this.#containers = new ContainerInspector(options, onChange);
    this.#history = new UpHistory(options);
  }

  /** Reads the unit files of the services. Call this before `observe`. */
  async readFiles(inputs: readonly UnitInput[], { texts }: HealthPassContext): Promise<void> {
    if (texts !== null) await this.#files.read(inputs, texts);
  }

  /** Returns whether an active service's file is unread, so it is unknown if it has a check. */
  isUnknown(input: UnitInput): boolean {
    return isActive(input.loaded) && this.#files.isMissing(input);
  }

  /** Returns the file that a service runs with. Null if unknown, or if the unit is no service. */
  textOf(input: UnitInput): string | null {
    return this.#files.get(input)?.text ?? null;
  }

  unitData(): ReadonlyMap<string, readonly string[]> {
    return this.#files.unitData();
  }

  hasCheck(input: UnitInput): boolean {
    return this.#files.get(input)?.checked != null;
  }

  /** A check's command keeps its unit loaded, so an earlier removal would need a daemon-reload. */
  mustWaitForCommand({ unit, remove }: UnitTask): boolean {
    return remove && this.#loops.hasRunningCommand(unit);
  }

  /** Stops probing units that are about to stop, since a probe could activate them by socket. */
  beforeTasks(tasks: readonly UnitTask[]): void {
    for (const { unit, job } of tasks) {
      if (job === 'stop' || job === 'restart') this.#loops.stop(unit);
      if (job !== null) this.#requestedAt.set(unit, this.#options.clock.monotonic());
    }
  }

  /** Call this when a unit's state has been written to etcd. */
  published({ crash }: HealthStateFields): void {
    if (crash !== undefined && !this.#publishedAt.has(crash))
      this.#publishedAt.set(crash, this.#options.clock.monotonic());
  }

  /** Call this when a unit has left the machine. */
  forget(unit: string): void {
    this.#loops.stop(unit);
    this.#probed.delete(unit);
    this.#requestedAt.delete(unit);
    this.#files.forget(unit);
    this.#containers.forget(unit);
  }

  /** Ends all probes. */
  close(): void {
    this.#loops.close();
    this.#mounted.close();
    this.#containers.close();
  }

  /** Returns the problem of a service that has lost its mounts, or null. Call `observe` first. */
  async lostFiles(input: UnitInput, events: HealthPassContext): Promise<AssignmentProblem | null> {
    return this.#mounted.problemOf(input, events.checkpoints.noteOf(input.unit).active ?? {});
  }

  /**
   * Updates the service's `InvocationNote`, and returns the state of its check and its last crash.
   * @param run - null if systemd was not asked, because the unit has not changed
   * @throws if systemd does not respond; nothing is recorded then
   */
  async observe(
    input: UnitInput,
    run: InvocationResult | null,
    events: HealthPassContext,
  ): Promise<HealthStateFields> {
    const { unit, checkpoint, loaded } = input;
    const file = this.#files.get(input);
    const before = events.checkpoints.noteOf(unit);
    const jobResult = events.ended.has(unit) ? (checkpoint?.jobResult ?? '') : '';
    const look = {
      loaded,
      run,
      failedStart: ['failed', 'timeout'].includes(jobResult) ? jobResult : null,
      requestedAt: this.#requestedAt.get(unit) ?? null,
      now: this.#options.clock.monotonic(),
    };
    let note = this.#files.isMissing(input) ? before : await this.#noteEnds(input, before, look);
    const invocationId = isActive(loaded) ? (run?.invocationId ?? null) : null;
    const isEnding = loaded?.job === 'stop' || loaded?.job === 'restart';
    const wasSeen = note.active?.invocationId === invocationId;
    // While a job is unfinished, the active run may still be the old one that the job will end.
    const isSettled = !isEnding && (!events.awaited.has(unit) || loaded?.job === null);
    if (invocationId !== null && note.active === undefined && isSettled && file !== null) {
      const mounted = await this.#mounted.identify(input, file.text);
      note = { ...note, active: { invocationId, since: look.now, ...mounted } };
    }
    if (!isActive(loaded)) note = this.#withoutCheck(unit, note);
    else if (file?.text != null) note = this.#noteCheck(unit, note, file.checked, { run, wasSeen });
    const probed = this.#probed.get(unit);
    if (probed === undefined || isEnding) this.#loops.stop(unit);
    else this.#loops.start(probed);
    if (note !== before) await events.checkpoints.note(unit, note);
    const { check: noted, crash } = note;
    const check =
      noted?.key === podmanHealthCheckKey ? podmanCheckState(noted.state) : noted?.state;
    const active = isActive(loaded) ? note.active?.invocationId : undefined;
    const container = active && file?.text && this.#containers.of(unit, active, file.text);
    const wasUp = await this.#history.observe(input, file, check);
    return {
      ...(wasUp && { wasUp }),
      ...(container && { container }),
      ...(check === undefined ? {} : { check }),
      ...(crash === undefined || !reportsCrashes(input) ? {} : { crash }),
    };
  }

  async #noteEnds(
    input: UnitInput,
    note: InvocationNote,
    look: ServiceObservation,
  ): Promise<InvocationNote> {
    const shown = findNewlyEndedRun(note, look);
    const hasGone = hasActiveRunEnded(note, look);
    if (shown === null && !hasGone && look.failedStart === null) return note;
    let { crash } = note;
    for (const later of await this.#findCrashes(input, note, look)) {
      const publishedMs = look.now - (this.#publishedAt.get(crash ?? later) ?? look.now);
      if (crash === undefined || ranAtLeastAsLong(later, crash) || publishedMs >= crashStaysMs)
        crash = later;
      // An earlier crash without a cause is looked up once more, because the journal may have
      // lagged.
      const mayAsk =
        crash === later || (crash.invocationId !== null && !this.#askedAgain.has(crash));
      if (crash !== later) this.#askedAgain.add(crash);
      if (mayAsk && isCrashCauseUnknown(crash)) crash = await this.#explained(input.unit, crash);
    }
    const ended = shown?.invocationId ?? (hasGone ? note.active?.invocationId : note.ended);
    return { ...note, active: hasGone ? undefined : note.active, ended, crash };
  }

  async #explained(unit: string, crash: Crash): Promise<Crash> {
    const run = await this.#options.systemd.pastRun(unit, crash.invocationId);
    if (run?.result == null) return crash;
    const { invocationId, result, exit } = run;
    if (exit === null && result === crash.result) return crash;
    return { ...crash, invocationId, result, ...(exit === null ? {} : { exit }) };
  }

  async #findCrashes(
    input: UnitInput,
    note: InvocationNote,
    look: ServiceObservation,
  ): Promise<Crash[]> {
    const { systemd } = this.#options;
    const { unit, checkpoint, loaded } = input;
    const text = this.textOf(input);
    if (
      !reportsCrashes(input) ||
      checkpoint?.pending !== null ||
      input.assignment?.isLeaving === true
    )
      return [];
    if (text === null || unitFactsOf(unit, text).isOneshot) return [];
    if (note.takenDown !== undefined && look.failedStart === null) return [];
    const times = loaded === null ? null : ((await systemd.runTimes([unit])).get(unit) ?? null);
    const mayEndQuietly =
      checkpoint.desiredState === 'launched' && !readRestartOptions(text).restartsAlways;
    const crashes = detectCrashes(note, look, { times, mayEndQuietly });
    if (crashes.length === 0) return [];
    const wasStopped = (await systemd.fenced()).has(unit) || (await systemd.isStopping());
    return wasStopped ? [] : crashes;
  }

  #withoutCheck(unit: string, note: InvocationNote): InvocationNote {
    this.#probed.delete(unit);
    return note.check === undefined ? note : { ...note, check: undefined };
  }

  /** Updates the check in the note. `wasSeen` says whether an earlier pass saw this run active. */
  #noteCheck(
    unit: string,
    note: InvocationNote,
    checked: ServiceHealthCheck | null,
    { run, wasSeen }: { run: InvocationResult | null; wasSeen: boolean },
  ): InvocationNote {
    if (checked === null) return this.#withoutCheck(unit, note);
    const { key } = checked;
    const invocationId = run?.invocationId ?? note.check?.invocationId ?? '';
    let probed = this.#probed.get(unit);
    if (probed?.invocationId !== invocationId || probed.checked.key !== key) {
      const noted = note.check?.invocationId === invocationId ? note.check : null;
      const count = firstCount(checked, noted, wasSeen, this.#options.clock.monotonic());
      probed = { unit, invocationId, checked, count };
      this.#probed.set(unit, probed);
    }
    probed.checked = checked;
    const { state, since, holdMs } = probed.count;
    if (note.check?.state === state && note.check.key === key) return note;
    return { ...note, check: { invocationId, key, state, since, holdMs } };
  }
}

/** Crashes of a loaded unit count only if a rolling update has restarted it. */
function reportsCrashes({ assignment, checkpoint }: UnitInput): boolean {
  if (checkpoint?.desiredState === 'launched') return true;
  return assignment?.desiredState === 'loaded' && assignment.wasUp === true;
}

/** Returns a run's first tally. `noted` is the result from an earlier check or musterd process. */
function firstCount(
  { key }: ServiceHealthCheck,
  noted: (SavedHealthCheckState & { key: string }) | null,
  wasSeen: boolean,
  now: number,
): ProbeTally {
  if (noted?.key === key) return resumeProbeTally(noted);
  if (key === podmanHealthCheckKey) return newPassingTally(now);
  if (noted !== null && noted.key !== podmanHealthCheckKey)
    return markTallyOutdated(resumeProbeTally(noted));
  return wasSeen ? markTallyOutdated(newPassingTally(now)) : newPendingTally(now);
}
