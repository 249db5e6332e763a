import { isDrained } from '@muster/core/model/maintenance';
import type { Maintenance } from '@muster/core/model/maintenance';
import { movesUnderWay } from '@muster/core/model/move';
import type { StartedMove } from '@muster/core/model/move';
import { processActivityOf } from '@muster/core/status/activity';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import { undoOf } from '@muster/core/updates/package-undo';
import { rejectionReason } from '../constraints/filter.ts';
import type { Host } from '../hosts/host.ts';
import { hasClients, reportedState } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { instancesOf } from '../model/workload.ts';
import { affinityGroupsOn, decideMove } from '../moves/decide-move.ts';
import type { MoveDecision } from '../moves/decide-move.ts';
import { DisruptionBudget, readOnlyBudget } from '../moves/disruption-budget.ts';
import { stoppingUnits } from '../moves/successors.ts';
import { triggeredJobs } from '../moves/triggered-jobs.ts';
import type { Reboot, RebootContext } from './context.ts';
import { allMoves, unitsStoppedBy } from '../model/stored-moves.ts';

/** The expected result of the drain of a machine. */
interface Forecast {
  /** The units that would go to other machines. */
  readonly leaving: ReadonlySet<string>;
  /** Why one of the remaining units would then block the reboot. Null if none would. */
  readonly blocker: string | null;
}

type Situation = Pick<RebootContext, 'model' | 'disrupted'>;

const wayOut = 'a reboot with --force stops it nevertheless';

/**
 * Returns which unit blocks a machine's reboot, or null if nothing more can move and the rest may
 * go down. Jobs that have a trigger are left to `pauseJobsForReboot`.
 */
export function unitRebootBlocker(context: Situation, { id, task }: Reboot): string | null {
  const { model } = context;
  const host = model.hosts.get(id);
  if (host === undefined) return 'it is down';
  const isForced = task.isForced === true;
  const isHere = ({ from, to }: StartedMove): boolean => from === id || to === id;
  const { snapshot } = model;
  const move = movesUnderWay(snapshot.moves).find(isHere) ?? snapshot.rebalance?.moves.find(isHere);
  if (move !== undefined) return `${move.units.join(', ')}: on the way to ${move.to}`;
  const kept = isForced ? null : keptBlocker(model, id);
  if (kept !== null) return kept;
  const [ending] = stoppingUnits(model, host);
  if (ending !== undefined && !isForced) return `${ending}: it has not ended there yet`;
  const failed = new Map(Object.entries(task.failed ?? {}));
  const { departures, budget } = departuresFrom(context, host, isForced);
  const jobs = jobsOn(model, host);
  for (const departure of departures) {
    const { group } = departure;
    const failure = group.map(({ name }) => failed.get(name)).find((why) => why !== undefined);
    // The other machines may already have the OS update, which would break the unit here too.
    if (failure !== undefined && !isForced)
      return `${group[0].name}: it does not run elsewhere (${failure})`;
    if (failure !== undefined) continue;
    if (departure.type === 'goes') return `${group[0].name}: it has to move`;
    if (departure.type === 'waits') return `${group[0].name}: ${departure.reason}`;
    if (isForced) continue;
    const starting = group.find(
      ({ name }) => !jobs.has(name) && isStartAwaited(model, name, { id, task }),
    );
    if (starting !== undefined) return `${starting.name}: it runs now`;
    const refusal = refusalOf(departure, { id, budget, jobs, leaving: new Set() });
    if (refusal !== null) return refusal;
  }
  if (isForced) return null;
  return unpausable(model, host, new Set()) ?? wholeServiceBlocker(model, { id, task }, departures);
}

export function forecastDrain(context: Situation, { id, task }: Reboot): Forecast {
  const { model } = context;
  const host = model.hosts.get(id);
  if (host === undefined) return { leaving: new Set(), blocker: null };
  const isForced = task.isForced === true;
  const { departures, budget } = departuresFrom(context, host, isForced);
  const mayGo = departures.filter(({ type }) => type === 'goes' || type === 'waits');
  const names = mayGo.flatMap(({ group }) => group.map(({ name }) => name));
  const leaving = new Set(model.hosts.size > 1 ? names : []);
  const staying = { id, budget, leaving, jobs: jobsOn(model, host) };
  if (isForced) return { leaving, blocker: null };
  const [refusal] = departures.flatMap((each) => refusalOf(each, staying) ?? []);
  const blocker =
    keptBlocker(model, id) ??
    refusal ??
    unpausable(model, host, leaving) ??
    wholeServiceBlocker(model, { id, task }, departures);
  return { leaving, blocker };
}

/** An automatic reboot does not stop a whole service that a drain or another reboot keeps from moving. */
function wholeServiceBlocker(
  model: Model,
  { id, task }: Reboot,
  departures: readonly MoveDecision[],
): string | null {
  if (task.isUpdate !== true) return null;
  const others = [...model.hosts.values()].filter((host) => host.id !== id);
  const drained = others.filter(({ maintenance }) => isDrained(maintenance));
  const rebooting = [...model.snapshot.maintenance.values()].find(
    (other) => other.machine !== id && isComingBack(other),
  );
  if (drained.length === 0 && rebooting === undefined) return null;

  for (const { type, group } of departures) {
    const [{ name, requirements }] = group;
    if (type !== 'stays' || requirements.isGlobal || !hasClients(model, name, id)) continue;
    const instances = [name, ...instancesOf(model, templateOrName(name))];
    if (others.some((host) => instances.some((each) => hasClients(model, each, host.id)))) continue;
    const together = new Set(group.map((unit) => unit.name));
    const target = drained.find((host) =>
      group.every(
        (unit) => !rejectionReason(model, unit, { ...host, maintenance: null }, together),
      ),
    );
    if (target !== undefined)
      return `${name}: it can only move to ${target.id}, which is drained until \`musterctl uncordon\``;
    // A rebooting machine has no presence, so it is not known whether the units would fit there.
    const isBound = group.some((unit) => unit.requirements.isSticky || unit.requirements.machineId);
    if (rebooting !== undefined && !isBound)
      return `${name}: it has nowhere to move while ${rebooting.machine} reboots`;
  }
  return null;
}

function isComingBack({ task }: Maintenance): boolean {
  if (task?.type !== 'reboot' || task.problem !== undefined) return false;
  return task.state === 'rebooting' || task.state === 'checking';
}

/** A kept unit blocks a reboot, because it would come back as the backup has it, or not at all. */
function keptBlocker(model: Model, id: string): string | null {
  const name = [...model.kept].sort().find((each) => reportedState(model, each, id)?.kept);
  return name === undefined ? null : `${name}: it is unmanaged there since a restore; ${wayOut}`;
}

/** A service that hangs in its start because of an update must not keep that from being undone. */
function isStartAwaited(model: Model, name: string, { id, task }: Reboot): boolean {
  if (!isUnitStarting(model, name, id)) return false;
  const { snapshot } = model;
  const updates = snapshot.packageUpdates.get(task.group);
  const stage = updates && undoOf(updates, id)?.stage;
  if (stage !== 'draining' && stage !== 'undoing') return true;
  const hash = snapshot.assignments.get(name)?.get(id)?.hash;
  return hash === undefined || unitFactsIn(snapshot, name, hash).endsWhenDone;
}

/** Whether a unit is starting, which includes a running oneshot. */
export function isUnitStarting(model: Model, name: string, id: string): boolean {
  const state = reportedState(model, name, id);
  return state !== null && processActivityOf(state) === 'starting';
}

function jobsOn(model: Model, host: Host): ReadonlySet<string> {
  return new Set(triggeredJobs(model, host.placed.keys(), host.id).jobs.map(({ unit }) => unit));
}

/** Simulates the drain of a host, without changing the model. */
function departuresFrom(
  { model, disrupted }: Situation,
  host: Host,
  isForced: boolean,
): { readonly departures: readonly MoveDecision[]; readonly budget: DisruptionBudget } {
  const busy = new Set(unitsStoppedBy(allMoves(model.snapshot)));
  const budget = new DisruptionBudget(model, 'reboot', new Set(disrupted));
  const leaving = { isForced, budget: readOnlyBudget(budget), busy };
  const departures = model.index.tentatively(() =>
    affinityGroupsOn(model, host).map((group) => decideMove(model, group, host, leaving)),
  );
  return { departures, budget };
}

/** Returns why the triggers that stay on the host cannot be paused for the reboot, or null. */
function unpausable(model: Model, host: Host, leaving: ReadonlySet<string>): string | null {
  const staying = [...host.placed.keys()].filter((name) => !leaving.has(name));
  const { refusal } = triggeredJobs(model, staying, host.id);
  return refusal === null ? null : `${refusal}; ${wayOut}`;
}

interface Staying extends Pick<Forecast, 'leaving'> {
  readonly id: string;
  readonly budget: DisruptionBudget;
  readonly jobs: ReadonlySet<string>;
}

/** Returns why units that stay on the machine may not go down with it, or null. */
function refusalOf(departure: MoveDecision, { id, budget, leaving, jobs }: Staying): string | null {
  if (departure.type === 'held')
    return `${departure.group[0].name}: ${departure.reason}; ${wayOut}`;
  if (departure.type !== 'stays') return null;
  for (const unit of departure.group) {
    const refusal = jobs.has(unit.name) ? null : budget.rebootRefusal(unit, id, leaving);
    if (refusal !== null) return `${unit.name}: ${refusal}, and ${departure.reason}; ${wayOut}`;
  }
  return null;
}
