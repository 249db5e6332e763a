import { createServer, isIP, SocketAddress } from 'node:net';
import { networkInterfaces } from 'node:os';
import { resolve } from 'node:path';
import type { InitRequest } from '@muster/core/interfaces/setup';
import { InvalidInputError, errorCodeOrText } from '@muster/core/runtime/errors';
import { etcdEndpointFormat } from '@muster/host/config/config-values';
import { hostAndPort, ports } from '@muster/host/config/membership';
import type { EtcdConnectionConfig } from '@muster/host/config/membership';
import { isOwnAddress } from '@muster/host/config/own-address';
import { readMachineAddress } from '@muster/host/machine/facts';
import {
  installedEtcdVersion,
  minorVersionOf,
  testedEtcdMinor,
} from '@muster/servers/members/etcd-version';
import { etcdService, LocalEtcd } from '@muster/servers/members/local-etcd';
import { checkUnitIsLoadable } from './services.ts';
import type { Setup } from './setup.ts';

/**
 * Returns the address that the operator has chosen, by `--address` or `machine.address`.
 * @param name - how errors name the option
 */
export async function configuredAddress(
  { config }: Setup,
  option?: string,
  name = '--address',
): Promise<string | null> {
  if (option === undefined) {
    const { address } = config.machine;
    // Ignore a configured address that is not local, such as that of a NAT router.
    return address !== null && (await isOwnAddress(address)) ? canonical(address) : null;
  }
  if (isIP(option) !== 0 && ownAddresses(true).includes(canonical(option)))
    return canonical(option);
  throw new InvalidInputError(
    `${name} ${JSON.stringify(option)} is no IP address of this machine; it has ${ownAddresses(true).join(', ')}`,
  );
}

/** Returns the address of the default route, or else the only one. */
export async function defaultAddress(how = 'with --address'): Promise<string> {
  const all = ownAddresses(false);
  const address = (await readMachineAddress(null)) ?? (all.length === 1 ? all[0] : undefined);
  if (address !== undefined) return address;
  throw new InvalidInputError(
    `this machine has no default route: say ${how} where others reach it (${ownAddresses(true).join(', ')})`,
  );
}

function canonical(address: string): string {
  return new SocketAddress({ address, family: isIP(address) === 6 ? 'ipv6' : 'ipv4' }).address;
}

function ownAddresses(withLoopback: boolean): string[] {
  return Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ internal, scopeid }) => (withLoopback || !internal) && !scopeid)
    .map(({ address }) => address);
}

/** Returns why this machine cannot listen on the service's port, or null if it can. */
export function checkPortIsFree(
  address: string,
  service: keyof typeof ports,
): Promise<string | null> {
  const where = hostAndPort(address, service);
  return new Promise((done) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', (error) => {
      done(
        `cannot listen on ${where} (${errorCodeOrText(error)}); "ss -ltnp" shows who uses the port`,
      );
    });
    server.listen(ports[service], address, () => server.close(() => done(null)));
  });
}

/** Returns why this machine cannot run etcd, or null if it can. */
export async function checkCanRunEtcd({ config }: Setup, address: string): Promise<string | null> {
  const version = await installedEtcdVersion();
  if (version === null || minorVersionOf(version) < testedEtcdMinor) {
    const found = version === null ? 'none' : `3.${minorVersionOf(version)}`;
    return `a server needs etcd 3.5, and this machine has ${found}; muster's Debian package includes it`;
  }
  const missing = await checkUnitIsLoadable(etcdService);
  if (missing !== null || (await new LocalEtcd(config.state).token()) !== null) return missing;
  return (await checkPortIsFree(address, 'etcd')) ?? (await checkPortIsFree(address, 'peers'));
}

/**
 * Parses the `--etcd…` options. Returns null if there are none, so that the servers run etcd.
 * @param defaults - the settings of the server that this machine joins
 */
export function parseExternalEtcd(
  options: Omit<InitRequest, 'verb'>,
  defaults: EtcdConnectionConfig | null = null,
): EtcdConnectionConfig | null {
  const path = (given?: string): string | null => (given === undefined ? null : resolve(given));
  const endpoints = options.etcd?.split(',').map(parseEndpoint) ?? defaults?.endpoints ?? [];
  const ca = path(options.etcdCa) ?? defaults?.ca ?? null;
  const cert = path(options.etcdCert) ?? defaults?.cert ?? null;
  const key = path(options.etcdKey) ?? defaults?.key ?? null;
  const secure = endpoints.filter((url) => url.startsWith('https:')).length;
  const refuse = (problem: string): never => {
    throw new InvalidInputError(problem);
  };
  if (secure === 0 && (ca ?? cert ?? key) !== null) {
    refuse('--etcd-ca, --etcd-cert and --etcd-key are only for a cluster with --etcd https://…');
  }
  if (secure > 0 && secure < endpoints.length) refuse('--etcd has both https and other addresses');
  if (secure > 0 && ca === null) refuse('--etcd with https needs --etcd-ca');
  if ((cert === null) !== (key === null)) refuse('--etcd-cert and --etcd-key belong together');
  return endpoints.length === 0 ? null : { endpoints, ca, cert, key };
}

function parseEndpoint(text: string): string {
  const url = etcdEndpointFormat.parse(text.trim());
  if (url !== null) return url;
  throw new InvalidInputError(
    `--etcd has ${JSON.stringify(text)}; expected ${etcdEndpointFormat.expected}`,
  );
}
