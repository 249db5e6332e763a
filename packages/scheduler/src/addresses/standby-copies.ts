import {
  groupBy,
  isSurgeName,
  rollingChangeOf,
  surgeSourceHash,
  templateOrName,
  withoutSurgePrefix,
} from '@muster/core';
import type { Assignment, ClusterSnapshot } from '@muster/core';
import { blueGreenStageIn, isOnStandby } from '../changes/blue-green.ts';
import { workloadOf } from '../model/workload.ts';
import { holderOf, isRunning, reportedState } from '../hosts/unit-status.ts';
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
    const assigned = snapshot.assignments.get(unit)?.get(machine)?.hash;
    const running = reportedState(this.#model, unit, machine)?.hash ?? assigned ?? '';
    // `servingVersions` judges a copy by its assigned file, so that file has to serve as well.
    const serves = [running, assigned ?? running].every((hash) =>
      serving.has(isSurgeName(unit) ? (surgeSourceHash(snapshot.files.get(hash)) ?? '') : hash),
    );
    return serves ? address : { ...address, isStandby: true };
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
  const instances = workloadOf(model, group).remaining;
  const versions = [...groupBy(instances, ({ hash }) => hash)].flatMap(([target, units]) => {
    const stages = new Set(units.map((unit) => blueGreenStageIn(requests, unit)));
    if (stages.has('switched') || stages.has('restarting')) return target;
    const copies = units
      .flatMap(({ name }) => holderOf(snapshot, name) ?? [])
      .filter(({ hash }) => hash !== target || !stages.has('starting'));
    // An instance that has missed an update, or was rolled back, does not bring its version back.
    const active = copies.filter((copy) => !isOnStandby(snapshot, copy));
    return active.length > 0 ? active.map(({ hash }) => hash) : commonestVersion(model, copies);
  });
  return new Set(versions);
}

/** Returns the one hash that most running copies have, or most copies if none runs. */
function commonestVersion(model: Model, copies: readonly Assignment[]): string[] {
  const running = copies.filter(({ unit, machine }) => isRunning(model, unit, machine));
  const groups = groupBy(running.length > 0 ? running : copies, ({ hash }) => hash);
  const [largest] = [...groups].sort(([, a], [, b]) => b.length - a.length);
  return largest === undefined ? [] : [largest[0]];
}
