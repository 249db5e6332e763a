import bash from './bash-completion.sh' with { type: 'text' };
import fish from './fish-completion.sh' with { type: 'text' };
import zsh from './zsh-completion.sh' with { type: 'text' };

/**
 * The scripts that `completion SHELL` prints. They call `PROGRAM __complete`, so they work with
 * every version of the program.
 */
export const completionScripts = { bash: bash.trimEnd(), zsh: zsh.trimEnd(), fish: fish.trimEnd() };
