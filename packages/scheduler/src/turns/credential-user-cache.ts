import { isDeepStrictEqual } from 'node:util';
import type { ChangedRecords } from '@muster/core/interfaces/cluster-view';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { hasFailedOn, hasReachedDesiredState, upToDateState } from '../hosts/unit-status.ts';
import { isAddressUnpublished } from '../model/copy-address.ts';
import { newerCredentials } from '../model/credential-index.ts';
import type { Model } from '../model/model.ts';
import { isUp } from '../model/is-up.ts';
import type { TemplateInstances } from '../moves/disruption-budget.ts';
import { invocationKey } from '../placement/up-timer.ts';
import type { CopyUptimeTimer } from '../placement/up-timer.ts';
import { allowsDowntime, restartReadinessOf } from './readiness.ts';

/** The subset of units that is enough to decide which copies restart next for a credential. */
export interface CredentialRestartUnits {
  readonly outdated: ReadonlySet<string>;
  /** The first unit of each queue of healthy single-copy units. It stands in for the rest. */
  readonly firsts: ReadonlySet<string>;
  readonly usersOf: (credential: string) => Iterable<string>;
  /** Returns the steady units with the new value that are not available yet, and one that is. */
  readonly onTrial: (credential: string) => readonly string[];
  readonly instancesOf: (template: string) => TemplateInstances;
}

/** A queue of steady units that wait for the same credentials. */
interface Line {
  readonly units: Set<string>;
  /** The units in reverse order, including some that were removed. Null if it needs sorting. */
  order: string[] | null;
}

/** The units that use one credential, except the steady ones that still wait for its new value. */
interface Users {
  readonly unsteady: Set<string>;
  readonly restarted: Map<string, { readonly run: string; readonly minReadyMs: number }>;
}

/**
 * Saves each credential turn from evaluating all units that use the credential. A unit is steady if
 * it has a single, healthy copy. Only the first waiting one can get a turn, and one available unit
 * represents all the updated ones. This is only a cache: plans are the same without it.
 */
export class CredentialRestartCache {
  readonly #instances = new Map<string, Record<keyof TemplateInstances, Set<string>>>();
  readonly #unsteadyOutdated = new Set<string>();
  readonly #lines = new Map<string, Line>();
  readonly #lineOf = new Map<string, Line>();
  readonly #users = new Map<string, Users>();
  readonly #corrupt: Model['snapshot']['corrupt'];

  private constructor(model: Model) {
    this.#corrupt = model.snapshot.corrupt;
    for (const name of model.credentials.outdated) this.#read(model, name);
  }

  /** Updates the cache after a model update. Returns null while no unit awaits a credential. */
  static update(
    known: CredentialRestartCache | null,
    model: Model,
    changed: ChangedRecords,
  ): CredentialRestartCache | null {
    if (model.credentials.outdated.size === 0) return null;
    const { isAll, credentials, files, changes, units, addresses, assignments, states } = changed;
    const concernsMany = isAll || credentials.size + files.size + changes.size > 0;
    if (
      known === null ||
      concernsMany ||
      !isDeepStrictEqual(known.#corrupt, model.snapshot.corrupt)
    )
      return new CredentialRestartCache(model);
    const names = new Set([...units, ...addresses, ...assignments.keys(), ...states.keys()]);
    for (const id of changed.machines)
      for (const name of model.assigned.get(id) ?? []) names.add(name);
    for (const name of names) known.#read(model, name);
    return known;
  }

  /** @param timer - is queried for each updated steady unit, which keeps its time running */
  sample(model: Model, timer: CopyUptimeTimer): CredentialRestartUnits {
    const { credentials, snapshot } = model;
    const moves = [...(snapshot.rebalance?.moves ?? []), ...(snapshot.moves?.moves ?? [])];
    const firsts = new Set([...this.#lines.values()].flatMap(firstOf));
    const usersOf = (credential: string): Set<string> => {
      const all = credentials.usersOf(credential);
      const moved = moves.flatMap(({ units }) => units).filter((name) => all.has(name));
      return new Set([...this.#usersOf(model, credential).unsteady, ...moved]);
    };
    const onTrial = (credential: string): string[] => {
      const users: string[] = [];
      let hasAvailable = false;
      this.#usersOf(model, credential).restarted.forEach(({ run, minReadyMs }, name) => {
        const isAvailable = timer.hasRunLasted(run, minReadyMs);
        if (!isAvailable || !hasAvailable) users.push(name);
        hasAvailable ||= isAvailable;
      });
      return users;
    };
    const outdated = this.#unsteadyOutdated.union(firsts);
    const instancesOf = (template: string): TemplateInstances => this.#instancesOf(model, template);
    return { outdated, firsts, usersOf, onTrial, instancesOf };
  }

  #instancesOf(model: Model, template: string): TemplateInstances {
    const known = this.#instances.get(template);
    if (known !== undefined) return known;
    const instances = { up: new Set<string>(), others: new Set<string>() };
    this.#instances.set(template, instances);
    for (const name of model.instances.get(template) ?? []) this.#read(model, name);
    return instances;
  }

  #usersOf(model: Model, credential: string): Users {
    const known = this.#users.get(credential);
    if (known !== undefined) return known;
    const users: Users = { unsteady: new Set(), restarted: new Map() };
    this.#users.set(credential, users);
    for (const name of model.credentials.usersOf(credential)) this.#read(model, name);
    return users;
  }

  #read(model: Model, name: string): void {
    const spec = model.specs.get(name);
    const copy = spec?.credentials === undefined ? null : steadyCopy(model, name);
    const newer = copy === null ? [] : newerCredentials(model, copy);
    const instances = this.#instances.get(templateOf(name) ?? '');
    instances?.up.delete(name);
    instances?.others.delete(name);
    if (model.snapshot.units.get(name)?.desiredState === 'launched')
      instances?.[copy === null ? 'others' : 'up'].add(name);
    if (copy === null && model.credentials.outdated.has(name)) this.#unsteadyOutdated.add(name);
    else this.#unsteadyOutdated.delete(name);
    this.#lineUp(name, newer.length === 0 ? null : JSON.stringify([allowsDowntime(spec), newer]));
    for (const [credential, { unsteady, restarted }] of this.#users) {
      unsteady.delete(name);
      restarted.delete(name);
      if (!model.credentials.usersOf(credential).has(name) || newer.includes(credential)) continue;
      if (copy === null || spec === undefined) unsteady.add(name);
      else {
        const { minReadyMs } = spec.requirements.availability;
        restarted.set(name, { run: invocationKey(model.snapshot, copy), minReadyMs });
      }
    }
  }

  #lineUp(name: string, kind: string | null): void {
    const before = this.#lineOf.get(name);
    if (kind !== null && before !== undefined && before === this.#lines.get(kind)) return;
    before?.units.delete(name);
    this.#lineOf.delete(name);
    if (kind === null) return;
    const line = this.#lines.getOrInsertComputed(kind, () => ({
      units: new Set<string>(),
      order: null,
    }));
    line.units.add(name);
    line.order = null;
    this.#lineOf.set(name, line);
  }
}

function firstOf(line: Line): string[] {
  const order = (line.order ??= [...line.units].sort().reverse());
  while (order.length > 0 && !line.units.has(order.at(-1) ?? '')) order.pop();
  return order.slice(-1);
}

/**
 * Returns the unit's only copy if it is steady. It may read only the records of the unit and of its
 * machine. A wrong null only costs time.
 */
function steadyCopy(model: Model, name: string): Assignment | null {
  const { assignments, states } = model.snapshot;
  if (assignments.get(name)?.size !== 1 || states.get(name)?.size !== 1) return null;
  if (model.pending.has(name) || model.unreadableUnits.has(name)) return null;
  const [copy] = assignments.get(name)?.values() ?? [];
  if (copy === undefined || !isHolder(copy) || copy.hash !== model.specs.get(name)?.hash)
    return null;
  const { machine } = copy;
  const state = upToDateState(model, name, machine);
  const isSteady =
    state?.problem === null &&
    state.kept === undefined &&
    restartReadinessOf(model, copy) === 'up' &&
    hasReachedDesiredState(model, name, machine) &&
    !hasFailedOn(model, name, machine) &&
    !isAddressUnpublished(model, name, machine) &&
    isUp(model, name);
  return isSteady ? copy : null;
}
