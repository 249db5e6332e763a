import { isMachineRole } from '@muster/core';
import type { AccessRegistry, Authorities, Authority, Holder, Origin } from '@muster/core';
import type { Applicant, Credentials } from '@muster/protocol';
import { createKey, publicKeyOf, sha256 } from './keys.ts';
import {
  anyMachineName,
  certificateDomain,
  etcdUserOf,
  machineName,
  serverName,
  serverUrl,
} from './names.ts';
import { beginningOf, certificateLifeMs } from './validity.ts';
import { createAuthority, sign, signWithBeginning } from './x509.ts';

/** An authority cannot be renewed, so its beginning must not depend on a clock that is ahead. */
const authorityBeginning = Date.UTC(2000, 0);
const authorityLifeMs = 20 * certificateLifeMs;
/** Certificates begin in the past, for machines whose clocks are behind. */
const backdateMs = 3600_000;

/** @param cluster - the name of the cluster, for people */
export async function createAuthorities(cluster: string, now: number): Promise<Authorities> {
  const time = {
    from: Math.min(authorityBeginning, now - backdateMs),
    until: now + authorityLifeMs,
  };
  return {
    cluster,
    api: await createAuthority('muster API CA', time),
    etcd: await createAuthority('muster etcd CA', time),
  };
}

/**
 * Signs the certificates that a holder's record describes. Nothing is stored.
 * @param validAt - the certificates begin no later than this, whatever the record says
 */
export async function issue(
  { cluster, api, etcd }: Authorities,
  holder: Holder,
  { publicKey, validAt = Infinity }: { readonly publicKey: Buffer; readonly validAt?: number },
): Promise<Omit<Credentials, 'servers'>> {
  const { name, role, generation, address, expiresAt } = holder;
  const from = Math.min(expiresAt - certificateLifeMs - backdateMs, validAt);
  const common = { role, generation, publicKey, from, until: expiresAt };
  const addresses = address === null ? [] : [address];
  const dnsNames = dnsNamesOf(holder);
  const cert = await sign(api, { ...common, commonName: name, dnsNames, addresses });
  const forApi = { cluster, name, role, expiresAt, ca: api.cert, cert };
  if (!isMachineRole(role)) return forApi;
  const user = etcdUserOf(holder);
  // The members of etcd recognise each other by the DNS name of servers.
  const names =
    role === 'server'
      ? { dnsNames, addresses: [...new Set([...addresses, '127.0.0.1'])] }
      : { dnsNames: [], addresses: [] };
  const forEtcd = await sign(etcd, { ...common, commonName: user, ...names });
  return { ...forApi, etcd: { ca: etcd.cert, cert: forEtcd, user } };
}

/** Signs a certificate again, so that it has begun by `now`. All else stays, also its end. */
export function backdate(authority: Authority, cert: string, now: number): Promise<string> {
  return signWithBeginning(authority, cert, Math.min(beginningOf(cert), now - backdateMs));
}

function dnsNamesOf({ name, role, hostname }: Holder): string[] {
  if (!isMachineRole(role)) return [];
  const names = [machineName(name), anyMachineName];
  if (role === 'worker') return names;
  const host = (hostname ?? '').toLowerCase();
  const isUsable = /^[a-z\d-]+(\.[a-z\d-]+)*$/.test(host) && !host.endsWith(certificateDomain);
  return [...names, serverName, ...(isUsable ? [host] : [])];
}

interface FirstServer {
  /** Its private key. */
  readonly key: string;
  readonly machine: Applicant;
}

/** The first server needs its certificates before there is an etcd. */
export async function issueFirstServer(
  authorities: Authorities,
  server: FirstServer & { readonly now: number },
): Promise<Credentials> {
  const { key, machine, now } = server;
  const holder = firstHolder(server, { by: machine.hostname, at: now });
  const servers = machine.address === null ? [] : [serverUrl(machine.address)];
  return { ...(await issue(authorities, holder, { publicKey: publicKeyOf(key) })), servers };
}

/**
 * Stores the authorities and the record of the first server. It can be repeated.
 * @returns `taken` if etcd has other authorities; nothing is changed then
 */
export async function foundCluster(
  registry: AccessRegistry,
  authorities: Authorities,
  server: FirstServer & { readonly origin: TimedOrigin },
): Promise<'founded' | 'taken'> {
  const stored = await registry.found(authorities, firstHolder(server, server.origin));
  return stored.api.cert === authorities.api.cert ? 'founded' : 'taken';
}

/** The time of a request is also the beginning of what it creates. */
export type TimedOrigin = Origin & { readonly at: number };

/** Returns the record of a server that nobody has admitted, because it is the only one. */
export function firstHolder({ key, machine }: FirstServer, origin: TimedOrigin): Holder {
  return {
    name: machine.id,
    role: 'server',
    generation: 1,
    keyHash: sha256(publicKeyOf(key)),
    hostname: machine.hostname,
    address: machine.address,
    expiresAt: origin.at + certificateLifeMs,
    origin,
    token: null,
    modRevision: 0,
  };
}

/**
 * Returns a certificate of etcd's user `root` from a new authority, for an etcd on loopback that
 * trusts only this authority. It serves that etcd and its client alike.
 */
export async function issueThrowawayRoot(
  now: number,
): Promise<Authority & { readonly ca: string }> {
  const time = { from: now - backdateMs, until: now + certificateLifeMs };
  const authority = await createAuthority('muster throwaway CA', time);
  const key = createKey();
  const names = { commonName: 'root', dnsNames: [], addresses: ['127.0.0.1'] };
  const holder = { role: 'server', generation: 1, publicKey: publicKeyOf(key) };
  return { ca: authority.cert, cert: await sign(authority, { ...time, ...names, ...holder }), key };
}
