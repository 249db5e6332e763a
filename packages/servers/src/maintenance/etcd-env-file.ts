import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { parseRecord } from '@muster/core/text/json-fields';
import { readFileIfPresent, writeFileAtomically } from '@muster/host/state-files/atomic-file';
import type { Roster } from '@muster/registry/members/roster';
import {
  withElectionTimeout,
  withLargeClusterSettings,
  withLines,
} from '../members/etcd-tuning.ts';
import {
  etcdDefaultSettings,
  etcdSecuritySettings,
  skipSanCheckVariables,
} from '../members/local-etcd.ts';

/** The facts about the cluster on which `etcd.env` depends. */
export interface EtcdClusterShape extends Pick<Roster, 'isLarge'> {
  readonly servers: readonly { readonly isEndpoint: boolean }[];
}

/**
 * Returns the `etcd.env` that this version of etcd should have. Only the security settings are
 * overwritten, and missing defaults are added. The operator's other lines stay as they are.
 */
export function desiredEtcdEnv(
  text: string,
  state: string,
  version: string,
  cluster: EtcdClusterShape,
): string {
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
  const added = [...missing].map(([name, value]) => `ETCD_${name}=${value}\n`).join('');
  const complete = withLines(lines.join('\n'), added);
  // Fewer than three voters elect no new leader after a loss, and a restart would pause them.
  const voters = cluster.servers.filter(({ isEndpoint }) => isEndpoint).length;
  const timed = voters < 3 ? complete : withElectionTimeout(complete);
  const { isLarge } = cluster;
  return isLarge === undefined ? timed : withLargeClusterSettings(timed, state, isLarge);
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

  async isOutdated(version: string, cluster: EtcdClusterShape): Promise<boolean> {
    return (await this.#change(version, cluster)) !== null;
  }

  async update(version: string, cluster: EtcdClusterShape): Promise<void> {
    const change = await this.#change(version, cluster);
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

  async #change(
    version: string,
    cluster: EtcdClusterShape,
  ): Promise<{ before: string; after: string } | null> {
    const before = await readFileIfPresent(this.#path);
    if (before === null) return null;
    const after = desiredEtcdEnv(before, this.#state, version, cluster);
    return after === before ? null : { before, after };
  }
}
