import type { Authorities, Holder, Token } from '../model/access.ts';
import type { Unsubscribe } from '../runtime/clock.ts';

/** A cache of all certificate identities that a watch keeps current, and that survives outages. */
export interface HolderView {
  /** Returns all identities, by name. */
  holders(): ReadonlyMap<string, Holder>;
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
  found(authorities: Authorities, firstServer: Holder): Promise<Authorities>;
  token(hash: string): Promise<Token | null>;
  /** Returns all tokens, including expired ones. */
  tokens(): Promise<readonly Token[]>;
  putToken(token: Token): Promise<void>;
  deleteToken(hash: string): Promise<void>;
  holder(name: string): Promise<Holder | null>;
  holders(): Promise<readonly Holder[]>;
  /** Returns false if the stored record is not at `holder.modRevision` (0: there is none). */
  writeHolder(holder: Holder): Promise<boolean>;
  /** The first call starts the watch. All callers share one view. */
  follow(): Promise<HolderView>;
}
