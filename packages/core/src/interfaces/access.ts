import type { Authorities, Holder, Token } from '../model/access.ts';
import type { Unsubscribe } from '../runtime/clock.ts';

/** A copy of all holders that follows etcd. During an outage it stays as it is. */
export interface HolderView {
  /** By name. */
  holders(): ReadonlyMap<string, Holder>;
  /** A record that cannot be parsed counts as revoked. */
  isRevoked(name: string, generation: number): boolean;
  onChange(listener: () => void): Unsubscribe;
}

/**
 * The records about trust. Workers can read only the holders. All methods throw
 * {StoreUnavailableError} and {StoreUntrustedError}, and {ConflictError} if the one record that
 * they need cannot be parsed.
 */
export interface AccessRegistry {
  /** null: the cluster was set up by hand. */
  authorities(): Promise<Authorities | null>;
  /** Stores both records, unless there are authorities. Returns those that are stored now. */
  found(authorities: Authorities, firstServer: Holder): Promise<Authorities>;
  token(hash: string): Promise<Token | null>;
  /** Includes expired tokens. */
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
