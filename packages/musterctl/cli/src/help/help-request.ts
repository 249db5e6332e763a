import type { Command } from 'commander';
import { UsageError } from '@muster/cli-base/args/errors';
import { normalizeArguments } from '@muster/cli-base/args/normalize-arguments';
import type { CommandContext } from '@muster/cli-base/connection/context';

/**
 * Answers `help WORD` from the manual, unless the word is a verb, or its synonym or abbreviation.
 * @returns false if the word stands for a verb, and nothing was printed
 */
export async function showManualFor(
  program: Command,
  context: CommandContext,
  word: string,
): Promise<boolean> {
  let verbError: UsageError | undefined;
  try {
    const words = normalizeArguments(program, ['help', word], context.programName);
    if (words[0] === 'help' || words.includes('--help')) return false;
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    verbError = error;
  }
  const { showTopic } = await import('./show-topic.ts');
  showTopic(program, context, word, verbError);
  return true;
}
