import { createHash } from 'node:crypto';
import { EventEmitter, on } from 'node:events';
import type { StateReport } from '@muster/core/interfaces/agent-registry';
import type { UnitInspector } from '@muster/core/interfaces/inspector';
import type { Assignment } from '@muster/core/model/assignment';
import type { Machine } from '@muster/core/model/machine';
import type { MaintenanceTask } from '@muster/core/model/maintenance';
import { recordVersion } from '@muster/core/model/releases';
import type { LocalTraffic, RouteTraffic } from '@muster/core/model/traffic';
import type { UsageHistorySource } from '@muster/core/model/usage-history';
import { hashUnitFile, parseUnitFile } from '@muster/core/unit-file/parser';
import { ApiFixture, here } from './fixture.ts';
import { countersOf } from '../../../core/src/testing/counters.ts';
import {
  encodeAssignment,
  encodePlacement,
  encodeUnit,
  encodeLeader,
} from '../../../registry/src/records/codec.ts';
import { createKeyBuilder } from '../../../registry/src/records/keys.ts';
import {
  encodeMaintenance,
  encodeUpdateGroup,
} from '../../../registry/src/records/maintenance-codec.ts';

const keys = createKeyBuilder('/muster');
const regions = ['ams', 'dub', 'fra'];
const services = ['api', 'cache', 'ledger', 'mailer', 'search', 'thumbs', 'web'];
const digest = (text: string): string =>
  createHash('sha256').update(text).digest('hex').slice(0, 32);

/** Machines are numbered from 0, and are called ams-01, dub-01, fra-01, ams-02 and so on. */
export const idOf = (machine: number): string =>
  machine === 0 ? here : digest(`machine ${machine}`);

/** A real API server on a store in memory. The caller plays the leader, the agents and journald. */
export class MadeUpCluster {
  readonly api: ApiFixture;
  readonly endpoint: string;
  /** The traffic that each proxy reports for a project, or for all of them. */
  traffic: (RouteTraffic & { readonly project?: string })[] = [];
  readonly #journals: Journals;
  readonly #apiUrl: string;
  readonly #assignments = new Map<string, Assignment>();

  private constructor(api: ApiFixture, journals: Journals, apiUrl: string) {
    this.api = api;
    this.endpoint = `unix:${api.socketPath}`;
    this.#journals = journals;
    this.#apiUrl = apiUrl;
  }

  /** The units are instances of seven templates, and were started during the last 50 minutes. */
  static async open(machines: number, units: number): Promise<MadeUpCluster> {
    const inspector = new Journals();
    const traffic = (): LocalTraffic => ({
      routes: async (length, project) =>
        cluster.traffic
          .filter((each) => project === undefined || each.project === project)
          .map(({ route, minutes }) => ({ route, minutes: minutes.slice(0, length) })),
      copies: async () => [],
      totals: () => new Map(),
    });
    const parts = { inspector, meter, traffic, usageHistory };
    const api = await ApiFixture.open(parts);
    const cluster: MadeUpCluster = new MadeUpCluster(api, inspector, await api.serveTcp(parts));
    // The store in memory is slow to list many keys, so the view gets them through its watch.
    const view = await api.cluster.units.cluster();
    const begin = Date.now() - 3_000_000;
    for (let machine = 0; machine < machines; machine++) cluster.setMachine(machine, { at: begin });
    api.cluster.store.put(
      keys.leader,
      encodeLeader({ machine: here, apiUrl: null, at: begin }, 'nonce'),
    );
    for (let index = 0; index < units; index++) {
      const name = `${services[index % services.length]}@${Math.floor(index / services.length) + 1}.service`;
      const machine = parseInt(digest(name).slice(0, 8), 16) % machines;
      cluster.addUnit(name, machine, { at: begin + Math.round(2_800_000 * (index / units)) });
    }
    await view.atLeast(api.cluster.store.revision, 30_000);
    return cluster;
  }

  setMachine(machine: number, more: Partial<Machine> = {}): void {
    const region = regions[machine % regions.length] ?? '';
    this.api.cluster.addMachine(idOf(machine), `192.0.2.${(machine % 250) + 1}`, {
      hostname: `${region}-${String(Math.floor(machine / regions.length) + 1).padStart(2, '0')}`,
      metadata: { region, disk: 'ssd' },
      capacity: { cpus: 16, memoryBytes: 48 * 2 ** 30 },
      apiUrl: this.#apiUrl,
      system: { rebootNeed: 'no', version: '12.8' },
      recordVersion,
      at: Date.now(),
      ...more,
    });
  }

  /**
   * Stores a unit that runs on a machine.
   * @param isPinned - no other machine can take it
   * @param fleet - further lines of `[X-Fleet]`
   */
  addUnit(
    name: string,
    on: number,
    {
      at = Date.now(),
      description = `The ${name.split(/[@.]/)[0]} service`,
      isPinned = false,
      fleet = '',
    } = {},
  ): void {
    const { store } = this.api.cluster;
    const machine = idOf(on);
    const options = `${isPinned ? `MachineID=${machine}\n` : ''}${fleet && `${fleet}\n`}`;
    const pin = options && `\n[X-Fleet]\n${options}`;
    const file = `[Unit]\nDescription=${description}\n\n[Service]\nExecStart=/usr/bin/%p\nMemoryMax=1G\n${pin}`;
    const wish = {
      hash: hashUnitFile(parseUnitFile(file)),
      desiredState: 'launched',
      restarts: 0,
    } as const;
    if (store.value(keys.file(wish.hash)) === null) store.put(keys.file(wish.hash), file);
    store.put(
      keys.unit(name),
      encodeUnit({ ...wish, file, origin: { by: 'deploy@ci', at } }, 'nonce'),
    );
    const place = { machine, role: 'holder' } as const;
    const assignment = {
      ...wish,
      ...place,
      unit: name,
      incarnation: store.revision,
      reason: 'least loaded',
      at,
    };
    store.put(keys.placement(name), encodePlacement({ unit: name, machines: [place] }, 'nonce'));
    store.put(keys.assignment(machine, name), encodeAssignment(assignment, 'nonce'));
    this.#assignments.set(name, { ...assignment, modRevision: store.revision });
    this.report(name, { since: at });
  }

  /** Applies a project with one new unit, and writes and places that as the leader does. */
  async rollOut(project: string, name: string): Promise<void> {
    const file = '[Unit]\nDescription=New\n\n[Service]\nExecStart=/usr/bin/%p\nMemoryMax=1G\n';
    const units = [{ name, file, desiredState: 'launched' }];
    await this.api.request('POST', `/v1/projects/${project}/revisions`, { body: { units } });
    this.addUnit(name, 0, { description: 'New' });
    this.setProject(name, project);
    this.#amend(keys.project(project), { written: 1 });
    this.#assignments.set(name, await this.api.cluster.assign(name, idOf(0)));
  }

  setProject(name: string, project: string): void {
    this.#amend(keys.unit(name), { project: { name: project, revision: 1 } });
  }

  /** Tells a unit to end on its machine, so that it can start on another one. */
  leave(name: string): void {
    const machine = this.#assignments.get(name)?.machine ?? '';
    this.#amend(keys.assignment(machine, name), { desiredState: 'loaded', isLeaving: true });
  }

  #amend(key: string, fields: object): void {
    const { store } = this.api.cluster;
    store.put(key, JSON.stringify({ ...JSON.parse(store.value(key) ?? ''), ...fields }));
  }

  /** Reports the state of a unit; by default that it runs. */
  report(name: string, state: Partial<StateReport> = {}): void {
    const assignment = this.#assignments.get(name);
    if (assignment === undefined) throw new Error(`the made-up cluster has no ${name}`);
    const bootId = `boot-${assignment.machine.slice(0, 4)}`;
    this.api.cluster.report(assignment, { since: Date.now(), bootId, ...state });
  }

  fail(name: string, status: number, lastLine?: string): void {
    if (lastLine !== undefined) this.log(name, lastLine);
    this.#journals.write(name, `systemd[1]: ${name}: Failed with result 'exit-code'.`);
    this.report(name, {
      activeState: 'failed',
      subState: 'failed',
      result: 'exit-code',
      exit: { code: 'exited', status },
    });
  }

  log(name: string, line: string): void {
    this.#journals.write(name, `program[42]: ${line}`);
  }

  /** How many journals are being followed. */
  get followers(): number {
    return this.#journals.written.listenerCount('line');
  }

  /** Removes a machine and its states at once, as the end of its lease does. */
  async cutPower(machine: number): Promise<void> {
    const id = idOf(machine);
    const states = [...this.#assignments.values()]
      .filter((each) => each.machine === id)
      .map(({ unit }) => keys.state(id, unit));
    const success = [keys.machine(id), ...states].map((key) => ({ type: 'delete' as const, key }));
    await this.api.cluster.store.connect('the test').txn({ success });
  }

  /** Turns updates on, and puts a machine into a step of its reboot. */
  reboot(machine: number, state: 'draining' | 'rebooting' | 'checking', problem?: string): void {
    const { store } = this.api.cluster;
    const id = idOf(machine);
    const origin = { by: 'root@ams-01', at: Date.now() };
    const task: MaintenanceTask = {
      type: 'reboot',
      state,
      origin,
      since: Date.now() - 40_000,
      units: 40,
      group: 'default',
      bootId: `boot-${id.slice(0, 4)}`,
      nextVersion: '12.9',
      ...(problem && { problem }),
    };
    store.put(
      keys.updates('default'),
      encodeUpdateGroup({ slots: 2, settleMs: 60_000, origin }, 'nonce'),
    );
    store.put(keys.maintenance(id), encodeMaintenance({ task }, 'nonce'));
  }

  /** Lets units fail, and begins an update if there are machines enough. */
  stir(machines: number): void {
    this.addUnit('billing.service', 1);
    this.fail('billing.service', 1, 'FATAL: cannot reach ledger-db:5432, connection refused');
    if (machines < 12) return;
    const thumbs = [...this.#assignments.keys()].filter((name) => name.startsWith('thumbs@'));
    for (const name of thumbs.slice(0, 29)) this.fail(name, 203);
    this.report('api@1.service', { activeState: 'activating', subState: 'start' });
    for (const machine of [4, 6, 7, 8]) {
      this.setMachine(machine, {
        system: { rebootNeed: 'yes', version: '12.8', nextVersion: '12.9', since: Date.now() },
      });
    }
    this.reboot(3, 'checking');
    this.reboot(5, 'draining');
  }
}

const meter = {
  sample: async () => {
    const at = performance.now();
    const unmeasured = { memoryMaxBytes: null, readBytes: null, writtenBytes: null };
    const idle = countersOf('api@1.service', { ...unmeasured, oomKills: 2 });
    return { at, units: [idle, countersOf('api@2.service', { cpuSeconds: (0.41 * at) / 1000 })] };
  },
};

/** Each machine has had the same day, with two hours in which it took no samples. */
const usageHistory: UsageHistorySource = {
  read: (_, project) => {
    const isComplete = Array.from({ length: 288 }, (__, index) => index < 96 || index >= 120);
    const wave = (peak: number, period: number) =>
      isComplete.map((has, index) => (has ? peak * (0.7 + 0.3 * Math.cos(index / period)) : null));
    const disk = { path: '/', sizeBytes: 80 * 2 ** 30, usedBytes: wave(60 * 2 ** 30, 200) };
    const disks = project === undefined ? [disk] : [];
    return { isComplete, cpus: wave(2, 9), memoryBytes: wave(8 * 2 ** 30, 40), disks };
  },
};

class Journals implements UnitInspector {
  readonly written = new EventEmitter();
  readonly #texts = new Map<string, string>();
  readonly status = async (): Promise<string> => '   Active: active (running)\n';
  readonly use: UnitInspector['use'] = async () => [
    { unit: 'api@1.service', memoryBytes: 3 * 2 ** 30, cpuNs: performance.now() * 2e6, tasks: 9 },
  ];

  write(unit: string, entry: string): void {
    const line = `${(Date.now() / 1000).toFixed(6)} host ${entry}\n`;
    this.#texts.set(unit, (this.#texts.get(unit) ?? '') + line);
    this.written.emit('line', unit, line);
  }

  async *journal(
    unit: string,
    { follow }: { follow: boolean },
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array> {
    const later = follow ? on(this.written, 'line', { signal }) : [];
    yield Buffer.from(this.#texts.get(unit) ?? '');
    for await (const [of, line] of later) if (of === unit) yield Buffer.from(line);
  }
}
