import { describeFsError } from '@muster/project-files/disk/file-problem';
import { Command, CommanderError } from 'commander';
import { ApiError } from '@muster/client/api-error';
import { BadEndpointError, UnreachableError } from '@muster/client/endpoint';
import { hideCredentials } from '@muster/core/text/hide-credentials';
import {
  exitStatus,
  ExitStatusError,
  InterruptedError,
  NothingToDoError,
  CommandFailedError,
  UsageError,
} from '@muster/cli-base/args/errors';
import { normalizeArguments } from '@muster/cli-base/args/normalize-arguments';
import { programNameOf } from '@muster/cli-base/args/program-name';
import type { ProgramName } from '@muster/cli-base/args/program-name';
import { createCommandContext } from '@muster/cli-base/connection/create-context';
import { openTerminal } from '@muster/cli-base/output/terminal';
import type { Terminal } from '@muster/cli-base/output/terminal';
import { defineProgram, wordAfterHelp } from './program.ts';

/** These verbs change nothing, and may print without end. */
const streamingVerbs = ['journal', 'events', 'top', 'list-units', 'fd-forward'];

async function main(): Promise<void> {
  const terminal = openTerminal(process.stdout, process.stderr, process.env);
  let verb = '';
  const program = new Command().hook('preSubcommand', (_, command) => void (verb = command.name()));
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    // The reader has exited, as in `musterctl … | head`. Other verbs finish their work silently.
    if (error.code === 'EPIPE' && streamingVerbs.includes(verb)) process.exit(exitStatus.ok);
    if (error.code === 'EPIPE') return;
    terminal.printError(`error: cannot write the output: ${describeFsError(error).text}`);
    process.exit(exitStatus.failed);
  });
  // If standard error is closed, messages are lost, but the exit status is still right.
  process.stderr.on('error', () => {});
  const programName = programNameOf(process.argv[1]);
  const environment = process.env;
  const context = createCommandContext(program, { terminal, environment, programName });
  try {
    await defineProgram(program, context, process.argv.slice(2));
    const topic = wordAfterHelp(program, process.argv.slice(2));
    if (topic !== null) {
      const { showManualFor } = await import('./help/help-request.ts');
      if (await showManualFor(program, context, topic)) return;
    }
    const words = normalizeArguments(program, process.argv.slice(2), programName);
    if (words.length === 0) program.outputHelp();
    else await program.parseAsync(words, { from: 'user' });
  } catch (error) {
    process.exitCode = reportError(error, terminal, programName);
  } finally {
    context.close();
  }
}

/** Prints an error. @returns the exit status for it */
function reportError(error: unknown, terminal: Terminal, programName: ProgramName): number {
  const prefix = programName === 'fleetctl' ? '' : 'error: ';
  const report = (line: string, status: number): number => {
    terminal.printError(hideCredentials(line));
    return status;
  };
  if (error instanceof CommanderError) {
    // commander has already printed the error. Status 0 means that help or the version was shown.
    return error.exitCode === 0 ? exitStatus.ok : exitStatus.usage;
  }
  if (error instanceof ExitStatusError) {
    return error.message === '' ? error.status : report(`${prefix}${error.message}`, error.status);
  }
  if (error instanceof NothingToDoError) return report(error.message, exitStatus.ok);
  if (error instanceof InterruptedError) return report(error.message, exitStatus.interrupted);
  if (error instanceof UsageError || error instanceof BadEndpointError) {
    return report(`error: ${error.message}`, exitStatus.usage);
  }
  if (error instanceof UnreachableError || (error instanceof ApiError && error.status === 503)) {
    // fleetctl itself uses only 0 to 2. Higher numbers are exit statuses of systemctl.
    const status = programName === 'fleetctl' ? exitStatus.failed : exitStatus.unreachable;
    return report(`${prefix}${error.message}`, status);
  }
  if (error instanceof ApiError && error.code === 'no-such-path') {
    const advice = 'the musterd that answers here is too old for this: upgrade it first';
    return report(`${prefix}${advice}`, exitStatus.failed);
  }
  if (error instanceof CommandFailedError || error instanceof ApiError) {
    return report(`${prefix}${error.message}`, exitStatus.failed);
  }
  // This is a bug in the program, so the stack trace is printed.
  const details = error instanceof Error ? error.stack : undefined;
  return report(`${prefix}unexpected ${details ?? String(error)}`, exitStatus.failed);
}

void main();
