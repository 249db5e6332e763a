import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import type { UnitState } from '@muster/core/model/unit-state';
import { PlannedCluster } from './planned-cluster.ts';
import { writeMoves } from './moving-cluster.ts';

/** The file of a service whose program is `/bin/<version>`. */
export function versionOf(version: string, fleet = ''): string {
  return `[Service]\nExecStart=/bin/${version}\n[X-Fleet]\n${fleet}\n`;
}

const fault = { code: 'status', question: 'GET /up', answer: '500' };

export const unhealthy: Partial<UnitState> = {
  check: { status: 'failing', hasPassed: false, fault },
};

/**
 * A cluster whose agents answer at once. The version `broken` fails, `sick` fails its check, and all
 * others are up.
 */
export class ChangingCluster extends PlannedCluster {
  /** `unit version` → what its copies report besides. */
  readonly reports = new Map<string, Partial<UnitState>>();
  /** `unit version` for each time that a copy has got another file. */
  readonly given: string[] = [];
  /** A new leader takes over after each pass, and has this long before the next one does. */
  leadsForMs = Infinity;

  /** Leader and agents act for so long, in steps of 500 ms. */
  run(ms: number): this {
    for (const end = this.now + ms; this.now < end; this.now += 500) {
      if (this.now % this.leadsForMs === 0) this.arrivals = new Map();
      for (let passes = 0; this.#pass(); passes += 1)
        if (passes > 50) throw new Error('the leader does not come to rest');
    }
    return this;
  }

  #pass(): boolean {
    const plan = this.plan();
    const isMoving = !plan.findsFailure && writeMoves(this, plan);
    for (const copy of plan.findsFailure ? [] : plan.changes.flatMap(({ assign }) => assign)) {
      const isNew = this.assignments.get(copy.unit)?.get(copy.machine)?.hash !== copy.hash;
      if (isNew) this.given.push(this.#label(copy));
    }
    this.carryOut(plan);
    this.#answer();
    return isMoving || plan.changes.length + plan.changeWrites.length > 0;
  }

  #answer(): void {
    this.states.clear();
    for (const copy of [...this.assignments.values()].flatMap((all) => [...all.values()])) {
      const { unit, machine, desiredState, hash, restarts } = copy;
      if (!this.machines.has(machine)) continue;
      const version = this.#version(copy);
      const running = version === 'broken' ? 'failed' : 'active';
      this.state(unit, machine, desiredState === 'launched' ? running : 'inactive', {
        invocationId: `${hash.slice(0, 8)}-${restarts}`,
        ...(version === 'sick' && desiredState === 'launched' ? unhealthy : {}),
        ...this.reports.get(this.#label(copy)),
      });
    }
  }

  #version({ hash }: Pick<Assignment, 'hash'>): string {
    return /\/bin\/(\S+)/.exec(this.files.get(hash) ?? '')?.[1] ?? '';
  }

  #label(copy: Pick<Assignment, 'unit' | 'hash'>): string {
    return `${copy.unit.replace('.service', '')} ${this.#version(copy)}`;
  }

  /** The versions of all holders, sorted by unit and machine. */
  versions(): string[] {
    return [...this.assignments.values()]
      .flatMap((all) => [...all.values()].filter(isHolder))
      .sort((a, b) => (`${a.unit} ${a.machine}` < `${b.unit} ${b.machine}` ? -1 : 1))
      .map((copy) => this.#version(copy));
  }

  /** Changes a unit as the API does while a failure is stored. */
  byHand(name: string, desiredState: 'inactive' | 'loaded' | 'launched'): this {
    const unit = this.units.get(name);
    if (unit === undefined) throw new Error(`there is no ${name}`);
    const rolling = { id: unit.rolling?.id ?? 'a', isFileOnly: true as const };
    const modRevision = this.revision++;
    this.units.set(name, {
      ...unit,
      desiredState,
      restarts: unit.restarts + 1,
      rolling,
      modRevision,
    });
    return this;
  }
}
