import { Argument } from 'commander';
import type { Command } from 'commander';
import type { CommandContext } from '@muster/cli-base/connection/context';

const shells = ['bash', 'zsh', 'fish'] as const;
type Shell = (typeof shells)[number];

export function defineCompletionVerb(verb: Command, context: CommandContext): void {
  verb
    .description('print a completion script for a shell')
    .addArgument(new Argument('<shell>', 'the shell').choices(shells))
    .action(async (shell: Shell) => {
      const { completionScripts } = await import('../completion/scripts.ts');
      context.terminal.print(completionScripts[shell]);
    });
}

/** The hidden verb that the completion scripts call. It needs all other verbs to be defined. */
export function defineHiddenCompleteVerb(verb: Command, context: CommandContext): void {
  verb
    .addArgument(new Argument('<shell>').choices(shells))
    .argument('[word...]')
    .action(async (shell: Shell, args: string[]) => {
      const { completeCommandLine } = await import('../completion/complete.ts');
      const lines = await completeCommandLine(verb.parent ?? verb, context, { shell, args });
      if (lines.length > 0) context.terminal.print(lines.join('\n'));
    });
}
