/** The history of resource usage has 24 hours, in intervals that are aligned to the epoch. */
export const usageHistoryShape = { intervalMs: 300_000, length: 288 } as const;

/** A series has a value for each interval, oldest first. Null means that nothing was measured. */
export type UsageSeries = readonly (number | null)[];

/** The history of a machine, or of a project's units on it. */
export interface UsageHistory {
  /** Whether the machine has taken a sample, for each interval. */
  readonly isComplete: readonly boolean[];
  readonly cpus: UsageSeries;
  readonly memoryBytes: UsageSeries;
  readonly disks: readonly {
    readonly path: string;
    readonly sizeBytes: number;
    readonly usedBytes: UsageSeries;
  }[];
}

export interface UsageHistorySource {
  /** @param until - a time in the last interval, in ms since the epoch */
  read(until: number, project?: string): UsageHistory;
}
