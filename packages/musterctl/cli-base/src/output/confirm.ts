import { createInterface } from 'node:readline';
import { Option } from 'commander';
import { CommandFailedError, UsageError } from '../args/errors.ts';
import type { Terminal } from './terminal.ts';

export interface ConfirmOptions {
  readonly yes?: boolean;
}

export function yesOption(): Option {
  return new Option('-y, --yes', 'do not ask for confirmation');
}

/**
 * Asks the user to confirm something, unless --yes was given.
 * @throws {UsageError} if there is no terminal @throws {CommandFailedError} if the answer is no
 */
export async function confirm(
  { canPrompt }: Pick<Terminal, 'canPrompt'>,
  { yes = false }: ConfirmOptions,
  question: string,
): Promise<void> {
  if (yes) return;
  if (!canPrompt) throw new UsageError('there is no terminal to ask on: say --yes if you mean it');
  if (!(await askYesOrNo(question))) throw new CommandFailedError('nothing was changed');
}

/** The caller checks that there is a terminal. */
export async function askYesOrNo(question: string): Promise<boolean> {
  const answer = await ask(`${question} [y/N] `);
  return /^y(?:es)?$/i.test(answer.trim());
}

/** Returns the index of the chosen line, or -1. The caller checks that there is a terminal. */
export async function askForChoice(heading: string, choices: readonly string[]): Promise<number> {
  const lines = choices.map((choice, index) => `  ${index + 1}  ${choice}\n`);
  process.stderr.write(`${heading}\n${lines.join('')}`);
  const answer = (await ask(`Which one? [1-${choices.length}] `)).trim();
  return choices.findIndex((_, index) => String(index + 1) === answer);
}

/** Resolves with '' if the input ends, for example with Ctrl-D. */
function ask(question: string): Promise<string> {
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  return new Promise((resolve) => {
    lines.once('close', () => resolve(''));
    lines.question(question, (answer) => {
      resolve(answer);
      lines.close();
    });
  });
}
