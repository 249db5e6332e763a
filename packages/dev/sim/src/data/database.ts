import type { Invariant } from '../checks/invariants.ts';
import { snapshotRows } from './machines.ts';
import type { DataMachine } from './machines.ts';

type Report = (invariant: Invariant, seen: string) => void;

/** The program of the sticky unit. It writes rows, and checks the data that it finds. */
export class Database {
  readonly #machines: readonly DataMachine[];
  readonly #report: Report;
  #rowCount = 0;
  #mayFindSnapshot = false;

  constructor(machines: readonly DataMachine[], report: Report) {
    this.#machines = machines;
    this.#report = report;
  }

  /** A request for a restore allows one start on the snapshot's rows. */
  expectRestore(): void {
    this.#mayFindSnapshot = true;
  }

  start(on: DataMachine): void {
    const { disk, machine } = on;
    const other = this.#machines.find((each) => each !== on && each.isUnitRunning);
    if (other !== undefined) this.#report('N2', `it runs on ${machine.id} and ${other.machine.id}`);
    on.isUnitRunning = true;
    if (this.#rowCount === 0) {
      disk.live = { rows: snapshotRows, isComplete: true };
      this.#rowCount = snapshotRows.length;
    } else if (!disk.live?.isComplete) {
      this.#report('N1', `the data on ${machine.id} are ${disk.live ? 'partial' : 'missing'}`);
    } else if (disk.live.rows === snapshotRows && this.#mayFindSnapshot) {
      this.#mayFindSnapshot = false;
    } else if (disk.live.rows.at(-1) !== this.#rowCount - 1) {
      this.#report('N1', `the data on ${machine.id} lack the newest row`);
    }
    this.write();
  }

  /** Appends a row wherever the unit runs. */
  write(): void {
    for (const { disk, isUnitRunning } of this.#machines) {
      if (!isUnitRunning || disk.live === null) continue;
      disk.live = { ...disk.live, rows: [...disk.live.rows, this.#rowCount] };
      this.#rowCount += 1;
    }
  }

  /** Checks that each row is still in a directory that no later step may delete. */
  checkRows(): void {
    const directories = this.#machines.flatMap(({ disk }) => [disk.live, ...disk.setAside]);
    const kept = new Set(directories.flatMap((data) => (data?.isComplete ? data.rows : [])));
    if (kept.size < this.#rowCount)
      this.#report('N3', `${this.#rowCount - kept.size} rows are gone`);
  }
}
