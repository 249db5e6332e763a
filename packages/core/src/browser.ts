/* The functions that the page of `musterctl web` imports. Their files need nothing from Node. */

export { useBetween } from './model/usage.ts';
export type { CopyUse } from './model/usage.ts';
export { keptNote } from './recovery/restore.ts';
export { votesPhrase } from './recovery/servers.ts';
export { groupBy } from './runtime/group-by.ts';
export type { Several } from './runtime/group-by.ts';
export { conditionOf } from './status/condition.ts';
export { checkNote, explainedFailure, needsAttention } from './status/failure-phrases.ts';
export { some } from './text/first-few.ts';
export { formatBytes } from './text/quantities.ts';
