import type { CredentialRegistry } from '@muster/core/interfaces/discovery';
import type { Credential } from '@muster/core/model/credential';
import type { Revision } from '@muster/core/model/unit';
import { Mutex } from '@muster/core/runtime/concurrency';
import { messageOf, StoreUnavailableError } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';

/** Fetches a credential's value and its record's mod revision. Returns null if it is not set. */
export type FetchCredentialValue = (
  name: string,
) => Promise<{ readonly value: Uint8Array; readonly revision: Revision } | null>;

/** Fetches values directly from etcd. Workers cannot use this, because they may not read them. */
export function credentialFetcherForEtcd(
  store: Pick<CredentialRegistry, 'read'>,
): FetchCredentialValue {
  return async (name) => {
    const found = await store.read(name);
    return found && { value: found.value, revision: found.credential.modRevision };
  };
}

export interface LocalCredentialsOptions extends ClockAndLog {
  readonly files: CredentialDiskStore;
  readonly fetch: FetchCredentialValue;
}

/**
 * For this long, failing fetches count as an outage, since a server may be restarting or lagging.
 * After that they become a problem of the unit, which stops a rolling update.
 */
const outageGraceMs = 10_000;
/** A failure counts as the first one again after this pause, which is longer than any backoff. */
const forgetMs = 90_000;

/** Fetches values, and knows which revision of each is installed. No value stays in memory. */
export class InstalledCredentials {
  readonly #options: LocalCredentialsOptions;
  /** The revision of each credential on disk, or null until the files have been listed. */
  #revisions: Map<string, Revision> | null = null;
  readonly #mutex = new Mutex();
  readonly #fetches = new Map<string, Promise<void>>();
  readonly #failures = new Map<string, { since: number; latest: number }>();
  readonly #unkept = new Set<string>();
  readonly #linked = new Set<string>();

  constructor(options: LocalCredentialsOptions) {
    this.#options = options;
  }

  names(): Promise<string[]> {
    return this.#inTurn(async (revisions) => [...revisions.keys()]);
  }

  /** Installs the saved copy if needed. Returns its revision, 0 if unknown, or null if missing. */
  installed(name: string): Promise<Revision | null> {
    return this.#inTurn(async (revisions) =>
      (await this.#options.files.restore(name)) ? (revisions.get(name) ?? 0) : null,
    );
  }

  /** Installs and saves this record's value, or a newer one. Concurrent calls share a fetch. */
  async update({ name, modRevision }: Credential): Promise<void> {
    await this.#fetches.get(name);
    if ((await this.installed(name)) === modRevision && !this.#unkept.has(name)) return;
    const fetch =
      this.#fetches.get(name) ?? this.#fetch(name).finally(() => this.#fetches.delete(name));
    this.#fetches.set(name, fetch);
    await fetch;
  }

  /** Exposes a local value as a podman secret. Returns false if there is no such value. */
  linkSecret(name: string): Promise<boolean> {
    return this.#inTurn(async (revisions) => {
      const { files } = this.#options;
      if (!revisions.has(name) || !(await files.restore(name))) return false;
      await files.linkSecret(name);
      this.#linked.add(name);
      return true;
    });
  }

  /** Returns whether `linkSecret` has succeeded for the value since musterd has started. */
  isLinked(name: string): boolean {
    return this.#linked.has(name);
  }

  /** Removes a value. `isUnused` is checked at the last moment, since a unit may have arrived. */
  remove(name: string, isUnused: () => boolean): Promise<void> {
    return this.#inTurn(async (revisions) => {
      if (!revisions.has(name) || !isUnused()) return;
      await this.#options.files.remove(name);
      for (const known of [revisions, this.#unkept, this.#linked, this.#failures])
        known.delete(name);
    });
  }

  async #fetch(name: string): Promise<void> {
    const { files, fetch, log } = this.#options;
    const found = await fetch(name).catch((cause: unknown) => {
      throw this.#fetchError(name, messageOf(cause));
    });
    if (found === null) throw this.#fetchError(name, 'the server does not have it');
    this.#failures.delete(name);
    await this.#inTurn(async (revisions) => {
      if (!(await files.install(name, found.value)))
        log.warn({ credential: name }, 'a file of the host in /run/credstore hides a secret');
      revisions.set(name, found.revision);
      this.#unkept.add(name);
      await files.keep(name, found.value, found.revision);
      this.#unkept.delete(name);
    });
  }

  #fetchError(name: string, reason: string): Error {
    const now = this.#options.clock.monotonic();
    const known = this.#failures.get(name);
    const since = known !== undefined && now - known.latest < forgetMs ? known.since : now;
    this.#failures.set(name, { since, latest: now });
    const text = `cannot get the secret ${name}: ${reason}`;
    return now - since < outageGraceMs ? new StoreUnavailableError(text) : new Error(text);
  }

  #inTurn<T>(step: (revisions: Map<string, Revision>) => Promise<T>): Promise<T> {
    return this.#mutex.run(async () => {
      this.#revisions ??= new Map(await this.#options.files.list());
      return step(this.#revisions);
    });
  }
}

/** The credentials on this machine's disks. Each change is atomic. Calls must not overlap. */
export interface CredentialDiskStore {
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
