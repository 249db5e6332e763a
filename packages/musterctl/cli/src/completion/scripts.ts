import bash from './bash-completion.sh';
import fish from './fish-completion.sh';
import zsh from './zsh-completion.sh';

/**
 * The scripts that `completion SHELL` prints. They call `PROGRAM __complete`, so they work with
 * every version of the program.
 */
export const completionScripts = { bash: bash.trimEnd(), zsh: zsh.trimEnd(), fish: fish.trimEnd() };
