import type { StateReport } from '@muster/core/interfaces/agent-registry';
import type { Systemd, InvocationResult } from '@muster/core/interfaces/systemd';
import { sameTimer } from '@muster/core/model/timer';
import { isAutoRestartSubState } from '@muster/core/model/unit-state';
import type { PendingDownload } from '@muster/core/model/unit-state';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { isActive } from '@muster/core/status/activity';
import type { AwaitedJob } from '../act/applier.ts';
import type { HealthPassContext, UnitHealthMonitor } from '../checks/unit-health.ts';
import { deriveUnitState, isSameHealth, isSameReport, mayBeFenced } from '../decide/states.ts';
import type { AssignmentProblem, HealthStateFields } from '../decide/states.ts';
import type { UnitInput } from '../decide/unit-task.ts';
import {
  emptyRestartHistory,
  flappingRestartCount,
  recordRestartCounter,
  recordRestarts,
  shouldReadRestartCounter,
} from './flaps.ts';
import type { RestartHistory } from './flaps.ts';
import { TimerTriggerTracker } from './timer-states.ts';
import type { BackupTimerOptions } from './timer-states.ts';

/** The events since the last pass that are not in the inputs. */
export interface EventsSinceLastPass extends HealthPassContext {
  /** The units that the agent started again because it found them down. */
  readonly healed: ReadonlySet<string>;
  /** Whether the pass has new assignments. The search for restarted services is then postponed. */
  readonly isBusy: boolean;
  /** The inputs are only some of the units. The states of the others stay as they are. */
  readonly isPartial: boolean;
  readonly problems: ReadonlyMap<string, AssignmentProblem>;
  /** The image or the files that each unit is downloading. */
  readonly downloads: ReadonlyMap<string, PendingDownload>;
  readonly awaited: ReadonlyMap<string, AwaitedJob>;
  /** Units whose assignment cannot be parsed. Their published states stay as they are. */
  readonly unreadable: ReadonlySet<string>;
}

export interface ObservedUnitState {
  readonly report: StateReport;
  /** When the report last changed, in ms on the boot clock. */
  readonly unchangedSince: number;
  /** The input that the report was derived from. */
  readonly input: UnitInput;
  /** Whether no job, problem, download or restart affected the report, so that it can be reused. */
  readonly isPlain: boolean;
}

interface Options extends ClockAndLog, BackupTimerOptions {
  readonly systemd: Systemd;
  readonly bootId: string;
}

/** How often the agent checks for services that systemd has restarted, while jobs are running. */
const lookEveryMs = 500;

/** The current states of this machine's units. `Publisher` decides when to write them to etcd. */
export class UnitStateTracker {
  readonly #options: Options;
  readonly #flaps = new Map<string, RestartHistory>();
  readonly #health: UnitHealthMonitor;
  readonly #timers: TimerTriggerTracker;
  #states = new Map<string, ObservedUnitState>();
  #lookedAt = -Infinity;

  constructor(options: Options, health: UnitHealthMonitor) {
    this.#health = health;
    this.#timers = new TimerTriggerTracker(options);
    this.#options = options;
  }

  get states(): ReadonlyMap<string, ObservedUnitState> {
    return this.#states;
  }

  unitsWhere(matches: (report: StateReport) => boolean): string[] {
    const units: string[] = [];
    for (const [unit, { report }] of this.#states) if (matches(report)) units.push(unit);
    return units;
  }

  flapping(): readonly string[] {
    return this.unitsWhere((report) => report.flapping !== undefined);
  }

  countByActiveState(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const { report } of this.#states.values())
      counts.set(report.activeState, (counts.get(report.activeState) ?? 0) + 1);
    return counts;
  }

  /** Updates the states. If a call to systemd fails, all of them stay as they were. */
  async update(inputs: readonly UnitInput[], events: EventsSinceLastPass): Promise<void> {
    const now = this.#options.clock.monotonic();
    this.#forgetRepaired(inputs, events);
    await this.#health.readFiles(inputs, events);
    const runs = await this.#runs(inputs, events);
    await this.#timers.update(inputs, events.ended);
    const healths = new Map<string, HealthStateFields>();
    const problems = new Map(events.problems);
    for (const input of inputs) {
      const { unit } = input;
      if (!unit.endsWith('.service') || (input.checkpoint === null && input.loaded === null))
        continue;
      healths.set(unit, await this.#health.observe(input, runs.get(unit) ?? null, events));
      const lost = problems.has(unit) ? null : await this.#health.lostFiles(input, events);
      if (lost !== null) problems.set(unit, lost);
    }
    await this.#countRestarts(inputs, runs, events, now);
    const { unwritten } = events.checkpoints;
    const fenced = inputs.some(mayBeFenced) ? await this.#options.systemd.fenced() : new Map();
    const eventsByUnit = [
      events.awaited,
      problems,
      unwritten,
      events.downloads,
      this.#flaps,
      fenced,
    ];
    const eventful = new Set(eventsByUnit.flatMap((map) => [...map.keys()]));
    const states = events.isPartial ? this.#states : new Map<string, ObservedUnitState>();
    for (const input of inputs) {
      const { unit, checkpoint } = input;
      const before = this.#states.get(unit) ?? null;
      const isPlain = !eventful.has(unit);
      const health = healths.get(unit) ?? {};
      const timer = this.#timers.of(unit);
      const isUnchanged =
        before?.input === input &&
        !runs.has(unit) &&
        isSameHealth(before.report, health) &&
        sameTimer(before.report.timer, timer);
      if (isPlain && isUnchanged && before.isPlain) {
        states.set(unit, before);
        continue;
      }
      // The agent has not handled this unit yet, so there is nothing to report. A released
      // assignment is different: the leader waits to hear that no copy runs here.
      const isNew = checkpoint === null && before === null && !events.problems.has(unit);
      const download = events.downloads.get(unit);
      if (isNew && download === undefined && input.assignment?.role !== 'released') continue;
      const derived = deriveUnitState(input, {
        bootId: this.#options.bootId,
        now: this.#options.clock.now(),
        run: runs.get(unit) ?? null,
        problem: problems.get(unit) ?? null,
        download,
        unwritten: unwritten.get(unit) ?? null,
        awaitsJob: events.awaited.has(unit) || mayHaveEarlierJob(input),
        hasFencedMark: fenced.has(unit),
        flapping: flappingRestartCount(this.#flaps.get(unit), now),
        previous: before?.report ?? null,
      });
      const report = Object.assign(derived, health, timer && { timer });
      const isSame = before !== null && isSameReport(before.report, report);
      const unchangedSince = isSame ? before.unchangedSince : now;
      states.set(unit, { report, unchangedSince, input, isPlain });
      if (report.flapping !== undefined && before?.report.flapping === undefined)
        this.#options.log.warn({ unit, restarts: report.flapping }, 'a unit is flapping');
    }
    for (const unit of this.#states.keys()) {
      if (states.has(unit)) continue;
      this.#health.forget(unit);
      this.#timers.forget(unit);
    }
    this.#states = states;
    for (const unit of this.#flaps.keys()) if (!states.has(unit)) this.#flaps.delete(unit);
  }

  /**
   * Resets the flapping history of units that may have been repaired: a user has started, stopped or
   * restarted them, or they were restarted with a new file or credential.
   */
  #forgetRepaired(inputs: readonly UnitInput[], { awaited, ended }: EventsSinceLastPass): void {
    for (const { unit, checkpoint } of inputs) {
      const hasJob = awaited.has(unit) || ended.has(unit);
      const before = this.#states.get(unit);
      const earlier = before?.input.checkpoint;
      const hasNewValue = earlier?.credentialRevision !== checkpoint?.credentialRevision;
      const isReplaced = hasJob && (hasNewValue || before?.report.hash !== checkpoint?.hash);
      const isRequested =
        earlier?.restarts !== checkpoint?.restarts ||
        earlier?.starts !== checkpoint?.starts ||
        earlier?.desiredState !== checkpoint?.desiredState;
      if (isReplaced || isRequested) this.#flaps.delete(unit);
    }
  }

  /** Reads the runs of changed units only, because each call costs PID 1 time. */
  async #runs(
    inputs: readonly UnitInput[],
    { ended, awaited, isBusy, isPartial }: EventsSinceLastPass,
  ): Promise<ReadonlyMap<string, InvocationResult>> {
    const now = this.#options.clock.monotonic();
    const isQuiet = ended.size === 0 && awaited.size === 0;
    const looksAtAll = !isBusy && (isQuiet || now - this.#lookedAt >= lookEveryMs);
    if (looksAtAll && !isPartial) this.#lookedAt = now;
    const changed = inputs.filter((input) => {
      const { unit, loaded } = input;
      if (loaded === null) return false;
      const isWaiting = isAutoRestartSubState(loaded.subState);
      if (isWaiting && shouldReadRestartCounter(this.#flaps.get(unit), now)) return true;
      if (loaded.activeState === 'activating') return false;
      if (isActive(loaded) && this.#health.hasCheck(input)) return true;
      const before = this.#states.get(unit);
      if (before?.input.checkpoint?.jobResult !== input.checkpoint?.jobResult) return true;
      const previous = before?.report;
      const isSame =
        previous?.activeState === loaded.activeState && previous.subState === loaded.subState;
      if (!isSame || ended.has(unit)) return true;
      // A service may have ended and started again between two passes. Only its invocation id shows
      // that. Reading the id costs PID 1 nothing, but it would delay the work of a busy pass.
      return looksAtAll && loaded.activeState === 'active' && unit.endsWith('.service');
    });
    if (changed.length === 0) return new Map();
    return this.#options.systemd.runs(changed.flatMap(({ loaded }) => loaded ?? []));
  }

  async #countRestarts(
    inputs: readonly UnitInput[],
    runs: ReadonlyMap<string, InvocationResult>,
    events: EventsSinceLastPass,
    now: number,
  ): Promise<void> {
    const candidates = inputs.filter(({ unit, loaded }) => {
      if (loaded === null || !(runs.has(unit) || isAutoRestartSubState(loaded.subState)))
        return false;
      if (!unit.endsWith('.service') || events.ended.has(unit)) return false;
      if (!shouldReadRestartCounter(this.#flaps.get(unit), now)) return false;
      if (isAutoRestartSubState(loaded.subState)) return true;
      const previousId = this.#states.get(unit)?.report.invocationId ?? null;
      const presentId = runs.get(unit)?.invocationId ?? null;
      return previousId !== null && presentId !== null && previousId !== presentId;
    });
    const names = candidates.map(({ unit }) => unit);
    const counts = names.length === 0 ? new Map() : await this.#options.systemd.restarts(names);
    const historyOf = (unit: string) => this.#flaps.get(unit) ?? emptyRestartHistory;
    for (const [unit, counted] of counts) {
      this.#flaps.set(unit, recordRestartCounter(historyOf(unit), counted, now));
    }
    for (const unit of events.healed) {
      if (this.#states.get(unit)?.report.isFenced === true) continue;
      this.#flaps.set(unit, recordRestarts(historyOf(unit), 1, now));
    }
  }
}

/** Whether a job that an earlier musterd has requested may still be queued. */
function mayHaveEarlierJob({ checkpoint, loaded }: UnitInput): boolean {
  if (checkpoint?.jobResult !== null || loaded?.job == null) return false;
  // The run of a loaded oneshot is a start job too, but one that its timer has queued.
  const isLoadedOnly = checkpoint.desiredState === 'loaded' && !checkpoint.wasStarted;
  return !(isLoadedOnly && loaded.job === 'start' && loaded.activeState === 'activating');
}
