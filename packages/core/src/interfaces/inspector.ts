export interface JournalQuery {
  /** How many of the latest lines to return, or null for all. */
  readonly lines: number | null;
  readonly follow: boolean;
  /** `since`, `until`, `grep` and `output` are the options of journalctl(1). Null sets no limit. */
  readonly since: string | null;
  readonly until?: string;
  readonly grep?: string;
  /** A level or range for `journalctl --priority`. */
  readonly priority?: string;
  readonly output: string;
  /** Only the entries of the run with this invocation id. */
  readonly invocation?: string;
  /**
   * Set if the entries will be merged with other journals. They then include long fields, but no
   * notices of journalctl. `cursor` is the first entry to return, and replaces `since`.
   */
  readonly forMerge?: { readonly moreUnits: readonly string[]; readonly cursor: string | null };
}

/**
 * The resource usage of a unit's processes. A value is null if the kernel does not account for the
 * resource, or the processes have ended.
 */
export interface UnitUsage {
  readonly unit: string;
  readonly memoryBytes: number | null;
  /** CPU time since the unit was started. */
  readonly cpuNs: number | null;
  readonly tasks: number | null;
}

/**
 * Reads details of this machine's units that are not stored in etcd, when a user asks for them. A
 * call for a confined `project` is refused if the host has units with its prefix. A call for
 * `allProjects` is refused if the host has one of the named units.
 */
export interface UnitInspector {
  /** Returns the output of `systemctl status`, also for units that failed or are not loaded. */
  status(unit: string, project?: string): Promise<string>;
  /** Returns what these units use now. Units that are not running are left out. */
  use(units: readonly string[]): Promise<readonly UnitUsage[]>;
  /**
   * Streams the output of `journalctl -u`, oldest entry first, until the journal ends or `signal`
   * aborts. With `follow`, an empty first chunk confirms that journalctl accepted the query,
   * because the first entry may take long to come.
   * @throws {InvalidInputError} before the first chunk, when journalctl refuses the query
   */
  journal(
    unit: string,
    query: JournalQuery,
    signal: AbortSignal,
    project?: string,
  ): AsyncIterable<Uint8Array>;
}
