/** A rollout is reported after this long without progress. Nothing is stopped because of that. */
export const stalledRolloutMs = 15 * 60_000;

/**
 * A unit that was up before is reported when its start takes this long. One that keeps crashing
 * sooner than that is reported as flapping.
 */
export const stalledStartMs = 120_000;
