import { isRolledOut } from '@muster/core';
import type { EventContent } from '@muster/protocol';
import type { RecordChangeOf } from './event-parts.ts';

/** Returns the event for a new revision of a project, and null for the removal of an old one. */
export function projectRevisionEvent({ after }: RecordChangeOf<'revision'>): EventContent | null {
  if (after === null) return null;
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
