import type { AccessRegistry } from '@muster/core/interfaces/access';
import { isMachineRole } from '@muster/core/model/access';
import type { Authorities, CaKeyPair, Identity } from '@muster/core/model/access';
import type { Origin } from '@muster/core/model/unit';
import type { JoiningMachine, IssuedCertificates } from '@muster/protocol/bodies';
import { createKey, publicKeyOf, sha256 } from './keys.ts';
import {
  sharedMachineTlsName,
  internalDnsSuffix,
  etcdUserOf,
  machineDnsName,
  serverName,
  serverUrl,
} from './names.ts';
import { certificateStartOf, certificateLifeMs } from './validity.ts';
import { createAuthority, signCertificate, reissueWithStartTime } from './x509.ts';

/** CAs are valid from 2000: they cannot be renewed, so a clock that is ahead must not matter. */
const authorityBeginning = Date.UTC(2000, 0);
const authorityLifeMs = 20 * certificateLifeMs;
/** Certificates are backdated by this much, for machines whose clocks are behind. */
const backdateMs = 3600_000;

/** Creates the CAs for the API and for etcd. `cluster` is the cluster's human-readable name. */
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
 * Signs the certificates that the record of a user or machine describes. Nothing is stored.
 * @param validAt - the certificates become valid no later than this, whatever the record says
 */
export async function issueCertificates(
  { cluster, api, etcd }: Authorities,
  holder: Identity,
  { publicKey, validAt = Infinity }: { readonly publicKey: Buffer; readonly validAt?: number },
): Promise<Omit<IssuedCertificates, 'servers'>> {
  const { name, role, generation, address, expiresAt } = holder;
  const from = Math.min(expiresAt - certificateLifeMs - backdateMs, validAt);
  const common = { role, generation, publicKey, from, until: expiresAt };
  const addresses = address === null ? [] : [address];
  const dnsNames = dnsNamesOf(holder);
  const cert = await signCertificate(api, { ...common, commonName: name, dnsNames, addresses });
  const forApi = { cluster, name, role, expiresAt, ca: api.cert, cert };
  if (!isMachineRole(role)) return forApi;
  const user = etcdUserOf(holder);
  // The members of etcd recognise each other by the DNS name of servers.
  const names =
    role === 'server'
      ? { dnsNames, addresses: [...new Set([...addresses, '127.0.0.1'])] }
      : { dnsNames: [], addresses: [] };
  const forEtcd = await signCertificate(etcd, { ...common, commonName: user, ...names });
  return { ...forApi, etcd: { ca: etcd.cert, cert: forEtcd, user } };
}

/** Signs a certificate again so that it is already valid at `now`. All else stays, also its end. */
export function backdateCertificate(
  authority: CaKeyPair,
  cert: string,
  now: number,
): Promise<string> {
  const from = Math.min(certificateStartOf(cert), now - backdateMs);
  return reissueWithStartTime(authority, cert, from);
}

function dnsNamesOf({ name, role, hostname }: Identity): string[] {
  if (!isMachineRole(role)) return [];
  const names = [machineDnsName(name), sharedMachineTlsName];
  if (role === 'worker') return names;
  const host = (hostname ?? '').toLowerCase();
  const isUsable = /^[a-z\d-]+(\.[a-z\d-]+)*$/.test(host) && !host.endsWith(internalDnsSuffix);
  return [...names, serverName, ...(isUsable ? [host] : [])];
}

interface FirstServer {
  /** The server's private key as PEM. */
  readonly key: string;
  readonly machine: JoiningMachine;
}

/** Issues the certificates of the first server, which needs them before etcd exists. */
export async function issueFirstServerCerts(
  authorities: Authorities,
  server: FirstServer & { readonly now: number },
): Promise<IssuedCertificates> {
  const { key, machine, now } = server;
  const holder = firstServerIdentity(server, { by: machine.hostname, at: now });
  const servers = machine.address === null ? [] : [serverUrl(machine.address)];
  const issued = await issueCertificates(authorities, holder, { publicKey: publicKeyOf(key) });
  return { ...issued, servers };
}

/**
 * Stores the CAs and the certificate record of the first server. This is idempotent.
 * @returns `taken` if etcd has other CAs; nothing is changed then
 */
export async function storeClusterAuthorities(
  registry: AccessRegistry,
  authorities: Authorities,
  server: FirstServer & { readonly origin: RequesterAndTime },
): Promise<'founded' | 'taken'> {
  const stored = await registry.found(authorities, firstServerIdentity(server, server.origin));
  return stored.api.cert === authorities.api.cert ? 'founded' : 'taken';
}

/** The requester and the time of a request. What the request creates is valid from that time. */
export type RequesterAndTime = Origin & { readonly at: number };

/** Returns the certificate record of the first server, which joins without a token. */
export function firstServerIdentity(
  { key, machine }: FirstServer,
  origin: RequesterAndTime,
): Identity {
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
 * Returns a certificate for etcd's user `root` from a new, temporary CA, for an etcd on loopback
 * that trusts only this CA. Both that etcd and its client use the certificate.
 */
export async function issueTemporaryRootCertificate(
  now: number,
): Promise<CaKeyPair & { readonly ca: string }> {
  const time = { from: now - backdateMs, until: now + certificateLifeMs };
  const authority = await createAuthority('muster throwaway CA', time);
  const key = createKey();
  const names = { commonName: 'root', dnsNames: [], addresses: ['127.0.0.1'] };
  const holder = { role: 'server', generation: 1, publicKey: publicKeyOf(key) };
  const cert = await signCertificate(authority, { ...time, ...names, ...holder });
  return { ca: authority.cert, cert, key };
}
