import type { Command } from 'commander';
import { UsageError } from './errors.ts';
import { collectRepeatedOption } from './option-values.ts';

export interface TrialOptions {
  readonly trial?: true;
  readonly project?: readonly string[];
}

export function addTrialOptions(verb: Command): void {
  verb
    .option('--trial', 'test the restore in a separate cluster, which writes no backups')
    .option(
      '--project <name>',
      'with --trial: a project to start (repeatable)',
      collectRepeatedOption,
    );
}

/** Returns the projects of a trial, or null if the restore is a real one. */
export function trialProjects({ trial, project = [] }: TrialOptions): readonly string[] | null {
  if (trial) return project;
  if (project.length === 0) return null;
  throw new UsageError('--project needs --trial: a real restore brings back all projects');
}
