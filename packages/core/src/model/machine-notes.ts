import type { Revision } from './unit.ts';

/** A copy of the last `StickyPin` that a machine has seen of a unit whose data it has or had. */
export interface PinNote {
  readonly unit: string;
  /** The machine with the current data. If it is another one, the data here were left behind. */
  readonly machine: string;
  readonly hostname?: string;
  readonly revision: Revision;
}

export interface RevisionNote {
  readonly name: string;
  readonly revision: Revision;
}

/** The facts that a machine keeps across reboots, because a restored backup may lack them. */
export interface MachineNotes {
  readonly homes: readonly PinNote[];
  /** The credentials on the machine, each with the mod revision of its value. */
  readonly credentials: readonly RevisionNote[];
  /** The jobs with `Once=yes`, each with the id of its last run on the machine. */
  readonly runs: readonly RevisionNote[];
}
