import {
  currentProjectRevision,
  isDroppedByRevision,
  isSurgeName,
  rollingChangeOf,
  surgeSourceHash,
  templateOrName,
  withoutSurgePrefix,
} from '@muster/core';
import type { ClusterSnapshot, Unit } from '@muster/core';
import { blueGreenStageIn } from '../changes/blue-green.ts';
import { instancesOf } from '../changes/members.ts';
import { holderOf, reportedState } from '../hosts/unit-status.ts';
import type { CopyAddressFields } from '../model/copy-address.ts';
import type { Model } from '../model/model.ts';

/**
 * Marks the copies that must not get requests in a blue-green update, because they run another
 * version than the one that serves. An instance of this class is valid for one snapshot.
 */
export class StandbyMarker {
  readonly #model: Model;
  /** The result of `servingVersions` for each template or unit. */
  readonly #serving = new Map<string, ReadonlySet<string>>();

  constructor(model: Model) {
    this.#model = model;
  }

  mark({ isStandby: _before, ...address }: CopyAddressFields): CopyAddressFields {
    const { unit, machine, routes } = address;
    const { snapshot } = this.#model;
    if (routes === undefined || !isInBlueGreenUpdate(snapshot, unit)) return address;
    const group = templateOrName(withoutSurgePrefix(unit));
    const serving = this.#serving.get(group) ?? servingVersions(this.#model, group);
    this.#serving.set(group, serving);
    const hash =
      reportedState(this.#model, unit, machine)?.hash ??
      snapshot.assignments.get(unit)?.get(machine)?.hash ??
      '';
    const version = isSurgeName(unit) ? surgeSourceHash(snapshot.files.get(hash)) : hash;
    return serving.has(version ?? '') ? address : { ...address, isStandby: true };
  }
}

/** Whether the unit's addresses depend on the other instances. That outlasts the change's record. */
export function isInBlueGreenUpdate(snapshot: ClusterSnapshot, name: string): boolean {
  return (
    isSurgeName(name) ||
    rollingChangeOf(snapshot, name)?.requests.some(({ stage }) => stage !== undefined) === true ||
    [...(snapshot.addresses.get(name)?.values() ?? [])].some(({ isStandby }) => isStandby)
  );
}

/**
 * Returns the hashes of the files whose copies get requests: the new ones after the switch, and
 * otherwise those that the instances have. Instances that a rollout removes have no say.
 */
function servingVersions(model: Model, group: string): ReadonlySet<string> {
  const { snapshot } = model;
  const requests = snapshot.changes.get(group)?.requests;
  const [serving, early] = [new Set<string>(), new Set<string>()];
  for (const name of instancesOf(model, group)) {
    const unit = snapshot.units.get(name);
    if (unit?.desiredState !== 'launched' || isAboutToBePruned(snapshot, unit)) continue;
    const stage = blueGreenStageIn(requests, unit);
    if (stage === 'starting') early.add(unit.hash);
    if (stage === 'switched' || stage === 'restarting') {
      serving.add(unit.hash);
      continue;
    }
    const copy = holderOf(snapshot, name);
    if (copy === undefined) continue;
    // An instance that has missed the update, as its machine was away, must not serve again.
    const address = snapshot.addresses.get(name)?.get(copy.machine);
    const hasMissed = stage === undefined && copy.hash !== unit.hash && address?.isStandby === true;
    if (!hasMissed) serving.add(copy.hash);
  }
  return new Set([...serving].filter((hash) => !early.has(hash)));
}

function isAboutToBePruned(snapshot: ClusterSnapshot, unit: Unit): boolean {
  const project = snapshot.projects.get(unit.project?.name ?? '');
  const revision = project && currentProjectRevision(snapshot, project);
  if (revision == null || !isDroppedByRevision(revision, unit)) return false;
  return revision.dropped.get(unit.name) !== 'never';
}
