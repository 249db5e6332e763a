import type { DataPrice } from '@muster/core/data/way-back';
import type { Invariant } from '../checks/invariants.ts';
import { dataUnit } from './disk.ts';
import type { DataMachine, DataWorld } from './machines.ts';
import { firstRows } from './repository.ts';

type Report = (invariant: Invariant, seen: string) => void;

/** What a command of `status` may cost. */
interface AcceptedLoss {
  readonly price: DataPrice;
  /** The rows that were confirmed before the command, if a machine that ran had them all. */
  readonly safe: ReadonlySet<number>;
}

/** The program of the sticky unit. It writes rows, and checks the data that it finds. */
export class Database {
  readonly #world: DataWorld;
  readonly #report: Report;
  #rowCount = 0;
  #mayFindSnapshot = false;
  /** The row that the next start has to find last. */
  #newestRow = 0;
  /** The directory from before the current operation, and its last row when the unit left it. */
  #original: {
    readonly on: DataMachine;
    readonly identity: number | undefined;
    row: number;
  } | null = null;
  #mayFindOriginal = false;
  /** When each row was written, in ms since the epoch. */
  readonly #writtenAt = new Map<number, number>();
  /** The rows of the directory that was written last. */
  #confirmed: readonly number[] = [];
  #accepted: AcceptedLoss | null = null;

  constructor(world: DataWorld, report: Report) {
    this.#world = world;
    this.#report = report;
  }

  /** A request for a restore allows a start on the snapshot's rows, until the unit has written. */
  beginOperation(on: DataMachine, isRestore: boolean): void {
    this.#original = { on, identity: on.disk.live?.identity, row: this.#newestRow };
    this.#mayFindSnapshot = isRestore;
    this.#mayFindOriginal = false;
  }

  /** A repeated command asks for the snapshot again. */
  expectRestore(): void {
    this.#mayFindSnapshot = true;
  }

  /** Only the user's `data undo` may give up the rows that were written after a restore. */
  expectUndo(): void {
    this.#mayFindOriginal = true;
  }

  /** Allows a start on any complete data, if it loses no more than the advice has said. */
  expectLoss(price: DataPrice): void {
    const reachable = this.#world.machines.filter(({ process }) => process !== null);
    const hasCompleteCopy = reachable
      .flatMap(({ disk }) => [disk.live, ...disk.listedCopies().map(([, data]) => data)])
      .some((data) => data?.isComplete && this.#rowsMissingIn(data.rows).length === 0);
    this.#accepted = { price, safe: new Set(hasCompleteCopy ? this.#confirmed : []) };
  }

  expectNoLoss(): void {
    this.#accepted = null;
    this.#mayFindSnapshot = false;
    this.#mayFindOriginal = false;
  }

  /** Whether the unit runs with the directory that it had before the current operation. */
  get runsOnOriginal(): boolean {
    return this.#world.machines.some((each) => each.isUnitRunning && this.#hasOriginal(each));
  }

  start(on: DataMachine): void {
    const { disk, machine } = on;
    const other = this.#world.machines.find((each) => each !== on && each.isUnitRunning);
    if (other !== undefined) this.#report('N2', `it runs on ${machine.id} and ${other.machine.id}`);
    on.isUnitRunning = true;

    const lastRow = disk.live?.rows.at(-1);
    const isAllowed =
      (disk.live?.rows === firstRows && this.#mayFindSnapshot) ||
      (this.#hasOriginal(on) && this.#mayFindOriginal && lastRow === this.#original?.row);
    if (this.#rowCount === 0) {
      disk.create(firstRows);
      this.#rowCount = firstRows.length;
    } else if (!disk.live?.isComplete) {
      this.#report('N1', `the data on ${machine.id} are ${disk.live ? 'partial' : 'missing'}`);
    } else if (this.#accepted !== null) {
      this.#checkPrice(disk.live.rows, this.#accepted);
    } else if (lastRow !== this.#newestRow && !isAllowed) {
      this.#report('N1', `the data on ${machine.id} lack the newest row`);
    }

    if (this.#failsOn(on)) void this.#crashSoon(on);
    else this.#append(on);
  }

  /** Appends a row wherever the unit runs well. */
  write(): void {
    for (const each of this.#world.machines) {
      if (each.isUnitRunning && !this.#failsOn(each)) this.#append(each);
    }
  }

  /** Checks that each row is still in a directory that no later step may delete. */
  checkRows(): void {
    const directories = this.#world.machines.flatMap(({ disk }) => [
      disk.live,
      ...disk.setAside.values(),
    ]);
    const kept = new Set(directories.flatMap((data) => (data?.isComplete ? data.rows : [])));
    if (kept.size < this.#rowCount)
      this.#report('N3', `${this.#rowCount - kept.size} rows are gone`);
  }

  #checkPrice(rows: readonly number[], { price, safe }: AcceptedLoss): void {
    const lost = this.#rowsMissingIn(rows);
    const since = price.loses === 'nothing' ? Infinity : (price.since ?? Infinity);
    const unpriced = lost.filter((row) => (this.#writtenAt.get(row) ?? 0) < since);
    if (price.loses !== 'unknown' && unpriced.length > 0)
      this.#report('N7', `${unpriced.length} rows are lost beyond the price`);
    if (lost.some((row) => safe.has(row)))
      this.#report('N7', `${lost.length} rows are lost, although a complete copy was reachable`);
  }

  #rowsMissingIn(rows: readonly number[]): number[] {
    const present = new Set(rows);
    return this.#confirmed.filter((row) => !present.has(row));
  }

  async #crashSoon(on: DataMachine): Promise<void> {
    const { clock, random } = this.#world;
    await clock.sleep(random.between(10, 1_000), new AbortController().signal);
    const isActive = on.machine.systemd.peek(dataUnit)?.activeState === 'active';
    if (!isActive || !this.#failsOn(on)) return;

    if (this.#world.flaw === 'start fails after a write') this.#append(on);
    on.machine.systemd.crash(dataUnit);
  }

  #append(on: DataMachine): void {
    const { disk } = on;
    if (disk.live === null) return;
    const writtenAt = Math.floor(this.#world.clock.now());
    disk.live = { ...disk.live, rows: [...disk.live.rows, this.#rowCount], writtenAt };
    this.#confirmed = disk.live.rows;
    this.#writtenAt.set(this.#rowCount, writtenAt);
    this.#newestRow = this.#rowCount;
    this.#rowCount += 1;

    if (this.#original !== null && this.#hasOriginal(on)) this.#original.row = this.#newestRow;
    else this.#mayFindSnapshot = false;
  }

  #hasOriginal(on: DataMachine): boolean {
    return on === this.#original?.on && on.disk.live?.identity === this.#original.identity;
  }

  #failsOn(on: DataMachine): boolean {
    const { flaw } = this.#world;
    return flaw !== null && flaw !== 'load fails' && !this.#hasOriginal(on);
  }
}
