import { X509Certificate } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { accessRoles, generationFromSerial } from '@muster/core/model/access';
import type { AccessRole, MachineRole } from '@muster/core/model/access';
import type { Origin } from '@muster/core/model/unit';

/** The sender of a request. */
export interface Caller {
  /** The name in the certificate. Without one, it is the client's unverified claim. */
  readonly name: string;
  /** Null if the caller has no valid certificate. */
  readonly role: AccessRole | null;
  readonly certificate: ClientCertificate | null;
  /** The project of a deployer. `AccessGate.identify` fills it in. */
  readonly project?: string;
  /** The pool of previews, if its deployer acts for the preview `project` in this request. */
  readonly pool?: string;
  /** The project whose journals a reader may read, or `allProjects`. It is filled in likewise. */
  readonly logs?: string;
}

/** A certificate that the CA has signed. It may have been revoked. */
export interface ClientCertificate {
  readonly name: string;
  /** The roles named by the subject's `OU` attributes. Empty unless it has `O=muster`. */
  readonly roles: readonly AccessRole[];
  readonly generation: number;
  readonly expiresAt: number;
  readonly x509: X509Certificate;
}

const readConnections = new WeakSet<Socket>();
const certificates = new WeakMap<Socket, ClientCertificate>();

/** Marks a connection that came through the socket for readers. */
export function markReadOnlySocket(socket: Socket): void {
  readConnections.add(socket);
}

/**
 * Identifies the sender of a request by its socket and certificate.
 * @param machineRole - the role of this machine, or null if the cluster was set up by hand
 * @param earlyCa - a certificate of this CA is accepted even if it is not valid yet
 */
export function callerOf(
  req: IncomingMessage,
  machineRole: MachineRole | null,
  earlyCa: string | null = null,
): Caller {
  const { socket, headers } = req;
  const claimed = String(headers['muster-user'] ?? headers['user-agent'] ?? 'unknown');
  const stranger = { name: claimed.slice(0, 128), role: null, certificate: null };
  if (!(socket instanceof TLSSocket)) {
    const isReader = readConnections.has(socket) || machineRole === 'worker';
    return { ...stranger, role: isReader ? 'reader' : 'admin' };
  }
  const certificate = peerCertificate(socket) ?? earlyCertificate(socket, earlyCa);
  if (certificate === null) return stranger;
  const { name, roles } = certificate;
  // A machine that was set up by hand cannot look up the project of a deployer who has logged in.
  const lacksProject =
    machineRole === null && roles.includes('deployer') && certificate.generation > 0;
  if (roles.includes('reader') || lacksProject) return { name, role: 'reader', certificate };
  return { name, role: machineRole === null ? 'admin' : (roles[0] ?? null), certificate };
}

/** Returns null unless the other side has shown a certificate of the CA. */
function peerCertificate(socket: TLSSocket): ClientCertificate | null {
  const known = certificates.get(socket);
  if (known !== undefined) return known;
  // `authorized` is also true for a resumed session that never had a certificate.
  const x509 = socket.authorized ? socket.getPeerX509Certificate() : undefined;
  if (x509 === undefined) return null;
  const certificate = readCertificate(x509);
  certificates.set(socket, certificate);
  return certificate;
}

/** Returns the peer's certificate if this CA signed it but it is not valid yet. Else null. */
function earlyCertificate(socket: TLSSocket, ca: string | null): ClientCertificate | null {
  if (ca === null || String(socket.authorizationError) !== 'CERT_NOT_YET_VALID') return null;
  const x509 = socket.getPeerX509Certificate();
  // TLS reports only the last of several faults, so the signature may be wrong as well.
  return x509?.verify(new X509Certificate(ca).publicKey) === true ? readCertificate(x509) : null;
}

function readCertificate(x509: X509Certificate): ClientCertificate {
  // Node puts each attribute on a line, or joins them with " + ", and escapes both in values.
  const subject = (x509.subject ?? '').split(/\n| \+ /);
  const isOurs = subject.includes('O=muster');
  return {
    name: subject.find((part) => part.startsWith('CN='))?.slice(3) ?? 'unknown',
    roles: accessRoles.filter((role) => isOurs && subject.includes(`OU=${role}`)),
    generation: generationFromSerial(x509.serialNumber),
    expiresAt: Date.parse(x509.validTo),
    x509,
  };
}

/**
 * Returns who sent the request, to be stored with what the request changes. This is the name in the
 * client certificate, else the header `Muster-User`, else the header `User-Agent`. The headers are
 * trusted, because every client that may change something without a certificate has root rights anyway.
 * @param hostname - this machine's name, for clients on a unix socket
 * @param at - now, in ms since the epoch
 */
export function requestOrigin(req: IncomingMessage, hostname: string, at: number): Origin {
  const { socket } = req;
  const host = socket.remoteAddress ?? hostname;
  const name = socket instanceof TLSSocket ? socket.getPeerCertificate().subject?.CN : undefined;
  const certified = typeof name === 'string' ? name : undefined;
  const claimed = req.headers['muster-user'];
  const user = certified ?? (typeof claimed === 'string' ? claimed : undefined);
  if (user !== undefined) return { by: clean(`${user}@${host}`), at };
  return { by: clean(req.headers['user-agent'] ?? `unknown@${host}`), at };
}

function clean(by: string): string {
  return by.replace(/[^\x20-\x7e]/g, '?').slice(0, 128);
}
