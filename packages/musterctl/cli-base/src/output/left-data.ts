import { firstFewSentences, shortList } from '@muster/core/text/first-few';
import { escapeControls } from '@muster/core/text/printable';
import type { DrainProgressBody, LeftDataBody } from '@muster/protocol/bodies';
import { confirm } from './confirm.ts';
import type { ConfirmOptions } from './confirm.ts';
import { machineLabel } from './machine-label.ts';
import type { Terminal } from './terminal.ts';
import { ageText } from './time-text.ts';

/**
 * Prints warnings about data, and asks whether to go on. Scripts are not asked.
 * @throws {CommandFailedError} if the answer is no
 */
export async function confirmDataWarnings(
  terminal: Terminal,
  options: ConfirmOptions,
  warnings: readonly string[],
): Promise<void> {
  for (const warning of warnings) terminal.printError(escapeControls(`warning: ${warning}`));
  if (warnings.length > 0 && terminal.canPrompt) await confirm(terminal, options, 'Go on?');
}

/** Names the units that a drain parts from their data. */
export function drainDataWarnings({ units }: DrainProgressBody, hostname: string): string[] {
  return units.flatMap(({ unit, leavesData }) =>
    leavesData === undefined
      ? []
      : `${unit}: it starts elsewhere without its data, which stay on ${hostname} in ${shortList(leavesData)}; Sticky=yes would keep it there`,
  );
}

/** Returns the lines of `status PROJECT` about data that units have left on other machines. */
export function leftDataLines(entries: LeftDataBody['entries'], now: number): string[] {
  const sentences = firstFewSentences(entries, ({ unit, machine, hostname, at, paths }) => {
    const place = `${hostname ?? machineLabel(machine)} in ${shortList(paths)}`;
    return `${unit} started without the data that it left on ${place}, ${ageText(at, now)} ago`;
  });
  return sentences.map((sentence) => `  ${escapeControls(sentence)}`);
}
