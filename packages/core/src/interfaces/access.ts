import type { Authorities, Identity, JoinToken } from '../model/access.ts';
import type { Unsubscribe } from '../runtime/clock.ts';

/** A cache of all certificate identities that a watch keeps current, and that survives outages. */
export interface IdentityView {
  /** Returns all identities, by name. */
  holders(): ReadonlyMap<string, Identity>;
  /** A record that cannot be parsed counts as revoked. */
  isRevoked(name: string, generation: number): boolean;
  onChange(listener: () => void): Unsubscribe;
}

/**
 * Reads and writes CAs, tokens and identities. Workers can read only the identities. All methods
 * throw {StoreUnavailableError} and {StoreUntrustedError}, and {ConflictError} if the one record
 * that they need cannot be parsed.
 */
export interface AccessRegistry {
  /** Returns the cluster's CAs, or null if the cluster was set up by hand. */
  authorities(): Promise<Authorities | null>;
  /** Stores the CAs and the first server, unless CAs exist already. Returns the stored CAs. */
  found(authorities: Authorities, firstServer: Identity): Promise<Authorities>;
  token(hash: string): Promise<JoinToken | null>;
  /** Returns all tokens, including expired ones. */
  tokens(): Promise<readonly JoinToken[]>;
  putToken(token: JoinToken): Promise<void>;
  deleteToken(hash: string): Promise<void>;
  holder(name: string): Promise<Identity | null>;
  holders(): Promise<readonly Identity[]>;
  /** Returns false if the stored record is not at `holder.modRevision` (0: there is none). */
  writeHolder(holder: Identity): Promise<boolean>;
  /** The first call starts the watch. All callers share one view. */
  follow(): Promise<IdentityView>;
}
