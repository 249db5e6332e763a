import { nullOnErrorCode } from '@muster/client';
import { projectNamePattern } from '@muster/core';
import type { RetryBody } from '@muster/protocol';
import { OperationError } from '../args/errors.ts';
import { throwUpgradeHint } from '../connection/api-errors.ts';
import type { Context } from '../connection/context.ts';
import { unitNameOf } from '../directory/file-names.ts';
import { machineLabeler } from '../output/machine-label.ts';
import { printData } from '../output/print-data.ts';
import type { OutputOptions } from '../output/print-data.ts';
import { openReporter, waitTimeoutMs } from '../progress/change-options.ts';
import type { WaitOptions } from '../progress/poll-operation.ts';
import { waitForUnits } from '../units/wait-for-units.ts';
import { followRollout } from './apply-project.ts';

export type RetryOptions = OutputOptions & WaitOptions;

/** Retries a failed change and waits for it. The name is tried as a project, then as a unit. */
export async function retryRollout(
  context: Context,
  target: string,
  options: RetryOptions,
): Promise<void> {
  const { terminal } = context;
  const client = context.connect();
  const mayBeProject = projectNamePattern.test(target);
  const unless = (asked: Promise<RetryBody>) =>
    asked.catch(nullOnErrorCode('not-found')).catch(throwUpgradeHint);
  const ofProject = mayBeProject ? await unless(client.retryProject(target)) : null;
  const name = ofProject === null ? unitNameOf(target) : target;
  const retry = ofProject ?? (await unless(client.retryUnit(name)));
  if (retry === null)
    throw new OperationError(
      `there is no ${mayBeProject ? `project ${target} and no ` : ''}unit ${name}`,
    );
  const { result, revision, number, units, runAgain } = retry;
  for (const job of runAgain) terminal.printError(`note: ${job} has Once=yes, and runs again.`);
  // Also wait if a retry is already running, so that repeating it does not succeed early.
  const isFollowed = options.block && (result === 'begun' || units.length > 0);
  if (options.output === 'text') {
    const what = number === undefined ? `The change of ${name}` : `Revision ${number} of ${name}`;
    const nothing = `There is nothing to retry: no change of ${name} has failed.`;
    terminal.print(result === 'begun' ? `${what} is tried again.` : nothing);
  } else if (!isFollowed) await printData(terminal, options.output, retry);
  if (!isFollowed) return;
  if (number === undefined) {
    const output = { client, terminal, reporter: await openReporter(context, options) };
    const wait = { units, afterRevision: revision, limitMs: waitTimeoutMs(options) };
    await waitForUnits(output, { ...wait, until: 'launched', rolling: true });
    return;
  }
  const machineOf = machineLabeler(await client.machines(), false);
  const following = { client, project: name, machineOf, request: {}, plan: { changes: [] } };
  await followRollout({ ...context, ...following, options }, { number, revision });
}
