import { mayHaveBundles } from '@muster/core/files/bundle-section';
import type { InvocationNote } from '@muster/core/interfaces/local-state';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import type { AssignmentProblem } from '../decide/states.ts';
import type { UnitInput } from '../decide/unit-task.ts';
import { mountedPaths } from '../prepare/placed-unit.ts';
import type { BundleMountOptions } from '../prepare/placed-unit.ts';

type Mounted = Pick<NonNullable<InvocationNote['active']>, 'mounted' | 'destinations'>;

/**
 * Notices that a running service has lost its files. A mount sticks to a file or folder that is
 * deleted from the store, and the kernel detaches one whose mount point is deleted. The service
 * then needs a restart. The leader orders that, within `MaxUnavailable=`, when it sees the code
 * `files-replaced`.
 */
export class LostMountDetector {
  readonly #options: BundleMountOptions;
  readonly #onChange: () => void;
  #unsubscribe: Unsubscribe | undefined;

  /** @param onChange - called when `problemFromError` may have another answer */
  constructor(options: BundleMountOptions, onChange: () => void) {
    this.#options = options;
    this.#onChange = onChange;
  }

  /** Records the inodes of the mounts of a service that has just become active. Jobs get none. */
  async identify({ unit, assignment }: UnitInput, text: string | null): Promise<Mounted> {
    const { unitHost } = this.#options;
    if (unitHost === undefined || text === null || !mayHaveBundles(text)) return {};
    if (assignment?.run !== undefined || unitFactsOf(unit, text).isOneshot) return {};
    const { sources, destinations } = mountedPaths(unit, text, this.#options);
    const identities = async (paths: readonly string[]): Promise<[string, string][]> => {
      const found = await Promise.all(paths.map((path) => unitHost.identityOf(path)));
      // Skip a path that cannot be read now, because any later result would look like a change.
      return paths.flatMap((path, i) => (found[i] == null ? [] : [[path, found[i]]]));
    };
    // A mount point that musterd cannot see, as below `PrivateTmp=`, is not watched either.
    const visible = (await identities(destinations)).filter(([, identity]) => identity !== '');
    return {
      mounted: Object.fromEntries(await identities(sources)),
      ...(visible.length > 0 && { destinations: Object.fromEntries(visible) }),
    };
  }

  /**
   * Returns the problem of a service that has lost its mounts. Returns null while an assignment is
   * not yet carried out, because a problem would be taken for that assignment's result.
   */
  async problemOf(
    input: UnitInput,
    { mounted, destinations = {} }: Mounted,
  ): Promise<AssignmentProblem | null> {
    const { assignment, checkpoint } = input;
    const { bundles, unitHost } = this.#options;
    if (mounted === undefined || unitHost === undefined || assignment === null) return null;
    this.#unsubscribe ??= bundles?.onChange(this.#onChange);
    const revision = assignment.modRevision;
    const isCarriedOut = checkpoint?.answers === revision && checkpoint.pending === null;
    if (!isCarriedOut || assignment.isLeaving === true || assignment.role !== 'holder') return null;
    const changesOf = async (noted: Readonly<Record<string, string>>): Promise<string[]> => {
      const identities: string[] = [];
      for (const [path, before] of Object.entries(noted)) {
        const identity = (await unitHost.identityOf(path)) ?? before;
        if (identity !== before) identities.push(identity);
      }
      return identities;
    };
    const changed = await changesOf(mounted);
    if (changed.length === 0) {
      if ((await changesOf(destinations)).length === 0) return null;
      const text = 'a mount point of its files was removed while it ran, so it needs a restart';
      return { text, revision, details: { code: 'files-replaced' } };
    }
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
