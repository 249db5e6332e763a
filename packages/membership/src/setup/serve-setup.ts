import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join as joinPath } from 'node:path';
import { ApiError } from '@muster/client/api-error';
import { UnreachableError } from '@muster/client/endpoint';
import type { SetupMessage, SetupRequest } from '@muster/core/interfaces/setup';
import { InvalidInputError, messageOf, StoreUnavailableError } from '@muster/core/runtime/errors';
import {
  ConfigError,
  loadConfigWithoutMembership,
  loadSystemConfig,
} from '@muster/host/config/config';
import type { Config } from '@muster/host/config/config-model';
import {
  machineIdMismatchMessage,
  leaveInProgressMessage,
  readMembership,
  pendingRestorePath,
  restoreInterruptedMessage,
} from '@muster/host/config/membership';
import type { Membership } from '@muster/host/config/membership';
import { detectMachineInfo } from '@muster/host/machine/facts';
import { createClock } from '@muster/host/runtime/clock';
import { systemctl } from '@muster/host/runtime/run-program';
import { prepareDirectories } from '@muster/host/state-files/directories';
import { acquireInstanceLock, AlreadyRunningError } from '@muster/host/state-files/instance-lock';
import { createLog } from '@muster/telemetry/log';
import { assertNoUnmanagedMusterd, checkUnitIsLoadable, musterdService } from './services.ts';
import { SetupError } from './setup.ts';
import type { Setup } from './setup.ts';

/** This path is fixed, because muster-etcd.service contains it too. */
const stateDirectory = '/var/lib/muster';

/** Carries out the request of the musterctl that has started this process, and exits. */
export async function serveSetupRequest(
  carryOut: (setup: Setup, request: SetupRequest) => Promise<void>,
): Promise<never> {
  // Exit when musterctl is killed, so that no setup continues unattended.
  process.once('disconnect', () => process.exit(1));
  let sent = Promise.resolve();
  const send = (type: SetupMessage['type'], text: string, fields?: object): void => {
    sent = new Promise((resolve) => process.send?.({ type, text, fields }, () => resolve()));
  };
  let status = 0;
  try {
    const request = await receive<SetupRequest>();
    const setup = await prepare(request, send);
    await carryOut(setup, request);
    // The result is an empty step, because musterctl 0.7.0 takes an unknown type for an error.
    send('step', '', await machineResult(setup));
  } catch (error) {
    send(errorType(error), messageOf(error));
    status = 1;
  }
  await sent;
  process.exit(status);
}

/** Describes this machine after the command. Outside a cluster it has no role and no address. */
async function machineResult({ facts }: Setup): Promise<object> {
  const membership = await readMembership(stateDirectory).catch(() => null);
  const { role = null, address = null } = typeof membership === 'string' ? {} : (membership ?? {});
  return { machine: facts.id, hostname: facts.hostname, role, address };
}

function receive<T>(): Promise<T> {
  return new Promise((resolve) => process.once('message', (message: T) => resolve(message)));
}

function errorType(error: unknown): SetupMessage['type'] {
  if (error instanceof InvalidInputError) return 'usage';
  const isSilent = error instanceof UnreachableError || error instanceof StoreUnavailableError;
  return isSilent || (error instanceof ApiError && error.status === 503) ? 'unreachable' : 'failed';
}

async function prepare(
  request: SetupRequest,
  send: (type: SetupMessage['type'], text: string, fields?: object) => void,
): Promise<Setup> {
  const problem = await checkUnitIsLoadable(musterdService);
  if (problem !== null) throw new SetupError(problem);
  const config = await readServiceConfig(request);
  const facts = await detectMachineInfo(null);
  await prepareDirectories(config);
  await lock(config);
  await assertNoUnmanagedMusterd(config.state);
  const isRestore = request.verb === 'restore' || request.verb === 'recover';
  if (!isRestore && existsSync(pendingRestorePath(config.state))) {
    throw new SetupError(restoreInterruptedMessage);
  }
  return {
    config,
    facts,
    membership: await ownMembership(request, facts.id),
    clock: createClock(),
    // The log is discarded, because failures reach the user as error messages.
    log: createLog('error', { write: () => undefined }),
    step: (text) => send('step', text),
    say: (text, fields) => send('say', text, fields),
    note: (text) => send('note', text),
    ask: (question) => {
      send('ask', question);
      return receive();
    },
  };
}

/** Reads the configuration with the variables of musterd.service, not with those of this shell. */
async function readServiceConfig({ verb }: SetupRequest): Promise<Config> {
  const shown = await systemctl('show', '--value', '-p', 'Environment', musterdService);
  const variables = [...shown.matchAll(/"(MUSTER_\w+)=([^"]*)"|(?<!\S)(MUSTER_\w+)=(\S*)/g)];
  const env = Object.fromEntries(variables.map((m) => [m[1] ?? m[3] ?? '', m[2] ?? m[4]]));
  // `accept` also works for a cluster that was set up by hand.
  if (verb === 'accept') return loadSystemConfig(env);
  const { config, problems } = await loadConfigWithoutMembership(env);
  if (verb !== 'leave' && problems.length > 0) throw new ConfigError(problems);
  if (config.state === stateDirectory) return config;
  throw new SetupError(
    `${verb} needs musterd's state in ${stateDirectory}, not in ${config.state}`,
  );
}

async function lock({ runtime }: Config): Promise<void> {
  const directory = joinPath(runtime, 'setup');
  await mkdir(directory, { recursive: true, mode: 0o700 });
  await acquireInstanceLock(directory).catch((error: unknown) => {
    if (!(error instanceof AlreadyRunningError)) throw error;
    throw new SetupError(
      'another command such as init, join, leave or restore is running on this machine',
    );
  });
}

async function ownMembership(request: SetupRequest, machine: string): Promise<Membership | null> {
  const read = await readMembership(stateDirectory);
  if (read === null) return null;
  if (typeof read === 'string' || read.machine !== machine) {
    // A forced leave ignores the membership, so that a clone cannot remove its original.
    if (request.verb === 'leave' && request.isForced) return null;
    throw new SetupError(typeof read === 'string' ? read : machineIdMismatchMessage(read));
  }
  if (read.leaving !== undefined && request.verb !== 'leave')
    throw new SetupError(leaveInProgressMessage);
  return read;
}
