import type { Revision } from '@muster/core';

/** The credentials on this machine's disks. Each change is atomic. Calls must not overlap. */
export interface CredentialFiles {
  /** Returns all that musterd has written, each with the revision of its kept copy, or 0. */
  list(): Promise<ReadonlyMap<string, Revision>>;
  /** Puts a value where systemd finds it. false: somebody else's file is there, and stays. */
  install(name: string, value: Uint8Array): Promise<boolean>;
  /** Keeps a copy for the next boot. */
  keep(name: string, value: Uint8Array, revision: Revision): Promise<void>;
  /** Installs the kept copy unless a file is there. Returns whether there is one now. */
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
