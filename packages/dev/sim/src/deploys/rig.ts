import { undoFailedRevisions } from '@muster/control/projects/atomic-undo';
import { silentLog } from '@muster/registry/fake-registry';
import { FakeSystemd } from '@muster/systemd/fake/fake';
import type { Invariant } from '../checks/invariants.ts';
import type { MemoryMachine } from '../in-memory/cluster.ts';
import { StatefulRig } from '../stateful/rig.ts';
import { jobUnit, versionIn } from './folder.ts';

/** A copy is a unit that a systemd runs or has tried to run, or the file of the job. */
export interface Copy {
  readonly unit: string;
  readonly machine: string;
  readonly version: number;
  readonly isActive: boolean;
}

const stepMs = 250;
/** A fault counts for this long after its repair, which covers a failover and the return. */
const aftermathMs = 20_000;

/** The cluster of one seed, whose leader rolls failed revisions back. */
export class DeploysRig extends StatefulRig {
  /** The rig calls this after each step of time. */
  onStep: () => Promise<void> = () => Promise.resolve();
  readonly secrets = new Set<string>();
  /** The versions whose program has begun on some machine. */
  readonly begun = new Set<number>();
  /**
   * The versions of the job that were open during a power cut. The leader cannot know whether they
   * have run, even if it has only assigned them to a machine whose lease had not expired yet.
   */
  readonly interrupted = new Set<number>();
  /** The versions of the job for which a user has typed `rollout retry` since their last run. */
  readonly retried = new Set<number>();
  /** The versions of the job that are requested, and whose end may not be stored yet. */
  readonly #openJobs = new Set<number>();
  #isStoreAway = false;
  #calmAt = 0;
  #powerCutAt = -Infinity;

  constructor(print: ((line: string) => void) | null) {
    super(print, (view) => view);
    for (const machine of this.cluster.machines) this.#equipForDeploys(machine);
  }

  get now(): number {
    return this.cluster.clock.monotonic();
  }

  /** Whether all machines and etcd have been there from this time on, and for a while before. */
  isCalmSince(time: number): boolean {
    return time >= this.#calmAt;
  }

  report(invariant: Invariant, seen: string): void {
    if (this.violation !== null) return;
    this.trace.say('check', `${invariant}: ${seen}`);
    this.violation = { invariant, about: [], seen, at: this.now };
  }

  /** Reads the systemds, and nothing from etcd. */
  copies(): Copy[] {
    return this.cluster.machines.flatMap(({ id, systemd }) =>
      [...systemd.texts].flatMap(([unit, text]) => {
        const { activeState = 'inactive', startedWith = text } = systemd.peek(unit) ?? {};
        if (activeState === 'inactive' && unit !== jobUnit) return [];
        const isActive = activeState === 'active';
        return { unit, machine: id, version: versionIn(startedWith), isActive };
      }),
    );
  }

  override async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= stepMs) {
      await super.pass(Math.min(left, stepMs));
      if (this.down.size > 0 || this.#isStoreAway) this.#calmAt = this.now + aftermathMs;
      await this.onStep();
    }
  }

  override async stop(machine: MemoryMachine, fault: 'power cut' | 'crash'): Promise<void> {
    if (fault === 'power cut') {
      this.#powerCutAt = this.now;
      for (const job of this.#openJobs) this.interrupted.add(job);
    }
    await super.stop(machine, fault);
    this.#calmAt = this.now + aftermathMs;
  }

  takeStoreAway(isAway: boolean): void {
    if (isAway === this.#isStoreAway) return;
    this.trace.say('fault', isAway ? 'etcd is away' : 'etcd returns');
    if (isAway) this.count('fault etcd outage');
    this.#isStoreAway = isAway;
    this.#calmAt = this.now + aftermathMs;
    this.cluster.takeStoreAway(isAway);
  }

  /** Notes that a revision has this version of the job. */
  jobRequested(version: number): void {
    if (this.begun.has(version)) return;
    this.#openJobs.add(version);
    if (this.now - this.#powerCutAt < aftermathMs) this.interrupted.add(version);
  }

  /** Notes that the rollout has ended in a calm cluster, which has stored the end of each run. */
  settled(): void {
    for (const job of this.#openJobs) if (this.begun.has(job)) this.#openJobs.delete(job);
  }

  #equipForDeploys(machine: MemoryMachine): void {
    machine.systemd = new FakeSystemd(this.cluster.clock, {
      asked: () => undefined,
      ran: (unit, text) => this.#ran(machine, unit, versionIn(text)),
      state: (unit, state) => this.trace.say(machine.id, `${unit} is ${state}`),
    });
    machine.overrides = {
      scheduler: {
        whileLeading: ({ view }, signal) =>
          undoFailedRevisions({ ...this.writer(machine), log: silentLog() }, view, signal),
      },
    };
  }

  #ran(machine: MemoryMachine, unit: string, version: number): void {
    this.trace.say(machine.id, `${unit} begins with version ${version}`);
    if (unit === jobUnit) {
      this.count('runs of the job');
      this.#openJobs.add(version);
      if (!this.retried.delete(version) && this.begun.has(version))
        this.report('O1', `version ${version} of ${unit} runs again on ${machine.id}`);
    }
    this.begun.add(version);
  }
}
