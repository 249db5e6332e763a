import type { AgentSnapshot, Maintenance, RebootTask, Revision } from '@muster/core';
import type { Inhibitor } from '@muster/systemd';
import { phrase } from './phrase.ts';

/** The leader's permission to end this boot. */
export interface Permission {
  readonly task: RebootTask;
  readonly revision: Revision;
}

export function permissionIn(record: Maintenance | null, bootId: string): Permission | null {
  if (record?.task?.type !== 'reboot') return null;
  const { task, modRevision: revision } = record;
  return task.state === 'rebooting' && task.bootId === bootId ? { task, revision } : null;
}

interface Circumstances extends Pick<AgentSnapshot, 'assignments'> {
  /** By the clock of this machine, in ms since the epoch. */
  readonly now: number;
  readonly blockers: readonly Inhibitor[];
}

/** Says why the machine does not use its permission, even a forced one. null: it reboots. */
export function reasonToStayUp(
  { task: { window }, revision }: Permission,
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
    : `${phrase(lock.who)} blocks the shutdown (${phrase(lock.why)})`;
}
