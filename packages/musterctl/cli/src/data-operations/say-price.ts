import { escapeControls, restorePriceText, wayBackLine } from '@muster/core';
import type { CommandContext } from '@muster/cli-base/connection/context';

/**
 * Prints what the restore of a snapshot costs, in the words of `status`, and a way that loses less.
 * @param at - the time of the snapshot, in ms since the epoch
 */
export async function sayRestorePrice(
  context: CommandContext,
  unit: string,
  at: number,
): Promise<void> {
  const say = (line: string): void => context.terminal.printError(escapeControls(line));
  say(`${restorePriceText(at)}.`);

  const better = (await context.connect().dataWayBack(unit)).find(
    ({ code, price }) =>
      ['undo', 'use-copy', 'keep-data'].includes(code) &&
      (price.loses === 'nothing' || (price.loses === 'newer-writes' && (price.since ?? 0) > at)),
  );
  if (better !== undefined) say(`warning: there are newer data. ${wayBackLine(better)}`);
}
