import type { Agent } from '@muster/agent/agent';
import type { RestartCounters } from '@muster/core/model/restart-counters';
import type { DesiredState, Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';
import { hashUnitFile, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import {
  MemoryAssignmentStore,
  MemoryKeptFiles,
  MemoryIdentityStore,
  MemoryLeaseStore,
  openFakeRegistry,
} from '@muster/registry/fake-registry';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import type { Registry } from '@muster/registry/registry';
import { eventKey } from '@muster/registry/store/store';
import { FakeSystemd } from '@muster/systemd/fake/fake';
import type { FakeContainers } from '@muster/systemd/fake/fake-containers';
import { MemoryPortStore } from '@muster/systemd/fake/fake-ports';
import { FakeProber } from '@muster/systemd/fake/fake-prober';
import { MemoryCheckpointStore } from '@muster/systemd/fake/memory-checkpoint-store';
import { MemoryCredentialFiles } from './credential-files.ts';
import { runMusterd } from './musterd.ts';
import type { MusterdParts } from './musterd.ts';

const log = {
  debug: (): void => undefined,
  info: (): void => undefined,
  warn: (): void => undefined,
  error: (): void => undefined,
};

/** A machine in memory. Its systemd and its disk outlive the musterd that runs on it. */
export class MemoryMachine {
  readonly id: string;
  /** A test may replace it before musterd starts. */
  systemd: FakeSystemd;
  /** Answers the checks of the machine's units. Its comment says how a test scripts them. */
  readonly prober: FakeProber;
  /** The machine's podman, from the next start of musterd on. */
  containers: FakeContainers | undefined;
  /** Where its units get their files, from the next start of musterd on. */
  files: Pick<MusterdParts, 'bundles' | 'unitHost'> = {};
  /** As in `MusterdParts`, from the next start of musterd on. */
  planChecked: MusterdParts['planChecked'];
  /** As in `MusterdParts`, from the next start of musterd on. */
  overrides: Pick<MusterdParts, 'scheduler' | 'facts' | 'alterCampaign' | 'hostDropIns'> = {};
  /** That of the latest musterd. */
  agent: Agent | undefined;
  readonly credentials = new MemoryCredentialFiles();
  readonly #cluster: MemoryCluster;
  readonly #knownStore = new MemoryIdentityStore();
  readonly #portStore = new MemoryPortStore();
  readonly #upHistoryStore = new MemoryPortStore();
  readonly #leaseStore = new MemoryLeaseStore();
  /** The cached assignments on the disk. */
  readonly cachedAssignments = new MemoryAssignmentStore();
  readonly keptFiles = new MemoryKeptFiles();
  /** The file in /run that says that another machine has this machine's id. */
  readonly #duplicateMachine: { bootId: string | null } = { bootId: null };
  readonly #bootPrefix: string;
  #boot = 1;
  #checkpoints: MemoryCheckpointStore;
  #running: { registry: Registry; stop: AbortController; done: Promise<unknown> } | null = null;

  /** @param bootPrefix - has to differ between two machines with the same machine-id */
  constructor(cluster: MemoryCluster, id: string, bootPrefix = id) {
    this.#cluster = cluster;
    this.id = id;
    this.#bootPrefix = bootPrefix;
    this.systemd = new FakeSystemd(cluster.clock);
    this.prober = new FakeProber(() => this.systemd, cluster.clock);
    this.#checkpoints = new MemoryCheckpointStore(this.bootId);
  }

  get bootId(): string {
    return `${this.#bootPrefix}-boot-${this.#boot}`;
  }

  /** `m2` has 10.0.0.2. */
  get address(): string {
    return `10.0.0.${Number(this.id.replace(/\D/g, ''))}`;
  }

  get registry(): Registry {
    if (this.#running === null) throw new Error(`musterd does not run on ${this.id}`);
    return this.#running.registry;
  }

  /** Starts musterd with agent and scheduler. */
  start(): void {
    const { clock, store } = this.#cluster;
    const registry = openFakeRegistry(store, {
      machineId: this.id,
      clock,
      log,
      knownStore: this.#knownStore,
    });
    const stop = new AbortController();
    const done = runMusterd(
      {
        registry,
        systemd: this.systemd,
        prober: this.prober,
        containers: this.containers,
        ...this.files,
        ...this.overrides,
        credentialFiles: this.credentials,
        checkpoints: this.#checkpoints,
        portStore: this.#portStore,
        upHistoryStore: this.#upHistoryStore,
        leaseStore: this.#leaseStore,
        assignments: this.cachedAssignments,
        keptFiles: this.keptFiles,
        duplicateMachine: this.#duplicateMachine,
        ...(this.planChecked === undefined ? {} : { planChecked: this.planChecked }),
        onAgent: (agent) => (this.agent = agent),
        clock,
        log,
        machine: { id: this.id, bootId: this.bootId, metadata: {}, address: this.address },
      },
      stop.signal,
    );
    this.#running = { registry, stop, done };
  }

  /**
   * Kills musterd, so that it neither moves its records to another lease nor gives up leadership.
   * @param ms - virtual time that passes meanwhile, in which the old process gives up its calls
   */
  async kill(ms = 10_000): Promise<void> {
    const running = this.#running;
    this.#running = null;
    if (running === null) return;
    // The last writes of the old process must not reach the store.
    this.#cluster.store.outage(true, this.id);
    running.stop.abort();
    await this.#cluster.clock.advance(ms);
    await running.registry.close();
    await running.done;
    this.#cluster.store.outage(false, this.id);
  }

  /** Lets musterd accept another store at its next start, as an operator can. */
  acceptStore(): void {
    this.#knownStore.known = null;
  }

  /** Lets musterd trust the restored store at its next start, and keep its units. */
  acceptRestore(acceptedAt: number): void {
    const { known } = this.#knownStore;
    if (known !== null)
      this.#knownStore.known = { clusterId: known.clusterId, revision: acceptedAt, acceptedAt };
  }

  /** While true, /run is full, and musterd cannot save checkpoints. */
  fillRun(isFull: boolean): void {
    this.#checkpoints.isFull = isFull;
  }

  /** Changes the machine's record of its store to the format of an older version. */
  forgetLog(): void {
    const { known } = this.#knownStore;
    if (known === null) return;
    this.#knownStore.known = { clusterId: known.clusterId, revision: known.revision };
  }

  /** Reboots the machine: nothing runs, and /run is empty. */
  reboot(): void {
    this.#boot += 1;
    this.systemd.reboot();
    this.credentials.installed.clear();
    this.#checkpoints = new MemoryCheckpointStore(this.bootId);
  }

  /** Returns the names of the active units. */
  async up(): Promise<string[]> {
    const units = await this.systemd.listUnits();
    return units
      .filter((u) => u.activeState === 'active')
      .map((u) => u.name)
      .sort();
  }
}

/** A whole cluster in this process, on a virtual clock. */
export class MemoryCluster {
  readonly clock = new VirtualClock();
  /** Called after each transaction, with its keys and the id of the machine that made it. */
  onCommit: (keys: readonly string[], by: string | null) => void = () => undefined;
  readonly store: MemoryStore;
  readonly machines: readonly MemoryMachine[];
  #isStoreAway = false;

  /** @param leasesExpire - false: a lease ends only by `store.expireLease` */
  constructor(count: number, { leasesExpire = false } = {}) {
    this.store = new MemoryStore({
      ...(leasesExpire ? { clock: this.clock } : {}),
      onCommit: (events, _, by) => this.onCommit(events.map(eventKey), by),
    });
    if (leasesExpire) this.#endLeases();
    this.machines = Array.from({ length: count }, (_, i) => new MemoryMachine(this, `m${i + 1}`));
  }

  /** Stops or starts etcd. When it starts, it gives every lease its full time. */
  takeStoreAway(isAway: boolean): void {
    this.#isStoreAway = isAway;
    if (!isAway) this.store.renewAll();
    this.store.outage(isAway);
  }

  #endLeases(): void {
    if (!this.#isStoreAway) this.store.expireOverdue();
    this.clock.after(500, () => this.#endLeases());
  }

  /** Starts musterd on all machines, and waits until there is a leader. */
  async start(): Promise<void> {
    for (const machine of this.machines) machine.start();
    await this.clock.advance(2_000);
  }

  machine(number: number): MemoryMachine {
    const found = this.machines[number - 1];
    if (found === undefined) throw new Error(`there is no machine ${number}`);
    return found;
  }

  async write(
    name: string,
    text: string,
    desiredState: DesiredState = 'launched',
    via = 1,
  ): Promise<void> {
    const { units } = this.machine(via).registry;
    const file = parseUnitFile(text);
    const before = (await units.units([name])).get(name)?.unit;
    await units.write([
      {
        name,
        expect: before?.modRevision ?? 0,
        set: {
          hash: hashUnitFile(file),
          file: serializeUnitFile(file),
          desiredState,
          restarts: before?.restarts ?? 0,
          origin: { by: 'test' },
        },
      },
    ]);
    await this.clock.advance(1_500);
  }

  /** Requests restarts or starts of a unit by changing its counters, as the API does. */
  async changeCounters(
    name: string,
    count: (unit: Unit) => RestartCounters,
    via = 1,
  ): Promise<void> {
    const { units } = this.machine(via).registry;
    const found = (await units.units([name])).get(name);
    if (found?.file == null) throw new Error(`there is no ${name}`);
    const { hash, desiredState, origin, modRevision } = found.unit;
    const set = { hash, desiredState, origin, file: found.file, ...count(found.unit) };
    await units.write([{ name, expect: modRevision, set }]);
    await this.clock.advance(1_500);
  }

  async setCredential(name: string, text: string, restartsUnits = true, via = 1): Promise<void> {
    const { credentials } = this.machine(via).registry.units;
    const previous = await credentials.record(name);
    const value = Buffer.from(text);
    await credentials.set({ name, value, origin: { by: 'test' }, restartsUnits, previous });
    await this.clock.advance(1_500);
  }

  async destroy(name: string, via = 1): Promise<void> {
    const { units } = this.machine(via).registry;
    const before = (await units.units([name])).get(name)?.unit;
    await units.write([{ name, expect: before?.modRevision ?? 0, set: null }]);
    await this.clock.advance(1_500);
  }

  /** Returns the numbers of the machines on which a unit is active. */
  async where(name: string): Promise<number[]> {
    const found: number[] = [];
    for (const [index, machine] of this.machines.entries()) {
      if ((await machine.up()).includes(name)) found.push(index + 1);
    }
    return found;
  }

  async states(name: string, via = 1): Promise<readonly UnitState[]> {
    return (await this.machine(via).registry.units.detail(name))?.states ?? [];
  }

  async stop(): Promise<void> {
    for (const machine of this.machines) await machine.kill();
  }
}
