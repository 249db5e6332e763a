import { escapeControls } from '@muster/core/text/printable';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import type { DataBackup } from '@muster/cli-base/output/backup-lines';
import { confirm } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import { ageText } from '@muster/cli-base/output/time-text';
import { clientSteps } from './client-cluster.ts';
import { listSnapshots } from './list-snapshots.ts';

/**
 * Ends the suspicion of an empty start, so that the unit's next snapshot is the default of a
 * restore again. It changes neither the data nor a snapshot, and can be repeated.
 */
export async function acceptData(
  context: CommandContext,
  backup: DataBackup,
  options: ConfirmOptions & { readonly timeout?: number },
): Promise<void> {
  const client = context.connect();
  const { unit } = backup;
  const say = (line: string): void => context.terminal.printError(escapeControls(line));
  const { from } = await client.dataRestorePlan(unit, undefined);
  if (from === null)
    throw new CommandFailedError(`${unit} is on no reachable machine: see musterctl status`);

  const access = { backup, machine: from.id, timeout: options.timeout };
  await listSnapshots(context, access, async (place, snapshots) => {
    const steps = clientSteps(client, place, 'restore', '');
    const marker = (await steps.run('list-markers', [unit])).trim();
    if (marker === '')
      throw new CommandFailedError(
        `${unit} has not started on ${escapeControls(from.hostname)}: see musterctl status`,
      );
    if (marker === unit) return say(`The data of ${unit} need no acceptance.`);

    const older = snapshots.findLast(({ isUnchecked, isPartial }) => !isUnchecked && !isPartial);
    if (older !== undefined) {
      const age = ageText(older.at, Date.now());
      say(
        `The data from before stay available with --snapshot ${older.id.slice(0, 8)}, from ${age} ago.`,
      );
    }
    if (snapshots.at(-1)?.isUnchecked)
      say('The snapshots since then also need --snapshot, and expire as usual.');
    const question = `Back up the present data of ${unit}, and make them the default of a restore?`;
    await confirm(context.terminal, options, question);
    await steps.run('mark-started', [unit]);
  });
}
