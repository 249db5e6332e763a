import { firstFewSentences, shortList } from '@muster/core/text/first-few';
import { escapeControls } from '@muster/core/text/printable';
import type { LeftDataBody } from '@muster/protocol/bodies';
import { machineLabel } from './machine-label.ts';
import { ageText } from './time-text.ts';

/** Returns the lines of `status PROJECT` about data that units have left on other machines. */
export function leftDataLines(entries: LeftDataBody['entries'], now: number): string[] {
  const sentences = firstFewSentences(entries, ({ unit, machine, hostname, at, paths }) => {
    const place = `${hostname ?? machineLabel(machine)} in ${shortList(paths)}`;
    return `${unit} started without the data that it left on ${place}, ${ageText(at, now)} ago`;
  });
  return sentences.map((sentence) => `  ${escapeControls(sentence)}`);
}
