import type { Log } from '@muster/core';
import type { UnitTask } from '../decide/unit-task.ts';

/** More tasks of one kind share a line, which spares musterd and journald much work in a launch. */
const maxLines = 20;

/** Logs the tasks that were carried out. */
export function logTasks(log: Pick<Log, 'info'>, tasks: readonly UnitTask[]): void {
  const kinds = new Map<string, { details: object; units: string[] }>();
  for (const { unit, job, reason, write, remove } of tasks) {
    const details = { job, reason, wrote: write !== null, removed: remove };
    const key = `${job} ${reason} ${details.wrote} ${remove}`;
    const kind = kinds.get(key) ?? { details, units: [] };
    kind.units.push(unit);
    kinds.set(key, kind);
  }
  for (const { details, units } of kinds.values()) {
    if (units.length > maxLines) log.info({ units, ...details }, 'carried out a task for units');
    else for (const unit of units) log.info({ unit, ...details }, 'carried out a task for a unit');
  }
}
