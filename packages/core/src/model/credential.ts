import type { RouteCertificate } from './route.ts';
import type { Origin, Revision } from './unit.ts';

/**
 * The public facts of a secret, stored under `credential/<name>`. The API writes the value in the
 * same transaction, outside of the prefix that workers, lists and events read.
 */
export interface Credential {
  readonly name: string;
  /** In bytes. */
  readonly size: number;
  readonly origin: Origin;
  /**
   * The mod revision of the latest value for which units are restarted. It is below `modRevision`
   * after `--no-restart`, and 0 if no value has asked for restarts.
   */
  readonly restartRevision: Revision;
  /** A musterd that did not supply `ImportCredential=` and `Secret=` has set `restartRevision`. */
  readonly predatesImports?: true;
  /** Only for `route-tls.NAME` and `route-acme.HOST`, whose values are a key with its chain. */
  readonly certificate?: RouteCertificate | undefined;
  /** Where the value before this one is kept. Absent: there is none, or it was discarded. */
  readonly formerSlot?: 'a' | 'b';
  /** No copy has passed its check with this value yet. If one fails first, the leader rolls back. */
  readonly isOnTrial?: true;
  /** Why the leader has brought this value back. The one that failed is now the former value. */
  readonly rollback?: string | undefined;
  readonly modRevision: Revision;
}

/**
 * Returns the `restartRevision` as it counts for one unit. An upgrade restarts nothing for a value
 * that was set before muster gave it to that unit.
 * @param isImported - as in `NamedCredential`
 */
export function restartRevisionFor(
  credential: Credential | undefined,
  isImported = false,
): Revision {
  return isImported && credential?.predatesImports ? 0 : (credential?.restartRevision ?? 0);
}

/** systemd loads no more for one unit, all its credentials and their names together. */
export const maxCredentialBytes = 1024 * 1024;

/** Returns why a credential cannot have this name, or null. The name becomes that of a file. */
export function credentialNameProblem(name: string): string | null {
  if (/^\w[\w.@-]{0,199}$/.test(name)) return null;
  return `${JSON.stringify(name.slice(0, 60))} cannot be the name of a credential: use up to 200 letters, digits and "_.@-", and begin with a letter or a digit`;
}

/** How the names of the credentials begin that only entry machines get. */
export const proxyCredentials = {
  /** The leader's certificate for a host, from ACME or the internal CA. */
  issued: 'route-acme.',
  /** An operator's certificate. */
  own: 'route-tls.',
  /** An operator's lines for a host, for `global`, or whole `sections`. */
  directives: 'route-haproxy.',
} as const;

export function isProxyCredential(name: string): boolean {
  return Object.values(proxyCredentials).some((prefix) => name.startsWith(prefix));
}
