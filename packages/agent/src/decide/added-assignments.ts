import type { AgentSnapshot, Assignment } from '@muster/core';

/** Returns the assignments that only `now` has. It returns none if any other has changed or gone. */
export function addedAssignments(before: AgentSnapshot, now: AgentSnapshot): Assignment[] {
  const hasMore = now.assignments.length > before.assignments.length;
  if (!hasMore || before.unreadable.length + now.unreadable.length > 0) return [];
  // Both lists are sorted, and an unchanged assignment is the same object.
  let kept = 0;
  const added = now.assignments.filter((assignment) => {
    if (assignment !== before.assignments[kept]) return true;
    kept += 1;
    return false;
  });
  return kept === before.assignments.length ? added : [];
}
