import { escapeControls, wayBackLine } from '@muster/core';
import type { WayBackStep } from '@muster/core';
import type { CommandContext } from '@muster/cli-base/connection/context';

/**
 * Prints what a return to other data costs, in the words of `status`, and a way that loses less.
 * @param isChosen - recognizes the user's choice among the ways back that the cluster knows
 * @param otherwise - the price of a choice that is not among them
 */
export async function sayPrice(
  context: CommandContext,
  unit: string,
  isChosen: (step: WayBackStep) => boolean,
  otherwise: Pick<WayBackStep, 'text' | 'price'>,
): Promise<void> {
  const say = (line: string): void => context.terminal.printError(escapeControls(line));
  const steps: readonly WayBackStep[] = await context.connect().dataWayBack(unit);
  const chosen = steps.find(isChosen) ?? otherwise;
  say(`${chosen.text}.`);

  const best = steps.find(({ code }) => ['undo', 'use-copy', 'keep-data'].includes(code));
  if (best === undefined || best === chosen || chosen.price.loses === 'nothing') return;
  const isNewer = (best.price.since ?? 0) > (chosen.price.since ?? Infinity);
  if (best.price.loses === 'nothing' || (best.price.loses === 'newer-writes' && isNewer))
    say(`warning: there are newer data. ${wayBackLine(best)}`);
}
