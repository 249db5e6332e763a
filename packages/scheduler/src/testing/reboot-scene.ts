import type { Machine } from '@muster/core/model/machine';
import type { RebootTask } from '@muster/core/model/maintenance';
import type { EtcdMember, MachineOsStatus, UpdateGroup } from '@muster/core/model/update';
import { buildModel } from '../planner/incremental-model.ts';
import { MovingCluster } from './moving-cluster.ts';
import { PlannedCluster } from './planned-cluster.ts';
import type { RebootDecision } from '../reboots/context.ts';
import { decideReboots } from '../reboots/decide-reboots.ts';

export const origin = { by: 'operator' };
export const minuteMs = 60_000;

/** Six machines. m1 needs a reboot for version 2, which the others have. It is Thursday noon. */
export class Scene {
  readonly cluster = new PlannedCluster();
  members: EtcdMember[] | null = null;
  /** How long every condition has lasted. */
  elapsedMs = 0;

  constructor() {
    for (let i = 1; i <= 6; i += 1) {
      this.cluster.machine(`m${i}`, { az: 'a' });
      this.system({ version: '2', rebootNeed: 'no', etcdMembers: [], failedUnits: [] }, `m${i}`);
    }
    this.system({ version: '1', rebootNeed: 'yes', nextVersion: '2' }).group({});
  }

  machine(more: Partial<Machine>, id = 'm1'): this {
    const machine = this.cluster.machines.get(id);
    if (machine !== undefined)
      this.cluster.machines.set(id, { ...machine, ...more, modRevision: this.cluster.revision++ });
    return this;
  }

  system(more: Partial<MachineOsStatus>, id = 'm1'): this {
    return this.machine(
      { system: { rebootNeed: 'no', ...this.cluster.machines.get(id)?.system, ...more } },
      id,
    );
  }

  group(more: Partial<UpdateGroup>): this {
    this.cluster.updateGroups.set('default', {
      name: 'default',
      slots: 2,
      zone: 'az',
      settleMs: minuteMs,
      origin,
      modRevision: 1,
      ...more,
    });
    return this;
  }

  task(state: RebootTask['state'], more: Partial<RebootTask> = {}, machine = 'm1'): this {
    const bootId = this.cluster.machines.get(machine)?.bootId ?? '';
    const update = {
      group: 'default',
      zone: 'a',
      version: '1',
      nextVersion: '2',
      wasNeeded: true,
    } as const;
    const task = {
      type: 'reboot' as const,
      state,
      origin,
      since: 0,
      units: 0,
      bootId,
      failedBefore: [],
      ...update,
      ...more,
    };
    this.cluster.maintenance.set(machine, { machine, task, modRevision: this.cluster.revision++ });
    return this;
  }

  /** m1 has the first of these members of etcd. */
  etcd(...answering: boolean[]): this {
    this.members = answering.map((answers, i) => ({
      id: `e${i + 1}`,
      name: `e${i + 1}`,
      isLearner: false,
      answers,
    }));
    return this.system({ etcdMembers: ['e1'] });
  }

  /** Runs units. Each is given with the machine that it is bound to. */
  run(fleet: string, units: Record<string, string | null>): this {
    for (const [name, id] of Object.entries(units))
      this.cluster.unit(`${name}.service`, id === null ? fleet : `${fleet}\nMachineID=${id}`);
    new MovingCluster(this.cluster).finish();
    return this;
  }

  decide(machine = 'm1'): RebootDecision | undefined {
    return decideReboots({
      model: buildModel(this.cluster.snapshot(), new Map()),
      at: Date.parse('2026-12-24T12:00Z'),
      members: () => this.members,
      disrupted: new Set(),
      hasLasted: (_, ms) => this.elapsedMs >= ms,
      givenUp: [],
      tried: new Set(),
    }).find(({ id }) => id === machine);
  }

  /** The next state of m1, `ends` or `stays`, and the reason. */
  step(): string {
    const { next, why } = this.decide() ?? {};
    return `${next === null ? 'ends' : (next?.state ?? 'stays')}: ${why}`;
  }
}
