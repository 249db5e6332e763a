import type { ChildProcess, SpawnOptions } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Command } from 'commander';
import type { SetupMessage, SetupRequest } from '@muster/core/interfaces/setup';
import { exitStatus, ExitStatusError, CommandFailedError, UsageError } from '../args/errors.ts';
import { confirm } from '../output/confirm.ts';
import type { CommandContext } from './context.ts';

/**
 * Runs a setup command such as `init` in a `musterd setup` child, and relays its messages. With
 * -o json or yaml they go to standard error, and a success ends with one object.
 */
export async function spawnMusterdSetup(
  { terminal, printMessage, printResult }: CommandContext,
  command: Command,
  request: SetupRequest,
): Promise<void> {
  assertLocal(command);
  const options = command.optsWithGlobals<{ debug?: boolean; yes?: boolean }>();
  const result = { result: 'isDryRun' in request && request.isDryRun ? 'dry-run' : 'done' };
  const child = startMusterd();
  const show = async ({ type, text, fields }: SetupMessage): Promise<void> => {
    Object.assign(result, fields);
    if (type === 'step' && text === '') return;
    terminal.progress(null);
    if (type === 'say') printMessage(text);
    else if (type === 'note') terminal.printError(text);
    else if (type === 'step' && options.debug === true) terminal.printError(`DEBUG ${text}`);
    else if (type === 'step') terminal.progress(text);
    else if (type === 'ask') await confirm(terminal, options, text).then(() => child.send('yes'));
    else throw new ExitStatusError(exitStatus[type], text);
  };
  try {
    await new Promise<void>((resolve, reject) => {
      child.on('message', (message: SetupMessage) => void show(message).catch(reject));
      child.on('error', ({ message }) =>
        reject(new CommandFailedError(`cannot run musterd: ${message}`)),
      );
      child.once('close', (status, signal) => {
        if (status === 0) return resolve();
        const how = signal ?? `status ${status}`;
        reject(new CommandFailedError(`musterd has ended with ${how}; the same command continues`));
      });
      child.send(request);
    });
  } finally {
    terminal.progress(null);
    child.kill();
  }
  await printResult(result);
}

/** Requires root and no remote target: `--tunnel other leave` would remove the local machine. */
function assertLocal(command: Command): void {
  const verb = command.name();
  for (const option of ['endpoint', 'tunnel', 'cluster']) {
    if (command.getOptionValueSourceWithGlobals(option) !== 'cli') continue;
    throw new UsageError(`${verb} changes the machine that it runs on, so it takes no --${option}`);
  }
  if (process.getuid?.() !== 0)
    throw new CommandFailedError(`${verb} needs root: run it with sudo`);
}

function startMusterd(): ChildProcess {
  const { spawn } = process.getBuiltinModule('node:child_process');
  const options: SpawnOptions = { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] };
  if (process.getBuiltinModule('node:sea').isSea()) {
    return spawn(process.execPath, ['setup'], { ...options, argv0: 'musterd' });
  }
  const beside = join(dirname(realpathSync(process.argv[1] ?? '')), 'musterd.cjs');
  const script = [beside, '/usr/local/lib/muster/musterd.cjs'].find((path) => existsSync(path));
  if (script === undefined)
    throw new CommandFailedError(`musterd is not installed: there is no ${beside}`);
  return spawn(process.execPath, [script, 'setup'], options);
}
