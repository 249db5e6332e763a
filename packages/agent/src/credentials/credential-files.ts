import type { Revision } from '@muster/core';

/** The credentials on this machine's disks. Each change is atomic. Calls must not overlap. */
export interface CredentialFiles {
  /** Returns each credential that musterd has written, with its saved copy's revision, or 0. */
  list(): Promise<ReadonlyMap<string, Revision>>;
  /** Installs a value for systemd. Returns false if a foreign file is in the way, which is kept. */
  install(name: string, value: Uint8Array): Promise<boolean>;
  /** Keeps a copy for the next boot. */
  keep(name: string, value: Uint8Array, revision: Revision): Promise<void>;
  /** Installs the saved copy unless a file is already there. Returns whether there is one now. */
  restore(name: string): Promise<boolean>;
  /** Returns whether systemd finds the credential in another place, such as /etc/credstore. */
  hostHas(name: string): Promise<boolean>;
  /** Returns whether podman has a secret of this name that is not musterd's. */
  podmanHas(name: string): Promise<boolean>;
  /** Gives podman a secret that stands for the installed file, unless it has one of this name. */
  linkSecret(name: string): Promise<void>;
  /** Removes only what musterd has written, also from podman. */
  remove(name: string): Promise<void>;
}
