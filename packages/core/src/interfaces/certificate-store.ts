import type { CaKeyPair } from '../model/access.ts';
import type { AcmeAccount, RouteHost } from '../model/route.ts';
import type { CredentialWrite } from './discovery.ts';

/**
 * The leader's access to the keys and certificates of routes. Each write compares the fence. All
 * methods throw {StoreUnavailableError}, and {ConflictError} if a stored key is damaged.
 */
export interface RouteCertificateStore {
  /** Returns the internal CA for routes. If there is none, it stores the result of `create`. */
  authority(create: () => Promise<CaKeyPair>): Promise<CaKeyPair>;
  /** Returns the private key of the cluster's ACME accounts, and stores a new one if needed. */
  accountKey(create: () => string): Promise<string>;
  writeAccount(account: Omit<AcmeAccount, 'modRevision'>): Promise<void>;
  /**
   * Stores the host's certificate and clears its order in one transaction. No unit is restarted.
   * @returns false if nothing was written, because the host's record or the leader has changed
   */
  writeCertificate(
    route: RouteHost,
    write: Omit<CredentialWrite, 'name' | 'restartsUnits'>,
  ): Promise<boolean>;
}
