/** The last job that a machine's agent requested from systemd for a unit, in this boot. */
export interface LastJob {
  readonly job: string;
  readonly at: number;
  /**
   * The agent has saved a checkpoint with the job. From then on, it must not request the job again.
   */
  isSaved: boolean;
  /** The unit was up at that time or later. */
  hasRun: boolean;
  /** The unit has ended without a request and is still down. */
  isDownByItself: boolean;
  /**
   * The machine had a fault at that time, so musterd may have died before it saved the checkpoint.
   */
  readonly hadFault: boolean;
  /** The machine may have followed an outdated assignment. It sees the current one later. */
  readonly wasOutdated: boolean;
}

/** Returns whether the agent may request the same job again. */
export function mayRepeat({ isSaved, hadFault, wasOutdated }: LastJob): boolean {
  return (!isSaved && hadFault) || wasOutdated;
}
