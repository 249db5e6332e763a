import { readFileSync } from 'node:fs';
import { untilText } from '@muster/lab/lab';
import { repository } from '@muster/lab/packages';
import { patternOf } from './page-commands.ts';
import { readRecordings } from '../manual/cli-page.ts';

/** These commands only read, so they are repeated until the cluster shows what the page does. */
const reading = /^musterctl (status|servers)\b/;

/** Ages, sizes, ids and the names of machines differ in each run. Plain numbers do not. */
const varying = /node-\d|\b[\da-f]{8,}\b|\b\d[\d.]*[a-zA-Z]\b/g;

/**
 * Runs the commands in the `console` blocks of a runbook, and looks for the output that they show.
 * @param words - texts of the page, and what the lab has in their place
 * @returns all output
 */
export async function followRunbook(
  name: string,
  run: (command: string) => Promise<string>,
  words: Readonly<Record<string, string>>,
): Promise<string> {
  let page = readFileSync(`${repository}/docs/runbooks/${name}`, 'utf8');
  for (const [word, inLab] of Object.entries(words)) page = page.replaceAll(word, inLab);
  const outputs: string[] = [];
  for (const { command, output: shown } of readRecordings(page)) {
    const wanted = patternOf(
      shown
        .replace(varying, '…')
        .split('\n')
        .filter((line) => line !== '…'),
    );
    const output = await (reading.test(command)
      ? untilText(() => run(command), wanted, 300_000)
      : run(command));
    if (!wanted.test(output)) throw new Error(`${command} lacks ${wanted}:\n${output}`);
    outputs.push(output);
  }
  return outputs.join('\n');
}
