import { isHolder, summarizeRefusals } from '@muster/core';
import type { ClusterSnapshot, PlacementExplainer, PendingUnit, Unit } from '@muster/core';
import { isWanted } from '../hosts/unit-status.ts';
import { assignmentVerdicts, explainUnit, pendingReason } from './explain-unit.ts';
import { dryRun, maxMachinesToExplain } from './dry-run.ts';
import type { DryRun } from './dry-run.ts';
import { buildModel } from '../planner/incremental-model.ts';
import type { Model } from '../model/model.ts';
import type { UnitSpecCache } from '../model/read-unit-spec.ts';
import { previewPlacements } from './preview.ts';
import { explainDrain, explainMove, explainTurns } from './explain-moves.ts';
import { explainTurnWaits } from './explain-turns.ts';
import { planRebalance } from '../moves/rebalance.ts';
import { decideReboots } from '../reboots/decide-reboots.ts';

/** The results for one snapshot. They are dropped together with it. */
interface CachedResults {
  readonly specs: UnitSpecCache;
  /** The dry run, held weakly so that it can be garbage-collected. Null until first needed. */
  outcome: WeakRef<DryRun> | null;
  pending: readonly PendingUnit[] | null;
}

/** Creates the explainer of placements. It makes dry runs lazily, and caches one per snapshot. */
export function createExplainer(): PlacementExplainer {
  // Successive snapshots share their `units` map, so unit files are parsed only once.
  const specs = new WeakMap<ClusterSnapshot['units'], UnitSpecCache>();
  const results = new WeakMap<ClusterSnapshot, CachedResults>();
  const of = (snapshot: ClusterSnapshot): CachedResults => {
    const known = results.get(snapshot);
    if (known !== undefined) return known;
    const cache: UnitSpecCache = specs.get(snapshot.units) ?? new Map();
    specs.set(snapshot.units, cache);
    const fresh = { specs: cache, outcome: null, pending: null };
    results.set(snapshot, fresh);
    return fresh;
  };
  const modelOf = (snapshot: ClusterSnapshot): Model => buildModel(snapshot, of(snapshot).specs);
  const outcomeOf = (snapshot: ClusterSnapshot): DryRun => {
    const cached = of(snapshot);
    const known = cached.outcome?.deref();
    if (known !== undefined) return known;
    const fresh = dryRun(snapshot, cached.specs);
    cached.outcome = new WeakRef(fresh);
    return fresh;
  };
  return {
    explain: (snapshot, unit) => {
      const known = outcomeOf(snapshot);
      const asked = known.unplaced.get(unit)?.machines.length ?? 0;
      if (asked < maxMachinesToExplain || asked === known.model.schedulable.length)
        return explainUnit(known, unit);
      const { specs } = of(snapshot);
      return explainUnit(dryRun(snapshot, specs, { checkAllFor: new Set([unit]) }), unit);
    },
    pending: (snapshot) => {
      const find = (): PendingUnit[] => {
        const units = unitsWithoutMachine(snapshot);
        return units.length === 0 ? [] : pendingUnits(outcomeOf(snapshot), units);
      };
      return (of(snapshot).pending ??= find());
    },
    reboots: (snapshot, now) => explainReboots(modelOf(snapshot), now),
    rebalance: (snapshot) => planRebalance(modelOf(snapshot)),
    turns: (snapshot, units) => explainTurns(modelOf(snapshot), units),
    waiting: (snapshot, units) =>
      explainTurnWaits(modelOf(snapshot), units, () => outcomeOf(snapshot)),
    drain: (snapshot, machine, isForced) => explainDrain(modelOf(snapshot), machine, isForced),
    move: (snapshot, unit, machine) => explainMove(modelOf(snapshot), unit, machine),
    preview: (snapshot, request) =>
      previewPlacements(snapshot, request, new Map(of(snapshot).specs)),
  };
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
