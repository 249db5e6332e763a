import type { ConstraintContext } from '../constraints/constraint.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Host } from '../hosts/host.ts';
import type { HostIndex } from './host-index.ts';
import type { MachineOfGraph } from '../constraints/affinity-graph.ts';
import type { CredentialIndex } from './credential-index.ts';

/** The cluster as one plan sees it: the snapshot and what is derived from it. */
export interface Model extends ConstraintContext {
  /** Hosts that take new units, sorted by id. */
  readonly schedulable: readonly Host[];
  readonly index: HostIndex;
  /**
   * Maps each unit that plans leave untouched to the reason: its record or file is unreadable, or
   * it is kept since a restore.
   */
  readonly unreadableUnits: ReadonlyMap<string, string>;
  /** The units with a copy that is kept since a restore. Their records may not exist. */
  readonly kept: ReadonlySet<string>;
  /** Machines that have assignments but no presence record, not even one that cannot be read. */
  readonly absent: ReadonlySet<string>;
  /** Machines whose presence record cannot be read. They are not absent, but take no new units. */
  readonly unreadableMachines: ReadonlySet<string>;
  /** The names of the units assigned to each machine, present or absent. */
  readonly assigned: ReadonlyMap<string, ReadonlySet<string>>;
  /** The instance names of each template. */
  readonly instances: ReadonlyMap<string, ReadonlySet<string>>;
  /** The graph of `MachineOf=`: which units have to share a machine with which others. */
  readonly affinity: Pick<MachineOfGraph, 'of' | 'peersOf' | 'followers' | 'cycles' | 'unmatched'>;
  /**
   * The new specs of units with copies that wait for their turn in a rolling update. `specs` has
   * the old ones until then.
   */
  readonly pending: ReadonlyMap<string, UnitSpec>;
  readonly credentials: Pick<CredentialIndex, 'outdated' | 'usersOf'>;
  /** The units that the next plan has to look at. It skips all others. */
  readonly unsettled: ReadonlySet<string>;
  /** Units with `Reschedule=` that have failed, and those whose stored failures may have to end. */
  readonly failing: ReadonlySet<string>;
  /** Units with `CheckRestartSec=` that are unhealthy, or were restarted for it. */
  readonly unhealthy: ReadonlySet<string>;
  /** Names of destroyed units that still have assignments or a placement. */
  readonly orphans: ReadonlySet<string>;
}
