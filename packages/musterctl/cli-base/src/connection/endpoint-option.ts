import { accessSync, constants, existsSync } from 'node:fs';
import path from 'node:path';
import type { ClientTls } from '@muster/client/endpoint';
import { succeeds } from '@muster/core/runtime/errors';
import { decodeLeniently } from '@muster/core/text/decode-text';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { readFileWithLimit } from '@muster/project-files/disk/read-file';
import { UsageError } from '../args/errors.ts';
import type { ProgramName } from '../args/program-name.ts';
import type { CommandContext, Invocation } from './context.ts';
import type { SshDestination } from './ssh-arguments.ts';

/** The options about the API that every verb accepts. They may stand before or after the verb. */
export interface EndpointOptions {
  readonly endpoint?: string;
  readonly cluster?: string;
  readonly caFile?: string;
  readonly certFile?: string;
  readonly keyFile?: string;
  /** This option and the three `etcd…` options below exist only for fleetctl. */
  readonly driver?: string;
  readonly etcdCafile?: string;
  readonly etcdCertfile?: string;
  readonly etcdKeyfile?: string;
  /** If present, the endpoint is on this remote host. */
  readonly tunnel?: SshDestination;
}

const defaultEndpoint = 'unix:/run/muster/muster.sock';
const readEndpoint = 'unix:/run/muster/read.sock';
const fleetEndpoint = 'unix:///var/run/fleet.sock';

/** The default endpoints as the help shows them. */
export const defaultEndpoints: Readonly<Record<ProgramName, string>> = {
  musterctl: defaultEndpoint,
  fleetctl: `${fleetEndpoint}, or ${defaultEndpoint} where that does not exist`,
};

/**
 * Returns the endpoint that the command line or the environment names. The default is the socket of
 * this machine. For fleetctl, `file://` means `unix://`, and only the first endpoint of a list is
 * used.
 */
export function chooseEndpoint(
  { endpoint, driver, tunnel }: EndpointOptions,
  { environment, programName, terminal }: Invocation,
): string {
  if (driver !== undefined) refuseDriver(driver);
  // The remote sockets cannot be probed through a tunnel, so use musterd's default path.
  if (endpoint === undefined && tunnel !== undefined) return defaultEndpoint;
  if (programName === 'musterctl') return endpoint ?? findSocket(environment);
  if (endpoint === undefined) {
    return socketExists(fleetEndpoint) ? fleetEndpoint : findSocket(environment);
  }
  const [first = '', ...others] = endpoint.split(',');
  if (others.length > 0) {
    terminal.printError(`warning: of the endpoints only the first is used: ${first}`);
  }
  return first.trim().replace(/^file:/, 'unix:');
}

/** Reads the certificates. Returns null if no option names any. @throws {UsageError} */
export function readTlsFiles(options: EndpointOptions): ClientTls | null {
  const ca = options.caFile ?? options.etcdCafile;
  const cert = options.certFile ?? options.etcdCertfile;
  const key = options.keyFile ?? options.etcdKeyfile;
  if ((cert === undefined) !== (key === undefined)) {
    throw new UsageError('--cert-file and --key-file belong together');
  }
  if (ca === undefined && cert === undefined) return null;
  return {
    ...(ca === undefined ? {} : { ca: readPem(ca) }),
    ...(cert === undefined ? {} : { cert: readPem(cert) }),
    ...(key === undefined ? {} : { key: readPem(key) }),
  };
}

/** Returns the socket of the system's musterd that gives this user the most rights, or null. */
export function localApiSocket(): string | null {
  return [defaultEndpoint, readEndpoint].find(mayUse) ?? null;
}

function mayUse(endpoint: string): boolean {
  return succeeds(() => accessSync(endpoint.slice('unix:'.length), constants.W_OK));
}

/** Returns a socket of the system's musterd, or of the user's own if only that one can be used. */
function findSocket(environment: CommandContext['environment']): string {
  const runtimeDir = environment['XDG_RUNTIME_DIR'];
  const system = localApiSocket();
  if (runtimeDir === undefined || system !== null) return system ?? defaultEndpoint;
  const own = `unix:${path.join(runtimeDir, 'muster', 'muster.sock')}`;
  return socketExists(own) ? own : defaultEndpoint;
}

function socketExists(endpoint: string): boolean {
  return existsSync(endpoint.replace(/^unix:(?:\/\/)?/, ''));
}

function refuseDriver(driver: string): void {
  if (driver.toLowerCase() === 'api') return;
  if (driver.toLowerCase() !== 'etcd') throw new UsageError(`unrecognized driver "${driver}"`);
  throw new UsageError(
    '--driver=etcd is not possible: muster keeps its data in another form; leave it out, and name the API with --endpoint',
  );
}

function readPem(file: string): string {
  try {
    return decodeLeniently(readFileWithLimit(file));
  } catch (cause) {
    throw new UsageError(`cannot read ${file}: ${describeFsError(cause).text}`, { cause });
  }
}
