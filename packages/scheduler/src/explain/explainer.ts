import type { ChangeTracker, ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type {
  PlacementExplainer,
  PendingUnit,
  UnitExplanation,
} from '@muster/core/interfaces/explainer';
import { isHolder } from '@muster/core/model/assignment';
import type { Unit } from '@muster/core/model/unit';
import { summarizeRefusals } from '@muster/core/text/group-reasons';
import { isWanted } from '../hosts/unit-status.ts';
import { assignmentVerdicts, explainUnit, pendingReason } from './explain-unit.ts';
import { dryRun, maxMachinesToExplain } from './dry-run.ts';
import type { DryRun } from './dry-run.ts';
import { ExplainerModels } from './explainer-models.ts';
import { maxPlanChanges } from '../placement/plan.ts';
import type { Model } from '../model/model.ts';
import { explainWhenSettled, previewPlacements } from './preview.ts';
import { explainDrain, explainMove, explainTurns } from './explain-moves.ts';
import { explainTurnWaits } from './explain-turns.ts';
import { planRebalance } from '../moves/rebalance.ts';
import { decideReboots } from '../reboots/decide-reboots.ts';

/** Of a rollout's units without a machine, this many are checked against all machines. */
const maxUnitsToCheck = 100;

/**
 * Creates the explainer of placements. It makes dry runs lazily, and caches one per snapshot.
 * @param changesOf - with it, only `preview` builds a model of the whole cluster for each call
 */
export function createExplainer(changesOf: ChangeTracker = () => null): PlacementExplainer {
  const models = new ExplainerModels(changesOf);
  const outcomes = new WeakMap<ClusterSnapshot, DryRun>();
  const pendingOf = new WeakMap<ClusterSnapshot, readonly PendingUnit[]>();
  const outcomeOf = (snapshot: ClusterSnapshot, model: Model): DryRun =>
    outcomes.getOrInsertComputed(snapshot, () =>
      model.index.tentatively(() => dryRunFor(model, [])),
    );
  return {
    explain: (snapshot, unit) =>
      models.use(snapshot, (model) => explainUnit(dryRunFor(model, [unit]), unit)),
    pending: (snapshot) =>
      pendingOf.getOrInsertComputed(snapshot, () => {
        const units = unitsWithoutMachine(snapshot);
        if (units.length === 0) return [];
        return models.use(snapshot, (model) => pendingUnits(outcomeOf(snapshot, model), units));
      }),
    refused: (snapshot, units) => {
      const names = units.map(({ name }) => name);
      return (
        models.use(snapshot, (model) => explainRefused(model, names)) ??
        explainWhenSettled(models, snapshot, names).filter(({ status }) => status !== 'placed')
      );
    },
    reboots: (snapshot, now) => models.use(snapshot, (model) => explainReboots(model, now)),
    rebalance: (snapshot) => models.use(snapshot, planRebalance),
    turns: (snapshot, units) => models.use(snapshot, (model) => explainTurns(model, units)),
    waiting: (snapshot, units) =>
      models.use(snapshot, (model) =>
        explainTurnWaits(model, units, () => outcomeOf(snapshot, model)),
      ),
    drain: (snapshot, machine, isForced) =>
      models.use(snapshot, (model) => explainDrain(model, machine, isForced)),
    move: (snapshot, unit, machine) =>
      models.use(snapshot, (model) => explainMove(model, unit, machine)),
    preview: (snapshot, request) =>
      previewPlacements(snapshot, request, new Map(models.specsOf(snapshot))),
  };
}

/** Plans as much as the leader's next plan would, and these units against all machines. */
function dryRunFor(model: Model, units: readonly string[]): DryRun {
  return dryRun(model, { checkAllFor: new Set(units), maxChanges: maxPlanChanges });
}

/** Returns null if one plan cannot tell, because units that stop may make room. */
function explainRefused(model: Model, names: readonly string[]): UnitExplanation[] | null {
  const outcome = dryRunFor(model, names.slice(0, maxUnitsToCheck));
  const { plan, unplaced, isEnding } = outcome;
  const isFull = plan.changes.length >= maxPlanChanges;
  const isTaken = (name: string): boolean =>
    (isFull && !unplaced.has(name)) ||
    assignmentVerdicts(outcome, name).some(({ verdict }) => ['holds', 'takes'].includes(verdict));
  const left = names.filter((name) => !isTaken(name));
  const specs = left.flatMap((name) => model.specs.get(name) ?? []);
  const needsRoom = specs.some((spec) => model.index.machineMismatches(spec, 1) === null);
  // During a large launch no unit counts as refused yet, because finding out would plan all of it.
  if (needsRoom && (isEnding || plan.changes.some((each) => each.withdraw.length > 0)))
    return isFull ? [] : null;
  return left.flatMap((name) => explainUnit(outcome, name) ?? []);
}

/** Explains what each reboot waits for, by deciding as a newly elected leader would. */
function explainReboots(
  model: Model,
  { at, members }: Parameters<PlacementExplainer['reboots']>[1],
): ReturnType<PlacementExplainer['reboots']> {
  const context = {
    model,
    at,
    members: () => members,
    disrupted: new Set<string>(),
    hasLasted: () => false,
    givenUp: [],
    tried: new Set<string>(),
  };
  const reboots = decideReboots(context).map(({ id, task, next, why }) => {
    return [id, { why, isWaiting: (next ?? task).state === 'waiting' }] as const;
  });
  return new Map(reboots);
}

/** Lists the wanted units that are on no present machine. This needs no dry run. */
function unitsWithoutMachine(snapshot: ClusterSnapshot): Unit[] {
  const units = [...snapshot.units.values()];
  return units.filter((unit) => isWanted(unit) && !isAssigned(snapshot, unit.name));
}

function isAssigned({ assignments, machines }: ClusterSnapshot, name: string): boolean {
  for (const stored of assignments.get(name)?.values() ?? []) {
    if (isHolder(stored) && machines.has(stored.machine)) return true;
  }
  return false;
}

/** Returns a short reason for each of these units that really has no machine, sorted by unit. */
function pendingUnits(outcome: DryRun, units: readonly Unit[]): PendingUnit[] {
  const { unreadableUnits } = outcome.model;
  const pending: PendingUnit[] = [];
  for (const { name } of units) {
    const places = assignmentVerdicts(outcome, name);
    if (places.some(({ verdict }) => verdict === 'holds')) continue;
    const machine = places.find(({ verdict }) => verdict === 'absent')?.machine ?? null;
    const problem = outcome.model.kept.has(name) ? undefined : unreadableUnits.get(name);
    const { code, reason } =
      problem === undefined
        ? pendingReason(outcome, name, places)
        : { code: 'unreadable' as const, reason: problem };
    pending.push({ unit: name, machine, code, reason: withRefusals(outcome, name, reason) });
  }
  return pending.sort((a, b) => (a.unit < b.unit ? -1 : 1));
}

function withRefusals(outcome: DryRun, name: string, why: string): string {
  const refusals = outcome.unplaced.get(name)?.machines ?? [];
  if (refusals.length === 0) return why;
  const summary = `${why}: ${summarizeRefusals(refusals)}`;
  const all = outcome.model.schedulable.length;
  if (refusals.length < maxMachinesToExplain || refusals.length === all) return summary;
  return `${summary} (the first ${refusals.length} of ${all} were asked)`;
}
