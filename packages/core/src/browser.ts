/* The functions that the page of `musterctl web` imports. Their files need nothing from Node. */

export { backupUnitsOf } from './data/backup-names.ts';
export { describeTraffic, formatTraffic, sumTrafficByMinute } from './model/traffic.ts';
export { usageBetweenSamples } from './model/usage.ts';
export type { CopyUsage } from './model/usage.ts';
export { keptCopyNote } from './recovery/restore.ts';
export { describeQuorum } from './recovery/servers.ts';
export { Mutex } from './runtime/concurrency.ts';
export { groupBy } from './runtime/group-by.ts';
export type { NonEmptyArray } from './runtime/group-by.ts';
export { realTimer } from './runtime/timeout.ts';
export { conditionOf } from './status/condition.ts';
export { healthCheckNote, explainFailure, needsAttention } from './status/failure-phrases.ts';
export { concernsProject } from './status/project-problems.ts';
export { describeUndo } from './updates/package-undo.ts';
export { shortList } from './text/first-few.ts';
export { formatBytes } from './text/quantities.ts';
export { parseUnitName, templateOrName } from './unit-file/unit-name.ts';
export { describeAttempt, describeFollowedSource } from './status/follow-phrase.ts';
