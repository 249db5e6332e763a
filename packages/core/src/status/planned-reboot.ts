import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';

/** Whether a machine may be down because it reboots as planned. */
export function rebootsAsPlanned({ maintenance }: ClusterSnapshot, machine: string): boolean {
  const task = maintenance.get(machine)?.task;
  if (task?.type !== 'reboot' || task.problem !== undefined) return false;
  return task.state === 'rebooting' || task.state === 'checking';
}
