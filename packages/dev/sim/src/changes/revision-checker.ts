import type { Checker } from '../checks/checker.ts';
import type { CheckerOptions } from '../checks/reasons.ts';
import { mostDown } from '../specs.ts';
import type { AssignmentChange } from '../world.ts';
import type { ProjectRevision } from './change-records.ts';
import type { Shop } from './shop.ts';

/** Checks V1, and M2 for the instances that a rename destroys. */
export class RevisionChecker {
  readonly #options: CheckerOptions & { readonly shop: Shop };
  readonly #checker: Checker;
  readonly #count: (what: string) => void;
  #lastDone = 0;
  /** The units that existed after the last transaction. */
  #units: readonly string[] = [];
  /** `unit hash` of all files that a machine has had. */
  readonly #assigned = new Set<string>();
  readonly #destroyedByHand = new Set<string>();
  /** `revision stem` → the instances that were up when that revision destroyed them. */
  readonly #freed = new Map<string, { readonly atFirst: number; readonly units: string[] }>();

  constructor(
    options: CheckerOptions & { readonly shop: Shop },
    checker: Checker,
    count: (what: string) => void,
  ) {
    this.#options = options;
    this.#checker = checker;
    this.#count = count;
  }

  destroyRequested(unit: string): void {
    this.#destroyedByHand.add(unit);
  }

  /** Called for each transaction. */
  committed(changes: readonly AssignmentChange[]): void {
    for (const { unit, after } of changes) this.#assigned.add(`${unit} ${after?.hash ?? ''}`);
    const { world } = this.#options;
    const { project, revisions } = world.changes;
    const wanted = revisions.get(project?.revision ?? 0);
    if (project === null || wanted === undefined) return;
    const before = this.#units;
    this.#units = [...world.units.keys()];
    for (const unit of before) {
      if (world.units.has(unit) || this.#destroyedByHand.delete(unit)) continue;
      this.#checkRename(unit, wanted, before);
    }
    const done = revisions.get(project.done.at(-1) ?? 0);
    if (done === undefined || done.number <= this.#lastDone) return;
    this.#count('revisions completed');
    for (const [unit, { hash, since }] of done.units)
      if (since > this.#lastDone) this.#checkWasUp(unit, hash, done);
    this.#lastDone = done.number;
  }

  /** V1 */
  #checkWasUp(unit: string, hash: string, { number }: ProjectRevision): void {
    const { world } = this.#options;
    const spec = world.specOf(unit, hash);
    // A rollout goes on without a unit that no machine can take, or that a user has replaced.
    const isReplaced = (world.units.get(unit)?.hash ?? hash) !== hash;
    if (spec === null || isReplaced || !this.#assigned.has(`${unit} ${hash}`)) return;
    const served = this.#checker.runs.served(unit.replace(/@.*/, '@'));
    const wasUp =
      spec.check !== '/wrong' && served.some((run) => run.spec.release === spec.release);
    this.#checker.check('V1', wasUp, [unit], () => {
      return `revision ${number} is completed, and release ${spec.release} of ${unit} was never up`;
    });
  }

  /** An old instance may go if a new one has been up for it, or if there will be fewer of them. */
  #checkRename(unit: string, wanted: ProjectRevision, existing: readonly string[]): void {
    const { world, shop } = this.#options;
    const { runs } = this.#checker;
    const stem = unit.slice(0, unit.indexOf('@') + 1);
    const stems = shop.families.find((family) => family.stems.includes(stem))?.stems;
    const newStem = stems?.find((other) => other !== stem);
    const renamedUnits = [...wanted.units].filter(([name]) => name.startsWith(newStem ?? ' '));
    const [first] = renamedUnits;
    const spec = first && world.specOf(first[0], first[1].hash);
    if (newStem === undefined || spec == null || !this.#isUp(unit)) return;
    const key = `${wanted.number} ${stem}`;
    const atFirst = existing.filter((name) => name.startsWith(stem)).length;
    const freed = this.#freed.get(key) ?? { atFirst, units: [] };
    this.#freed.set(key, freed);
    freed.units.push(unit);
    this.#count('instances destroyed by a rename');
    const served = runs
      .served(newStem)
      .filter((run) => (run.endedAt ?? Infinity) > wanted.storedAt);
    const filled = new Set(served.map((run) => run.spec.unit)).size;
    const surplus = Math.max(0, freed.atFirst - renamedUnits.length);
    const limits = [...world.specsOf(unit), spec].map((each) => mostDown(each, freed.atFirst));
    const holds = freed.units.length - filled - surplus <= Math.max(1, ...limits);
    this.#checker.check('M2', holds || filled >= renamedUnits.length, [stem, newStem], () => {
      return `a rename has destroyed ${freed.units.join(', ')}, and ${filled} of ${renamedUnits.length} new instances were up`;
    });
  }

  #isUp(unit: string): boolean {
    const { world, now } = this.#options;
    return world.assignmentsOf(unit).some(({ machine }) => {
      const isListed = world.changes.listings.get(`${machine}/${unit}`)?.isUp === true;
      return isListed && this.#checker.runs.servedUntil(machine, unit) === now();
    });
  }
}
