import type { RouteCertificate } from './route.ts';
import type { Origin, Revision } from './unit.ts';

/**
 * The metadata of a secret, stored under `credential/<name>`. The API writes the value in the same
 * transaction, outside of the prefix that workers, lists and events read.
 */
export interface Credential {
  readonly name: string;
  /** The size of the value, in bytes. */
  readonly size: number;
  readonly origin: Origin;
  /**
   * The mod revision of the latest value for which units are restarted. It is below `modRevision`
   * after `--no-restart`, and 0 if no value has asked for restarts.
   */
  readonly restartRevision: Revision;
  /** `restartRevision` was set by a musterd too old to supply `ImportCredential=` and `Secret=`. */
  readonly predatesImports?: true;
  /** Only for `route-tls.NAME` and `route-acme.HOST`, whose values are a key with its chain. */
  readonly certificate?: RouteCertificate | undefined;
  /** The `{port}` of `GenerateSecret=`. It stays allocated until the credential is removed. */
  readonly port?: number;
  /** The public half of a generated `{sshkey}`. Setting another value removes it. */
  readonly publicKey?: string;
  /** The storage slot with the previous value. Absent if there is none, or it was discarded. */
  readonly formerSlot?: 'a' | 'b';
  /** No copy has passed its health check with this value yet. A failure causes a rollback. */
  readonly isOnTrial?: true;
  /** Why the leader rolled back to this value. The failed value is now the previous one. */
  readonly rollback?: string | undefined;
  readonly modRevision: Revision;
}

/**
 * Returns the `restartRevision` that applies to one unit. An upgrade of muster must not restart a
 * unit for an imported credential that was set before muster supplied imports.
 * @param isImported - as in `RequestedCredential`
 */
export function credentialRestartRevision(
  credential: Credential | undefined,
  isImported = false,
): Revision {
  return isImported && credential?.predatesImports ? 0 : (credential?.restartRevision ?? 0);
}

/** systemd's limit on the total size of a unit's credentials, including their names. */
export const maxCredentialBytes = 1024 * 1024;

/** Returns why this is not a valid credential name, or null. The name is used as a file name. */
export function credentialNameProblem(name: string): string | null {
  if (/^\w[\w.@-]{0,199}$/.test(name)) return null;
  return `${JSON.stringify(name.slice(0, 60))} cannot be the name of a secret: use up to 200 letters, digits and "_.@-", and begin with a letter or a digit`;
}

/** The name prefixes of the proxy's credentials, which only ingress machines receive. */
export const proxyCredentialPrefixes = {
  /** The leader's certificate for a host, from ACME or the internal CA. */
  issued: 'route-acme.',
  /** A certificate that an operator has supplied. */
  own: 'route-tls.',
  /** An operator's HAProxy configuration for a host, for `global`, or for whole `sections`. */
  directives: 'route-haproxy.',
} as const;

/**
 * The credential with the root certificate of a private ACME CA's own server. Projects with limits
 * can own no name with an underscore, so only admins can set it.
 */
export const acmeRootCredential = 'acme_root.pem';

/** The credential with the user's account at an ACME CA. `parseExternalAccount` reads its value. */
export const acmeAccountCredential = 'acme_account';

export function isProxyCredential(name: string): boolean {
  return Object.values(proxyCredentialPrefixes).some((prefix) => name.startsWith(prefix));
}

/** Names a secret of a Compose service. musterctl stores it with the revision that first uses it. */
export function composeSecretName(owner: string, hash: string): string {
  return `${owner}.compose-${hash}`;
}

export function isComposeSecret(name: string): boolean {
  return /\.compose-[0-9a-f]{12}$/.test(name);
}
