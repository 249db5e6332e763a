import type { Command } from 'commander';
import { closestWordWithin } from '@muster/core/text/suggestions';
import { UsageError } from './errors.ts';

/** These verbs change nothing, so it does no harm to suggest one that the user did not mean. */
const readingVerbs: ReadonlySet<string> = new Set(
  (
    'plan cat status explain journal logs events top web files names routes verify completion ' +
    'version help list list-units list-unit-files list-timers list-machines show history checklist'
  ).split(' '),
);

const resetFailedHint =
  '"musterctl stop UNIT" clears a failure, and "start" tries again. A job with Once=yes needs "restart".';

/**
 * Returns the error for a word that is no verb of the command. A verb that changes something is
 * suggested only for an evident typo, because `upload` is as close to `unload` as `unlod` is.
 */
export function unknownVerbError(command: Command, word: string): UsageError {
  if (word === 'reset-failed' && command.parent === null)
    return new UsageError(`unknown command '${word}'\n(${resetFailedHint})`);
  // A word such as PASSWORD=x is no mistyped verb, and may be a secret.
  if (!/^[a-z-]{0,24}$/i.test(word))
    return new UsageError(`unknown command: "${command.name()} --help" lists the commands`);
  const verbs = command.commands.filter((verb) => !verb.name().startsWith('_'));
  const names = verbs.map((verb) => verb.name());
  const harmless = verbs.filter(isHarmless).map((verb) => verb.name());
  if (command.parent === null) harmless.push('logs', 'help');
  const near =
    names.find((name) => typosOf(name).includes(word.toLowerCase())) ??
    closestWordWithin(word, harmless, Math.min(3, Math.floor(word.length / 2)));
  const hint = near === null ? '' : `\n(Did you mean ${near}?)`;
  return new UsageError(`unknown command '${word}'${hint}`);
}

/** A verb with subcommands shows something if none is given. Only `rebalance` acts. */
function isHarmless(verb: Command): boolean {
  return readingVerbs.has(verb.name()) || (verb.commands.length > 0 && verb.name() !== 'rebalance');
}

/** Returns the word with one letter left out, doubled, or swapped with the next. */
function typosOf(word: string): string[] {
  return Array.from(word).flatMap((letter, at) => {
    const [before, after] = [word.slice(0, at), word.slice(at + 1)];
    const swapped = after.slice(0, 1) + letter + after.slice(1);
    return [before + after, before + letter + letter + after, before + swapped];
  });
}
