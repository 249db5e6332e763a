import type { Checker } from './checker.ts';
import type { Repertoire } from '../specs.ts';

/** Checks O1 from the programs that systemd runs and the requests of users, without any record. */
export class OnceChecker {
  readonly #repertoire: Repertoire;
  readonly #checker: Checker;
  /** `unit release` of the contents that have run. */
  readonly #contents = new Set<string>();
  /** Unit → the restarts that were requested and that no run has used up. */
  readonly #restarts = new Map<string, number>();
  runs = 0;

  constructor(repertoire: Repertoire, checker: Checker) {
    this.#repertoire = repertoire;
    this.#checker = checker;
  }

  restartRequested(unit: string): void {
    this.#restarts.set(unit, (this.#restarts.get(unit) ?? 0) + 1);
  }

  /** @param text - the unit file with which the program begins */
  ran(machine: string, unit: string, text: string): void {
    const spec = this.#repertoire.specs.get(unit)?.find((each) => each.text === text);
    if (spec?.isOnce !== true) return;
    this.runs += 1;
    const content = `${unit} ${spec.release}`;
    if (!this.#contents.has(content)) return void this.#contents.add(content);
    const restarts = this.#restarts.get(unit) ?? 0;
    this.#restarts.set(unit, restarts - 1);
    this.#checker.check('O1', restarts > 0, [unit], () => {
      return `release ${spec.release} of ${unit} runs again on ${machine}, although nobody has asked for a restart`;
    });
  }
}
