import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementChange } from '@muster/core/interfaces/leadership';
import type { Address } from '@muster/core/model/address';
import type { Assignment, Placement } from '@muster/core/model/assignment';
import type { Brake, CorruptRecord } from '@muster/core/model/cluster';
import type { Policy } from '@muster/core/model/cluster-settings';
import type { Credential } from '@muster/core/model/credential';
import type { StoredLimits } from '@muster/core/model/limits';
import type { Capacity, MachineLoss, Machine, OperatorMetadata } from '@muster/core/model/machine';
import type { DrainTask, Maintenance } from '@muster/core/model/maintenance';
import type { Rebalance, RequestedMoves } from '@muster/core/model/move';
import type { StickyPin } from '@muster/core/model/pin';
import { recordVersion, storeFormat } from '@muster/core/model/releases';
import type { RestartCounters } from '@muster/core/model/restart-counters';
import type { RollingUpdate } from '@muster/core/model/rolling-update';
import type { RouteHost } from '@muster/core/model/route';
import type { Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';
import type { UpdateGroup } from '@muster/core/model/update';
import { defaultAvailability } from '@muster/core/options/availability';
import { parseRequirements } from '@muster/core/options/requirements';
import { hashUnitFile, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import { updateFailedMachineTimes } from '../liveness/absence.ts';
import type { FailedMachineTimes } from '../placement/plan.ts';
import { forgottenMachines } from '../liveness/brake.ts';
import { findPlanDifference, planFromScratch } from '../planner/full-plan.ts';
import type { PlanOptions } from '../placement/plan.ts';
import { buildModel } from '../planner/incremental-model.ts';
import { planPlacements } from '../planner/plan-placements.ts';
import type { Plan } from '../placement/plan.ts';
import { Planner } from '../planner/planner.ts';
import { ChangeFinder } from './change-finder.ts';

/** Whether the API would accept such a unit. */
export function isAccepted(name: string, fleet: string): boolean {
  const { problems } = parseRequirements(parseUnitFile(`[X-Fleet]\n${fleet}\n`), name);
  return problems.length === 0;
}

/** The text of a service with these lines in `[X-Fleet]`. */
export function textOf(fleet: string): string {
  return `[Service]\nExecStart=/bin/true\n${fleet === '' ? '' : `[X-Fleet]\n${fleet}\n`}`;
}

/** A cluster in memory. Tests make plans from it and write them back. */
export class PlannedCluster {
  #projects: Pick<ClusterSnapshot, 'projects' | 'projectRevisions'> = {
    projects: new Map(),
    projectRevisions: new Map(),
  };
  serverTurn: ClusterSnapshot['serverTurn'] = null;
  readonly units = new Map<string, Unit>();
  readonly files = new Map<string, string>();
  readonly machines = new Map<string, Machine>();
  readonly placements = new Map<string, Placement>();
  readonly assignments = new Map<string, Map<string, Assignment>>();
  readonly states = new Map<string, Map<string, UnitState>>();
  readonly settings = new Map<string, OperatorMetadata>();
  readonly addresses = new Map<string, Map<string, Address>>();
  readonly routes = new Map<string, RouteHost>();
  readonly pins = new Map<string, StickyPin>();
  readonly changes = new Map<string, RollingUpdate>();
  readonly credentials = new Map<string, Credential>();
  readonly corrupt: CorruptRecord[] = [];
  brake: Brake | null = null;
  policy: Policy | null = null;
  rebalance: Rebalance | null = null;
  moves: RequestedMoves | null = null;
  readonly losses = new Map<string, MachineLoss>();
  readonly maintenance = new Map<string, Maintenance>();
  readonly limits = new Map<string, StoredLimits>();
  readonly updateGroups = new Map<string, UpdateGroup>();
  format = storeFormat;
  dataOperations: ClusterSnapshot['dataOperations'] = new Map();
  lastCordon = 0;
  /** These three come from the last plan. A new leader has none of them. */
  relocations: Plan['relocations'] = new Map();
  observedConditions: Plan['observedConditions'] = new Map();
  arrivals: Plan['arrivals'] = new Map();
  revision = 1;
  /** The leader's boot clock in ms. The store is always taken to have answered for long enough. */
  now = 0;
  #absentSince: FailedMachineTimes = new Map();
  readonly #planner = new Planner(new ChangeFinder(() => this.snapshot()), new Map());
  readonly #boots = new Map<string, number>();

  machine(
    id: string,
    metadata: Record<string, string> = {},
    awaySince: number | null = null,
  ): this {
    this.machines.set(id, {
      id,
      bootId: this.#bootOf(id),
      hostname: id,
      address: null,
      apiUrl: null,
      metadata,
      capacity: { cpus: 1, memoryBytes: 1 },
      version: '0',
      recordVersion,
      awaySince,
      modRevision: this.revision++,
    });
    return this;
  }

  /** Sets `agent.enabled` to false there. */
  retire(id: string): this {
    const machine = this.machines.get(id);
    if (machine === undefined) throw new Error(`there is no ${id}`);
    this.machines.set(id, { ...machine, isRetiring: true, modRevision: this.revision++ });
    return this;
  }

  cordon(machine: string, reason?: string): this {
    this.lastCordon = this.revision++;
    const cordon = { origin: { by: 'kim@box' }, ...(reason === undefined ? {} : { reason }) };
    this.maintenance.set(machine, { machine, cordon, modRevision: this.lastCordon });
    return this;
  }

  /** A user takes the machine out of service. */
  drain(machine: string, more: Partial<DrainTask> = {}): this {
    this.lastCordon = this.revision++;
    const task: DrainTask = {
      type: 'drain',
      origin: { by: 'kim@box' },
      state: 'draining',
      since: 0,
      units: 0,
      ...more,
    };
    this.maintenance.set(machine, { machine, task, modRevision: this.lastCordon });
    return this;
  }

  /** Changes the reported capacity of a present machine. */
  capacity(id: string, capacity: Partial<Capacity>): this {
    const machine = this.machines.get(id);
    if (machine === undefined) throw new Error(`there is no ${id}`);
    const modRevision = this.revision++;
    this.machines.set(id, {
      ...machine,
      capacity: { ...machine.capacity, ...capacity },
      modRevision,
    });
    return this;
  }

  unit(name: string, fleet = '', desiredState: Unit['desiredState'] = 'launched'): this {
    return this.file(name, textOf(fleet), desiredState);
  }

  file(name: string, text: string, desiredState: Unit['desiredState'] = 'launched'): this {
    const file = parseUnitFile(text);
    const hash = hashUnitFile(file);
    this.files.set(hash, serializeUnitFile(file));
    const createRevision = this.units.get(name)?.createRevision ?? this.revision;
    this.units.set(name, {
      name,
      hash,
      desiredState,
      restarts: 0,
      origin: { by: 'test' },
      createRevision,
      modRevision: this.revision++,
    });
    return this;
  }

  /** Replaces the file of a launched unit, or restarts it, machine by machine. */
  roll(name: string, text?: string, id = 'a'): this {
    const before = this.units.get(name);
    if (before === undefined) throw new Error(`there is no ${name}`);
    if (text !== undefined) this.file(name, text);
    const { hash } = this.units.get(name) ?? before;
    const restarts = before.restarts + (text === undefined ? 1 : 0);
    const rolling = { id };
    this.units.set(name, { ...before, hash, restarts, rolling, modRevision: this.revision++ });
    return this;
  }

  /** Requests restarts and starts of the unit. */
  request(name: string, counts: RestartCounters): this {
    const unit = this.units.get(name);
    if (unit === undefined) throw new Error(`there is no ${name}`);
    this.units.set(name, { ...unit, ...counts, modRevision: this.revision++ });
    return this;
  }

  /** Makes all units the second revision of a project, whose rollout is under way. */
  rollOut(name: string): void {
    const project = { name, revision: 2 };
    for (const unit of this.units.values())
      this.units.set(unit.name, { ...unit, project, modRevision: this.revision++ });
    const units = new Map(
      [...this.units].map(([unit, { hash, desiredState }]) => [
        unit,
        { hash, desiredState, since: 2 },
      ]),
    );
    const content = {
      units,
      dropped: new Map(),
      adopted: new Map(),
      needRoom: [],
      planned: new Map(),
    };
    const revision = {
      project: name,
      number: 2,
      origin: { by: 'kim' },
      createRevision: 1,
      ...content,
    };
    const record = {
      ...project,
      written: 2,
      unwritten: [],
      done: [1],
      modRevision: this.revision++,
    };
    this.#projects = {
      projects: new Map([[name, record]]),
      projectRevisions: new Map([[name, new Map([[2, revision]])]]),
    };
  }

  snapshot(): ClusterSnapshot {
    const { revision, units, files, machines, placements, assignments, states, corrupt } = this;
    return {
      revision,
      units,
      files,
      machines,
      placements,
      assignments,
      states,
      corrupt: [...corrupt],
      clusterId: 'test',
      format: this.format,
      runningReleases: new Map(),
      lostTerms: new Map(),
      fileRevisions: new Map(),
      settings: this.settings,
      leader: null,
      brake: this.brake,
      policy: this.policy,
      rebalance: this.rebalance,
      moves: this.moves,
      losses: this.losses,
      maintenance: this.maintenance,
      addresses: this.addresses,
      pins: this.pins,
      runs: new Map(),
      changes: this.changes,
      credentials: this.credentials,
      lastCordon: this.lastCordon,
      bundles: new Map(),
      bundleCopies: new Map(),
      routes: this.routes,
      proxies: new Map(),
      timers: new Map(),
      acme: null,
      notify: null,
      firewall: null,
      encryption: null,
      notified: null,
      backupStorage: null,
      serverTurn: this.serverTurn,
      bundleReplicas: null,
      reachability: null,
      restore: null,
      releases: new Map(),
      limits: this.limits,
      dataOperations: this.dataOperations,
      machineData: new Map(),
      attempts: new Map(),
      updateGroups: this.updateGroups,
      packageUpdates: new Map(),
      ...this.#projects,
    };
  }

  /** Makes an incremental plan, and throws if a plan from scratch differs. */
  plan(mayDeclareAbsent = true): Plan {
    const model = this.#planner.read();
    const options: PlanOptions = {
      now: this.now,
      certainAfterMs: 10_000,
      absentSince: mayDeclareAbsent ? this.#absences() : new Map(),
      forgotten: forgottenMachines(model),
      relocations: this.relocations,
      observedConditions: this.observedConditions,
      arrivals: this.arrivals,
    };
    const plan = this.#planner.plan(model, options);
    const found = findPlanDifference(plan, planFromScratch(model.snapshot, options, new Map()));
    if (found === null) return plan;
    throw new Error(`${found.part}: planned ${found.had}, and of all ${found.wanted}`);
  }

  /** Absent machines that count as failed. */
  #absences(): FailedMachineTimes {
    const { absent } = buildModel(this.snapshot(), new Map());
    const { now } = this;
    this.#absentSince = updateFailedMachineTimes(this.#absentSince, {
      absent,
      shutDown: new Set([...absent].filter((id) => this.losses.get(id)?.hasShutDown === true)),
      now,
      contactSince: 0,
      matureMs: 0,
    });
    return this.#absentSince;
  }

  /** The plan of a leader that has received all records in the opposite order. */
  planBackwards(): Plan {
    const { units, files, machines, placements, assignments, states, ...rest } = this.snapshot();
    const snapshot = {
      ...rest,
      units: backwards(units),
      files: backwards(files),
      machines: backwards(machines),
      placements: backwards(placements),
      assignments: backwards(new Map([...assignments].map(([k, of]) => [k, backwards(of)]))),
      states: backwards(new Map([...states].map(([k, of]) => [k, backwards(of)]))),
    };
    return planPlacements(buildModel(snapshot, new Map()), {
      now: this.now,
      certainAfterMs: 10_000,
      absentSince: this.#absences(),
      relocations: backwards(this.relocations),
      observedConditions: backwards(this.observedConditions),
      arrivals: this.arrivals,
    });
  }

  /** Makes a plan and writes it. */
  applyPlan(mayDeclareAbsent = true): Plan {
    const plan = this.plan(mayDeclareAbsent);
    this.carryOut(plan);
    return plan.findsFailure ? this.applyPlan(mayDeclareAbsent) : plan;
  }

  /** Writes a plan, and remembers what the next one needs. */
  carryOut({ changes, relocations, observedConditions, arrivals, ...plan }: Plan): void {
    Object.assign(this, { relocations, observedConditions, arrivals });
    for (const { name, record } of plan.changeWrites) {
      const modRevision = this.revision++;
      const createRevision = this.changes.get(name)?.createRevision ?? modRevision;
      if (record === null) this.changes.delete(name);
      else this.changes.set(name, { ...record, name, createRevision, modRevision });
    }
    if (!plan.findsFailure) this.write(changes);
  }

  write(changes: readonly PlacementChange[]): void {
    for (const change of changes) {
      const modRevision = this.revision++;
      const byMachine = this.assignments.get(change.unit) ?? new Map<string, Assignment>();
      for (const { machine } of change.withdraw) byMachine.delete(machine);
      for (const a of change.assign) byMachine.set(a.machine, { ...a, modRevision });
      if (byMachine.size === 0) this.assignments.delete(change.unit);
      else this.assignments.set(change.unit, byMachine);
      const { unit, pin } = change;
      if (pin === null) this.pins.delete(unit);
      else if (pin !== undefined) this.pins.set(unit, { ...pin, unit, modRevision });
      if (change.placement === null) this.placements.delete(change.unit);
      else this.placements.set(change.unit, { ...change.placement, modRevision });
    }
  }

  /** Reports a state, by default as an answer to the current assignment. */
  state(unit: string, machine: string, activeState: string, change: Partial<UnitState> = {}): this {
    const byMachine = this.states.get(unit) ?? new Map<string, UnitState>();
    byMachine.set(machine, {
      unit,
      machine,
      loadState: 'loaded',
      activeState,
      subState: '',
      result: null,
      problem: null,
      since: 0,
      bootId: this.#bootOf(machine),
      invocationId: null,
      hash: this.assignments.get(unit)?.get(machine)?.hash ?? '',
      answers: this.assignments.get(unit)?.get(machine)?.modRevision ?? 0,
      modRevision: this.revision++,
      ...change,
    });
    this.states.set(unit, byMachine);
    return this;
  }

  /** Every agent reports its units as up, and those that had to end as ended. */
  report(): this {
    for (const [unit, byMachine] of this.states) {
      for (const machine of byMachine.keys()) {
        if (this.assignments.get(unit)?.has(machine) !== true) byMachine.delete(machine);
      }
      if (byMachine.size === 0) this.states.delete(unit);
    }
    for (const [unit, byMachine] of this.assignments) {
      for (const { machine, isLeaving } of byMachine.values()) {
        const activeState = isLeaving === true ? 'inactive' : 'active';
        if (this.machines.has(machine)) this.state(unit, machine, activeState);
      }
    }
    return this;
  }

  /**
   * Makes plans and reports states in turn until nothing changes any more. It also lets the time
   * pass after which old copies end. @returns all plans that changed something
   */
  settle(rounds = 20): Plan[] {
    const plans: Plan[] = [];
    for (let i = 0; i < rounds; i += 1) {
      const plan = this.applyPlan();
      if (plan.changes.length > 0) {
        plans.push(plan);
        this.report();
      } else if (plan.changeWrites.length === 0 && !this.waitForArrivals()) return plans;
    }
    throw new Error(`no rest after ${rounds} plans: ${JSON.stringify(this.where())}`);
  }

  /**
   * Lets time pass until all new copies have been up for long enough. @returns false: there are
   * none
   */
  waitForArrivals(): boolean {
    const until = Math.max(...this.arrivals.values()) + defaultAvailability.minReadyMs;
    if (until <= this.now) return false;
    this.now = until;
    return true;
  }

  /** The machine gets another boot id when it is added again. */
  reboot(id: string): this {
    this.#boots.set(id, (this.#boots.get(id) ?? 1) + 1);
    return this;
  }

  #bootOf(id: string): string {
    return `boot ${this.#boots.get(id) ?? 1} of ${id}`;
  }

  /** Removes a machine with its lease, and with all states that it reported. */
  lose(machine: string): this {
    this.machines.delete(machine);
    for (const byMachine of this.states.values()) byMachine.delete(machine);
    return this;
  }

  /** The machine reports that all its units have ended, and is absent from then on. */
  shutDown(machine: string): this {
    const loss = { machine, isForgotten: false, hasShutDown: true as const };
    const modRevision = this.revision++;
    this.losses.set(machine, { ...loss, origin: { by: 'musterd@host' }, modRevision });
    return this.lose(machine);
  }

  /** An operator accepts that a machine is lost, or has it forgotten. */
  accept(machine: string, isForgotten = false): this {
    const origin = { by: 'test' };
    this.losses.set(machine, { machine, isForgotten, origin, modRevision: this.revision++ });
    return this;
  }

  /** unit → `machine`, `machine:released` or `machine:leaving`, sorted. */
  where(): Record<string, string[]> {
    const found: Record<string, string[]> = {};
    for (const [unit, byMachine] of this.assignments) {
      found[unit] = [...byMachine.values()]
        .map((a) => {
          const how = a.isLeaving === true ? 'leaving' : a.role;
          return how === 'holder' ? a.machine : `${a.machine}:${how}`;
        })
        .sort();
    }
    return found;
  }
}

function backwards<T>(map: ReadonlyMap<string, T>): Map<string, T> {
  return new Map([...map].reverse());
}
