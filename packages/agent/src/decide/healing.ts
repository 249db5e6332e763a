import type { JobEnd, LoadedUnit } from '@muster/core/interfaces/systemd';
import type { Assignment } from '@muster/core/model/assignment';
import type { Log } from '@muster/core/runtime/log';
import { expandSpecifiers } from '@muster/core/unit-file/unit-name';
import { isUnitStopping, isRunningOrChanging } from './predicates.ts';
import { noJob, request } from './run-request.ts';
import type { RunRequest } from './run-request.ts';
import { readRestartOptions } from './unit-options.ts';
import type { AgentRestartOptions } from './unit-options.ts';
import type { MachineFacts, UnitFileReader, UnitInput } from './unit-task.ts';

/** Chooses the job for a launched unit whose assignment has been carried out. */
export function requestForHealing(
  input: UnitInput,
  { hash }: Assignment,
  facts: MachineFacts,
): RunRequest {
  const { unit, loaded } = input;
  if (isRunningOrChanging(loaded) || loaded?.job != null) return noJob;
  const start = (reason: string, isHealing = true) => ({ ...request('start', reason), isHealing });
  if (facts.fenced.has(unit))
    return start('the lease is back, and the unit was stopped because it was lost');
  const recovery = facts.recoveryOf?.(input);
  if (recovery != null) {
    // An ordinary start has no backoff and does not count as flapping, but it needs the lease.
    const isHealing = recovery.isRetry === true || !facts.isLeaseValid;
    return start('it went down with another unit', isHealing);
  }
  const mustStart = loaded?.activeState !== 'failed' && facts.mustStayUp(unit, hash);
  return mustStart ? start('found inactive though Restart=always') : noJob;
}

/** Results of a start job that say nothing about the unit itself. The agent starts it again. */
const transientEnds: ReadonlySet<string> = new Set(['dependency', 'timeout', 'canceled']);

/**
 * Decides which launched units the agent starts again when it finds them down: those with
 * `Restart=always`, unless systemd leaves them down on purpose.
 *
 * systemd does not say why a unit is inactive. This class therefore remembers which jobs have
 * ended, and which other units were active at the same time. "musterctl help unit-options" lists
 * the exceptions.
 */
export class AgentRestartPolicy {
  readonly #log: Pick<Log, 'debug'>;
  /** The parsed options of the assigned unit files, by hash. */
  readonly #contents = new Map<string, AgentRestartOptions>();
  /** Units that are down although their start job has ended: a `Condition…=` was not met. */
  readonly #declined = new Set<string>();
  /** For each unit that has gone down, the units that were active just before that. */
  readonly #upBefore = new Map<string, ReadonlySet<string>>();
  /** The job results already seen. After a failed pass, the next one passes them in again. */
  readonly #observed = new WeakSet<JobEnd>();
  #listed: ReadonlyMap<string, LoadedUnit> = new Map();

  constructor(log: Pick<Log, 'debug'>) {
    this.#log = log;
  }

  /** Notes which finished starts left their unit down. `loaded` must be listed after they ended. */
  observeEnds(ended: readonly JobEnd[], loaded: ReadonlyMap<string, LoadedUnit>): void {
    for (const end of ended) {
      if (this.#observed.has(end)) continue;
      this.#observed.add(end);
      const { unit, type, result } = end;
      const isStart = type === 'start' || type === 'restart';
      if (isStart && !transientEnds.has(result)) this.#declined.add(unit);
    }
    for (const unit of this.#declined) {
      if (isRunningOrChanging(loaded.get(unit) ?? null)) this.#declined.delete(unit);
    }
  }

  /** Call this with each list of loaded units, and with the jobs that had ended before it. */
  observe(ended: readonly JobEnd[], loaded: ReadonlyMap<string, LoadedUnit>): void {
    this.observeEnds(ended, loaded);
    const before = this.#listed;
    this.#listed = loaded;
    for (const unit of this.#upBefore.keys()) if (this.#isActive(unit)) this.#upBefore.delete(unit);
    let wereUp: ReadonlySet<string> | null = null;
    for (const { name: unit, activeState } of before.values()) {
      if (activeState !== 'active' || this.#isActive(unit)) continue;
      wereUp ??= new Set([...before.keys()].filter((name) => this.#isActive(name, before)));
      this.#upBefore.set(unit, wereUp);
    }
  }

  /**
   * Reads the unit files of launched units that are down. If that fails, these units stay down for
   * now.
   */
  async read(inputs: readonly UnitInput[], texts: UnitFileReader): Promise<void> {
    const assigned = new Set<string>();
    const wanted = new Set<string>();
    for (const { assignment, checkpoint, loaded } of inputs) {
      if (assignment === null) continue;
      assigned.add(assignment.hash);
      const isDown = loaded === null || loaded.activeState === 'inactive';
      const mayHeal =
        checkpoint?.wasStarted === true && assignment.desiredState === 'launched' && isDown;
      if (mayHeal && !this.#contents.has(assignment.hash)) wanted.add(assignment.hash);
    }
    for (const hash of this.#contents.keys()) if (!assigned.has(hash)) this.#contents.delete(hash);
    const ownUnits = new Set(inputs.map(({ unit }) => unit));
    for (const unit of this.#declined) if (!ownUnits.has(unit)) this.#declined.delete(unit);
    for (const unit of this.#upBefore.keys()) if (!ownUnits.has(unit)) this.#upBefore.delete(unit);
    if (wanted.size === 0) return;
    try {
      for (const [hash, text] of await texts.unitFiles([...wanted])) {
        this.#contents.set(hash, readRestartOptions(text));
      }
    } catch (err) {
      this.#log.debug(
        { err },
        'cannot read unit files now; units that are down stay down meanwhile',
      );
    }
  }

  /**
   * Returns a predicate that says whether a unit that is down has to be started again. The
   * predicate is false for a unit whose file could not be read.
   */
  rule(inputs: readonly UnitInput[]): (unit: string, hash: string) => boolean {
    let ownUnits: ReadonlyMap<string, UnitInput> | undefined;
    return (unit, hash) => {
      const content = this.#contents.get(hash);
      if (content?.restartsAlways !== true || this.#declined.has(unit)) return false;
      const names = (of: readonly string[]): string[] =>
        of.map((name) => expandSpecifiers(name, unit));
      if (names(content.conflicts).some((name) => this.#isActive(name))) return false;
      // The unit went down with another one that was stopped on purpose. Starting it would start
      // both.
      return !names(content.boundTo).some((name) => {
        ownUnits ??= new Map(inputs.map((input) => [input.unit, input]));
        const own = ownUnits.get(name);
        if (own !== undefined) return own.assignment?.desiredState === 'loaded';
        return this.#wentDownWith(unit, name);
      });
    };
  }

  /** Returns whether the host's unit `host` was active along with `unit`, and has been stopped. */
  #wentDownWith(unit: string, host: string): boolean {
    const now = this.#listed.get(host);
    if (now !== undefined && (isUnitStopping(now) || now.activeState === 'failed'))
      return isUnitStopping(now);
    return this.#upBefore.get(unit)?.has(host) === true && !isRunningOrChanging(now ?? null);
  }

  #isActive(name: string, listed = this.#listed): boolean {
    return listed.get(name)?.activeState === 'active';
  }
}
