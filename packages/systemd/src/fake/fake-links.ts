import { readInstallSection } from '@muster/core/unit-file/install-section';
import type { InstallLink } from '@muster/core/unit-file/install-section';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import type { LinkedUnits } from './fake-unit.ts';

const machine = { hostname: 'fake.example', machineId: 'fa6e0000000000000000000000000000' };

/** The links for the `[Install]` sections of the fake's unit files. */
export class FakeLinks {
  readonly #links = new Map<string, readonly InstallLink[]>();
  #isReloadDue = false;

  get isReloadDue(): boolean {
    return this.#isReloadDue;
  }

  reloaded(): void {
    this.#isReloadDue = false;
  }

  /** Removes all links, as a reboot does. */
  clear(): void {
    this.#links.clear();
    this.#isReloadDue = false;
  }

  /** Returns the links, or a sentence that says why they are not possible. */
  read(unit: string, text: string): readonly InstallLink[] | string {
    const { links, problems } = readInstallSection(parseUnitFile(text), unit, machine);
    return problems[0] ?? links;
  }

  set(unit: string, links: readonly InstallLink[]): void {
    if (JSON.stringify(this.#links.get(unit) ?? []) === JSON.stringify(links)) return;
    this.#isReloadDue = true;
    if (links.length === 0) this.#links.delete(unit);
    else this.#links.set(unit, links);
  }

  /** Returns the unit that has this alias. null: none has it. */
  unitOf(alias: string): string | null {
    for (const [unit, links] of this.#links) {
      if (links.some((link) => link.alias === alias)) return unit;
    }
    return null;
  }

  /** Returns a sentence if the name is an alias of a unit. null: it is none. */
  aliasReason(name: string): string | null {
    const unit = this.unitOf(name);
    return unit === null ? null : `${name} is another name of ${unit} on this machine`;
  }

  linkedTo(name: string): LinkedUnits {
    return { wants: this.#linked(name, 'wants'), requires: this.#linked(name, 'requires') };
  }

  /** Returns the units that have a link in the directory `<name>.wants` or `<name>.requires`. */
  #linked(name: string, kind: 'wants' | 'requires'): string[] {
    return [...this.#links].flatMap(([unit, links]) =>
      links.some((link) => link.path === `${name}.${kind}/${unit}`) ? [unit] : [],
    );
  }
}
