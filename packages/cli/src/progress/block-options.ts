import type { Command } from 'commander';
import { withReportOption } from './report-option.ts';
import type { ReportOptions } from './report-option.ts';
import { parseCount } from '../args/number-values.ts';
import type { WaitOptions } from './follow.ts';

export interface BlockOptions extends ReportOptions, WaitOptions {
  /** The time limit for waiting, in units of 2 seconds. 0 means no limit. */
  readonly blockAttempts: number;
}

/** The length of one attempt of fleetctl's --block-attempts. */
const attemptMs = 2000;

/** Adds the options of all commands that wait. */
export function withBlockOptions(command: Command): Command {
  return withReportOption(command)
    .option('--no-block', 'do not wait for the result')
    .option(
      '--block-attempts <n>',
      'wait at most n times 2 seconds; 0 means no limit',
      parseCount,
      0,
    );
}

/** Returns how long to wait in total; null means without limit. */
export function waitLimitMs({
  blockAttempts = 0,
  timeout,
}: WaitOptions & { readonly blockAttempts?: number }): number | null {
  const limits = [
    ...(blockAttempts > 0 ? [blockAttempts * attemptMs] : []),
    ...(timeout === undefined ? [] : [timeout * 1000]),
  ];
  return limits.length === 0 ? null : Math.min(...limits);
}
