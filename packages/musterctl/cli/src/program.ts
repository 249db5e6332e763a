import { Command, Option } from 'commander';
import { verbSynonyms } from '@muster/cli-base/args/habits';
import { parseProjectName, parseSeconds } from '@muster/cli-base/args/option-values';
import { versionLine } from '@muster/cli-base/args/program-name';
import { unknownVerbError } from '@muster/cli-base/args/unknown-verb';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { defaultEndpoints } from '@muster/cli-base/connection/endpoint-option';
import { addSshOptions } from '@muster/cli-base/connection/ssh-arguments';
import { resolveDottedNames } from './units/dotted-names.ts';
import { verbs } from './verbs.ts';

/**
 * Defines the whole command line. Parse errors are thrown, they do not end the process.
 * @param argv - the command line, if known. If it names a verb, only that verb is loaded.
 */
export async function defineProgram(
  program: Command,
  context: CommandContext,
  argv: readonly string[] = [],
): Promise<Command> {
  const { programName } = context;
  program
    .name(programName)
    .usage('[options] VERB …')
    .description('Runs systemd units on a cluster of machines.')
    .version(versionLine(programName), '-v, --version', 'print the version of this program')
    .helpOption('-h, --help', 'show help')
    .helpCommand('help [command]', 'show the help of a command')
    .exitOverride()
    .configureOutput({ outputError: (text, write) => write(withoutValues(text)) })
    .showSuggestionAfterError()
    .addOption(
      new Option(
        '--endpoint <url>',
        `unix:/path, http://host:port or https://host:port (default: ${defaultEndpoints[programName]})`,
      ).env('MUSTER_ENDPOINT'),
    )
    .option('--cluster <name>', 'a cluster that you are logged in to, or the directory of a login')
    .option('--as-deployer <project>', 'use only the rights of its deployers', parseProjectName)
    .option('--timeout <time>', 'give up after this time, such as 30s or 5m', parseSeconds)
    .addOption(new Option('--ca-file <file>', 'CA certificate (PEM)').env('MUSTER_CA_FILE'))
    .addOption(new Option('--cert-file <file>', 'your certificate (PEM)').env('MUSTER_CERT_FILE'))
    .addOption(new Option('--key-file <file>', 'your private key (PEM)').env('MUSTER_KEY_FILE'))
    .option('--debug', 'print each request on standard error');
  addSshOptions(program);
  program.on('command:*', ([word = '']: string[]) => {
    throw unknownVerbError(program, word);
  });
  const only = namedVerb(program, argv);
  for (const [verb, load] of Object.entries(verbs)) {
    if (only !== null && verb !== only) continue;
    (await load())(program.command(verb, { hidden: verb.startsWith('_') }), context);
  }
  const helpVerb = addHelpVerb(program);
  program.hook('preAction', (_, verb) => {
    // Copy the global --timeout into the options of verbs that wait, see `WaitOptions`.
    const waits = verb.getOptionValue('block') !== undefined;
    if (waits) verb.setOptionValue('timeout', program.getOptionValue('timeout'));
    return resolveDottedNames(context, verb);
  });
  // Load the help texts only if they may be shown, as for a verb with a missing subcommand.
  const hasVerbs = program.commands.some(({ commands }) => commands.length > 0);
  if (only === null || hasVerbs || argv.some((word) => /^(?:-\w*h|--h)/.test(word))) {
    const { addHelp, addProgramHelp, otherVerbsHeading } = await import('./help/help.ts');
    helpVerb.helpGroup(otherVerbsHeading);
    addHelp(program, programName);
    addProgramHelp(program, programName, argv.includes('--all') || argv.includes('-a'));
  }
  if (programName === 'fleetctl') {
    const fleetctl = await import('./help/fleetctl-options.ts');
    fleetctl.addFleetctlOptions(program);
    fleetctl.allowEmptyUnitArguments(program);
    fleetctl.readFleetctlEnvironment(program, context);
  }
  return program;
}

/** Call it after adding the verbs. They would inherit this command, but cannot show the manual. */
function addHelpVerb(program: Command): Command {
  const helpVerb = new Command('help')
    .argument('[topic]')
    .description('show the help of a verb, a page of the manual or a unit option');
  program.addHelpCommand(helpVerb);
  return helpVerb;
}

/** Returns the verb if it is written in full, and only global options stand before it. */
function namedVerb(program: Command, argv: readonly string[]): string | null {
  const [typed = ''] = afterGlobalOptions(program, argv);
  const word = verbSynonyms.get(typed)?.[0] ?? typed;
  return Object.hasOwn(verbs, word) && !word.startsWith('_') ? word : null;
}

/** Returns the word after `help`, or null if the command line is something else. */
export function wordAfterHelp(program: Command, argv: readonly string[]): string | null {
  const [verb, word = '-'] = afterGlobalOptions(program, argv);
  return verb === 'help' && !word.startsWith('-') ? word : null;
}

function afterGlobalOptions({ options }: Command, argv: readonly string[]): readonly string[] {
  let at = 0;
  while (at < argv.length) {
    const word = argv[at] ?? '';
    const option = options.find(({ long }) => long === word.split('=')[0]);
    if (option === undefined) break;
    at += option.required && !word.includes('=') ? 2 : 1;
  }
  return argv.slice(at);
}

/** commander repeats surplus arguments and the values of options, which can be secrets. */
function withoutValues(message: string): string {
  return message
    .replace(/^(error: too many arguments.*? but got \d+): [^]*/, '$1.\n')
    .replace(/^(error: unknown option '(?:--[\w-]*|-.))[^]*'/, "$1'")
    .replace(
      /^(error: (?:option '.*?' )?(?:argument|value|command-argument value)) '[^]*'(?= (?:from env '\w+' )?is invalid)/,
      '$1',
    );
}
