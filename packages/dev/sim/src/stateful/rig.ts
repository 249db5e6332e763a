import type { DataMachines } from '@muster/control/data/machines';
import { runDataOperations } from '@muster/control/data/run-operations';
import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import { MusterError } from '@muster/core/runtime/errors';
import { ContactLostError } from '@muster/data/operations/host';
import { silentLog } from '@muster/registry/fake-registry';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { FakeSystemd } from '@muster/systemd/fake/fake';
import type { Violation } from '../checks/invariants.ts';
import { MemoryCluster } from '../in-memory/cluster.ts';
import type { MemoryMachine } from '../in-memory/cluster.ts';
import { Trace } from '../trace.ts';
import { WrittenData } from './written-data.ts';

/** Changes what the scheduler sees, to show that an invariant notices a defect. */
export type ViewDefect = (view: ClusterView) => ClusterView;

/** The scheduler never sees an upgraded cluster, so it infers no pins and has no defaults for timers. */
export const beforeUpgrade: ViewDefect = (view) =>
  new Proxy(view, {
    get(target, name): unknown {
      if (name === 'snapshot') return () => ({ ...target.snapshot(), format: 1 });
      const member: unknown = Reflect.get(target, name, target);
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });

const stepMs = 250;
const explainer = createExplainer();

/** The cluster of one seed, whose programs write to the disks of their machines. */
export class StatefulRig {
  readonly cluster = new MemoryCluster(3, { leasesExpire: true });
  /** The machines on which no musterd runs. */
  readonly down = new Set<MemoryMachine>();
  readonly data: WrittenData;
  readonly trace: Trace;
  readonly counts: Record<string, number> = {};
  violation: Violation | null = null;
  readonly #active = new Map<MemoryMachine, Set<string>>();

  constructor(print: ((line: string) => void) | null, defect: ViewDefect) {
    const { clock, machines } = this.cluster;
    this.trace = new Trace(() => clock.monotonic(), print);
    const report = (unit: string, seen: string): void => {
      this.trace.say('check', `H2: ${seen}`);
      this.violation ??= { invariant: 'H2', about: [unit], seen, at: clock.monotonic() };
    };
    this.data = new WrittenData(report, (what) => this.count(what));
    for (const machine of machines) this.#equip(machine, defect);
  }

  get up(): MemoryMachine[] {
    return this.cluster.machines.filter((machine) => !this.down.has(machine));
  }

  /** Returns what the API of a machine needs for a request. */
  writer(via: MemoryMachine) {
    const { clock } = this.cluster;
    return {
      units: via.registry.units,
      inspector: { status: () => Promise.reject(new Error('systemctl is not simulated')) },
      self: { machineId: via.id },
      explainer,
      clock,
      origin: { by: 'user', at: Math.floor(clock.now()) },
      signal: new AbortController().signal,
    };
  }

  /** A unit can get a new file without a restart, so each write looks at the installed one. */
  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= stepMs) {
      await this.cluster.clock.advance(Math.min(left, stepMs));
      for (const [{ id, systemd }, units] of this.#active)
        for (const unit of units) this.data.write(id, unit, systemd.texts.get(unit) ?? '');
    }
  }

  /** Lets time pass until the API has answered. @returns false for a refusal */
  async ask(kind: string, details: string, call: Promise<unknown>): Promise<boolean> {
    this.trace.say('user', `${kind} ${details}`);
    const answer = call.then(
      () => null,
      (error: unknown) => {
        if (!(error instanceof MusterError)) throw error;
        return error.message;
      },
    );
    const isAnswered = answer.then(() => true);
    do await this.pass(20);
    while (!(await Promise.race([isAnswered, Promise.resolve(false)])));

    const refusal = await answer;
    if (refusal !== null) this.trace.say('user', `${kind} is refused: ${refusal}`);
    this.count(`${kind}: ${refusal === null ? 'accepted' : 'refused'}`);
    return refusal === null;
  }

  /** Ends the machine's musterd, and with `power cut` also its units. */
  async stop(machine: MemoryMachine, fault: 'power cut' | 'crash'): Promise<void> {
    this.trace.say('fault', `${fault} of ${machine.id}`);
    this.count(`fault ${fault}`);
    this.down.add(machine);
    if (fault === 'power cut') {
      machine.reboot();
      this.#active.get(machine)?.clear();
    }
    await machine.kill(4_000);
  }

  start(machine: MemoryMachine): void {
    this.trace.say('fault', `${machine.id} returns`);
    this.down.delete(machine);
    machine.start();
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  #equip(machine: MemoryMachine, defect: ViewDefect): void {
    const { id, address } = machine;
    const active = new Set<string>();
    this.#active.set(machine, active);
    machine.systemd = new FakeSystemd(this.cluster.clock, {
      asked: () => undefined,
      ran: (unit, text) => this.data.started(id, unit, text),
      state: (unit, state) => {
        this.trace.say(id, `${unit} is ${state}`);
        if (state === 'active') active.add(unit);
        else active.delete(unit);
      },
    });
    const leader = { log: silentLog(), machines: this.#restoreSteps() };
    machine.overrides = {
      facts: { apiUrl: `https://${address}`, metadata: { rack: id === 'm3' ? 'b' : 'a' } },
      scheduler: {
        openView: async () => defect(await machine.registry.units.cluster()),
        whileLeading: ({ view }, signal) =>
          runDataOperations({ ...this.writer(machine), ...leader }, view, signal),
      },
    };
  }

  /** Of the steps of `data restore --empty`, only `set-aside` changes the data. */
  #restoreSteps(): DataMachines {
    return {
      stopRuns: () => Promise.resolve({ stopped: [], failed: [] }),
      steps: ({ machine }, _script, _id, signal) => ({
        lock: () => Promise.resolve(() => undefined),
        copyTo: () => Promise.reject(new Error('moves with data are not simulated here')),
        run: async (step, args) => {
          await this.cluster.clock.sleep(100, signal);
          if (signal.aborted || !this.up.some(({ id }) => id === machine))
            throw new ContactLostError(`${machine} does not answer`);
          if (step === 'set-aside') for (const path of args) this.data.setAside(machine, path);
          return '';
        },
      }),
    };
  }
}
