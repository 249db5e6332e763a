import type { Revision } from '@muster/core/model/unit';
import { unrestoredMachineReasons } from '@muster/core/recovery/server-health';
import type { ServerHealth, EtcdMaintenanceLock } from '@muster/core/recovery/server-health';
import { ConflictError, InvalidInputError } from '@muster/core/runtime/errors';
import { parseRecord } from '@muster/core/text/json-fields';
import type { JsonFields } from '@muster/core/text/json-fields';
import { parsePolicy } from '../records/codec.ts';
import { createKeyBuilder } from '../records/keys.ts';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { parseServerTurn } from '../records/maintenance-codec.ts';
import { get, prefixRange, put, remove, unchanged, getKey, readKey } from '../store/store.ts';
import type { Store, StoredKey, Watch } from '../store/store.ts';
import * as field from '../records/fields.ts';
import { recordOrNull } from '../records/kind.ts';

/** A machine that has joined as a server. */
export interface Server {
  readonly machine: string;
  readonly hostname: string;
  readonly address: string;
  /** Whether its musterd has run, and will therefore start etcd once it is made a member. */
  readonly isReady: boolean;
  /** Set when a leader resets `isReady`. It tells a server that is down from one that joins. */
  readonly wasReady?: true;
  /** Whether machines connect to this server's etcd. True for voters that are not leaving. */
  readonly isEndpoint: boolean;
  /** The id of an etcd member at this address whose data the machine has lost, or null. */
  readonly lostMember: string | null;
}

/**
 * The steps of a machine that leaves: `drain` and `remove` ask the leader to move its units away
 * and to take it out. In between, a server writes `stop`, so that no other server leaves too.
 */
export type DepartureStep = 'drain' | 'stop' | 'remove';

/** The servers of a cluster that `musterctl init` has made, and the machines that leave it. */
export interface Roster {
  /** The servers, in the order in which they joined. */
  readonly servers: readonly Server[];
  /** The current step of each machine that is leaving, by machine-id. */
  readonly departures: ReadonlyMap<string, DepartureStep>;
  /** The servers' health reports by machine-id. */
  readonly health: ReadonlyMap<string, ServerHealth>;
  /** Which server may restart or defragment its etcd now. Absent if none may. */
  readonly turn?: EtcdMaintenanceLock | undefined;
  /** Whether the cluster has `etcd=large`. Absent if `policy` is malformed. It is not watched. */
  readonly isLarge?: boolean | undefined;
  /** The revision at which `servers` was written, or 0 if it never was. */
  readonly modRevision: Revision;
  /** The revision at which all this was read. */
  readonly revision: Revision;
}

const maxAttempts = 10;

export function departureKey(prefix: string, machine: string): string {
  return `${prefix}/roster/departure/${machine}`;
}

/** Reads and writes the records below `roster/`. All methods throw as `Store.txn`. */
export class RosterStore {
  readonly #store: Store;
  readonly #prefix: string;
  readonly #serversKey: string;
  readonly #keys: EtcdKeyBuilder;
  #lastRead: Roster | null = null;

  constructor(store: Store, prefix: string) {
    this.#store = store;
    this.#prefix = prefix;
    this.#serversKey = `${prefix}/roster/servers`;
    this.#keys = createKeyBuilder(prefix);
  }

  /** The result of the last `read`, for use while etcd is down. Null before the first read. */
  get lastRead(): Roster | null {
    return this.#lastRead;
  }

  /** @throws {InvalidInputError} if the list of servers cannot be parsed */
  async read(): Promise<Roster> {
    const range = prefixRange(`${this.#prefix}/roster/`);
    const success = [get(range), getKey(this.#keys.policy)];
    const { gets, revision } = await this.#store.txn({ success });
    const keys = gets[0]?.keys ?? [];
    const stored = keys.find(({ key }) => key === this.#serversKey);
    const under = departureKey(this.#prefix, '');
    const departures = new Map<string, DepartureStep>();
    for (const { key, value } of keys.filter((each) => each.key.startsWith(under))) {
      const parsed = parseRecord(value, (fields) =>
        fields.oneOf<DepartureStep>('step', ['drain', 'stop', 'remove']),
      );
      // Workers write these records, so a malformed one is skipped and does not block the rest.
      if (parsed.type === 'parsed') departures.set(key.slice(under.length), parsed.record);
    }
    const servers = stored === undefined ? [] : parseServers(stored);
    const storedTurn = keys.find(({ key }) => key === this.#keys.serverTurn);
    const turn = recordOrNull(storedTurn && parseServerTurn(storedTurn)) ?? undefined;
    const health = new Map<string, ServerHealth>();
    for (const { value } of keys.filter(({ key }) => key.startsWith(this.#healthKey('')))) {
      const parsed = parseRecord(value, parseServerHealth);
      if (parsed.type === 'parsed') health.set(parsed.record.machine, parsed.record);
    }
    const isLarge = isLargeIn(gets[1]?.keys[0]);
    const modRevision = stored?.modRevision ?? 0;
    this.#lastRead = { servers, departures, health, turn, isLarge, modRevision, revision };
    return this.#lastRead;
  }

  /**
   * Calls the listener at each change after `revision`, and when the watch breaks. The frequent
   * health reports are not watched, because every machine has such a watch.
   */
  watch(revision: Revision, listener: () => void): Watch {
    const all = prefixRange(`${this.#prefix}/roster/`);
    const health = prefixRange(this.#healthKey(''));
    const ranges = [
      { key: all.key, end: health.key },
      { key: health.end ?? health.key, end: all.end },
    ].map((range) => ({ range, from: revision + 1 }));
    return this.#store.watch(ranges, {
      opened: () => undefined,
      events: listener,
      failed: listener,
    });
  }

  /** @returns false if somebody else has changed the servers since `before` was read */
  async writeServers(before: Roster, servers: readonly Server[]): Promise<boolean> {
    const key = this.#serversKey;
    const { succeeded } = await this.#store.txn({
      compare: [unchanged(key, before.modRevision)],
      success: [put(key, JSON.stringify({ servers }))],
    });
    return succeeded;
  }

  /** Updates the list of servers. After a conflict, `change` is called again with a new read. */
  async changeServers(change: (roster: Roster) => readonly Server[]): Promise<readonly Server[]> {
    for (let attempt = 0; attempt < maxAttempts; attempt += 1) {
      const roster = await this.read();
      const servers = change(roster);
      if (servers === roster.servers || (await this.writeServers(roster, servers))) return servers;
    }
    throw new ConflictError('the list of servers is being changed by others, try again');
  }

  /** Adds an entry of at least this size to etcd's log, which changes no key. */
  async writePadding(bytes: number): Promise<void> {
    await this.#store.txn({ success: [remove(`${this.#prefix}/roster/unused`.padEnd(bytes))] });
  }

  async writeHealth(health: ServerHealth, lease: string): Promise<void> {
    const key = this.#healthKey(health.machine);
    await this.#store.txn({ success: [put(key, JSON.stringify(health), lease)] });
  }

  async beginDeparture(machine: string, step: DepartureStep): Promise<void> {
    const key = departureKey(this.#prefix, machine);
    await this.#store.txn({ success: [put(key, JSON.stringify({ step }))] });
  }

  async endDeparture(machine: string): Promise<void> {
    await this.#store.txn({ success: [remove(departureKey(this.#prefix, machine))] });
  }

  /** Revokes a machine's lease, because etcd renews it even for a user that was removed. */
  async endPresence(machine: string): Promise<void> {
    const lease = (await readKey(this.#store, this.#keys.machine(machine)))?.lease ?? null;
    if (lease !== null) await this.#store.revokeLease(lease);
  }

  /** Removes the authorities, tokens and certificates, so that `init` can use this etcd again. */
  async dissolve(): Promise<void> {
    const prefixes = ['/roster/', '/certificate/', '.ca/'].map((end) => this.#prefix + end);
    const { gets } = await this.#store.txn({
      success: prefixes.map((each) => get(prefixRange(each))),
    });
    // The keys for the certificates of routes stay, because routes work without `init`.
    const { routeAuthority, accountKey } = this.#keys;
    for (const { key } of gets.flatMap(({ keys }) => keys)) {
      if (key === routeAuthority || key === accountKey) continue;
      await this.#store.txn({ success: [remove(key)] });
    }
  }

  #healthKey(machine: string): string {
    return `${this.#prefix}/roster/health/${machine}`;
  }
}

function isLargeIn(policy: StoredKey | undefined): boolean | undefined {
  if (policy === undefined) return false;
  const parsed = parsePolicy(policy);
  return parsed.type === 'parsed' ? parsed.record.etcd === 'large' : undefined;
}

const readServers = field.objects<Server>({
  machine: field.text,
  hostname: field.text,
  address: field.text,
  isReady: field.flag,
  wasReady: field.trueOrAbsent,
  isEndpoint: field.flag,
  lostMember: field.nullable(field.text),
});

function parseServers({ key, value }: StoredKey): readonly Server[] {
  const parsed = parseRecord(value, (f) => readServers(f, 'servers'));
  if (parsed.type === 'malformed') throw new InvalidInputError(`etcd: ${key} ${parsed.problem}`);
  return parsed.record;
}

/** Reads a server's health report, whose JSON is the same in etcd and in the API. */
export const parseServerHealth: (f: JsonFields) => ServerHealth = field.tableReader<ServerHealth>({
  machine: field.text,
  hostname: field.text,
  address: field.text,
  version: field.text,
  member: field.nullable(
    field.object({
      version: field.text,
      isLearner: field.flag,
      databaseBytes: field.count,
      usedBytes: field.count,
      quotaBytes: field.count,
    }),
  ),
  freeBytes: field.nullable(field.amount),
  certificateExpiresAt: field.nullable(field.count),
  lacksAddress: field.trueOrAbsent,
  fullBackupAt: field.optional(field.amount),
  strays: field.optional(
    field.objects({ reason: field.oneOf(unrestoredMachineReasons), address: field.text }),
  ),
  backup: field.optional(
    field.object({ savedAt: field.nullable(field.amount), problem: field.optional(field.text) }),
  ),
  due: field.optional(
    field.object({
      work: field.oneOf(['restart', 'defragment']),
      problem: field.optional(field.text),
      isForAlarm: field.trueOrAbsent,
    }),
  ),
});
