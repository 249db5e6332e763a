import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import type { DesiredState } from '@muster/core/model/unit';
import type { DueUnitWrite } from '@muster/core/projects/pending-writes';
import { unitFactsOf, unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { UnitFacts } from '@muster/core/unit-facts/unit-facts';

/** A unit as it is about to be stored. */
export interface PendingUnitWrite {
  readonly name: string;
  /** Null if the unit belongs to no project. */
  readonly project: string | null;
  readonly desiredState: DesiredState;
  readonly facts: UnitFacts;
}

/** The changes that a request or a revision makes to units. */
export interface RouteCheckInput {
  readonly units: readonly PendingUnitWrite[];
  readonly destroyed: readonly string[];
  /** The project whose current revision this change replaces. */
  readonly project?: string;
  /** Returns why the change must not have its other names, such as volumes. A claim covers it. */
  readonly check?: ((snapshot: ClusterSnapshot) => readonly string[]) | undefined;
}

export function routeCheckInputOfWrites(writes: readonly UnitWrite[]): RouteCheckInput {
  const units = writes.flatMap(({ name, set }) => {
    if (set === null) return [];
    const { desiredState, project, file } = set;
    return { name, project: project?.name ?? null, desiredState, facts: unitFactsOf(name, file) };
  });
  return { units, destroyed: [] };
}

export function routeCheckInputOfRevision(draft: {
  readonly project: { readonly name: string };
  readonly wanted: { readonly files: ReadonlyMap<string, string> };
  readonly due: readonly DueUnitWrite[];
  readonly destroyed: readonly string[];
}): RouteCheckInput {
  const project = draft.project.name;
  const units = draft.due.map(({ name, hash, desiredState }) => {
    return { name, project, desiredState, facts: unitFactsIn(draft.wanted, name, hash) };
  });
  return { units, destroyed: draft.destroyed, project };
}

/** Whether a change has a unit with `Route=` or `Proxy=`. Only then are routes checked. */
export function hasRouteOrProxyUnit({ units }: RouteCheckInput): boolean {
  return units.some(({ facts: { routing } }) => (routing.routes ?? routing.proxy) !== undefined);
}
