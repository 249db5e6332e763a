import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UsageSample } from '@muster/core/model/usage';
import { NotFoundError } from '@muster/core/runtime/errors';
import { compileGlob } from '@muster/core/text/glob';
import type { UsageBody, UsageQuery } from '@muster/protocol/bodies';
import { quoted } from '@muster/protocol/schemas/quoted';
import { usageCountersResponse } from '@muster/protocol/schemas/use-schemas';
import type { ControlContext } from '../common/context.ts';
import { pollMachines } from './poll-machines.ts';
import type { PolledMachine, Poller } from './poll-machines.ts';

type Requester = Poller & Pick<ControlContext, 'meter'>;

export async function localUsageSample({ meter, clock }: Requester): Promise<UsageSample> {
  return meter?.sample() ?? { at: clock.monotonic(), units: [] };
}

/**
 * Polls machines for the resource counters of their units. Those that fail go into `missing`.
 * @throws {RequestError} `forbidden` on a worker, which may not call other machines
 */
export async function collectUsage(
  chosen: readonly UsageSourceMachine[],
  requester: Requester,
  signal: AbortSignal,
): Promise<UsageBody> {
  const local = () => localUsageSample(requester);
  const question = { path: '/v1/local/counters', schema: usageCountersResponse, local };
  const { answers, missing } = await pollMachines(chosen, question, requester, signal);
  const machines = answers.map(({ machine, units, answer }) => ({
    machine,
    at: answer.at,
    units: answer.units.filter(({ unit }) => units.has(unit)),
  }));
  return { machines, missing };
}

type Records = Omit<ClusterSnapshot, 'projects'> & {
  readonly projects: { has(name: string): boolean };
};

interface UsageSourceMachine extends PolledMachine {
  readonly units: ReadonlySet<string>;
}

/**
 * Returns the machines that have any of the wanted units.
 * @throws {NotFoundError} for an unknown project
 */
export function machinesToPollForUsage(snapshot: Records, query: UsageQuery): UsageSourceMachine[] {
  const { project } = query;
  if (project !== undefined && !snapshot.projects.has(project)) {
    throw new NotFoundError(`project ${quoted(project)} does not exist`);
  }
  const names = query.unit?.split(',') ?? ['*'];
  const globs = names.map(compileGlob);
  const ids = query.machine === undefined ? null : new Set(query.machine.split(','));
  const chosen = new Map<string, Set<string>>();
  // A kept unit has only a state, and a unit of an absent machine only an assignment.
  for (const [unit, copies] of [...snapshot.assignments, ...snapshot.states]) {
    if (project !== undefined && snapshot.units.get(unit)?.project?.name !== project) continue;
    if (!names.includes(unit) && !globs.some((glob) => glob.matches(unit))) continue;
    for (const id of copies.keys()) {
      if (ids?.has(id) !== false) chosen.set(id, (chosen.get(id) ?? new Set<string>()).add(unit));
    }
  }
  return [...chosen].map(([machine, units]) => ({
    machine,
    presence: snapshot.machines.get(machine),
    units,
  }));
}
