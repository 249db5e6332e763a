import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Authorities, Identity } from '@muster/core/model/access';
import type { Digest } from '@muster/core/model/bundle';
import type { Machine } from '@muster/core/model/machine';
import type { Revision } from '@muster/core/model/unit';
import type { Restore } from '@muster/core/recovery/restore';
import { InvalidInputError } from '@muster/core/runtime/errors';
import type { ParseResult } from '@muster/core/text/json-fields';
import { AlarmAction } from 'etcd3';
import type { EtcdStore } from '../etcd/etcd-store.ts';
import { encodeIdentity, parseCaRecord, parseHolder } from '../records/access-codec.ts';
import { parseClusterIdRecord, parseMachine } from '../records/codec.ts';
import { createKeyBuilder } from '../records/keys.ts';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { encodeMaintenance, parseMaintenance } from '../records/maintenance-codec.ts';
import { encodeRestore, parseRestore } from '../records/restore-codec.ts';
import { newNonce } from '../store/nonce.ts';
import { get, singleKeyRange, put, remove } from '../store/store.ts';
import type { KeyRange, StoredKey } from '../store/store.ts';
import { ClusterRecordCache } from '../view/cluster-model.ts';
import { readAllPages } from '../view/read-pages.ts';
import { trialWrites } from './trial-writes.ts';

/** The facts about a backup's cluster that a restore needs. */
export interface BackupClusterInfo {
  readonly clusterId: string;
  readonly authorities: Authorities;
  readonly holders: readonly Identity[];
  /** The machines that were registered when the backup was made. */
  readonly machines: readonly Machine[];
  /** The previous restore, or null if there was none. */
  readonly restore: Restore | null;
  /** The stored text of the record `notified`, if there is one. */
  readonly alerts?: string;
  readonly trees: readonly Digest[];
  readonly counts: { readonly units: number; readonly credentials: number };
}

const pageKeys = 1000;
const writesPerTxn = 100;

/**
 * Reads and changes restored data. Its writes are unconditional, so they are only safe while no
 * musterd is connected to this etcd. All methods need the role root, and throw as `Store.txn`.
 */
export class RestoredEtcdEditor {
  readonly #store: EtcdStore;
  readonly #keys: EtcdKeyBuilder;

  constructor(store: EtcdStore, prefix: string) {
    this.#store = store;
    this.#keys = createKeyBuilder(prefix);
  }

  /** Alarms survive a restore, and etcd refuses writes or even reads while it has one. */
  async disarmAlarms(): Promise<void> {
    await this.#store.request('disarm its alarms', async ({ maintenance }) => {
      const { alarms } = await maintenance.alarm({ action: AlarmAction.Get });
      for (const { memberID, alarm } of alarms)
        await maintenance.alarm({ action: AlarmAction.Deactivate, memberID, alarm });
    });
  }

  /**
   * Reads the cluster. Returns null if the prefix has none that `musterctl init` has made.
   * @param revision - that of the backup, because later ones lack the machines whose leases have
   *   expired. Defaults to the newest.
   */
  async read(revision?: Revision): Promise<BackupClusterInfo | null> {
    const keys = this.#keys;
    const all = (range: KeyRange): Promise<StoredKey[]> => this.#all(range, revision);
    const [cluster] = await all(singleKeyRange(keys.cluster));
    const [authorities] = await all(singleKeyRange(keys.authorities));
    if (cluster === undefined || authorities === undefined) return null;
    const machines = await all(keys.range('machine'));
    const [alerts] = await all(singleKeyRange(keys.notified));
    const counted = [keys.range('unit'), keys.range('credential')];
    const { gets } = await this.#store.txn({
      success: counted.map((range) => get(range, { limit: 1 })),
    });
    return {
      clusterId: required(cluster, parseClusterIdRecord(cluster)).id,
      authorities: required(authorities, parseCaRecord(authorities)),
      holders: valid((await all(keys.range('holder'))).map(parseHolder)),
      machines: valid(machines.map((stored) => parseMachine(nameOf(stored), stored))),
      restore: valid((await all(singleKeyRange(keys.restore))).map(parseRestore))[0] ?? null,
      ...(alerts && { alerts: alerts.value }),
      trees: (await all(keys.range('tree'))).map(nameOf),
      counts: { units: gets[0]?.count ?? 0, credentials: gets[1]?.count ?? 0 },
    };
  }

  /** Returns all records, as a musterd would see them. */
  async snapshot(clusterId: string): Promise<ClusterSnapshot> {
    const cache = new ClusterRecordCache(this.#keys);
    cache.apply((await this.#all(this.#keys.all)).map((stored) => ({ key: stored.key, stored })));
    return cache.snapshot(0, clusterId);
  }

  /** Leaves only the named units, gives the cluster new CAs, and removes its machines and logins. */
  async reduceToTrial(
    snapshot: ClusterSnapshot,
    units: ReadonlySet<string>,
    authorities: Authorities,
  ): Promise<void> {
    const keys = this.#keys;
    const stored = (await this.#all(keys.all)).map(({ key }) => key);
    const writes = trialWrites(keys, stored, snapshot, units);
    writes.push(put(keys.authorities, JSON.stringify(authorities)));
    while (writes.length > 0) await this.#store.txn({ success: writes.splice(0, writesPerTxn) });
  }

  /** Removes what was valid only at the time of the backup: leases, tokens and reboots. */
  async dropTransient(): Promise<void> {
    const store = this.#store;
    const { leases } = await store.request('list its leases', ({ leaseClient }) =>
      leaseClient.leaseLeases(),
    );
    for (const { ID } of leases) await store.revokeLease(ID);
    for (const { key } of await this.#all(this.#keys.tokens))
      await store.txn({ success: [remove(key)] });
    for (const stored of await this.#all(this.#keys.range('maintenance'))) {
      const [record] = valid([parseMaintenance(nameOf(stored), stored)]);
      if (record?.task?.type !== 'reboot') continue;
      const { task: _, ...rest } = record;
      const isEmpty = (rest.cordon ?? rest.accepted ?? rest.futileReboots) === undefined;
      const { key } = stored;
      await store.txn({
        success: [isEmpty ? remove(key) : put(key, encodeMaintenance(rest, newNonce()))],
      });
    }
  }

  async writeIdentity(holder: Identity): Promise<void> {
    const key = this.#keys.holder(holder.name);
    await this.#store.txn({ success: [put(key, encodeIdentity(holder, newNonce()))] });
  }

  /** Takes over the open alerts of the replaced etcd, so that their end is reported. */
  async continueAlerts(alerts: string): Promise<void> {
    const { notify, notified } = this.#keys;
    if ((await this.#all(singleKeyRange(notify))).length > 0)
      await this.#store.txn({ success: [put(notified, alerts)] });
  }

  /** Writes the record of the restore, and the certificate record of the restoring server. */
  async record(restore: Omit<Restore, 'modRevision'>, server: Identity): Promise<void> {
    const keys = this.#keys;
    await this.#store.txn({
      success: [
        put(keys.restore, encodeRestore(restore)),
        put(keys.holder(server.name), encodeIdentity(server, newNonce())),
        // The backup may mark this machine as lost and forgotten.
        remove(keys.loss(server.name)),
      ],
    });
  }

  /**
   * Stores new CAs with the records of their holders. It also deletes the internal CA of routes and
   * the ACME account, which the leader creates again for the next certificate.
   */
  async replaceAuthorities(authorities: Authorities, holders: readonly Identity[]): Promise<void> {
    const keys = this.#keys;
    const ops = [
      put(keys.authorities, JSON.stringify(authorities)),
      ...[keys.routeAuthority, keys.accountKey, keys.acme].map((key) => remove(key)),
      ...holders.map((holder) => put(keys.holder(holder.name), encodeIdentity(holder, newNonce()))),
    ];
    for (const op of ops) await this.#store.txn({ success: [op] });
  }

  async #all(range: KeyRange, at?: Revision): Promise<StoredKey[]> {
    const first = get(range, { limit: pageKeys, ...(at === undefined ? {} : { revision: at }) });
    const { gets, revision } = await this.#store.txn({ success: [first] });
    const rest = { ranges: [range], revision: at ?? revision, limit: pageKeys };
    return [...(await readAllPages(this.#store, gets, rest)).values()];
  }
}

function nameOf({ key }: StoredKey): string {
  return key.slice(key.lastIndexOf('/') + 1);
}

/** Returns the records that parse. The others are skipped, as a running musterd does. */
function valid<T>(all: readonly ParseResult<T>[]): T[] {
  return all.flatMap((each) => (each.type === 'parsed' ? [each.record] : []));
}

/** The error omits the parser's message, which could quote a part of a private key. */
function required<T>({ key }: StoredKey, parsed: ParseResult<T>): T {
  if (parsed.type === 'parsed') return parsed.record;
  throw new InvalidInputError(`the record ${key} does not parse; restore another backup`);
}
