import { restorePriceText, wayBackLine } from '@muster/core/data/way-back';
import { escapeControls } from '@muster/core/text/printable';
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

/** A machine that is only cut off from the cluster may still run the unit, and accept writes. */
export async function warnOfLostMachine(context: CommandContext, unit: string): Promise<void> {
  const client = context.connect();
  const pin = (await client.pins()).find((each) => each.unit === unit);
  if (pin === undefined || (await client.machines()).some(({ id }) => id === pin.machine)) return;
  context.terminal.printError(
    escapeControls(
      `Make sure that ${pin.hostname ?? pin.machine} is off. If it is only cut off, it may still run ${unit}.`,
    ),
  );
}
