import { writeCordon, requestDrain } from '@muster/control/machines/write-maintenance';
import { renderOsUpdates } from '@muster/control/updates/render-updates';
import { writeUpdateGroup } from '@muster/control/updates/write-group';
import type { RebootTask } from '@muster/core/model/maintenance';
import { recordVersion } from '@muster/core/model/releases';
import type { MachineOsStatus } from '@muster/core/model/update';
import type { UpdateGroupPatch, OsUpdatesBody } from '@muster/protocol/bodies';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';

/** A machine without units, which is played by writing its presence. */
interface Played {
  readonly id: string;
  readonly zone: string;
  boots: number;
  /** The system that it reports after a reboot. null: it does not come back. */
  after: MachineOsStatus | null;
  /** It does not use its permission. */
  isInhibited?: true;
}

const before: MachineOsStatus = {
  version: '1',
  rebootNeed: 'yes',
  etcdMembers: [],
  failedUnits: [],
};
const well: MachineOsStatus = { ...before, version: '2', rebootNeed: 'no' };
const minuteMs = 60_000;

/** The real leader and store, on virtual time. Its own two machines need no reboot. */
class UpdatedCluster extends MemoryCluster {
  played: Played[] = [];
  /** The machines that were out of service after each write of a task. */
  readonly out: Played[][] = [];
  /** The leader is killed after each write of a task. */
  killsLeaders = false;
  #writer: string | null = null;

  async begin(count: number, settings: UpdateGroupPatch, system = before): Promise<void> {
    await this.start();
    this.played = Array.from({ length: count }, (_, i) => ({
      id: `p${i}`,
      zone: `z${i % 3}`,
      boots: 0,
      after: well,
    }));
    for (const machine of this.played) this.report(machine, system);
    this.onCommit = ([key = ''], by) => {
      if (!key.startsWith('/muster/maintenance/')) return;
      this.out.push(this.played.filter((machine) => this.#taskOf(machine) !== undefined));
      if (!this.killsLeaders || by === null) return;
      this.store.outage(true, by);
      this.#writer = by;
    };
    await writeUpdateGroup(this.writer, 'default', { settleMs: 1_000, ...settings });
  }

  get writer() {
    return {
      units: this.machine(1).registry.units,
      clock: this.clock,
      origin: { by: 'test' },
      signal: new AbortController().signal,
    };
  }

  report({ id, zone, boots }: Played, system: MachineOsStatus): void {
    const facts = {
      hostname: id,
      address: null,
      apiUrl: null,
      capacity: { cpus: 1, memoryBytes: 1 },
      version: 'test',
      recordVersion,
      awaySince: null,
      token: id,
    };
    this.store.put(
      `/muster/machine/${id}`,
      JSON.stringify({ ...facts, bootId: `${boots}`, metadata: { az: zone }, system }),
    );
  }

  async run(ms: number): Promise<void> {
    for (const end = this.clock.monotonic() + ms; this.clock.monotonic() < end;) {
      await this.clock.advance(1_000);
      for (const machine of this.played) await this.#act(machine);
      const leader = this.machines.find(({ id }) => id === this.#writer);
      if (leader === undefined) continue;
      this.#writer = null;
      await leader.kill(4_000);
      this.store.expireLease(leader.id);
      leader.start();
    }
  }

  async rows(): Promise<OsUpdatesBody['machines']> {
    const snapshot = (await this.machine(1).registry.units.cluster()).snapshot();
    const { machines } = renderOsUpdates(snapshot, createExplainer(), {
      at: this.clock.now(),
      members: null,
    });
    return machines.filter(({ machine }) => machine.startsWith('p'));
  }

  get boots(): number[] {
    return this.played.map(({ boots }) => boots);
  }

  get first(): Played {
    const [first] = this.played;
    if (first === undefined) throw new Error('the update has not begun');
    return first;
  }

  async #act(machine: Played): Promise<void> {
    const task = this.#taskOf(machine);
    if (
      task?.state !== 'rebooting' ||
      task.bootId !== `${machine.boots}` ||
      machine.isInhibited === true
    )
      return;
    this.report(machine, { ...before, goesDown: true });
    await this.store
      .connect(machine.id)
      .txn({ success: [{ type: 'delete', key: `/muster/machine/${machine.id}` }] });
    machine.boots += 1;
    if (machine.after !== null) this.report(machine, machine.after);
  }

  #taskOf({ id }: Played): RebootTask | undefined {
    const stored: { task?: RebootTask } = JSON.parse(
      this.store.value(`/muster/maintenance/${id}`) ?? '{}',
    );
    return stored.task;
  }
}

jest.setTimeout(120_000);

let cluster: UpdatedCluster;
beforeEach(() => {
  cluster = new UpdatedCluster(2);
});
afterEach(() => cluster.stop());

async function expectComplete(slots: number): Promise<void> {
  expect((await cluster.rows()).filter(({ state }) => state !== 'updated')).toEqual([]);
  expect(new Set(cluster.boots)).toEqual(new Set([1]));
  const wrong = cluster.out.filter(
    (out) => out.length > slots || out.some(({ zone }) => zone !== out[0]?.zone),
  );
  expect(wrong).toEqual([]);
}

test('200 machines boot once each, the first alone, with fewer than 20 writes for each [nightly]', async () => {
  await cluster.begin(200, { slots: 10, zone: 'az' });
  const { writes } = cluster.store;
  await cluster.run(2 * minuteMs);
  await expectComplete(10);
  const sizes = cluster.out.map(({ length }) => length);
  expect([sizes.slice(0, 5), Math.max(...sizes)]).toEqual([[1, 1, 1, 1, 0], 10]);
  const atEnd = cluster.store.writes;
  expect((atEnd - writes) / 200).toBeLessThan(20);
  await cluster.run(minuteMs);
  expect(cluster.store.writes).toBe(atEnd);
});

test('the leader is killed after each of its writes, and each machine boots once', async () => {
  cluster.killsLeaders = true;
  await cluster.begin(6, { slots: 2, zone: 'az' });
  await cluster.run(6 * minuteMs);
  await expectComplete(2);
});

test.each([
  ['not back 15min after its permission', 15, null],
  ['a reboot is still needed', 10, before],
  ['sshd.service of the host has failed', 10, { ...well, failedUnits: ['sshd.service'] }],
])(
  '"%s" is named after %d minutes, and stops the group until it is mended',
  async (problem, minutes, after) => {
    await cluster.begin(3, { slots: 2 });
    cluster.first.after = after;
    await cluster.run(minutes * minuteMs + 5_000);
    expect(await cluster.rows()).toMatchObject([
      { problem: expect.stringContaining(problem) },
      { why: 'p0 is not well' },
      { why: 'p0 is not well' },
    ]);
    expect(cluster.boots).toEqual([1, 0, 0]);
    cluster.report(cluster.first, well);
    await cluster.run(minuteMs);
    expect(cluster.boots).toEqual([1, 1, 1]);
  },
);

describe('a need that returns after each reboot', () => {
  /** Lets the first machine ask for a reboot, and come back with this kernel and the old system. */
  async function askAgain(kernel = '6.1', from = '6.1'): Promise<void> {
    cluster.first.after = { ...before, rebootNeed: 'no', kernel };
    cluster.report(cluster.first, { ...before, kernel: from });
    await cluster.run(minuteMs);
  }

  beforeEach(() => cluster.begin(2, {}, well));

  test('stops the group at the third one, whoever leads, until an operator goes on', async () => {
    cluster.killsLeaders = true;
    for (let i = 0; i < 5; i += 1) await askAgain();
    cluster.killsLeaders = false;
    cluster.report(cluster.first, { ...before, rebootNeed: 'no' });
    for (const machine of cluster.played.slice(1)) cluster.report(machine, before);
    await cluster.run(20 * minuteMs);
    expect(cluster.boots).toEqual([3, 0]);
    expect(await cluster.rows()).toMatchObject([
      {
        problem: expect.stringContaining('3 times within a day'),
        why: expect.stringContaining('musterctl uncordon p0'),
      },
      { why: 'p0 is not well' },
    ]);
    await writeCordon(cluster.writer, 'p0', null);
    await cluster.run(minuteMs);
    await askAgain();
    expect(cluster.boots).toEqual([4, 1]);
    expect(await cluster.rows()).toMatchObject([{ problem: null }, { problem: null }]);
  });

  test('is no problem if each reboot brings a new kernel', async () => {
    for (let i = 0; i < 4; i += 1) await askAgain(`6.${i + 1}`, `6.${i}`);
    expect(cluster.boots).toEqual([4, 0]);
  });

  test('is counted across a cordon and a drain', async () => {
    for (let i = 0; i < 4; i += 1) {
      await askAgain();
      if (i >= 2) continue;
      await (i === 0 ? writeCordon : requestDrain)(cluster.writer, 'p0', {});
      // A conflict with the leader's write would wait for a clock that stands still.
      await cluster.run(1_000);
      await writeCordon(cluster.writer, 'p0', null);
    }
    expect(cluster.boots).toEqual([3, 0]);
  });
});

test('updates begin by themselves when the window opens', async () => {
  const opens = new Date(cluster.clock.now() + 3 * minuteMs).toISOString().slice(11, 16);
  await cluster.begin(2, { window: `${opens}/1h` });
  await cluster.run(2 * minuteMs);
  expect(cluster.out).toEqual([]);
  await cluster.run(minuteMs + 15_000);
  await expectComplete(1);
});

test('machines that do not reboot make way after an hour, also for other zones', async () => {
  await cluster.begin(7, { slots: 2, zone: 'az' });
  for (const machine of cluster.played.slice(1))
    if (machine.zone === 'z0') machine.isInhibited = true;
  await cluster.run(59 * minuteMs);
  expect(cluster.boots).toEqual([1, 0, 0, 0, 0, 0, 0]);
  await cluster.run(3 * minuteMs);
  expect(cluster.boots).toEqual([1, 1, 1, 0, 1, 1, 0]);
});
