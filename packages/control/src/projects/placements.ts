import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type {
  PlacementExplainer,
  UnitExplanation,
  PlacementPreview,
} from '@muster/core/interfaces/explainer';
import type { Handover, HandoverStep, RevisionContent } from '@muster/core/model/project';
import type { Unit } from '@muster/core/model/unit';
import { findTeardownClashes } from '@muster/core/projects/teardown-order';
import { isServing } from '@muster/core/status/condition';
import { groupByReason, summarizeRefusals } from '@muster/core/text/group-reasons';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { PlannedUnitChangeBody } from '@muster/protocol/bodies';
import type { RevisionDraft } from './draft.ts';
import { planUnitReplacements } from './plan-handovers.ts';
import type { PlannedUnitOnMachine } from './plan-handovers.ts';

/** Bounds the total of units in the previews of `unitsInTheWay`. Each plans the whole cluster. */
const maxPlannedUnits = 20_000;
const maxReasons = 3;

/** Previews where a draft's units would be placed if the given units were destroyed. */
function previewDraft(
  explainer: PlacementExplainer,
  { snapshot, project, wanted, due, pins }: RevisionDraft,
  destroyed: readonly string[],
  destroyedLater: readonly string[] = [],
): PlacementPreview {
  if (due.length + destroyed.length + destroyedLater.length === 0) return { units: [], others: [] };
  const revision = snapshot.revision + 1;
  const written = due.map(({ current, ...unit }) => ({
    ...unit,
    restarts: current?.restarts ?? 0,
    origin: { by: 'plan' },
    project: { name: project.name, revision: project.revision + 1 },
    createRevision: current?.createRevision ?? revision,
    modRevision: revision,
  }));
  const isDue = new Set(due.map(({ name }) => name));
  const waitingRenamedUnits = [...pins.keys()].filter((name) => !isDue.has(name));
  // Leave the project out, so that the planned machines of its superseded rollout are ignored.
  const projects = new Map([...snapshot.projects].filter(([name]) => name !== project.name));
  return explainer.preview(
    { ...snapshot, projects },
    {
      units: [...written, ...waitingRenamedUnits.flatMap((name) => snapshot.units.get(name) ?? [])],
      files: wanted.files,
      destroyed,
      destroyedLater,
      pins,
      rolling: due.filter(({ current }) => current !== null).map(({ name }) => name),
    },
  );
}

/** The effects that a rollout would have on the machines. */
export interface RolloutForecast {
  /** The units that are destroyed before the others are up. */
  readonly early: ReadonlySet<string>;
  /** The units in `early` that are destroyed to make room for the units in `needRoom`. */
  readonly first: ReadonlySet<string>;
  readonly needRoom: readonly string[];
  readonly handovers: readonly Handover[];
  /** The units that end before others start, because their stop would undo the work of those. */
  readonly teardowns: readonly HandoverStep[];
  /** The cluster when the rollout is complete. */
  readonly preview: PlacementPreview;
}

export function forecastRollout(
  explainer: PlacementExplainer,
  draft: RevisionDraft,
): RolloutForecast {
  const inherited = draft.destroyed.filter((name) => draft.predecessors.has(name));
  const room = unitsInTheWay(explainer, draft, inherited);
  const early = new Set([...inherited, ...room.first]);
  const late = draft.destroyed.filter((name) => !early.has(name));
  const preview = previewDraft(explainer, draft, [...early], late);
  const teardowns = findTeardownClashes(draft.snapshot, {
    due: draft.due,
    files: draft.wanted.files,
    dropped: draft.destroyed.filter((name) => !draft.predecessors.has(name)),
    planned: plannedMachineByUnit(preview),
  });
  return { ...room, early, teardowns, preview };
}

/** Maps each unit to the machine that it would newly get. Units that get several are left out. */
export function plannedMachineByUnit({ units, others }: PlacementPreview): Map<string, string> {
  const taken = [
    ...units.map((each) => ({ unit: each.unit, takes: plannedPlacementOf(each)?.machines ?? [] })),
    ...others,
  ];
  return new Map(
    taken.flatMap(({ unit, takes: [machine, second] }) =>
      machine === undefined || second !== undefined ? [] : [[unit, machine]],
    ),
  );
}

/**
 * Finds the units that must be destroyed first to make room for others, as after the rename of a
 * unit with a port or with `Conflicts=`.
 * @param inherited - units that end early in any case, because others take over their data
 */
function unitsInTheWay(
  explainer: PlacementExplainer,
  draft: RevisionDraft,
  inherited: readonly string[],
): Pick<RolloutForecast, 'first' | 'needRoom' | 'handovers'> {
  const { snapshot } = draft;
  const nothing = { first: new Set<string>(), needRoom: [], handovers: [] };
  // An unplaced unit is a candidate too, because it could take the room that another one frees.
  let first = draft.destroyed.filter(
    (name) =>
      (snapshot.assignments.has(name) || snapshot.units.get(name)?.desiredState !== 'inactive') &&
      !draft.predecessors.has(name),
  );
  if (first.length === 0) return nothing;
  // Include the units that a superseded rollout has left without a machine.
  const isDue = new Set(draft.due.map(({ name }) => name));
  const isChanged = ({ project }: Unit): boolean =>
    (project?.revision ?? 0) > (draft.project.done.at(-1) ?? 0);
  const unplaced = [...draft.next.units.keys()].flatMap((name) => {
    const current = snapshot.units.get(name);
    if (current === undefined || isDue.has(name)) return [];
    const { isGlobal } = unitFactsIn(snapshot, name, current.hash);
    if (snapshot.assignments.has(name) && !(isGlobal && isChanged(current))) return [];
    return [{ name, current, hash: current.hash, desiredState: current.desiredState }];
  });
  const all = { ...draft, due: [...draft.due, ...unplaced] };
  const globals = new Set(
    all.due
      .filter(({ name, hash }) => unitFactsIn(draft.wanted, name, hash).isGlobal)
      .map(({ name }) => name),
  );
  const without = (destroyed: readonly string[]): readonly UnitExplanation[] =>
    previewDraft(explainer, all, [...inherited, ...destroyed]).units;
  /** Lists the units left unplaced. A global unit appears once for each machine that refuses it. */
  const pending = (destroyed: readonly string[]): string[] =>
    without(destroyed).flatMap(({ unit, status, machines }) => {
      if (!globals.has(unit)) return status === 'pending' ? [unit] : [];
      return machines.filter(({ verdict }) => verdict === 'refuses').map(() => unit);
    });
  const most = pending([]);
  const least = most.length === 0 ? [] : pending(first);
  if (least.length >= most.length) return nothing;
  first = costliestFirst(snapshot, first);
  // Shrink the set: try to keep half of the candidates at once, then a quarter, and so on.
  let previews = Math.max(4, maxPlannedUnits / (snapshot.units.size + all.due.length));
  for (let size = first.length; size > 1;) {
    size = Math.ceil(size / 2);
    for (let at = 0; at < first.length && previews > 0; previews -= 1) {
      const fewer = first.toSpliced(at, size);
      if (pending(fewer).length <= least.length) first = fewer;
      else at += size;
    }
  }
  const handovers = planUnitReplacements(snapshot, first, (gone) =>
    without(gone).flatMap(placesOf),
  );
  const needRoom = new Set(handovers.flatMap(({ steps }) => steps.flatMap(({ starts }) => starts)));
  return { first: new Set(first), needRoom: [...needRoom], handovers };
}

/**
 * Sorts old units so that those are spared whose end would cost most: units that serve, and among
 * them those that share a machine, since a new unit may conflict with all of them.
 */
function costliestFirst({ states }: ClusterSnapshot, names: readonly string[]): string[] {
  const machineOf = (name: string): string | undefined =>
    [...(states.get(name)?.values() ?? [])].find(isServing)?.machine;
  const sharing = [...Map.groupBy(names, machineOf)];
  const costOf = ([machine, units]: (typeof sharing)[number]): number =>
    machine === undefined ? 0 : units.length;
  return sharing.sort((a, b) => costOf(b) - costOf(a)).flatMap(([, units]) => units);
}

function placesOf({ unit, machines }: UnitExplanation): PlannedUnitOnMachine[] {
  return machines
    .filter(({ verdict }) => verdict === 'takes' || verdict === 'holds')
    .map(({ machine }) => ({ unit, machine }));
}

export function plannedPlacementOf(
  explanation: UnitExplanation,
): PlannedUnitChangeBody['placement'] {
  const { status, reason, machines } = explanation;
  if (status === 'pending') {
    const reasons = shownRefusals(machines).map(summarizeRefusals);
    return { machines: [], reason: reasons.length === 0 ? reason : reasons.join('; ') };
  }
  const taking = machines.filter(({ verdict }) => verdict === 'takes');
  const [first] = taking;
  if (first === undefined) return null;
  return { machines: taking.map(({ machine }) => machine), reason: first.reason };
}

/** Picks the rarest reasons for refusal, because those tend to come from the suitable machines. */
function shownRefusals(machines: UnitExplanation['machines']): UnitExplanation['machines'][] {
  const groups = groupByReason(machines.filter(({ verdict }) => verdict === 'refuses'));
  return groups.slice(-maxReasons).map(({ items }) => items);
}

/** Returns a hint to use `--prune` if a dropped unit blocks the placement, and otherwise ''. */
export function pruneHint({ machines }: UnitExplanation, revision?: RevisionContent): string {
  const inTheWay = shownRefusals(machines).flatMap(([first]) => first?.blockedBy ?? []);
  const left = inTheWay.find((name) => revision?.dropped.get(name) === 'never');
  return left === undefined ? '' : ` (--prune destroys ${left})`;
}
