import type { Clock } from '@muster/core/runtime/clock';
import type { Log } from '@muster/core/runtime/log';
import type { MachineSelfReport } from '@muster/registry/presence/presence-record';
import type { Config } from './config-model.ts';
import type { Environment } from './config-sources.ts';

/** The current configuration and this machine's current record. A reload replaces both. */
export interface LiveConfigAndMachine {
  config: Config;
  machine: MachineSelfReport;
}

/** What musterd passes to each of its components. */
export interface ComponentContext {
  /** The configuration at start-up. Read keys that a reload can change from `running` instead. */
  readonly config: Config;
  readonly running: LiveConfigAndMachine;
  readonly env: Environment;
  readonly clock: Clock;
  readonly log: Log & { child(fields: { component: string }): Log };
}

/** Changes fields of this machine's record, and publishes the record in the background. */
export type MachineRecordUpdater = (changes: Partial<MachineSelfReport>) => void;
