/** The findings about a unit file, as one sentence for each problem or warning. */
export interface UnitFileFindings {
  /** The reasons to refuse the unit. */
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}
