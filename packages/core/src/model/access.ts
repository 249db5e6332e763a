import type { Origin, Revision } from './unit.ts';

/** Machines are servers or workers. People and programs are admins, deployers or readers. */
export const accessRoles = ['admin', 'deployer', 'reader', 'server', 'worker'] as const;
export type AccessRole = (typeof accessRoles)[number];
export type MachineRole = 'server' | 'worker';

export function isMachineRole(role: AccessRole): role is MachineRole {
  return role === 'server' || role === 'worker';
}

/** The value of `logs` for a reader who may read the journals of all units of the cluster. */
export const allProjects = '*';

/** A certificate authority (CA), as PEM texts. */
export interface CaKeyPair {
  readonly cert: string;
  readonly key: string;
}

/** The cluster's two CAs. They are separate so that no user's certificate grants access to etcd. */
export interface Authorities {
  /** The display name of the cluster. */
  readonly cluster: string;
  readonly api: CaKeyPair;
  readonly etcd: CaKeyPair;
}

/** A join token. A caller who presents its secret gets a certificate with the token's role. */
export interface JoinToken {
  /** SHA-256 of the secret, in hex. The secret itself is not stored. */
  readonly hash: string;
  readonly role: AccessRole;
  /** The project to which a deployer token is restricted. Absent for other roles. */
  readonly project?: string;
  /** The project whose journals a reader may read, or `allProjects`. */
  readonly logs?: string;
  /** The name for the certificates. Null for machine tokens, as machines use their ids. */
  readonly name: string | null;
  /** When the token expires, in ms since the epoch. */
  readonly expiresAt: number;
  readonly origin: Origin;
}

/** A person, program or machine that was issued certificates. One record covers all of them. */
export interface Identity {
  /** The `CN` of the certificates: a name or a machine-id. */
  readonly name: string;
  readonly role: AccessRole;
  /** A deployer's project. It is not in the certificates, so a change needs a new generation. */
  readonly project?: string;
  /** As in the token. Like `project`, it cannot change within a generation. */
  readonly logs?: string;
  /**
   * The generation is part of each certificate's serial number. It grows when a revoked identity is
   * readmitted or a machine joins with a new key. Certificates of lower generations stay revoked.
   */
  readonly generation: number;
  /** SHA-256 of the public key in the newest certificate. */
  readonly keyHash: string;
  /** Null unless the identity is a machine. */
  readonly hostname: string | null;
  /** Null unless the identity is a server. */
  readonly address: string | null;
  /** When the newest certificate expires, in ms since the epoch. */
  readonly expiresAt: number;
  /** The requester of the newest certificate. */
  readonly origin: Origin;
  /** The id of the token used to get the newest certificate. Null if none was, as in a renewal. */
  readonly token: string | null;
  /** When that token expires. Absent if it was revoked, or made for a short time as for one login. */
  readonly tokenExpiresAt?: number | undefined;
  readonly revoked?: Origin;
  /** The CAs were replaced, and this machine has not joined since. It is still expected back. */
  readonly hasOldKeys?: true;
  readonly modRevision: Revision;
}

/** A certificate that is newer than its record counts as valid, as the record may be stale. */
export function isRevoked(holder: Identity | null, generation: number): boolean {
  if (holder === null || generation > holder.generation) return false;
  return generation < holder.generation || holder.revoked !== undefined;
}

/** Builds a hex serial number: a byte that fixes its length, the generation, 24 random digits. */
export function makeCertificateSerial(generation: number, random: string): string {
  return `10${generation.toString(16).padStart(8, '0')}${random}`;
}

/** Extracts the generation from a certificate's serial number, or 0 if muster did not issue it. */
export function generationFromSerial(serial: string): number {
  return Number.parseInt(/^10([\da-f]{8})[\da-f]{24}$/i.exec(serial)?.[1] ?? '0', 16);
}
