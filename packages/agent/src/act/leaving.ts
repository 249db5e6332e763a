import type { AgentRegistry, Clock, Log } from '@muster/core';
import type { SortedTasks } from '../decide/hold-back.ts';
import { clientsGoneAt, endsUnit, planLeave } from '../decide/leave.ts';
import type { DrainingCopy, LeavePlan } from '../decide/leave.ts';
import type { UnitInput, UnitTask } from '../decide/unit-task.ts';
import type { Checkpoints } from './checkpoints.ts';
import { LeaveFiles } from './leave-files.ts';
import type { OwnAddresses } from './own-addresses.ts';

export interface LeavingOptions {
  /** Absent: no stop waits for clients. */
  readonly addresses?: OwnAddresses;
  readonly registry: Pick<AgentRegistry, 'unitFiles'>;
  readonly clock: Clock;
  readonly log: Log;
}

interface Pass {
  readonly inputs: readonly UnitInput[];
  /** The units that are active, and pass their check if they have one. */
  readonly serving: ReadonlySet<string>;
  readonly checkpoints: Checkpoints;
}

/** The machine goes down after this time if the agent completes no pass, as when systemd hangs. */
const firstPassMs = 10_000;

/**
 * Carries out `planLeave`. It only writes `leavesUntil` into checkpoints, and holds tasks back.
 * `Publisher` reports such a copy as stopping, and the leader then takes it out of its names.
 */
export class Leaving {
  readonly #options: LeavingOptions;
  readonly #onChange: () => void;
  readonly #files: LeaveFiles;
  /** As in the last pass. null: there was none. */
  #serving: ReadonlySet<string> | null = null;
  /** Boot-clock ms at which the machine may go down. null: it stays up. */
  #downAt: number | null = null;
  /** Ends the wait for the next deadline. null: no copy waits. */
  #timer: AbortController | null = null;
  /** The last pass has changed a checkpoint. */
  #hasRecorded = false;

  /** @param onChange - called when a pass is due */
  constructor(options: LeavingOptions, onChange: () => void) {
    this.#options = options;
    this.#onChange = onChange;
    this.#files = new LeaveFiles(options.log);
  }

  /** Follows the addresses until the returned function is called. */
  watch(): () => void {
    const unsubscribe = this.#options.addresses?.onChange(() => {
      if (!this.isIdle()) this.#onChange();
    });
    return () => {
      unsubscribe?.();
      this.#wakeAt([]);
    };
  }

  /** Returns whether nothing is leaving, and the last pass has published all that has returned. */
  isIdle(): boolean {
    return this.#timer === null && this.#downAt === null && !this.#hasRecorded;
  }

  /**
   * Takes all copies out of their names, until `staysUp` is called.
   * @returns whether their clients have left. The caller asks again until they have.
   */
  mayGoDown(): boolean {
    const now = this.#options.clock.monotonic();
    if (this.#downAt === null) {
      const hasClients = [...(this.#serving ?? [])].some((unit) => this.#hasClients(unit, now));
      this.#downAt = hasClients || this.#serving === null ? now + firstPassMs : now;
      this.#onChange();
    }
    return now >= this.#downAt;
  }

  staysUp(): void {
    if (this.#downAt === null) return;
    this.#downAt = null;
    this.#onChange();
  }

  /** Moves the ready tasks that have to wait for clients to the waiting ones. */
  async sort(sorted: SortedTasks, pass: Pass): Promise<SortedTasks> {
    const goesDown = this.#downAt !== null;
    this.#serving = pass.serving;
    this.#options.addresses?.follow(pass.serving);
    const { leaving, held, waitsEnd } = await this.#plan(sorted.ready, pass, goesDown);
    await this.#record(leaving, pass);
    this.#wakeAt(waitsEnd);
    if (goesDown && this.#downAt !== null) this.#downAt = Math.max(0, ...waitsEnd);
    if (held.size === 0) return sorted;
    const isHeld = ({ unit, job }: UnitTask): boolean => job !== null && held.has(unit);
    return {
      ready: sorted.ready.filter((task) => !isHeld(task)),
      waiting: [...sorted.waiting, ...sorted.ready.filter(isHeld)],
      failed: sorted.failed,
    };
  }

  /** Reads no file unless something ends while a copy has clients, and then as few as it can. */
  async #plan(
    tasks: readonly UnitTask[],
    { inputs, serving }: Pass,
    goesDown: boolean,
  ): Promise<LeavePlan> {
    const { addresses, registry, clock } = this.#options;
    const copies = new Map<string, DrainingCopy>();
    this.#files.keepOnly(inputs);
    if (addresses !== undefined && (goesDown || tasks.some(endsUnit))) {
      const used = inputs.filter(
        ({ unit, checkpoint }) =>
          checkpoint?.leavesUntil !== undefined || this.#hasClients(unit, clock.monotonic()),
      );
      await this.#files.read(used, registry);
      for (const input of used) {
        const { unit } = input;
        const drainMs = this.#files.drainMs(input);
        const isServing = serving.has(unit);
        if (drainMs !== null) copies.set(unit, { drainMs, isServing, ...addresses.standing(unit) });
      }
    }
    const bound = copies.size === 0 ? [] : inputs;
    await this.#files.read(bound, registry);
    const bonds = bound.flatMap((input) => this.#files.bonds(input));
    return planLeave(tasks, inputs, { now: clock.monotonic(), goesDown, copies, bonds });
  }

  #hasClients(unit: string, now: number): boolean {
    const standing = this.#options.addresses?.standing(unit);
    if (standing === undefined) return false;
    return clientsGoneAt({ isServing: this.#serving?.has(unit) === true, ...standing }) > now;
  }

  async #record(leaving: LeavePlan['leaving'], { inputs, checkpoints }: Pass): Promise<void> {
    this.#hasRecorded = false;
    for (const { unit } of inputs) {
      const checkpoint = checkpoints.get(unit);
      const leavesUntil = leaving.get(unit);
      if (checkpoint === null || checkpoint.leavesUntil === leavesUntil) continue;
      const { leavesUntil: _before, ...rest } = checkpoint;
      await checkpoints.keep(leavesUntil === undefined ? rest : { ...rest, leavesUntil });
      if (leavesUntil !== undefined)
        this.#options.log.info({ unit }, 'a unit waits for its clients to leave before it stops');
      this.#hasRecorded = true;
      this.#onChange();
    }
  }

  #wakeAt(times: readonly number[]): void {
    const { clock } = this.#options;
    this.#timer?.abort('replaced');
    this.#timer = times.length === 0 ? null : new AbortController();
    if (this.#timer === null) return;
    const { signal } = this.#timer;
    void clock.sleep(Math.ceil(Math.min(...times) - clock.monotonic()), signal).then(() => {
      if (!signal.aborted) this.#onChange();
    });
  }
}
