import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import type { Requirements } from '@muster/core/options/requirements';
import type { Host } from '../hosts/host.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { MachineOfGraph } from './affinity-graph.ts';
import type { ConflictIndex } from './conflict-index.ts';
import type { ReplacementGraph } from './replacement-graph.ts';

/** The parts of the cluster that constraints may read. */
export interface ConstraintContext {
  readonly snapshot: ClusterSnapshot;
  readonly affinity: Pick<MachineOfGraph, 'of' | 'peersOf' | 'unmatched'>;
  /** Which units replace which others by `Replaces=`. */
  readonly replacements: ReplacementGraph;
  /** Units with readable files, by name. */
  readonly specs: ReadonlyMap<string, UnitSpec>;
  /** Machines that are present, by id, including those whose musterd was stopped. */
  readonly hosts: ReadonlyMap<string, Host>;
  readonly index: {
    readonly conflicts: ConflictIndex;
    /** The hosts on which a unit belongs. */
    readonly hostsOf: (name: string) => ReadonlySet<Host>;
  };
}

/** A rule that can keep a unit off a machine. `filter.ts` lists all of them. */
export interface Constraint {
  /**
   * Returns why the machine cannot take the unit now, or null if it can.
   * @param together - names of units that are placed on the machine in the same step
   */
  readonly reject: (
    unit: UnitSpec,
    host: Host,
    context: ConstraintContext,
    together: ReadonlySet<string>,
  ) => PlacementRefusal | null;
  /** Returns why a placed unit has to leave, or null. Absent if the constraint never evicts. */
  readonly evict?: (unit: UnitSpec, host: Host, context: ConstraintContext) => string | null;
}

export function refusalFromReason(reason: string | null): PlacementRefusal | null {
  return reason === null ? null : { reason };
}

/** Builds a refusal that blames another unit. `what` continues a sentence after that name. */
export function refusalBlaming(unit: string, what: string): PlacementRefusal {
  return { reason: `${unit} ${what}`, blockedBy: unit };
}

/** The fields that a machine constraint may read. None depends on the units of the machine. */
type Machine = Pick<Host, 'id' | 'metadata' | 'machine'>;

/** A constraint that depends only on the machine's properties. It also evicts placed units. */
export interface MachineConstraint {
  /** The requirements that `mismatch` reads. Units with equal values share a cached result. */
  readonly reads: readonly (keyof Requirements)[];
  readonly mismatch: (requirements: Requirements, machine: Machine) => string | null;
}

/** Declares a machine constraint. The types ensure that `reads` lists all that `mismatch` reads. */
export function machineConstraint<K extends keyof Requirements>(
  reads: readonly K[],
  mismatch: (requirements: Pick<Requirements, K>, machine: Machine) => string | null,
): MachineConstraint {
  return { reads, mismatch };
}
