import { factsOf } from '@muster/core';
import type { RunNote, Unsubscribe } from '@muster/core';
import { mayHaveTrees } from '@muster/core/files';
import type { Problem } from '../decide/states.ts';
import type { UnitInput } from '../decide/unit-task.ts';
import { mountedPaths } from '../prepare/placed-unit.ts';
import type { FileOptions } from '../prepare/placed-unit.ts';

type Mounted = Pick<NonNullable<RunNote['active']>, 'mounted'>;

/**
 * Notices that the files under a running service have left the store. A mount sticks to the deleted
 * file or folder, so the service needs a restart when they are back. The leader orders that, within
 * `MaxUnavailable=`, when it sees the code `files-replaced`.
 */
export class MountedFiles {
  readonly #options: FileOptions;
  readonly #onChange: () => void;
  #unsubscribe: Unsubscribe | undefined;

  /** @param onChange - called when `problemOf` may have another answer */
  constructor(options: FileOptions, onChange: () => void) {
    this.#options = options;
    this.#onChange = onChange;
  }

  /** Returns the part of the note of a run that has just become active. A job gets none. */
  async identify({ unit, assignment }: UnitInput, text: string | null): Promise<Mounted> {
    const { unitHost } = this.#options;
    if (unitHost === undefined || text === null || !mayHaveTrees(text)) return {};
    if (assignment?.run !== undefined || factsOf(unit, text).isOneshot) return {};
    const mounted: Record<string, string> = {};
    for (const path of mountedPaths(unit, text, this.#options)) {
      const identity = await unitHost.identityOf(path);
      // A path that cannot be read now is not watched, because any later answer would look like a change.
      if (identity !== null) mounted[path] = identity;
    }
    return { mounted };
  }

  /** Returns null while the unit has another order, because a problem would count as its answer. */
  async problemOf(input: UnitInput, { mounted }: Mounted): Promise<Problem | null> {
    const { assignment, checkpoint } = input;
    const { trees, unitHost } = this.#options;
    if (mounted === undefined || unitHost === undefined || assignment === null) return null;
    this.#unsubscribe ??= trees?.onChange(this.#onChange);
    const revision = assignment.modRevision;
    const isCarriedOut = checkpoint?.answers === revision && checkpoint.pending === null;
    if (!isCarriedOut || assignment.isLeaving === true || assignment.role !== 'holder') return null;
    const changed: string[] = [];
    for (const [path, before] of Object.entries(mounted)) {
      const identity = (await unitHost.identityOf(path)) ?? before;
      if (identity !== before) changed.push(identity);
    }
    if (changed.length === 0) return null;
    const isBack = !changed.includes('');
    const text = isBack
      ? 'its files were replaced while it ran, and it needs a restart to see them'
      : 'its files were removed from this machine while it ran, and are not back yet';
    return { text, revision, details: { code: isBack ? 'files-replaced' : 'files-unavailable' } };
  }

  close(): void {
    this.#unsubscribe?.();
  }
}
