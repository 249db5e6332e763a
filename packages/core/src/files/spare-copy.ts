import type { Revision } from '../model/unit.ts';

/** The records about a tree at one revision of etcd. */
export interface TreeStanding {
  /** The mod revision of `tree/<digest>`. 0: there is no such record. */
  readonly record: Revision;
  /** The mod revision of `keepers`. 0: there is no such record. */
  readonly keepersRecord: Revision;
  readonly keepers: readonly {
    readonly machine: string;
    /** It has a presence, its musterd runs, and it is not about to give up its agent. */
    readonly isPresent: boolean;
    /** The mod revision of its `copy/` key. 0: it does not have the tree. */
    readonly copy: Revision;
  }[];
}

/**
 * Whether the cluster can do without this machine's copy of a tree. The machine itself may still
 * use it.
 */
export function isSpareCopy(machine: string, { record, keepers }: TreeStanding): boolean {
  if (record === 0) return true;
  return (
    keepers.length > 0 &&
    keepers.every((keeper) => keeper.machine !== machine && keeper.isPresent && keeper.copy > 0)
  );
}
