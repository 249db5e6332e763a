import { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { KeyEvent } from '@muster/registry/store/store';
import { FakeSystemd } from '@muster/systemd/fake/fake';
import { Checker } from './checker.ts';
import { DownUnits } from './down-units.ts';
import type { Invariant } from './invariants.ts';
import { LastRequests } from './last-requests.ts';
import { MoveChecker } from './move-checker.ts';
import { Random } from '../random.ts';
import { SettledWrites } from './settled.ts';
import { drawRepertoire } from '../specs.ts';
import type { Repertoire } from '../specs.ts';
import { FaultHistory } from '../faults/fault-history.ts';
import { World } from '../world.ts';
import type { AssignmentChange } from '../world.ts';
import { PinChecker } from './pin-checker.ts';

const machines = ['m1', 'm2', 'm3'];

/** Draws until there are all units that the tests use, with the traits that the tests need. */
function wholeRepertoire(): Repertoire {
  // No smaller seed fits, and trying them all takes seconds.
  for (let seed = 1819; ; seed += 1) {
    const drawn = drawRepertoire(new Random(seed), machines);
    const names = [
      'bound1.service',
      'all.service',
      'pin.service',
      'new.service',
      'web@1.service',
      'data@1.service',
    ];
    const areServices = ['plain1.service', 'bound1.service'].every((name) => {
      return drawn.specs.get(name)?.[0]?.kind === 'service';
    });
    const instances = drawn.specs.get('web@1.service') ?? [];
    const arePlain = instances.every(({ maxUnavailable, isLeaseBound }) => {
      return maxUnavailable === null && !isLeaseBound;
    });
    if (areServices && arePlain && names.every((name) => drawn.specs.has(name))) return drawn;
  }
}

const usualRepertoire = wholeRepertoire();

/** A fixture for tests of the checker: a made-up cluster, which the process `m3.1` leads. */
export class CheckerFixture {
  now = 1_000_000;
  readonly repertoire: Repertoire;
  readonly world: World;
  readonly faults = new FaultHistory(() => this.now);
  readonly checker: Checker;
  readonly downUnits: DownUnits;
  readonly #moveChecker: MoveChecker;
  readonly #pinChecker: PinChecker;
  /** Lets a further checker see each transaction. */
  protected onCommit: (changes: readonly AssignmentChange[]) => void = () => undefined;
  readonly clock = new VirtualClock({ turns: 1 });
  /** Their systemds are not connected to the checker. */
  readonly machines = machines.map((id) => ({
    id,
    metadata: { region: 'eu' },
    systemd: new FakeSystemd(this.clock),
    checkpointed: [] as string[],
    checkpointedUnits(): Promise<string[]> {
      return Promise.resolve(this.checkpointed);
    },
  }));
  readonly writes: SettledWrites;
  readonly requests: LastRequests;
  #revision = 1;

  constructor(repertoire = usualRepertoire) {
    const now = (): number => this.now;
    this.repertoire = repertoire;
    this.world = new World({ now, repertoire, prefix: '/muster/' });
    const options = { now, world: this.world, faults: this.faults };
    this.checker = new Checker(options);
    this.downUnits = new DownUnits(options, this.checker);
    this.#moveChecker = new MoveChecker(options, this.checker, this.downUnits);
    this.#pinChecker = new PinChecker(options, this.checker);
    this.writes = new SettledWrites(this.world);
    this.requests = new LastRequests(now, this.world);
    this.put('leader', { machine: 'm3' }, 'm3.1');
  }

  /** Commits one transaction with these records. null removes a record. */
  commit(values: Readonly<Record<string, object | null>>, by: string | null = 'm3.1'): void {
    this.#revision += 1;
    const modRevision = this.#revision;
    const events = Object.entries(values).map(([path, value]): KeyEvent => {
      const key = `/muster/${path}`;
      if (value === null) return { type: 'delete', key, modRevision };
      const text = JSON.stringify(value);
      return {
        type: 'put',
        stored: { key, value: text, createRevision: 1, modRevision, lease: null },
      };
    });
    this.writes.committed(Object.keys(values).map((path) => `/muster/${path}`));
    const changes = this.world.commit(events, by);
    this.checker.committed(changes, by);
    this.#moveChecker.committed(changes);
    this.#pinChecker.committed(changes);
    this.onCommit(changes);
  }

  put(path: string, value: object | null, by: string | null = 'm3.1'): void {
    this.commit({ [path]: value }, by);
  }

  hash(unit: string, version = 0): string {
    const spec = this.repertoire.specs.get(unit)?.[version];
    if (spec === undefined) throw new Error(`there is no ${unit}`);
    return spec.hash;
  }

  submit(unit: string, desiredState = 'launched', version = 0): void {
    this.put(`unit/${unit}`, { hash: this.hash(unit, version), desiredState }, 'm1.1');
  }

  assignmentOf(unit: string, more: object = {}): object {
    const hash = this.hash(unit);
    const requested = { hash, desiredState: 'launched', restarts: 0, incarnation: 1 };
    return { ...requested, role: 'holder', ...more };
  }

  assign(machine: string, unit: string, more: object = {}): void {
    this.put(`assignment/${machine}/${unit}`, this.assignmentOf(unit, more));
  }

  start(machine: string, unit: string): void {
    this.checker.jobRequested(machine, unit, 'start');
    this.saveCheckpoint(machine, unit);
    this.checker.stateChanged(machine, unit, 'active');
  }

  stop(machine: string, unit: string): void {
    this.checker.jobRequested(machine, unit, 'stop');
    this.checker.stateChanged(machine, unit, 'inactive');
  }

  saveCheckpoint(machine: string, unit: string, answers = 0): void {
    this.checker.checkpointSaved(machine, {
      unit,
      answers,
      bootId: `${machine}-boot-1`,
      incarnation: 1,
      hash: '',
      desiredState: 'launched',
      restarts: 0,
      pending: null,
      wasStarted: true,
      jobResult: null,
    });
  }

  /** Lets a unit run on a machine for ten minutes. */
  running(machine: string, unit: string): void {
    this.submit(unit);
    this.assign(machine, unit);
    this.now += 1_000;
    this.start(machine, unit);
    this.now += 600_000;
  }

  /** The same as `running`, and the machine's systemd and the store agree with it. */
  async settled(number: number, unit: string): Promise<void> {
    const machine = this.machine(number);
    this.running(machine.id, unit);
    const text = this.repertoire.specs.get(unit)?.[0]?.text ?? '';
    await machine.systemd.writeFile(unit, { hash: this.hash(unit), text });
    await machine.systemd.start(unit);
    await this.clock.advance(1_000);
    const answers = this.world.assignments.get(`${machine.id}/${unit}`)?.revision;
    this.put(`state/${machine.id}/${unit}`, { activeState: 'active', answers });
    this.put(`placement/${unit}`, {});
  }

  machine(number: number): CheckerFixture['machines'][number] {
    const found = this.machines[number - 1];
    if (found === undefined) throw new Error(`there is no machine ${number}`);
    return found;
  }

  seen(): Invariant[] {
    return this.checker.violations.map(({ invariant }) => invariant);
  }
}
