import { metadataValue } from '@muster/core/options/metadata-expression';
import { compileGlob } from '@muster/core/text/glob';
import type { Glob } from '@muster/core/text/glob';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { SetsByKey } from '../collections/sets-by-key.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import { GlobIndex } from '../collections/glob-index.ts';
import type { Model } from '../model/model.ts';
import type { HostScore } from '../selection/score.ts';

/** An `AvoidUnits=` or `Spread=` preference that several units have in common. */
interface PreferenceTerm {
  readonly field: 'avoidedUnits' | 'spread';
  /** The metadata key whose value defines "nearby". Null means on the same machine. */
  readonly key: string | null;
  /** The number of units with this preference, for each value of the key or each machine id. */
  readonly nearby: Map<string, number>;
}

/** A pattern that matches the units which a preference refers to. */
interface PreferenceGlob {
  readonly glob: Glob;
  readonly term: PreferenceTerm;
}

/**
 * Computes how much placing a unit worsens the scores of other units that avoid it or are spread
 * with it. A rebalance minimizes the sum of this cost and the unit's own score, so that moves
 * cannot undo each other forever.
 */
export class ReversePreferences {
  readonly #index: Model['index'];
  readonly #terms = new Map<string, PreferenceTerm>();
  readonly #byTemplate = new SetsByKey<PreferenceTerm>();
  readonly #byGlob = new GlobIndex<PreferenceGlob>();
  /** Caches, for each unit, the preferences of other units that refer to it. */
  readonly #termsByUnit = new Map<string, readonly PreferenceTerm[]>();

  constructor({ specs, index }: Pick<Model, 'specs' | 'index'>) {
    this.#index = index;
    for (const unit of specs.values()) {
      for (const host of index.hostsOf(unit.name)) this.countUnit(host, unit, 1);
    }
  }

  /** Whether other units have preferences about this one. */
  hasAny({ name }: UnitSpec): boolean {
    return this.#termsFor(name).length > 0;
  }

  /** Returns how much other units' scores worsen if the unit is added to the host. */
  cost({ name }: UnitSpec, host: Host): Pick<HostScore, 'avoidedUnits' | 'spread'> {
    const cost = { avoidedUnits: 0, spread: 0 };
    for (const { field, key, nearby } of this.#termsFor(name)) {
      const place = placeOf(host, key);
      if (place !== undefined) cost[field] += nearby.get(place) ?? 0;
    }
    return cost;
  }

  /** Returns a lower bound of `cost` over all hosts. */
  minCost({ name }: UnitSpec): Pick<HostScore, 'avoidedUnits' | 'spread'> {
    const cost = { avoidedUnits: 0, spread: 0 };
    for (const { field, key, nearby } of this.#termsFor(name)) {
      // Without a key, checking every machine would be too slow, so the bound is 0.
      const places = key === null ? [] : this.#index.valuesOf(key);
      let minimum = Infinity;
      for (const place of places) minimum = Math.min(minimum, nearby.get(place) ?? 0);
      if (minimum !== Infinity) cost[field] += minimum;
    }
    return cost;
  }

  /** Has to be called when a unit is added to a host or removed from it. */
  countUnit(host: Host, { name, requirements }: UnitSpec, by: 1 | -1): void {
    if (requirements.preferences === null) return;
    const { avoidUnits, spread } = requirements.preferences;
    if (avoidUnits.length > 0) {
      countAt(this.#termOf({ field: 'avoidedUnits', key: null, of: avoidUnits }), host, by);
    }
    if (spread === null) return;
    const of = spread.units.length > 0 ? spread.units : templateOf(name);
    if (of === null) return;
    countAt(this.#termOf({ field: 'spread', key: spread.key, of }), host, by);
  }

  /** @param asked - its `of` is the patterns or the template that the preference refers to */
  #termOf(
    asked: Pick<PreferenceTerm, 'field' | 'key'> & { readonly of: readonly string[] | string },
  ): PreferenceTerm {
    return this.#terms.getOrInsertComputed(JSON.stringify(asked), () => {
      const { field, key, of } = asked;
      const term: PreferenceTerm = { field, key, nearby: new Map() };
      // The new preference may be about any unit in the cache.
      this.#termsByUnit.clear();
      if (typeof of === 'string') this.#byTemplate.set(of, term, true);
      else for (const word of of) this.#byGlob.add({ glob: compileGlob(word), term });
      return term;
    });
  }

  #termsFor(name: string): readonly PreferenceTerm[] {
    return this.#termsByUnit.getOrInsertComputed(name, () => [
      ...this.#byTemplate.of(templateOf(name) ?? ''),
      // A unit that matches several patterns of a preference counts once.
      ...new Set(this.#byGlob.matching(name).map(({ term }) => term)),
    ]);
  }
}

/** Returns the host's value of the metadata key, if any, or its id if the key is null. */
function placeOf(host: Host, key: string | null): string | undefined {
  return key === null ? host.id : metadataValue(host.metadata, key);
}

function countAt({ key, nearby }: PreferenceTerm, host: Host, by: 1 | -1): void {
  const place = placeOf(host, key);
  if (place !== undefined) nearby.set(place, (nearby.get(place) ?? 0) + by);
}
