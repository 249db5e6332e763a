import type { StateReport } from '@muster/core/interfaces/agent-registry';
import type {
  UnitRegistry,
  UnitWrite,
  UnitWriteResult,
} from '@muster/core/interfaces/unit-registry';
import type { Assignment, RescheduleHistory, AssignmentRole } from '@muster/core/model/assignment';
import type { Brake } from '@muster/core/model/cluster';
import type { PackingStrategy } from '@muster/core/model/cluster-settings';
import type { Machine } from '@muster/core/model/machine';
import type { Rebalance } from '@muster/core/model/move';
import { restartCountersFor } from '@muster/core/model/restart-counters';
import type { RouteClaimWrite } from '@muster/core/model/route';
import type { Unit } from '@muster/core/model/unit';
import type { Restore } from '@muster/core/recovery/restore';
import { InvalidInputError } from '@muster/core/runtime/errors';
import {
  encodeAssignment,
  encodeBrake,
  encodePlacement,
  encodePolicy,
  encodePresence,
} from '../records/codec.ts';
import { encodeUnitState } from '../records/state-codec.ts';
import { encodeRebalance } from '../records/move-codec.ts';
import { encodeRestore } from '../records/restore-codec.ts';
import { MemoryIdentityStore, openFakeRegistry } from '../fake-registry.ts';
import { createKeyBuilder } from '../records/keys.ts';
import { MemoryStore } from '../memory/memory-store.ts';
import { prefixRange } from '../store/store.ts';

/**
 * What happens to a unit that should be loaded or launched. `hangs`: the unit is placed, but its
 * machine reports no state.
 */
export type Behaviour = 'runs' | 'finishes' | 'fails' | 'is-unplaced' | 'hangs';

const keys = createKeyBuilder('/muster');

/**
 * The registry of one machine on a store in memory, for tests of the API and its clients. There is
 * no scheduler and no agent: tests write their records, or `behaviour` does so after each write.
 */
export class PlacedCluster {
  readonly store = new MemoryStore();
  /** The registry that the API uses. It records calls and runs `beforeWrite`. */
  readonly units: UnitRegistry;
  /** The calls of `units` and `write`, each with its number of units. */
  readonly calls: string[] = [];
  /** Runs before each write. It may change units, as another client could. */
  beforeWrite: () => Promise<void> = () => Promise.resolve();
  /** Plays scheduler and agent after each write. null: nothing happens to the units. */
  behaviour: ((unit: Unit, file: string) => Behaviour) | null = null;
  /** How often `cluster` was called. */
  views = 0;
  readonly #options = { machineId: 'the-api', knownStore: new MemoryIdentityStore() };
  readonly #registry = openFakeRegistry(this.store, this.#options);
  /** The registry that gives the API its views. */
  #viewer = this.#registry;
  readonly trackChanges = () => this.#registry.trackChanges();
  readonly #direct = this.store.connect('the test');
  readonly #machines = new Map<string, Omit<Machine, 'modRevision'>>();

  constructor() {
    const { units } = this.#registry;
    this.units = {
      units: (names) => {
        this.calls.push(`units ${names.length}`);
        return units.units(names);
      },
      changes: (names) => units.changes(names),
      writeChange: async (write) => {
        await this.beforeWrite();
        return units.writeChange(write);
      },
      seemsAbsent: (name) => units.seemsAbsent(name),
      detail: (name) => units.detail(name),
      write: (writes, claim) => this.#write(writes, claim),
      lastClaim: () => units.lastClaim(),
      machine: (id) => units.machine(id),
      writeSettings: (settings, expect) => units.writeSettings(settings, expect),
      writeMaintenance: async (machine, maintenance, expect) => {
        await this.beforeWrite();
        return units.writeMaintenance(machine, maintenance, expect);
      },
      writeLosses: async (losses) => {
        await this.beforeWrite();
        return units.writeLosses(losses);
      },
      writeUpdateGroup: (name, group, expect) => units.writeUpdateGroup(name, group, expect),
      writePackageUpdates: (...write) => units.writePackageUpdates(...write),
      writeMoves: async (moves, expect) => {
        await this.beforeWrite();
        return units.writeMoves(moves, expect);
      },
      dataOperations: units.dataOperations,
      noteRun: (entry) => units.noteRun(entry),
      clusterForDisplay: () => this.#viewer.units.clusterForDisplay(),
      cluster: () => {
        this.views += 1;
        return this.#viewer.units.cluster();
      },
      routeCaCertificate: () => units.routeCaCertificate(),
      writeRoute: (route) => units.writeRoute(route),
      history: units.history,
      projects: units.projects,
      upgrade: units.upgrade,
      policy: {
        writeEncryption: (settings, expect) => units.policy.writeEncryption(settings, expect),
        writeFirewall: (settings, expect) => units.policy.writeFirewall(settings, expect),
        write: async (policy, expect) => {
          await this.beforeWrite();
          return units.policy.write(policy, expect);
        },
        writeRebalance: async (rebalance, expect) => {
          await this.beforeWrite();
          return units.policy.writeRebalance(rebalance, expect);
        },
      },
      restores: {
        ...units.restores,
        write: async (restore) => {
          await this.beforeWrite();
          return units.restores.write(restore);
        },
      },
      credentials: units.credentials,
      notify: units.notify,
      backupStorage: units.backupStorage,
      bundles: units.bundles,
      writePins: (pins) => units.writePins(pins),
    };
  }

  async close(): Promise<void> {
    this.store.outage(false);
    if (this.#viewer !== this.#registry) await this.#viewer.close();
    await this.#registry.close();
  }

  /** Starts an outage in which the API has no records in memory, as if nobody had asked it before. */
  loseMajority(): void {
    this.store.loseMajority();
    this.#viewer = openFakeRegistry(this.store, this.#options);
  }

  /** Registers a machine, or changes the facts that it publishes. */
  addMachine(id: string, address: string | null, more: Partial<Machine> = {}): void {
    const machine = {
      id,
      bootId: `boot-${id.slice(0, 4)}`,
      hostname: `host-${id.slice(0, 2)}`,
      address,
      apiUrl: null,
      metadata: {},
      capacity: { cpus: 2, memoryBytes: 1024 ** 3 },
      version: '0.1.0',
      awaySince: null,
      ...more,
    };
    this.#machines.set(id, machine);
    this.store.put(keys.machine(id), encodePresence(machine, 'token'));
  }

  async removeMachine(id: string): Promise<void> {
    this.#machines.delete(id);
    await this.#delete([keys.machine(id)]);
  }

  /** Writes the brake record, as the leader does. */
  async brake(brake: Omit<Brake, 'modRevision'>): Promise<void> {
    this.store.put(keys.brake, encodeBrake(brake, 'nonce'));
    await (await this.#registry.units.cluster()).atLeast(this.store.revision, 1000);
  }

  /** Writes the rebalance record, as the leader does. null: the rebalance has ended. */
  async rebalance(rebalance: Omit<Rebalance, 'modRevision'> | null): Promise<void> {
    if (rebalance === null) await this.#delete([keys.rebalance]);
    else this.store.put(keys.rebalance, encodeRebalance(rebalance, 'nonce'));
    await (await this.#registry.units.cluster()).atLeast(this.store.revision, 1000);
  }

  /** Writes the record of a restore, or changes it. All earlier records come from the backup. */
  async restore(changes: Partial<Restore> = {}): Promise<void> {
    const view = await this.#registry.units.cluster();
    const before = (await view.atLeast(this.store.revision, 1000)).restore ?? {
      id: 'restore-1',
      fileHash: null,
      firstRevision: this.store.revision + 1,
      savedAt: Date.now() - 3 * 3_600_000,
      at: Date.now(),
      server: [...this.#machines.keys()][0] ?? '',
      machines: [],
      isForced: false,
      hold: 'held',
    };
    this.store.put(keys.restore, encodeRestore({ ...before, ...changes }));
    await view.atLeast(this.store.revision, 1000);
  }

  /** Sets the policy, as another client does. */
  setPolicy(placement: PackingStrategy): Promise<void> {
    this.store.put(keys.policy, encodePolicy({ placement, origin: { by: 'other' } }, 'nonce'));
    return Promise.resolve();
  }

  /**
   * Removes what a lost machine had, and its loss, as the leader does after it has moved the units.
   */
  async endLoss(machine: string): Promise<void> {
    const units = await this.#namesUnder(`/muster/assignment/${machine}/`);
    const assignments = units.map((unit) => keys.assignment(machine, unit));
    await this.#delete([...assignments, keys.loss(machine), keys.settings(machine)]);
  }

  /** Returns the stored loss record of a machine. null: there is none. */
  loss(machine: string): string | null {
    return this.store.value(keys.loss(machine));
  }

  /** Reads the unit, as another client does. */
  async unit(name: string): Promise<Unit | null> {
    return (await this.#registry.units.units([name])).get(name)?.unit ?? null;
  }

  /** Returns the names of all units, sorted. */
  unitNames(): Promise<string[]> {
    return this.#namesUnder('/muster/unit/');
  }

  /** Returns the hashes of all unit files, sorted. */
  fileHashes(): Promise<string[]> {
    return this.#namesUnder('/muster/file/');
  }

  /** Writes the unit, as another client does. `restart` also requests a restart. */
  async touch(name: string, { restart = false } = {}): Promise<void> {
    const found = (await this.#registry.units.units([name])).get(name);
    if (found === undefined || found.file === null) return;
    const { unit, file } = found;
    const restarts = unit.restarts + (restart ? 1 : 0);
    await this.#registry.units.write([
      { name, expect: unit.modRevision, set: { ...unit, restarts, file } },
    ]);
  }

  /** Assigns a unit to a machine, as the leader does. Other machines keep their assignments. */
  async assign(
    name: string,
    machine: string,
    role: AssignmentRole = 'holder',
  ): Promise<Assignment> {
    const detail = await this.#registry.units.detail(name);
    if (detail === null) throw new InvalidInputError(`no unit ${name}`);
    const { unit, assignments } = detail;
    const assignment = {
      unit: name,
      machine,
      hash: unit.hash,
      desiredState: unit.desiredState === 'launched' ? ('launched' as const) : ('loaded' as const),
      ...restartCountersFor(unit, machine),
      incarnation: unit.createRevision,
      role,
      reason: 'test',
    };
    const roles = new Map(assignments.map((each) => [each.machine, each.role]));
    roles.set(machine, role);
    const machines = [...roles]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([id, held]) => ({ machine: id, role: held }));
    this.store.put(keys.placement(name), encodePlacement({ unit: name, machines }, 'nonce'));
    this.store.put(keys.assignment(machine, name), encodeAssignment(assignment, 'nonce'));
    return { ...assignment, modRevision: this.store.revision };
  }

  /** Removes a unit from a machine, with its state. */
  async withdraw(name: string, machine: string): Promise<void> {
    const detail = await this.#registry.units.detail(name);
    const left = (detail?.assignments ?? []).filter((each) => each.machine !== machine);
    const machines = left.map(({ machine: id, role }) => ({ machine: id, role }));
    if (machines.length === 0) await this.#delete([keys.placement(name)]);
    else this.store.put(keys.placement(name), encodePlacement({ unit: name, machines }, 'nonce'));
    await this.#delete([keys.assignment(machine, name), keys.state(machine, name)]);
  }

  /** Records that the leader has moved the unit because it failed. */
  async noteFailures(
    name: string,
    failures: Omit<RescheduleHistory, 'unitRevision'>,
  ): Promise<void> {
    const detail = await this.#registry.units.detail(name);
    if (detail === null) throw new InvalidInputError(`no unit ${name}`);
    const machines = detail.assignments.map(({ machine, role }) => ({ machine, role }));
    const unitRevision = detail.unit.modRevision;
    const placement = { unit: name, machines, failures: { ...failures, unitRevision } };
    this.store.put(keys.placement(name), encodePlacement(placement, 'nonce'));
  }

  /** Reports a state, as the agent does. By default the unit is running. */
  report(assignment: Assignment, more: Partial<StateReport> = {}): void {
    const report = {
      unit: assignment.unit,
      loadState: 'loaded',
      activeState: 'active',
      subState: 'running',
      result: 'success',
      problem: null,
      since: 1_700_000_000_000,
      bootId: 'boot',
      invocationId: null,
      hash: assignment.hash,
      answers: assignment.modRevision,
      ...more,
    };
    this.store.put(keys.state(assignment.machine, assignment.unit), encodeUnitState(report));
  }

  async #write(
    writes: readonly UnitWrite[],
    claim?: RouteClaimWrite,
  ): Promise<readonly UnitWriteResult[]> {
    await this.beforeWrite();
    this.calls.push(`write ${writes.length}`);
    const results = await this.#registry.units.write(writes, claim);
    if (this.behaviour !== null) {
      const act = this.behaviour;
      for (const { name } of writes) await this.#act(name, act);
    }
    return results;
  }

  async #act(name: string, behaviour: (unit: Unit, file: string) => Behaviour): Promise<void> {
    const found = (await this.#registry.units.units([name])).get(name);
    if (found === undefined || found.file === null || found.unit.desiredState === 'inactive') {
      return this.#forget(name);
    }
    const { unit, file } = found;
    const does = behaviour(unit, file);
    if (does === 'is-unplaced') return;
    for (const machine of await this.#places(name, file)) {
      const assignment = await this.assign(name, machine);
      if (does !== 'hangs') this.report(assignment, outcomeOf(assignment, does));
    }
  }

  /**
   * Chooses machines: all for a global unit, otherwise the current one or the one with the fewest
   * units.
   */
  async #places(name: string, file: string): Promise<string[]> {
    const all = [...this.#machines.keys()];
    if (file.includes('Global=true')) return all;
    const load = new Map(all.map((id) => [id, 0]));
    for (const path of await this.#namesUnder('/muster/assignment/')) {
      const [machine = '', unit] = path.split('/');
      if (unit === name) return [machine];
      load.set(machine, (load.get(machine) ?? 0) + 1);
    }
    const byLoad = all.sort((a, b) => (load.get(a) ?? 0) - (load.get(b) ?? 0) || (a < b ? -1 : 1));
    return byLoad.slice(0, 1);
  }

  async #forget(name: string): Promise<void> {
    const machines = [...this.#machines.keys()];
    await this.#delete([
      keys.placement(name),
      ...machines.flatMap((id) => [keys.assignment(id, name), keys.state(id, name)]),
    ]);
  }

  async #namesUnder(prefix: string): Promise<string[]> {
    const { gets } = await this.#direct.txn({
      success: [{ type: 'get', range: prefixRange(prefix) }],
    });
    return (gets[0]?.keys ?? []).map(({ key }) => key.slice(prefix.length));
  }

  async #delete(gone: readonly string[]): Promise<void> {
    await this.#direct.txn({ success: gone.map((key) => ({ type: 'delete', key })) });
  }
}

function outcomeOf(
  { desiredState }: Assignment,
  does: Exclude<Behaviour, 'is-unplaced' | 'hangs'>,
): Partial<StateReport> {
  const inactive = { activeState: 'inactive', subState: 'dead' };
  if (desiredState !== 'launched') return { ...inactive, result: null };
  switch (does) {
    case 'finishes':
      return inactive;
    case 'fails':
      return { activeState: 'failed', subState: 'failed', result: 'exit-code' };
    case 'runs':
      return {};
  }
}
