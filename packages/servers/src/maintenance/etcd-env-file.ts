import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { parseRecord } from '@muster/core';
import { readFileIfPresent, writeFileAtomically } from '@muster/host';
import {
  etcdDefaultSettings,
  etcdSecuritySettings,
  skipSanCheckVariables,
} from '../members/local-etcd.ts';

/**
 * Returns the `etcd.env` that this version of etcd should have. Only the security settings are
 * overwritten, and missing defaults are added. All other lines stay as they are.
 */
export function desiredEtcdEnv(text: string, state: string, version: string): string {
  const security = etcdSecuritySettings(state, version);
  const missing = new Map(Object.entries({ ...security, ...etcdDefaultSettings }));
  const lines = text.split('\n').flatMap((line) => {
    const [, name = '', , value] = /^\s*ETCD_(\w+)\s*=\s*(["']?)(.*?)\2\s*$/.exec(line) ?? [];
    missing.delete(name);
    const wanted = security[name];
    // etcd 3.6 refuses to start if it has both names of this setting.
    if (wanted === undefined)
      return Object.values(skipSanCheckVariables).includes(name) ? [] : [line];
    return [value === String(wanted) ? line : `ETCD_${name}=${wanted}`];
  });
  const kept = lines.join('\n');
  const added = [...missing].map(([name, value]) => `ETCD_${name}=${value}\n`).join('');
  return added === '' || kept.endsWith('\n') ? kept + added : `${kept}\n${added}`;
}

/** Updates `etcd.env`. Until `keep` is called, even a later musterd can `undo` the update. */
export class EtcdEnvFile {
  readonly #state: string;
  readonly #path: string;
  readonly #trial: string;

  constructor(state: string) {
    this.#state = state;
    this.#path = join(state, 'etcd/etcd.env');
    this.#trial = `${this.#path}.trial`;
  }

  async isOutdated(version: string): Promise<boolean> {
    return (await this.#change(version)) !== null;
  }

  async update(version: string): Promise<void> {
    const change = await this.#change(version);
    if (change === null) return;
    await writeFileAtomically(this.#trial, JSON.stringify(change), 0o600);
    await writeFileAtomically(this.#path, change.after, 0o600);
  }

  async keep(): Promise<void> {
    await rm(this.#trial, { force: true });
  }

  /**
   * Restores the old `etcd.env`, unless it was changed since, for example by `set-address`.
   * @returns whether the file was restored
   */
  async undo(): Promise<boolean> {
    const trial = await readFileIfPresent(this.#trial);
    if (trial === null) return false;
    const parsed = parseRecord(trial, (f) => ({
      before: f.text('before'),
      after: f.text('after'),
    }));
    const isOnTrial =
      parsed.type === 'parsed' && (await readFileIfPresent(this.#path)) === parsed.record.after;
    if (isOnTrial) await writeFileAtomically(this.#path, parsed.record.before, 0o600);
    await this.keep();
    return isOnTrial;
  }

  async #change(version: string): Promise<{ before: string; after: string } | null> {
    const before = await readFileIfPresent(this.#path);
    if (before === null) return null;
    const after = desiredEtcdEnv(before, this.#state, version);
    return after === before ? null : { before, after };
  }
}
