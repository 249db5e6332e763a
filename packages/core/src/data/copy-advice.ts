import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { removeCopyCommand } from '../model/data-copy.ts';
import { doubtAboutPresentData } from './copies.ts';
import type { DataCopy } from './copies.ts';

export function reasonToKeepCopy(snapshot: ClusterSnapshot, copy: DataCopy): string | null {
  return copy.isComplete ? doubtAboutPresentData(snapshot, copy.unit) : null;
}

/** Names the command that removes a copy, unless the copy may be the only complete one. */
export function adviceAboutCopy(snapshot: ClusterSnapshot, copy: DataCopy): string {
  const doubt = reasonToKeepCopy(snapshot, copy);
  if (doubt !== null) return `Keep it. It may be the only complete copy, because ${doubt}.`;
  return `To delete it for good: ${removeCopyCommand(copy)}`;
}
