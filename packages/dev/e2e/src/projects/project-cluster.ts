import { applyProject, planProject } from '@muster/control/projects/apply-project';
import { renderRollout } from '@muster/control/projects/render-projects';
import { planUnits } from '@muster/control/units/explain-units';
import { writeUnits } from '@muster/control/units/write-units';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type {
  ProjectAppliedBody,
  ProjectPlanBody,
  ProjectApplyRequest,
  RolloutBody,
  UnitWriteRequest,
  UnitsDryRunBody,
} from '@muster/protocol/bodies';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';

export type Units = NonNullable<ProjectApplyRequest['units']>;

/** A service whose program has this name. The program `missing` cannot be executed. */
export function fileOf(program: string, fleet = ''): string {
  const path = program === 'missing' ? '/nonexistent/missing' : `/bin/${program}`;
  return `[Service]\nExecStart=${path}\n[X-Fleet]\n${fleet}\n`;
}

export function service(name: string, program = 'v1', fleet = ''): Units[number] {
  return { name: `${name}.service`, file: fileOf(program, fleet), desiredState: 'launched' };
}

/** @param count - null: the directory does not say how many instances there are */
export function template(name: string, count: number | null, program = 'v1', fleet = ''): Units {
  return [
    { ...service(`${name}@`, program, fleet), desiredState: 'inactive', isCounted: count !== null },
    ...Array.from({ length: count ?? 0 }, (_, i) => {
      return { name: `${name}@${i + 1}.service`, desiredState: 'launched' as const };
    }),
  ];
}

/** A cluster in memory, with the functions of the API that concern projects. */
export class ProjectCluster extends MemoryCluster {
  /** The number of the machine whose API is used. */
  via = 1;
  readonly #explainer = createExplainer();

  plan(request: ProjectApplyRequest, project = 'shop'): Promise<ProjectPlanBody> {
    return planProject(this.#writer(), project, request);
  }

  /** Stores a revision. No time passes. */
  begin(request: ProjectApplyRequest, project = 'shop'): Promise<ProjectAppliedBody> {
    return applyProject(this.#writer(), project, request);
  }

  /** Stores a revision, and waits as `musterctl apply` does. */
  async apply(request: ProjectApplyRequest, project = 'shop'): Promise<RolloutBody> {
    await this.begin(request, project);
    return this.rollout(project);
  }

  async progress(project = 'shop'): Promise<RolloutBody> {
    return renderRollout(await this.snapshot(), this.#explainer, project);
  }

  /** Waits until the rollout is done or stuck. */
  async rollout(project = 'shop'): Promise<RolloutBody> {
    for (let ms = 0; ; ms += 250) {
      await this.clock.advance(250);
      const rollout = await this.progress(project);
      if (rollout.state !== 'rolling') return rollout;
      if (ms > 120_000) throw new Error(`the rollout does not end: ${JSON.stringify(rollout)}`);
    }
  }

  dryRun(request: Parameters<typeof planUnits>[1]): Promise<UnitsDryRunBody> {
    return planUnits(this.#writer(), request);
  }

  async byHand(...requests: readonly UnitWriteRequest[]): Promise<void> {
    const { id, registry } = this.machine(this.via);
    const inspector = { status: () => Promise.resolve('') };
    const options = {
      units: registry.units,
      inspector,
      self: { machineId: id },
    };
    await writeUnits(options, requests, { by: 'operator' });
    await this.clock.advance(500);
  }

  async snapshot(): Promise<ClusterSnapshot> {
    return (await this.machine(this.via).registry.units.cluster()).snapshot();
  }

  /** Returns the program of each unit that a systemd runs, by the unit's name without its type. */
  async programs(): Promise<Record<string, string>> {
    const { files } = await this.snapshot();
    const programs: Record<string, string> = {};
    for (const machine of this.machines) {
      const hashes = await machine.systemd.files();
      for (const name of await machine.up()) {
        programs[name.replace('.service', '')] = programIn(files.get(hashes.get(name) ?? ''));
      }
    }
    return programs;
  }

  /** Counts the starts, stops and restarts that systemd was asked for. */
  get jobs(): number {
    return this.machines.reduce((sum, { systemd }) => sum + systemd.asked.length, 0);
  }

  #writer(): Parameters<typeof applyProject>[0] {
    const { units } = this.machine(this.via).registry;
    return { units, explainer: this.#explainer, origin: { by: 'ci', at: this.clock.now() } };
  }
}

export function programIn(text: string | undefined): string {
  return /ExecStart=.*\/(\S+)/.exec(text ?? '')?.[1] ?? 'no file';
}
