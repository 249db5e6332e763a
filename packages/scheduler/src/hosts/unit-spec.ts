import type { ReachablePort } from '@muster/core/model/address';
import type { Requirements } from '@muster/core/options/requirements';
import type { Glob } from '@muster/core/text/glob';
import type { RequestedCredential } from '@muster/core/unit-file/named-credentials';

/** A unit with its parsed file, reduced to what the scheduler needs. */
export interface UnitSpec {
  readonly name: string;
  /** The hash of the parsed unit file. During a rolling update it may be the old file. */
  readonly hash: string;
  /** The age of the unit. Of two units that cannot share a machine, the older one stays. */
  readonly createRevision: number;
  readonly requirements: Requirements;
  /** The unit is sticky only because a stateful unit follows it. */
  readonly isPinnedForFollowers?: true;
  readonly conflicts: readonly Glob[];
  readonly replaces: readonly Glob[];
  /** A cache key of the requirements that decide which machines suit the unit. */
  readonly machineKey: string;
  /** A cache key of `machineKey` and the unit's resources. Null if it needs no resources. */
  readonly resourceKey: string | null;
  /** Whether the unit is a job that exits when it is done, like a oneshot, rather than a daemon. */
  readonly endsWhenDone: boolean;
  /** Set for `Type=oneshot`. Such a unit does its work while it is `activating`. */
  readonly isOneshot?: true;
  /** The ports published under the unit's network name. Absent if it has no name and no route. */
  readonly ports?: readonly ReachablePort[];
  /** The credentials that the unit file refers to. Absent if there are none. */
  readonly credentials?: readonly RequestedCredential[];
  /** The project whose sandbox the unit file contains. Absent if the unit is not confined. */
  readonly confinedIn?: string;
  /** The project with limits whose data this generated job or timer backs up. */
  readonly backsUp?: string;
}

type Aged = Pick<UnitSpec, 'name' | 'createRevision'>;

/** Compares by create revision, then by name. */
export function isOlder(a: Aged, b: Aged): boolean {
  if (a.createRevision !== b.createRevision) return a.createRevision < b.createRevision;
  return a.name < b.name;
}
