import type { Revision } from '../model/unit.ts';

/** The replication status of a tree on the keepers, at one revision of etcd. */
export interface TreeStanding {
  /** The mod revision of `tree/<digest>`. 0 if there is no such record. */
  readonly record: Revision;
  /** The mod revision of `keepers`. 0 if there is no such record. */
  readonly keepersRecord: Revision;
  readonly keepers: readonly {
    readonly machine: string;
    /** The keeper is registered, its musterd runs, and its agent is not being retired. */
    readonly isPresent: boolean;
    /** The mod revision of the keeper's `copy/` key, or 0 if it does not have the tree. */
    readonly copy: Revision;
  }[];
}

/** Whether the cluster can spare this machine's copy of a tree. Local units may still use it. */
export function isSpareCopy(machine: string, { record, keepers }: TreeStanding): boolean {
  if (record === 0) return true;
  return (
    keepers.length > 0 &&
    keepers.every((keeper) => keeper.machine !== machine && keeper.isPresent && keeper.copy > 0)
  );
}
