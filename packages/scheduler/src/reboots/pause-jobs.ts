import { copyKey } from '../hosts/copy-key.ts';
import type { CopyKey } from '../hosts/copy-key.ts';
import type { Model } from '../model/model.ts';
import { nextJobPauseStep, triggeredJobs } from '../moves/triggered-jobs.ts';
import type { JobPauseStep } from '../moves/triggered-jobs.ts';

/** Returns the next step in pausing the jobs that stay on a machine during its reboot. */
export function pauseJobsForReboot(model: Model, id: string, awaitsServices = true): JobPauseStep {
  const jobs = triggeredJobs(model, model.assigned.get(id) ?? [], id);
  return nextJobPauseStep(model, jobs, awaitsServices);
}

/** The copies that are paused because their machine is about to reboot. */
export function copiesPausedForReboots(model: Model): CopyKey[] {
  return [...model.snapshot.maintenance.values()].flatMap(({ machine, task }) => {
    if (task?.type !== 'reboot' || task.pausesJobs !== true) return [];
    return pauseJobsForReboot(model, machine).copies.map(({ unit }) => copyKey(unit, machine));
  });
}
