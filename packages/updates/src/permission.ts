import type { AgentSnapshot, Maintenance, RebootTask, Revision } from '@muster/core';
import type { Inhibitor } from '@muster/systemd';
import { toShortLine } from './short-line.ts';

/** The leader's permission to reboot, which is valid for the current boot only. */
export interface RebootPermission {
  readonly task: RebootTask;
  readonly revision: Revision;
}

export function rebootPermissionOf(
  record: Maintenance | null,
  bootId: string,
): RebootPermission | null {
  if (record?.task?.type !== 'reboot') return null;
  const { task, modRevision: revision } = record;
  return task.state === 'rebooting' && task.bootId === bootId ? { task, revision } : null;
}

interface Circumstances extends Pick<AgentSnapshot, 'assignments'> {
  /** The time on this machine's clock, in ms since the epoch. */
  readonly now: number;
  readonly blockers: readonly Inhibitor[];
}

/** Returns why the machine must not reboot now, even if the reboot is forced. Null if it may. */
export function findRebootBlocker(
  { task: { window }, revision }: RebootPermission,
  { assignments, now, blockers }: Circumstances,
): string | null {
  const late = assignments.find(({ createRevision = 0 }) => createRevision > revision);
  if (late !== undefined) return `${late.unit} was assigned to it after its permission`;
  if (window !== undefined && (now < window.start || now >= window.end)) {
    return 'its own clock is outside of the window';
  }
  const [lock] = blockers;
  return lock === undefined
    ? null
    : `${toShortLine(lock.who)} blocks the shutdown (${toShortLine(lock.why)})`;
}
