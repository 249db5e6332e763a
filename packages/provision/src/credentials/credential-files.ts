import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { lstat, mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Revision } from '@muster/core/model/unit';
import { nullIfMissing } from '@muster/core/runtime/errors';
import type { CredentialDiskStore } from '@muster/agent/credentials/local-credentials';
import type { Config } from '@muster/host/config/config-model';
import { readFileIfPresent, writeFileAtomically } from '@muster/host/state-files/atomic-file';
import { PodmanSecretLinks } from '@muster/systemd/podman/secret-links';

/** The directories besides `/run/credstore` in which systemd looks up a credential by name. */
const hostStores = [
  'etc/credstore',
  'usr/local/lib/credstore',
  'usr/lib/credstore',
  'run/credentials/@system',
  'run/host/credentials',
];

/**
 * The temporary file for atomic writes. Its name is no valid credential name, and is fixed so that
 * crashes do not leave more and more secrets behind.
 */
const temporaryName = '.muster-new';

/** Returns null with --user or --dev, because such a musterd installs no credentials. */
export function openCredentialFiles(
  config: Config,
  env: NodeJS.ProcessEnv,
): DiskCredentialFiles | null {
  if (config.agent.manager === 'user' || config.dev) return null;
  return new DiskCredentialFiles({ root: '/', state: config.state, runtime: config.runtime, env });
}

interface DiskOptions {
  readonly root: string;
  readonly state: string;
  readonly runtime: string;
  /** The environment of podman. */
  readonly env: NodeJS.ProcessEnv;
}

/**
 * Writes credentials to `/run/credstore`, and keeps copies for the next boot in the state
 * directory.
 *
 * The operator may have files in `/run/credstore`, too. So the digest of each value is recorded
 * before it is written, and only a file with such a digest is ever replaced or removed.
 */
export class DiskCredentialFiles implements CredentialDiskStore {
  readonly #root: string;
  readonly #installed: string;
  readonly #digests: string;
  readonly #copies: string;
  readonly #revisions: string;
  /** Has a marker file for each podman secret that muster created, so only these are removed. */
  readonly #linked: string;
  readonly #links: PodmanSecretLinks;

  constructor({ root, state, runtime, env }: DiskOptions) {
    this.#root = root;
    this.#installed = join(root, 'run/credstore');
    this.#digests = join(runtime, 'credential-digests');
    this.#copies = join(state, 'credstore');
    this.#revisions = join(state, 'credential-revisions');
    this.#linked = join(state, 'credential-secrets');
    this.#links = new PodmanSecretLinks(this.#installed, env);
  }

  async list(): Promise<ReadonlyMap<string, Revision>> {
    const held = new Map<string, Revision>();
    for (const directory of [this.#digests, this.#copies, this.#linked]) {
      for (const name of (await readdir(directory).catch(nullIfMissing)) ?? []) {
        if (name === temporaryName) continue;
        held.set(name, Number(await readFileIfPresent(join(this.#revisions, name))) || 0);
      }
    }
    return held;
  }

  async install(name: string, value: Uint8Array): Promise<boolean> {
    const present = await this.#ownDigest(name);
    if (present === 'foreign') return false;
    const digest = digestOf(value);
    if (present === digest) return true;
    await write(this.#digests, name, `${digest} ${present}`);
    await write(this.#installed, name, value);
    await write(this.#digests, name, digest);
    return true;
  }

  async keep(name: string, value: Uint8Array, revision: Revision): Promise<void> {
    // Write the value before its revision, so that a crash cannot make an old value look new.
    await write(this.#copies, name, value);
    await write(this.#revisions, name, String(revision));
  }

  async restore(name: string): Promise<boolean> {
    if (existsSync(join(this.#installed, name))) return true;
    const value = await readFile(join(this.#copies, name)).catch(nullIfMissing);
    return value !== null && this.install(name, value);
  }

  async hostHas(name: string): Promise<boolean> {
    return hostStores.some((store) => existsSync(join(this.#root, store, name)));
  }

  /** Whether systemd could find a credential of this name that muster has not installed. */
  async isOfHost(name: string): Promise<boolean> {
    // This cannot race with muster's own writes: a digest file always outlives its value.
    const isForeign =
      existsSync(join(this.#installed, name)) && !existsSync(join(this.#digests, name));
    return isForeign || this.hostHas(name);
  }

  async podmanHas(name: string): Promise<boolean> {
    return (await this.#links.kindOf(name)) === 'other';
  }

  async linkSecret(name: string): Promise<void> {
    if ((await this.#links.kindOf(name)) !== 'none') return;
    await write(this.#linked, name, '');
    await this.#links.create(name);
  }

  async remove(name: string): Promise<void> {
    // Remove the value even if podman fails. The marker stays, so the next musterd retries.
    await this.#unlinkSecret(name).catch(() => undefined);
    const isOwn = (await this.#ownDigest(name)) !== 'foreign';
    for (const directory of [this.#installed, this.#revisions, this.#copies, this.#digests]) {
      if (isOwn || directory !== this.#installed) await rm(join(directory, name), { force: true });
      await rm(join(directory, temporaryName), { force: true });
    }
  }

  async removeAll(): Promise<void> {
    for (const name of (await this.list()).keys()) await this.remove(name);
    for (const directory of [this.#revisions, this.#copies, this.#digests, this.#linked])
      await rm(directory, { recursive: true, force: true });
  }

  async #unlinkSecret(name: string): Promise<void> {
    if (!existsSync(join(this.#linked, name))) return;
    await this.#links.remove(name);
    await rm(join(this.#linked, name));
  }

  /**
   * Returns the digest of the installed file, `missing`, or `foreign` if muster did not write it.
   */
  async #ownDigest(name: string): Promise<string> {
    const path = join(this.#installed, name);
    const stats = await lstat(path).catch(nullIfMissing);
    if (stats === null) return 'missing';
    const noted = await readFileIfPresent(join(this.#digests, name));
    if (noted === null || !stats.isFile()) return 'foreign';
    const digest = digestOf(await readFile(path));
    return noted.includes(digest) ? digest : 'foreign';
  }
}

async function write(directory: string, name: string, content: string | Uint8Array): Promise<void> {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const temporary = join(directory, temporaryName);
  await rm(temporary, { force: true });
  await writeFileAtomically(join(directory, name), content, 0o600, temporary);
}

const digestOf = (value: Uint8Array): string => createHash('sha256').update(value).digest('hex');
