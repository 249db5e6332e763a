import type { Origin, Revision } from './unit.ts';

/** An inclusive range of ports, for every protocol. */
export interface PortSpan {
  readonly first: number;
  readonly last: number;
}

/** The limits say what a project may use. A project that has limits is always confined. */
export interface ProjectLimits {
  readonly project: string;
  /** The quota for the sum of `MemoryMax=` over the project's units. */
  readonly memoryBytes: number;
  /** The quota for the sum of `CPUQuota=` over the project's units, in thousandths of a CPU. */
  readonly milliCpus: number;
  /** The quota for the sum of `DiskMax=`. If it is set, each state directory needs that option. */
  readonly diskBytes?: number;
  readonly units: number;
  /** The ports on which the units may listen. If empty, they cannot choose any port. */
  readonly ports: readonly PortSpan[];
  /**
   * The ports that the units may connect to besides their own. If it is set, the project is isolated.
   * If it is absent, the project is open, and its units may connect to any port.
   */
  readonly connect?: readonly PortSpan[] | undefined;
  /** The hosts that `Route=` may name. */
  readonly hosts: readonly string[];
  /** The allowed machines, in the syntax of `MachineMetadata=`. An empty list allows all. */
  readonly machines: readonly string[];
  /** The values for `IPAddressDeny=`. An empty list denies nothing. */
  readonly denyAddresses: readonly string[];
  /** Only for a pool of previews: the hosts before which each preview puts its name, as in `pr7.HOST`. */
  readonly previewHosts?: readonly string[];
  /** Only for a preview: the limits from which these are derived, and whose quota it shares. */
  readonly pool?: string;
  /** Only for a preview: its removal has begun, and it cannot be deployed until that is done. */
  readonly isBeingRemoved?: true;
}

/** The record `limits/<project>`. It stays if the project is destroyed and applied again. */
export interface StoredLimits extends ProjectLimits {
  readonly origin: Origin;
  /**
   * When the project got limits, in ms since the epoch. An older directory with its bare name is not
   * its own. 0 if it had such a directory by then, and absent if 0.3.0 has stored the record.
   */
  readonly createdAt?: number | undefined;
  readonly modRevision: Revision;
}

/** The limits of all confined projects, by project. A value is null if its record is corrupt. */
export type LimitsByProject = ReadonlyMap<string, StoredLimits | null>;
