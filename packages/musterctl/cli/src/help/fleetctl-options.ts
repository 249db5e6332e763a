import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { NothingToDoError, UsageError } from '@muster/cli-base/args/errors';
import { parseBooleanOption } from '@muster/cli-base/args/normalize-arguments';
import type { CommandContext } from '@muster/cli-base/connection/context';

/**
 * The source that commander records for values of FLEETCTL_… variables. They override MUSTER_…
 * variables, but not the command line.
 */
const source = 'fleetctl';

/**
 * Adds the options that only fleetctl has. Only --driver and the names of certificate files have an
 * effect. The others are accepted so that old scripts still work.
 */
export function addFleetctlOptions(program: Command): void {
  const group = 'Options of fleetctl:';
  const add = (command: Command, flags: string, description: string): void => {
    command.addOption(new Option(flags, description).helpGroup(group));
  };
  add(program, '--driver <name>', 'only API is supported');
  add(program, '--etcd-keyfile <file>', 'the same as --key-file');
  add(program, '--etcd-certfile <file>', 'the same as --cert-file');
  add(program, '--etcd-cafile <file>', 'the same as --ca-file');
  add(program, '--etcd-key-prefix <prefix>', 'no effect');
  add(program, '--request-timeout <seconds>', 'no effect: use --timeout');
  add(program, '--experimental-api', 'no effect: the API is always used');
  for (const verb of program.commands) {
    const name = verb.name();
    if (['submit', 'load', 'start'].includes(name))
      add(verb, '--sign', 'no effect: units are not signed');
    if (['status', 'journal'].includes(name))
      add(verb, '--ssh-port <port>', 'no effect: ssh is not used');
    if (name === 'journal') add(verb, '--sudo', 'no effect: musterd reads the journal');
  }
}

/** The verbs that fleetctl allows without units, as scripts may pass them an empty list. */
const fleetVerbs = ['submit', 'load', 'start', 'stop', 'unload', 'restart', 'destroy'];

/** Makes the verbs that change units succeed with a message if they get no arguments. */
export function allowEmptyUnitArguments(program: Command): void {
  for (const verb of program.commands.filter((each) => fleetVerbs.includes(each.name()))) {
    for (const argument of verb.registeredArguments) argument.required = false;
    verb.hook('preAction', (_, { args }) => {
      if (verb.getOptionValue('project') !== undefined) return;
      if (args.length === 0) throw new NothingToDoError('No units given');
    });
  }
}

/**
 * Reads options from variables such as `FLEETCTL_ENDPOINT`. The command line has precedence. An
 * invalid value causes a warning and is ignored.
 */
export function readFleetctlEnvironment(
  program: Command,
  { environment, terminal }: Pick<CommandContext, 'environment' | 'terminal'>,
): void {
  for (const option of program.options) {
    const name = option.long?.slice(2) ?? '';
    if (name === '' || name === 'version' || option.negate) continue;
    const variable = `FLEETCTL_${name.toUpperCase().replaceAll('-', '_')}`;
    const text = environment[variable];
    if (text === undefined || text === '') continue;
    try {
      program.setOptionValueWithSource(option.attributeName(), readValue(option, text), source);
    } catch (error) {
      if (!(error instanceof UsageError || error instanceof InvalidArgumentError)) throw error;
      terminal.printError(`warning: ${variable} is left alone: ${error.message}`);
    }
  }
}

function readValue(option: Option, text: string): unknown {
  if (option.isBoolean()) return parseBooleanOption(option.long ?? option.flags, text);
  return option.parseArg === undefined ? text : option.parseArg<unknown>(text, undefined);
}
