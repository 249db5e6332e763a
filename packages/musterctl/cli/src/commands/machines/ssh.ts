import { constants } from 'node:os';
import { unitNameOf } from '@muster/project-files/directory/file-names';
import type { Command } from 'commander';
import { nullOnStatus } from '@muster/client/api-error';
import type { ApiClient } from '@muster/client/client';
import type { MachineBody, UnitBody } from '@muster/protocol/bodies';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import type { EndpointOptions } from '@muster/cli-base/connection/endpoint-option';
import {
  findMachine,
  machinesWithName,
  matchesMachine,
} from '@muster/cli-base/connection/find-machine';
import { chosenLogin } from '@muster/cli-base/connection/logins';
import { parsePort, sshCommandArguments } from '@muster/cli-base/connection/ssh-arguments';
import type { SshOptions } from '@muster/cli-base/connection/ssh-arguments';
import { savedSshDestination } from '@muster/cli-base/connection/ssh-destinations';
import { shortId } from '@muster/cli-base/output/machine-label';

interface Options {
  readonly machine?: string;
  readonly unit?: string;
  readonly forwardAgent?: boolean;
  readonly tty?: boolean;
  readonly sshPort?: number;
}

export function defineSshVerb(verb: Command, context: CommandContext): void {
  verb
    .description('log in to a machine, or to the one that has a unit, with ssh(1)')
    .argument('[target]', 'a machine (the beginning of its id, host name, address) or a unit')
    .argument('[command...]', 'the command to run there; with --machine or --unit, omit the target')
    .option('--machine <machine>', 'this machine')
    .option('--unit <unit>', 'the machine that has this unit')
    .option('-A, --forward-agent', 'forward the authentication agent')
    .option('-t, --tty', 'give the command a terminal, for programs that ask questions')
    .option('--ssh-port <port>', 'port of sshd on the machine', parsePort)
    .action(async (target: string | undefined, words: string[], options: Options) => {
      const { sshTarget, remote } = readWords(target, words, options);
      const client = context.connect();
      const machine = await findTarget(client, sshTarget);
      context.close();
      const { forwardAgent = false, tty = false, sshPort } = options;
      const flags = [...(forwardAgent ? ['-A'] : []), ...(tty ? ['-t'] : [])];
      const globals = verb.optsWithGlobals<SshOptions & EndpointOptions>();
      const address = addressOf(machine);
      const login = chosenLogin(globals, context.environment);
      const saved = login && savedSshDestination(login.directory, { id: machine.id, address });
      const { host, user, port } = saved ?? { host: address, user: null, port: null };
      // ssh refuses a command if the user's configuration has one for that host.
      if (saved !== null && remote.length > 0) flags.push('-o', 'RemoteCommand=none');
      const args = sshCommandArguments(
        { ...(user !== null && { sshUsername: user }), ...globals },
        { host, port: sshPort ?? port, flags, command: remote },
      );
      process.exitCode = await runSsh(args);
    });
}

/** Separates the target from the remote command. @throws {UsageError} */
function readWords(
  target: string | undefined,
  words: readonly string[],
  { machine, unit }: Options,
): { sshTarget: SshTarget; remote: string[] } {
  if (machine !== undefined && unit !== undefined) {
    throw new UsageError('--machine and --unit exclude each other');
  }
  const all = [...(target === undefined ? [] : [target]), ...words];
  if (machine !== undefined) return { sshTarget: { text: machine, as: 'machine' }, remote: all };
  if (unit !== undefined) return { sshTarget: { text: unit, as: 'unit' }, remote: all };
  if (target === undefined) throw new UsageError('name a machine or a unit to log in to');
  return { sshTarget: { text: target, as: 'either' }, remote: [...words] };
}

async function findTarget(client: ApiClient, sshTarget: SshTarget): Promise<MachineBody> {
  const { text, as } = sshTarget;
  // Status 400 means that the text is not a valid unit name.
  const [machines, unit] = await Promise.all([
    client.machines(),
    as === 'machine' ? null : client.unit(unitNameOf(text)).catch(nullOnStatus(400)),
  ]);
  if (as === 'unit' || unit !== null || machines.some((each) => matchesMachine(each, text))) {
    return chooseSshMachine(sshTarget, machines, unit);
  }
  const named = await machinesWithName(client, text);
  if (named.length === 0) return chooseSshMachine(sshTarget, machines, null);
  const id = await findMachine(client, text);
  const machine = machines.find((each) => each.id === id);
  if (machine !== undefined) return machine;
  throw new CommandFailedError(
    `machine ${id} is down, so muster has no address of it; use ssh itself`,
  );
}

function addressOf({ id, address, hostname }: MachineBody): string {
  if (address !== null) return address;
  throw new CommandFailedError(
    `machine ${shortId(id)} (${hostname}) says no address of its own; machine.address in its configuration sets one`,
  );
}

/** The ssh target from the command line. With `either`, the text may name a machine or a unit. */
interface SshTarget {
  readonly text: string;
  readonly as: 'machine' | 'unit' | 'either';
}

/**
 * Returns the machine to log in to.
 * @param unit - the unit with the name of the target; null if there is none, or `as` is `machine`
 * @throws {CommandFailedError} if no machine or more than one matches
 */
function chooseSshMachine(
  { text, as }: SshTarget,
  machines: readonly MachineBody[],
  unit: UnitBody | null,
): MachineBody {
  const found = as === 'unit' ? [] : machines.filter((machine) => matchesMachine(machine, text));
  if (found.length > 0 && unit !== null) {
    throw new CommandFailedError(
      `"${text}" is machine ${found.map(describeMachine).join(', ')} and unit ${unit.name}: choose with --machine or --unit`,
    );
  }
  if (unit !== null) return machineOfUnit(unit, machines);
  const [machine, ...others] = found;
  if (machine === undefined) throw new CommandFailedError(`no ${nouns[as]} is "${text}"`);
  if (others.length === 0) return machine;
  throw new CommandFailedError(
    `several machines are "${text}": ${found.map(describeMachine).join(', ')}`,
  );
}

const nouns = { machine: 'machine', unit: 'unit', either: 'machine and no unit' };

function machineOfUnit(unit: UnitBody, machines: readonly MachineBody[]): MachineBody {
  const { name, isGlobal } = unit;
  const ids = unit.machines.filter(({ role }) => role === 'holder').map(({ machine }) => machine);
  if (ids.length === 0) throw new CommandFailedError(`unit ${name} is not on any machine`);
  const holders = ids.map((id) => machines.find((machine) => machine.id === id));
  if (ids.length > 1) {
    const list = holders.map((holder, i) => (holder ? describeMachine(holder) : ids[i])).join(', ');
    const kind = isGlobal ? 'global and ' : '';
    throw new CommandFailedError(
      `unit ${name} is ${kind}on ${ids.length} machines: ${list}; choose one with --machine`,
    );
  }
  if (holders[0] !== undefined) return holders[0];
  throw new CommandFailedError(
    `the machine of ${name} is down; see what is safe to do: musterctl status`,
  );
}

function describeMachine({ id, address, hostname }: MachineBody): string {
  return `${shortId(id)}${address === null ? '' : `/${address}`} (${hostname})`;
}

const terminalSignals = ['SIGINT', 'SIGQUIT'] as const;
const forwardedSignals = ['SIGTERM', 'SIGHUP'] as const;

/**
 * Runs ssh on the standard streams of this program.
 * @returns the exit status of the remote command, 255 if ssh itself failed, or 128 and the number
 *   of the signal that ended ssh
 * @throws {CommandFailedError} if ssh cannot be started
 */
function runSsh(args: readonly string[]): Promise<number> {
  // node:child_process is loaded on demand, because few commands need it.
  const { spawn } = process.getBuiltinModule('node:child_process');
  const child = spawn('ssh', args, { stdio: 'inherit' });
  // The terminal sends these signals to ssh as well. This program has to outlive ssh to return its
  // status.
  const ignore = (): void => {};
  const forward = (signal: NodeJS.Signals): void => void child.kill(signal);
  for (const signal of terminalSignals) process.on(signal, ignore);
  for (const signal of forwardedSignals) process.on(signal, forward);
  return new Promise<number>((resolve, reject) => {
    child.once('error', (cause: NodeJS.ErrnoException) => {
      const why = cause.code === 'ENOENT' ? 'there is no program ssh in PATH' : cause.message;
      reject(new CommandFailedError(`cannot run ssh: ${why}`, { cause }));
    });
    child.once('exit', (status, signal) => {
      resolve(status ?? 128 + (signal === null ? 0 : constants.signals[signal]));
    });
  }).finally(() => {
    for (const signal of terminalSignals) process.off(signal, ignore);
    for (const signal of forwardedSignals) process.off(signal, forward);
  });
}
