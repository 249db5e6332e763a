import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import type { Operation } from '../plan.ts';
import type { Family, Shop } from './shop.ts';

interface Entry {
  readonly family: Family;
  stem: string;
  version: number;
  /** The number of units. 0: the file is not in the directory. */
  count: number;
}

/** The directory of the project, as its user edits it. */
export class Directory {
  readonly #shop: Shop;
  readonly #entries: readonly Entry[];

  constructor(shop: Shop) {
    this.#shop = shop;
    this.#entries = shop.families.map((family) => {
      return { family, stem: family.stems[0], version: 0, count: usualCount(family) };
    });
  }

  /** Returns the name that a unit of the plan has by now. */
  nameOf(unit: string): string {
    const entry = this.#entryOf(unit);
    return entry === undefined ? unit : unit.replace(entry.family.stems[0], entry.stem);
  }

  /** Makes the edit that the operation stands for. @returns the request that applies the result */
  edit({ type, unit, version, machine }: Operation): ProjectApplyRequest {
    const entry = this.#entryOf(unit);
    if (entry === undefined) throw new Error(`${unit} is not in the directory`);
    const { family } = entry;
    const [first, second] = family.stems;
    if (type === 'rename') entry.stem = entry.stem === first ? second : first;
    if (type === 'rename' || type === 'apply') entry.version = version;
    if (type === 'resize') entry.count = family.units.indexOf(unit) + 1;
    if (type === 'prune') entry.count = entry.count === 0 ? usualCount(family) : 0;
    const units = this.#entries.flatMap((each) => this.#unitsOf(each));
    return { units, prune: true, most: 100, adopt: true, reset: machine === 0 };
  }

  #entryOf(unit: string): Entry | undefined {
    return this.#entries.find(({ family }) => family.units.includes(unit));
  }

  #unitsOf({ family, stem, version, count }: Entry): NonNullable<ProjectApplyRequest['units']> {
    const names = family.units.slice(0, count).map((unit) => this.nameOf(unit));
    const file = this.#shop.specs.get(names[0] ?? '')?.[version]?.text;
    if (file === undefined) return [];
    if (!stem.endsWith('@')) return names.map((name) => ({ name, file, desiredState: 'launched' }));
    return [
      { name: `${stem}.service`, file, desiredState: 'inactive', isCounted: true },
      ...names.map((name) => ({ name, desiredState: 'launched' as const })),
    ];
  }
}

function usualCount({ units }: Family): number {
  return Math.max(1, units.length - 1);
}
