import type { Checker } from '../checks/checker.ts';
import type { DownUnits } from '../checks/down-units.ts';
import type { CheckerOptions } from '../checks/reasons.ts';
import type { AssignmentChange } from '../world.ts';
import { FailureChecker } from './failure-checker.ts';
import { NameChecker } from './name-checker.ts';
import { RestartChecker } from './restart-checker.ts';
import { RevisionChecker } from './revision-checker.ts';
import type { Shop } from './shop.ts';

/** The checkers of C1 to C5 and V1. */
export class ChangeCheckers {
  readonly names: NameChecker;
  readonly failures: FailureChecker;
  readonly revisions: RevisionChecker;
  readonly #restarts: RestartChecker;

  /** @param count - adds one to a counter in the summary of the run */
  constructor(
    options: CheckerOptions & { readonly shop: Shop; readonly downUnits: DownUnits },
    checker: Checker,
    count: (what: string) => void,
  ) {
    this.names = new NameChecker(options, checker, count);
    this.failures = new FailureChecker(options, checker, count);
    this.revisions = new RevisionChecker(options, checker, count);
    this.#restarts = new RestartChecker(options, checker, count);
  }

  /** Called for each transaction. */
  committed(changes: readonly AssignmentChange[]): void {
    this.names.committed(changes);
    this.failures.committed(changes);
    this.revisions.committed(changes);
    this.#restarts.committed(changes);
  }
}
