import { groupReasons, summarizeRefusals } from '@muster/core';
import type { Explainer, Explanation, Preview, RevisionContent } from '@muster/core';
import type { UnitChangeBody } from '@muster/protocol';
import type { Draft } from './draft.ts';

/** Each candidate for an early end costs one more preview, in which the whole cluster is planned. */
const maxPlannedUnits = 20_000;
const maxReasons = 3;

/** Returns where the units of a draft would be in the end, if these others were destroyed. */
function previewDraft(
  explainer: Explainer,
  { snapshot, project, wanted, due, homes }: Draft,
  destroyed: readonly string[],
  destroyedLater: readonly string[] = [],
): Preview {
  if (due.length + destroyed.length + destroyedLater.length === 0) return { units: [], others: [] };
  const revision = snapshot.revision + 1;
  const written = due.map(({ current, ...unit }) => ({
    ...unit,
    restarts: current?.restarts ?? 0,
    origin: { by: 'plan' },
    createRevision: current?.createRevision ?? revision,
    modRevision: revision,
  }));
  const isDue = new Set(due.map(({ name }) => name));
  const waitingHeirs = [...homes.keys()].filter((name) => !isDue.has(name));
  // The plan of a rollout that this one takes over does not count any more.
  const projects = new Map([...snapshot.projects].filter(([name]) => name !== project.name));
  return explainer.preview(
    { ...snapshot, projects },
    {
      units: [...written, ...waitingHeirs.flatMap((name) => snapshot.units.get(name) ?? [])],
      files: wanted.files,
      destroyed,
      destroyedLater,
      homes,
      rolling: due.filter(({ current }) => current !== null).map(({ name }) => name),
    },
  );
}

/** The effects that a rollout would have on the machines. */
export interface Forecast {
  /** The units that are destroyed before the others are up. */
  readonly early: ReadonlySet<string>;
  /** The early units that only make room. `needRoom` has the units that need it. */
  readonly first: ReadonlySet<string>;
  readonly needRoom: readonly string[];
  /** The cluster when the rollout is complete. */
  readonly preview: Preview;
}

export function forecastOf(explainer: Explainer, draft: Draft): Forecast {
  const inherited = draft.destroyed.filter((name) => draft.predecessors.has(name));
  const room = unitsInTheWay(explainer, draft, inherited);
  const early = new Set([...inherited, ...room.first]);
  const late = draft.destroyed.filter((name) => !early.has(name));
  return { ...room, early, preview: previewDraft(explainer, draft, [...early], late) };
}

/** Returns the machine of each unit that gets another one. A global unit has no choice. */
export function plannedMachines({ units, others }: Preview): Map<string, string> {
  const taken = [
    ...units.map((each) => ({ unit: each.unit, takes: placementOf(each)?.machines ?? [] })),
    ...others,
  ];
  return new Map(
    taken.flatMap(({ unit, takes: [machine, second] }) =>
      machine === undefined || second !== undefined ? [] : [[unit, machine]],
    ),
  );
}

/**
 * Finds the units that have to be destroyed first, because others have no place beside them. That
 * is so after a unit with a port or with `Conflicts=` was renamed.
 * @param inherited - units that end early in any case, because others take over their data
 */
function unitsInTheWay(
  explainer: Explainer,
  draft: Draft,
  inherited: readonly string[],
): Pick<Forecast, 'first' | 'needRoom'> {
  const { snapshot } = draft;
  let first = draft.destroyed.filter(
    (name) => snapshot.assignments.has(name) && !draft.predecessors.has(name),
  );
  if (first.length === 0) return { first: new Set(), needRoom: [] };
  // A rollout that this one takes over may have left units without a place.
  const isDue = new Set(draft.due.map(({ name }) => name));
  const unplaced = [...draft.next.units.keys()].flatMap((name) => {
    const current = snapshot.units.get(name);
    if (current === undefined || isDue.has(name) || snapshot.assignments.has(name)) return [];
    return [{ name, current, hash: current.hash, desiredState: current.desiredState }];
  });
  const all = { ...draft, due: [...draft.due, ...unplaced] };
  const pending = (destroyed: readonly string[]): string[] =>
    previewDraft(explainer, all, [...inherited, ...destroyed])
      .units.filter(({ status }) => status === 'pending')
      .map(({ unit }) => unit);
  const most = pending([]);
  const least = new Set(most.length === 0 ? [] : pending(first));
  if (least.size >= most.length) return { first: new Set(), needRoom: [] };
  // Tries to spare half of the candidates at once, then a quarter, and so on.
  let previews = Math.max(4, maxPlannedUnits / (snapshot.units.size + all.due.length));
  for (let size = first.length; size > 1;) {
    size = Math.ceil(size / 2);
    for (let at = 0; at < first.length && previews > 0; previews -= 1) {
      const fewer = first.toSpliced(at, size);
      if (pending(fewer).length <= least.size) first = fewer;
      else at += size;
    }
  }
  return { first: new Set(first), needRoom: most.filter((name) => !least.has(name)) };
}

export function placementOf({
  status,
  reason,
  machines,
}: Explanation): UnitChangeBody['placement'] {
  if (status === 'pending') {
    const reasons = shownRefusals(machines).map(summarizeRefusals);
    return { machines: [], reason: reasons.length === 0 ? reason : reasons.join('; ') };
  }
  const taking = machines.filter(({ verdict }) => verdict === 'takes');
  const [first] = taking;
  if (first === undefined) return null;
  return { machines: taking.map(({ machine }) => machine), reason: first.reason };
}

/** The rarest reason is often the one that matters: it is that of the only suitable machine. */
function shownRefusals(machines: Explanation['machines']): Explanation['machines'][] {
  const groups = groupReasons(machines.filter(({ verdict }) => verdict === 'refuses'));
  return groups.slice(-maxReasons).map(({ items }) => items);
}

/** Returns the remedy if a unit that the project does not want any more is in the way, else ''. */
export function pruneHint({ machines }: Explanation, revision?: RevisionContent): string {
  const inTheWay = shownRefusals(machines).flatMap(([first]) => first?.blockedBy ?? []);
  const left = inTheWay.find((name) => revision?.dropped.get(name) === 'never');
  return left === undefined ? '' : ` (--prune destroys ${left})`;
}
