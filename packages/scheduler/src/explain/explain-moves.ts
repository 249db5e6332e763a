import type { PlacementExplainer, UnitDrainOutcome } from '@muster/core/interfaces/explainer';
import { movesUnderWay } from '@muster/core/model/move';
import type { RequestedMove } from '@muster/core/model/move';
import { processActivityOf, isDown } from '@muster/core/status/activity';
import type { Host } from '../hosts/host.ts';
import {
  hasJobExited,
  hostOfHolder,
  isLaunched,
  isRunning,
  reportedState,
} from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import {
  affinityGroupOf,
  affinityGroupsOn,
  decideMove,
  failoverHostFor,
  updatedAffinityGroupOf,
} from '../moves/decide-move.ts';
import { forecastBudget, readOnlyBudget } from '../moves/disruption-budget.ts';
import { initialMoveFields } from '../moves/move-group.ts';
import { jobsAwaitedByMove } from '../moves/move-progress.ts';
import { isJobRunning, nextJobPauseStep, triggeredJobs } from '../moves/triggered-jobs.ts';
import { isDrainAwaitingHealth } from '../moves/successors.ts';
import { isUnitStarting } from '../reboots/staying-units.ts';
import { isSchedulable } from '../hosts/host.ts';
import { movingUnits } from '../model/stored-moves.ts';
import type { MoveOptions } from '../moves/decide-move.ts';

const unhealthyReason =
  'both copies fail their check, and the old one gets the requests until the new one has passed; --force stops it';

/** Explains for each unit of a machine what a drain does with it, sorted. Mutates the model. */
export function explainDrain(
  model: Model,
  machine: string,
  isForced: boolean,
): readonly UnitDrainOutcome[] {
  const { snapshot, hosts } = model;
  const found = new Map<string, Shown>();
  const task = snapshot.maintenance.get(machine)?.task;
  for (const [unit, reason] of Object.entries(task?.failed ?? {})) {
    found.set(unit, { unit, type: 'failed', to: null, order: null, reason });
  }
  for (const move of movesUnderWay(snapshot.moves)) {
    const { units, from, to, order, reason, asker } = move;
    const isOfDrain = asker.type === 'drain' && asker.machine === machine;
    if (from !== machine && !isOfDrain) continue;
    // The leader writes `drained` before it removes the last moves, which are complete by then.
    if (isOfDrain && task?.state === 'drained') continue;
    for (const unit of units) found.set(unit, { unit, type: 'moves', to, order, reason });
    for (const unit of units.filter((each) => isDrainAwaitingHealth(model, each, move)))
      found.set(unit, { unit, type: 'waits', to, order, reason: unhealthyReason });
    const job = nextJobPauseStep(model, jobsAwaitedByMove(model, move)).waitsFor;
    if (job !== null) found.set(job.unit, { ...job, type: 'waits', to, order });
  }
  const host = hosts.get(machine);
  const left = host === undefined ? [] : explainHost(model, host, { found, isForced });
  // A kept unit need not have an assignment.
  for (const unit of model.kept) {
    if (reportedState(model, unit, machine)?.kept === undefined || host?.placed.has(unit)) continue;
    const reason = `${unit} is unmanaged there since a restore`;
    found.set(unit, { unit, type: 'stays', to: null, order: null, reason });
  }
  return [...found.values(), ...left]
    .map((shown) => ({
      ...shown,
      isLeftRunning: isLeftRunning(model, shown, machine),
      ...(runsAgain(model, shown.unit, machine) ? { runsAgain: true as const } : {}),
    }))
    .sort((a, b) => (a.unit < b.unit ? -1 : 1));
}

type Shown = Omit<UnitDrainOutcome, 'isLeftRunning'>;

/** Explains the units of the host that are not in `found`. */
function explainHost(
  model: Model,
  host: Host,
  { found, isForced: isAsked }: { found: ReadonlyMap<string, Shown>; isForced: boolean },
): Shown[] {
  const { id } = host;
  const isForced = isAsked || model.snapshot.maintenance.get(id)?.task?.isForced === true;
  const busy = movingUnits(model.snapshot);
  const budget = forecastBudget(model, 'drain-forecast');
  const { jobs } = triggeredJobs(model, isForced ? [] : host.placed.keys(), id);
  const atWork = new Set(jobs.filter((job) => isJobRunning(model, job)).map(({ unit }) => unit));
  const options = { isForced, budget: readOnlyBudget(budget), busy };
  const departures = affinityGroupsOn(model, host)
    .filter((group) => !group.some(({ name }) => found.has(name)))
    .map((group) => decideMove(model, group, host, options));
  const going = departures.filter(({ type }) => type === 'goes' || type === 'waits');
  const leaving = new Set(going.flatMap(({ group }) => group.map(({ name }) => name)));
  return departures.flatMap((departure) =>
    departure.group.map((unit): Shown => {
      const { name } = unit;
      if (departure.type === 'goes') {
        const { order, to } = departure;
        const isStopped = order === 'stop-first' && isRunning(model, name, id);
        const note = isStopped ? 'it is down while it moves' : null;
        const reason = atWork.has(name) ? 'it runs now, and is waited for' : note;
        return { unit: name, type: 'goes', to: to.id, order, reason };
      }
      const { type, reason } = departure;
      const nextHost =
        departure.isFinished === true ? failoverHostFor(model, departure.group, host) : null;
      const stays = { unit: name, type, to: null, order: null, reason };
      const shown = nextHost === null ? stays : { ...stays, takenOverBy: nextHost.id };
      if (type !== 'stays' || isForced) return shown;
      const runs = atWork.has(name) || isUnitStarting(model, name, id);
      const rebootRefusal = runs ? 'it runs now' : budget.rebootRefusal(unit, id, leaving);
      return rebootRefusal === null ? shown : { ...shown, rebootRefusal };
    }),
  );
}

/** Whether the unit still runs after the drain. Global units are meant to, and do not count. */
function isLeftRunning(model: Model, { unit, type }: Shown, machine: string): boolean {
  if (type === 'moves' || type === 'goes' || type === 'waits') return false;
  if (model.specs.get(unit)?.requirements.isGlobal === true) return false;
  const state = reportedState(model, unit, machine);
  return state !== null && !isDown(state) && processActivityOf(state) !== 'exited';
}

function runsAgain(model: Model, name: string, machine: string): boolean {
  const isService = isLaunched(model, name) && name.endsWith('.service');
  const isOnce = model.specs.get(name)?.requirements.isOnce === true;
  return isService && !isOnce && hasJobExited(model, name, machine);
}

/** Plans a move that a user requests, or returns why it is impossible. Mutates the model. */
export function explainMove(
  model: Model,
  name: string,
  machine: string,
): ReturnType<PlacementExplainer['move']> {
  const from = hostOfHolder(model, name);
  const unit = from?.placed.get(name);
  if (from === undefined || unit === undefined) return 'it is on no machine that is present';
  if (!isSchedulable(from)) return `musterd was stopped on its machine ${from.id}`;
  const to = model.hosts.get(machine);
  if (to === undefined) return `machine ${machine} is down, or not part of the cluster`;
  if (!isSchedulable(to))
    return `machine ${machine} is away: its musterd was stopped, or it shuts down`;
  const group = affinityGroupOf(model, unit, from);
  // A sticky unit leaves its data behind only if the user names that unit, not one tied to it.
  const asked = unit.requirements.isSticky
    ? withUserMove(model, { units: group.map((each) => each.name), from: from.id, to: machine })
    : model;
  const departure = decideMove(asked, group, from, {
    // A move that a user requests ignores `MaxUnavailable=`.
    budget: { refusal: () => null, spend: () => undefined },
    busy: movingUnits(model.snapshot),
    isTarget: (id) => id === machine,
  });
  if (departure.type === 'waits') return `${departure.reason}; try again later`;
  if (departure.type !== 'goes') return departure.reason;
  const units = departure.group.map((each) => each.name);
  const move = { units, from: from.id, to: machine, order: departure.order };
  return { ...move, ...initialMoveFields(model, move) };
}

function withUserMove(model: Model, route: Pick<RequestedMove, 'units' | 'from' | 'to'>): Model {
  const requester = { type: 'user' as const, by: '' };
  const move: RequestedMove = {
    ...route,
    asker: requester,
    order: 'stop-first',
    reason: '',
    revisions: [],
    failedOn: [],
  };
  return { ...model, snapshot: { ...model.snapshot, moves: { moves: [move], modRevision: 0 } } };
}

/** Explains what each unit in a rolling update waits for. Mutates the model. */
export function explainTurns(
  model: Model,
  names: readonly string[],
): ReturnType<PlacementExplainer['turns']> {
  const budget = readOnlyBudget(forecastBudget(model));
  const reasons = new Map<string, string>();
  for (const name of names) {
    const unit = model.pending.get(name);
    if (unit === undefined) continue;
    const refusal = unit.requirements.isGlobal ? null : budget.refusal(unit);
    const mustStayUp = unit.requirements.availability.maxUnavailable.amount === 0;
    if (!mustStayUp) {
      const others = refusal === null ? '' : `: ${refusal.reason}`;
      reasons.set(name, `it waits for its turn${others}`);
      continue;
    }
    const why = unit.requirements.isGlobal ? 'it is global' : noOtherPlace(model, name, budget);
    const remedy = why === null ? '' : `, and ${why}; a restart without --rolling stops it`;
    reasons.set(name, `MaxUnavailable=0 does not let it be down${remedy}`);
  }
  return reasons;
}

/** Returns why a unit cannot get its new file on another machine, or null if it can. */
function noOtherPlace(model: Model, name: string, budget: MoveOptions['budget']): string | null {
  const from = hostOfHolder(model, name);
  const unit = model.pending.get(name);
  if (from === undefined || unit === undefined) return null;
  const group = updatedAffinityGroupOf(model, unit, from);
  const departure = decideMove(model, group, from, { budget, busy: movingUnits(model.snapshot) });
  return departure.type === 'stays' || departure.type === 'held' ? departure.reason : null;
}
