import type { Command } from 'commander';
import type { TrialRequest } from '@muster/core/interfaces/setup';
import { isIpNetwork } from '@muster/core/options/networks';
import { UsageError } from './errors.ts';
import { collectRepeatedOption } from './option-values.ts';

export interface TrialOptions {
  readonly trial?: true;
  readonly project?: readonly string[];
  readonly allowOutgoing?: readonly string[];
}

export function addTrialOptions(verb: Command): void {
  verb
    .option('--trial', 'test the restore in a separate cluster, which writes no backups')
    .option(
      '--project <name>',
      'with --trial: a project to start (repeatable)',
      collectRepeatedOption,
    )
    .option(
      '--allow-outgoing <network>',
      'with --trial: an address or network that units may reach, or any (repeatable)',
      collectRepeatedOption,
    );
}

/** Returns null if the restore is a real one. */
export function trialRequestOf(options: TrialOptions): TrialRequest | null {
  const { trial, project = [], allowOutgoing: allow } = options;
  if (allow?.some((word) => word !== 'any' && !isIpNetwork(word)))
    throw new UsageError('--allow-outgoing takes one address, a network like 192.0.2.0/24, or any');
  if (trial) return { projects: project, allow };
  if (allow !== undefined) throw new UsageError('--allow-outgoing needs --trial');
  if (project.length === 0) return null;
  throw new UsageError('--project needs --trial: a real restore brings back all projects');
}
