import type { RebootTask } from '@muster/core/model/maintenance';
import type { MachineOsStatus } from '@muster/core/model/update';
import { SystemdRefusedError, SystemdUnavailableError } from '@muster/core/runtime/errors';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryLeaseStore, openFakeRegistry } from '@muster/registry/fake-registry';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import type { LogindInhibitor } from '@muster/systemd/host/host-system';
import type { PerBootOsState } from './os-state-reporter.ts';
import type { ShellCommandResult } from './shell-command.ts';
import { RebootController } from './reboot-controller.ts';
import { OsStateReporter } from './os-state-reporter.ts';

const ignore = (): void => undefined;
const log = { debug: ignore, info: ignore, warn: ignore, error: ignore };
const facts = {
  id: 'a',
  hostname: 'a',
  address: null,
  apiUrl: null,
  metadata: {},
  capacity: { cpus: 1, memoryBytes: 1 },
  version: '1',
};

/** A machine with the real registry, whose operating system is a fake. */
class TestMachine {
  readonly clock = new VirtualClock();
  /** Each `system` that was written. */
  readonly written: MachineOsStatus[] = [];
  readonly store = new MemoryStore({
    onCommit: (events) => {
      for (const event of events) {
        if (event.type === 'put' && event.stored.key === '/muster/machine/a')
          this.written.push(JSON.parse(event.stored.value).system);
      }
    },
  });
  version = '1';
  runs = (): LogindInhibitor[] => [];
  hasFile = false;
  staged: string | null = null;
  needed: ShellCommandResult | null = null;
  blockers: LogindInhibitor[] = [];
  isGoingDown = false;
  failure: Error | null = null;
  /** For each request to reboot, what etcd had as `goesDown`. */
  readonly reboots: unknown[] = [];
  engineCalls = 0;
  hasClients = false;
  /** The copies are kept out of their names. */
  isLeaving = false;
  stop = (): Promise<void> => Promise.resolve();
  #notes: PerBootOsState | null = null;

  get system(): MachineOsStatus | undefined {
    return this.written.at(-1);
  }

  /** Starts musterd, or restarts it. */
  async start(): Promise<void> {
    await this.stop();
    const { clock } = this;
    const registry = openFakeRegistry(this.store, { machineId: 'a', clock });
    const state = new OsStateReporter({
      kernel: '6.12.1',
      bootId: 'boot',
      file: {
        load: () => Promise.resolve(this.#notes),
        save: (notes) => Promise.resolve(void (this.#notes = notes)),
      },
      readVersion: () => Promise.resolve(this.version),
      reporter: registry.presence.system,
      log,
    });
    await state.restore();
    await registry.presence.register(
      { ...facts, bootId: 'boot' },
      { ttlSeconds: 8, leaseStore: new MemoryLeaseStore() },
    );
    const loop = new RebootController({
      state,
      clock,
      log,
      agent: registry.agent,
      clients: {
        mayGoDown: () => {
          this.isLeaving = true;
          return !this.hasClients;
        },
        staysUp: () => void (this.isLeaving = false),
      },
      runs: () => this.runs(),
      maintenance: () => registry.maintenance(),
      systemd: { files: () => Promise.resolve(new Map([['own.service', '']])) },
      localMembers: () => Promise.resolve(['e1']),
      hasFile: () => this.hasFile,
      askCommand: () => this.needed && Promise.resolve(this.needed),
      rebootCommand: () => null,
      host: {
        bootedAt: () => Promise.resolve(7),
        stagedVersion: () => {
          this.engineCalls += 1;
          return Promise.resolve(this.staged);
        },
        failedUnits: () => Promise.resolve(['own.service', 'ssh.service']),
        blockers: () => Promise.resolve(this.blockers),
        isGoingDown: () => Promise.resolve(this.isGoingDown),
        reboot: () => {
          this.reboots.push(this.system?.goesDown);
          return this.failure === null ? Promise.resolve() : Promise.reject(this.failure);
        },
        close: () => Promise.resolve(),
      },
    });
    const end = new AbortController();
    const running = loop.run(end.signal);
    this.stop = async () => {
      end.abort();
      await Promise.all([running, registry.close()]);
    };
    await this.pass(2);
  }

  pass(seconds: number): Promise<void> {
    return this.clock.advance(seconds * 1000);
  }

  async permit(change: Partial<RebootTask> = {}): Promise<void> {
    const task = {
      type: 'reboot',
      state: 'rebooting',
      origin: { by: 'root' },
      since: 1,
      units: 0,
      bootId: 'boot',
      group: 'default',
      ...change,
    };
    this.store.put('/muster/maintenance/a', JSON.stringify({ task }));
    await this.pass(2);
  }
}

const atRest = { version: '1', kernel: '6.12.1', rebootNeed: 'no', since: 7 };
const backup = { who: 'backup', why: 'it\ncopies' };
let machine: TestMachine;
beforeEach(() => {
  machine = new TestMachine();
  return machine.start();
});
afterEach(() => machine.stop());

describe('the need of a reboot', () => {
  test('at rest nothing is written, and update_engine is asked each minute', async () => {
    expect(machine.system).toEqual(atRest);
    const { writes } = machine.store;
    await machine.pass(600);
    expect([machine.store.writes, machine.engineCalls]).toEqual([writes, 11]);
  });

  test('a file counts when it was seen twice in a row', async () => {
    for (const hasFile of [true, false, true]) {
      machine.hasFile = hasFile;
      await machine.pass(10);
      expect(machine.system).toEqual(atRest);
    }
    await machine.pass(10);
    expect(machine.system).toMatchObject({
      rebootNeed: 'yes',
      source: '/run/reboot-required',
      etcdMembers: ['e1'],
    });
  });

  test.each([
    ['2.1+build', '2.1'],
    ['0.0.0.0', '0.0.0'],
  ])('%s of update_engine is %s', async (staged, nextVersion) => {
    machine.staged = staged;
    await machine.pass(70);
    expect(machine.system).toMatchObject({ rebootNeed: 'yes', nextVersion });
  });

  test.each([
    [0, 'yes'],
    [1, 'no'],
    [127, 'unknown'],
    [null, 'unknown'],
  ])('the exit status %s means %s', async (status, need) => {
    machine.needed = { status, text: 'ended: now' };
    await machine.pass(70);
    expect(machine.system?.rebootNeed).toBe(need);
    const { writes } = machine.store;
    machine.needed = { status, text: 'ended: later' };
    await machine.pass(140);
    expect(machine.store.writes).toBe(writes);
  });

  test('a restart of musterd changes neither the need nor the booted version', async () => {
    machine.hasFile = true;
    await machine.pass(20);
    const before = machine.system;
    machine.version = '2';
    await machine.start();
    expect(machine.system).toEqual(before);
  });
});

describe('the permission', () => {
  test('is used once, after etcd has goesDown, which ends with the task', async () => {
    await machine.permit();
    await machine.pass(300);
    expect(machine.reboots).toEqual([true]);
    machine.store.put('/muster/maintenance/a', '{}');
    await machine.pass(2);
    expect(machine.system).toEqual(atRest);
  });

  test('is used only when the clients have left, also by the next musterd', async () => {
    machine.hasClients = true;
    await machine.permit();
    const { writes } = machine.store;
    await machine.pass(20);
    expect([machine.system?.goesDown, machine.store.writes]).toEqual([true, writes]);
    await machine.start();
    expect(machine.reboots).toEqual([]);
    machine.hasClients = false;
    await machine.pass(2);
    expect(machine.reboots).toEqual([true]);
  });

  test.each([
    ['it ends', () => machine.store.put('/muster/maintenance/a', '{}')],
    ['a program blocks the shutdown', () => void (machine.blockers = [backup])],
  ])('gives the copies their clients back if %s while they leave', async (_, change) => {
    machine.hasClients = true;
    await machine.permit();
    expect(machine.isLeaving).toBe(true);
    change();
    await machine.pass(2);
    machine.hasClients = false;
    await machine.pass(2);
    expect([machine.reboots, machine.isLeaving]).toEqual([[], false]);
  });

  const outside = 'its own clock is outside of the window';
  test.each<[Partial<RebootTask>, string | undefined]>([
    [{ state: 'waiting' }, undefined],
    [{ state: 'draining' }, undefined],
    [{ state: 'checking' }, undefined],
    [{ bootId: 'earlier' }, undefined],
    [{ window: { start: 0, end: 1 } }, outside],
    [{ window: { start: 4e12, end: 5e12 } }, outside],
  ])('with %j the machine only reports', async (change, staysUp) => {
    await machine.permit(change);
    expect(machine.reboots).toEqual([]);
    expect(machine.system).toEqual({
      ...atRest,
      staysUp,
      etcdMembers: ['e1'],
      failedUnits: ['ssh.service'],
    });
  });

  test('waits for an inhibitor, even if forced, and for etcd', async () => {
    machine.blockers = [backup];
    await machine.permit({ isForced: true });
    expect(machine.system?.staysUp).toBe('backup blocks the shutdown (it copies)');
    machine.store.outage(true);
    machine.blockers = [];
    await machine.pass(120);
    expect(machine.reboots).toEqual([]);
    machine.store.outage(false);
    await machine.pass(10);
    expect([machine.reboots, machine.system?.staysUp]).toEqual([[true], undefined]);
  });

  test('waits for a run, even one that begins while etcd confirms it', async () => {
    machine.runs = () => {
      machine.runs = () => [backup];
      return [];
    };
    await machine.permit();
    await machine.pass(10);
    expect(machine.reboots).toEqual([]);
    expect(machine.system?.staysUp).toBe('backup blocks the shutdown (it copies)');
    machine.runs = () => [];
    await machine.pass(10);
    expect(machine.reboots).toEqual([true]);
  });

  test('is not used after a unit was assigned', async () => {
    machine.blockers = [backup];
    await machine.permit();
    const assignment = {
      hash: 'a'.repeat(40),
      desiredState: 'launched',
      restarts: 0,
      incarnation: 1,
      role: 'holder',
      reason: '',
    };
    machine.store.put('/muster/assignment/a/x.service', JSON.stringify(assignment));
    machine.blockers = [];
    await machine.pass(5);
    expect(machine.reboots).toEqual([]);
    expect(machine.system?.staysUp).toMatch(/^x.service was assigned/);
  });

  test.each([
    [new SystemdRefusedError('AccessDenied', 'a refusal'), undefined],
    [new SystemdUnavailableError('no answer'), true],
  ])('after %s goesDown is %s, and the request is repeated', async (failure, goesDown) => {
    machine.failure = failure;
    await machine.permit();
    expect([machine.system?.goesDown, machine.system?.staysUp]).toEqual([
      goesDown,
      failure.message,
    ]);
    await machine.pass(60);
    expect(machine.reboots).toEqual([true, true]);
  });

  test.each([
    [false, 2],
    [true, 1],
  ])('goesDown outlasts a restart (shutdown under way: %s)', async (isGoingDown, requests) => {
    await machine.permit();
    machine.written.length = 0;
    machine.isGoingDown = isGoingDown;
    await machine.start();
    expect(new Set(machine.written.map(({ goesDown }) => goesDown))).toEqual(new Set([true]));
    expect(machine.reboots).toHaveLength(requests);
  });
});
