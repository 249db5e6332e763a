import type { ProjectRevision } from '@muster/core/model/project';
import { isRolledOut } from '@muster/core/projects/pending-writes';
import type { EventContent } from '@muster/protocol/schemas/event';
import type { RecordChangeOf } from './event-parts.ts';
import type { EventTxnContext } from './unit-events.ts';

/** Returns the event for a new revision of a project, or for one that has made room on a disk. */
export function projectRevisionEvent(
  { before, after }: RecordChangeOf<'revision'>,
  { audit }: EventTxnContext,
): EventContent | null {
  if (after === null) return before && expiryEvent(before, audit);
  const { project, number, restores, subject: reason = null, units } = after;
  const { by, commit, at: time = null } = after.origin;
  const from = commit === undefined ? '' : ` from ${commit}`;
  const what = restores === undefined ? from : `, which brings back revision ${restores}`;
  const text =
    units.size === 0
      ? `project ${project} is being destroyed for ${by}`
      : `${by} has applied revision ${number} of project ${project}${what}`;
  const details = { project, number, ...(commit === undefined ? {} : { commit }) };
  return { type: 'rollout-begun', time, by, reason, text, details };
}

function expiryEvent(
  { project, number }: ProjectRevision,
  audit: EventTxnContext['audit'],
): EventContent | null {
  const entry = audit.find((each) => each.type === 'expired');
  if (entry === undefined) return null;
  const { by, at: time = null } = entry.origin;
  const text = `revision ${number} of project ${project} has expired, to free disk space`;
  return { type: 'revision-expired', time, by, text, details: { project, number } };
}

/** Returns an event if a rollout is complete or the project is gone, and otherwise null. */
export function rolloutEndEvent(change: RecordChangeOf<'project'>): EventContent | null {
  const { project, before, after } = change;
  if (before === null) return null;
  const details = { project, number: before.revision };
  if (after === null) {
    const text = `project ${project} is gone`;
    return { type: 'project-destroyed', text, details };
  }
  if (isRolledOut(before) || !isRolledOut(after)) return null;
  const text = `revision ${after.revision} of project ${project} is rolled out`;
  return { type: 'rollout-done', time: after.doneAt ?? null, text, details };
}
