import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { snapshotOrNull } from '@muster/core/interfaces/cluster-view';
import type { WatchedRecords } from '@muster/core/interfaces/discovery';
import { isEncrypting, predatesEncryption, tunnelStages } from '@muster/core/model/encryption';
import type { EncryptionSettings, TunnelPeer } from '@muster/core/model/encryption';
import type { Revision } from '@muster/core/model/unit';
import type { JsonFields } from '@muster/core/text/json-fields';
import { recordFile } from '@muster/host/state-files/state-file';
import type { StateFile } from '@muster/host/state-files/state-file';

export type TunnelPolicy = Omit<EncryptionSettings, 'origin' | 'refusal'>;

export interface TunnelSourceOptions {
  readonly settings: WatchedRecords<TunnelPolicy>;
  /** Returns false while etcd may have the records of a backup, as during the hold after a restore. */
  readonly isStoreCurrent: () => boolean;
  /** Returns false if a machine is known to have no valid certificate. */
  readonly mayBeMember: (machine: string) => boolean;
  readonly storeRevision: () => Revision | null;
  readonly stateDirectory: string;
}

const noTunnel: TunnelPolicy = {
  isOn: false,
  chosenAt: 0,
  stage: 'off',
  peers: [],
  modRevision: 0,
};

/** Derives the policy from etcd, and keeps it in `tunnel.json` for a boot without etcd. */
export class TunnelPolicySource {
  readonly #options: TunnelSourceOptions;
  readonly #file: StateFile<TunnelPolicy>;
  /** The last known policy. It is undefined before `load`, and null if the file is damaged. */
  #policy: TunnelPolicy | null | undefined;
  #savedText = '';

  constructor(options: TunnelSourceOptions) {
    this.#options = options;
    this.#file = recordFile(join(options.stateDirectory, 'tunnel.json'), parsePolicy);
  }

  async load(): Promise<void> {
    if (this.#policy !== undefined) return;
    this.#policy = await this.#file.load().then(
      (saved) => saved ?? noTunnel,
      () => null,
    );
    this.#savedText = JSON.stringify(this.#policy);
  }

  hasReadStore(): boolean {
    return snapshotOrNull(this.#options.settings) !== null;
  }

  /**
   * Brings the last known policy up to date with etcd, and returns it. The result is remembered,
   * because the next one builds on it: it applies while etcd cannot be read, outranks the record of
   * a backup, and supplies the peers that such a record lacks. Only `save` writes it to the file.
   * @returns null before `load`, or if neither etcd nor the file tells the policy
   */
  refresh(): TunnelPolicy | null {
    if (this.#policy === undefined) return null;

    this.#policy = this.#policyAfter(this.#policy);
    return this.#policy;
  }

  async save(policy: TunnelPolicy): Promise<void> {
    const text = JSON.stringify(policy);
    if (text === this.#savedText) return;
    await (policy.stage === 'off' ? rm(this.#file.path, { force: true }) : this.#file.save(policy));
    this.#savedText = text;
  }

  #policyAfter(known: TunnelPolicy | null): TunnelPolicy | null {
    const snapshot = snapshotOrNull(this.#options.settings);
    if (snapshot === null || snapshot.unreadable.length > 0) return known;

    const stored = snapshot.records.get('encryption') ?? null;
    if (known !== null && this.#outranks(known, stored)) return known;
    if (stored === null || stored.stage === 'off') return noTunnel;

    const { isOn, chosenAt, stage, modRevision } = stored;
    const peers = this.#withKnownPeers(stored.peers, known?.peers ?? []);
    return { isOn, chosenAt, stage, peers, modRevision };
  }

  /** Only a later choice ends encryption. A missing record or that of a backup does not. */
  #outranks(own: TunnelPolicy, stored: TunnelPolicy | null): boolean {
    if (!isEncrypting(own)) return false;
    // After --accept-store the revisions may have begun anew, and then they order nothing.
    const isOtherStore = (this.#options.storeRevision() ?? Infinity) < own.chosenAt;
    return isOtherStore ? stored === null : predatesEncryption(stored, own.chosenAt);
  }

  /**
   * The list in a backup may lack machines that still run units, or have their former addresses.
   * So a known peer stays while it is a member, and during the hold the newer of two entries counts.
   */
  #withKnownPeers(stored: readonly TunnelPeer[], known: readonly TunnelPeer[]): TunnelPeer[] {
    const { isStoreCurrent, mayBeMember } = this.#options;
    const candidates = isStoreCurrent()
      ? [...stored, ...known.filter(({ machine }) => mayBeMember(machine))]
      : [...stored, ...known].sort((a, b) => b.since - a.since);
    const taken = new Set<string>();
    const peers = candidates.filter(({ machine, address, publicKey }) => {
      const names = [machine, address, publicKey];
      if (names.some((name) => taken.has(name))) return false;
      for (const name of names) taken.add(name);
      return true;
    });
    return peers.sort((a, b) => (a.machine < b.machine ? -1 : 1));
  }
}

const parsePolicy = (f: JsonFields): TunnelPolicy => ({
  isOn: f.flag('isOn'),
  chosenAt: f.count('chosenAt'),
  stage: f.oneOf('stage', tunnelStages),
  peers: f.objects('peers').map((peer) => ({
    machine: peer.text('machine'),
    address: peer.text('address'),
    publicKey: peer.text('publicKey'),
    since: peer.count('since'),
  })),
  modRevision: f.count('modRevision'),
});
