import type { ClusterSnapshot } from '@muster/core';
import type { Host } from '../hosts/host.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { AffinityGraph } from './affinity-graph.ts';
import type { ConflictIndex } from './conflict-index.ts';
import type { ReplacementGraph } from './replacement-graph.ts';

/** What constraints may read of the rest of the cluster. */
export interface ConstraintContext {
  readonly snapshot: ClusterSnapshot;
  readonly affinity: Pick<AffinityGraph, 'of' | 'peersOf' | 'unmatched'>;
  readonly replacements: ReplacementGraph;
  /** Units with readable files, by name. */
  readonly specs: ReadonlyMap<string, UnitSpec>;
  /** Machines that are present, by id. */
  readonly hosts: ReadonlyMap<string, Host>;
  readonly index: {
    readonly conflicts: ConflictIndex;
    /** The hosts on which a unit belongs. */
    readonly hostsOf: (name: string) => ReadonlySet<Host>;
  };
}
