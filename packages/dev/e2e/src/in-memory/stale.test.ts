import type { DesiredState } from '@muster/core/model/unit';
import { hashUnitFile, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import { eventKey } from '@muster/registry/store/store';
import { SimEtcd } from '@muster/sim/cluster/etcd';
import { SimMachine } from '@muster/sim/cluster/machine';
import { Network } from '@muster/sim/cluster/network';
import { Random } from '@muster/sim/random';

/** Machines of the simulation, without random faults. The test decides what happens. */
class Stage {
  readonly clock = new VirtualClock();
  readonly network = new Network(this.clock, new Random(1));
  /** All written assignments, as `machine unit role desired-state`. */
  readonly written: string[] = [];
  /** All jobs that systemd was asked for, as `machine job unit`. */
  readonly jobs: string[] = [];
  /** Called when an assignment has been written, before a watch reports it. */
  onWritten: (unit: string) => void = () => undefined;
  readonly #store = new MemoryStore({
    clock: this.clock,
    onCommit: (events) => {
      for (const event of events) {
        const [, , kind, machine, unit] = eventKey(event).split('/');
        if (kind !== 'assignment' || event.type !== 'put') continue;
        const { role, desiredState } = JSON.parse(event.stored.value);
        this.written.push(`${machine} ${unit} ${role} ${desiredState}`);
        this.onWritten(unit ?? '');
      }
    },
  });
  readonly #etcd = new SimEtcd({
    servers: [],
    clock: this.clock,
    store: this.#store,
    random: new Random(1),
    say: () => undefined,
    count: () => undefined,
    onOutage: () => () => undefined,
  });
  readonly machines = ['m1', 'm2'].map((id) => {
    return new SimMachine({
      id,
      metadata: {},
      clock: this.clock,
      store: this.#store,
      network: this.network,
      etcd: this.#etcd,
      random: new Random(1),
      say: () => undefined,
      prober: { probe: () => Promise.resolve({ type: 'passed' }) },
      observer: {
        state: () => undefined,
        ran: () => undefined,
        jobRequested: (_, unit, job) => this.jobs.push(`${id} ${job} ${unit}`),
        checkpointSaved: () => undefined,
        writeRefused: () => undefined,
        planDiffered: (machine) => this.jobs.push(`${machine.id} misplanned`),
        rebootRequested: null,
      },
    });
  });

  machine(number: number): SimMachine {
    const found = this.machines[number - 1];
    if (found === undefined) throw new Error(`there is no machine ${number}`);
    return found;
  }

  async begin(): Promise<void> {
    this.#endLeases();
    for (const machine of this.machines) {
      machine.start();
      await this.clock.advance(2_000);
    }
    await this.clock.advance(20_000);
  }

  isPresent(number: number): boolean {
    return this.#store.value(`/muster/machine/m${number}`) !== null;
  }

  /** Submits a unit for the second machine through the first one. */
  async write(unit: string, desiredState: DesiredState, fleet = ''): Promise<void> {
    const { units } = this.machine(1).registry ?? {};
    if (units === undefined) throw new Error('musterd does not run on m1');
    const text = `[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\n${fleet}\n`;
    const file = parseUnitFile(text);
    const reading = units.units([unit]);
    await this.clock.advance(100);
    const before = (await reading).get(unit)?.unit;
    const set = {
      hash: hashUnitFile(file),
      file: serializeUnitFile(file),
      desiredState,
      restarts: 0,
      origin: { by: 'test' },
    };
    const writing = units.write([{ name: unit, expect: before?.modRevision ?? 0, set }]);
    await this.clock.advance(500);
    await writing;
  }

  async end(): Promise<void> {
    for (const machine of this.machines) machine.powerOff();
    await this.clock.advance(20_000);
  }

  #endLeases(): void {
    this.#store.expireOverdue();
    this.clock.after(500, () => this.#endLeases());
  }
}

let stage: Stage;
beforeEach(async () => {
  stage = new Stage();
  await stage.begin();
});
afterEach(() => stage.end());

/** Places the units in turn on m1 and m2. */
async function place(desiredState: DesiredState): Promise<void> {
  for (const unit of ['first.service', 'a.service', 'c.service', 'b.service']) {
    await stage.write(unit, desiredState);
  }
  await stage.clock.advance(5_000);
  expect(stage.written).toEqual([
    `m1 first.service holder ${desiredState}`,
    `m2 a.service holder ${desiredState}`,
    `m1 c.service holder ${desiredState}`,
    `m2 b.service holder ${desiredState}`,
  ]);
}

describe('a leader whose watch hangs', () => {
  test('takes no units from a machine that is back since its last read', async () => {
    await place('launched');
    for (const machine of stage.machines) machine.process?.kill();
    stage.machine(1).start();
    await stage.clock.advance(9_500);
    stage.network.hangWatches('m1', true);
    stage.machine(2).start();
    stage.written.length = 0;
    await stage.clock.advance(60_000);
    expect(stage.machine(2).registry?.agent.session()).not.toBeNull();
    expect(stage.written).toEqual([]);
  });

  test('does not reserve a port that it has just assigned to another unit', async () => {
    await stage.write('first.service', 'launched');
    await stage.write('bound.service', 'launched', 'Ports=80\nOnPartition=stop');
    await stage.clock.advance(5_000);
    expect(stage.written.at(-1)).toBe('m2 bound.service holder launched');
    stage.machine(2).powerOff();
    while (stage.isPresent(2)) await stage.clock.advance(100);
    // The port is given to another unit shortly before bound.service could move to m1.
    await stage.clock.advance(8_000);
    stage.onWritten = (unit) => stage.network.hangWatches('m1', unit === 'new.service');
    stage.written.length = 0;
    await stage.write('new.service', 'launched', 'Ports=80');
    await stage.clock.advance(60_000);
    expect(stage.written).toEqual(['m1 new.service holder launched']);
  });

  test('still places units', async () => {
    await place('launched');
    stage.network.hangWatches('m1', true);
    await stage.write('d.service', 'launched');
    await stage.clock.advance(12_000);
    expect(stage.written.at(-1)).toBe('m1 d.service holder launched');
  });
});

test('an agent whose watch hangs still follows its assignments', async () => {
  await place('loaded');
  stage.network.hangWatches('m2', true);
  await stage.write('a.service', 'launched');
  await stage.clock.advance(12_000);
  expect(stage.jobs).toEqual(['m2 start a.service']);
});

describe('a musterd that was suspended', () => {
  /**
   * Stops the process on m2 while its assignments change: a.service is launched, b.service is
   * removed, and a.service is only loaded again.
   */
  async function missTheOrder(): Promise<void> {
    await place('loaded');
    stage.machine(2).process?.suspend();
    await stage.write('a.service', 'launched');
    await stage.write('b.service', 'inactive');
    await stage.write('a.service', 'loaded');
    await stage.clock.advance(120_000);
  }

  test('does not start a unit whose assignment has changed since', async () => {
    await missTheOrder();
    stage.machine(2).process?.resume();
    await stage.clock.advance(30_000);
    expect(stage.jobs).toEqual([]);
  });

  test('does not do so either if it still has its lease and its watch is slow', async () => {
    await place('loaded');
    stage.machine(2).process?.suspend();
    await stage.write('a.service', 'launched');
    stage.network.hangWatches('m2', true);
    await stage.write('a.service', 'loaded');
    await stage.clock.advance(4_000);
    stage.machine(2).process?.resume();
    await stage.clock.advance(4_000);
    expect(stage.jobs).toEqual([]);
  });

  test('does not do so either if it is cut off when it continues', async () => {
    await missTheOrder();
    stage.network.cut('m2', ['to-store', 'from-store']);
    stage.machine(2).process?.resume();
    await stage.clock.advance(30_000);
    expect(stage.jobs).toEqual([]);
    stage.network.mend('m2');
    await stage.write('e.service', 'launched');
    await stage.clock.advance(30_000);
    expect(stage.jobs).toEqual(['m2 start e.service']);
  });
});
