import type { Machine } from '@muster/core/model/machine';
import type { Revision } from '@muster/core/model/unit';
import type { MachineOsStatus } from '@muster/core/model/update';
import type { StoredPresence } from './duplicate-machine.ts';
import { encodePresence, parsePresence } from '../records/codec.ts';
import { get, put, unchanged, readKey, getKey } from '../store/store.ts';
import type { PresenceOptions, PresenceSession } from './presence-options.ts';

/** Reads and writes the presence record of this machine. */
export class OwnPresenceStore {
  /** The state of the operating system, which each write includes. Null if none was reported. */
  system: MachineOsStatus | null = null;
  /** The durations of `read`. The fastest one shows how far away etcd is. */
  readMs = { last: 0, fastest: Infinity };
  readonly #options: PresenceOptions;
  /** Settles when the last call of `goDown` has its response. */
  #goingDown: Promise<unknown> = Promise.resolve();

  constructor(options: PresenceOptions) {
    this.#options = options;
  }

  encode(machine: Omit<Machine, 'modRevision'>, token: string): string {
    const { system } = this;
    return encodePresence(system === null ? machine : { ...machine, system }, token);
  }

  /** Reads this machine's presence record. Returns null if there is none. */
  async read(): Promise<StoredPresence | null> {
    const { store, keys, machineId, clock, log } = this.#options;
    const key = keys.machine(machineId);
    const askedAt = clock.monotonic();
    const stored = await readKey(store, key);
    const last = clock.monotonic() - askedAt;
    this.readMs = { last, fastest: Math.min(this.readMs.fastest, last) };
    if (stored === undefined) return null;
    const parsed = parsePresence(machineId, stored);
    if (parsed.type === 'parsed') return { stored, record: parsed.record };
    log.warn({ key, problem: parsed.problem }, 'the record of this machine does not parse');
    return { stored, record: null };
  }

  /**
   * Publishes these facts if the record belongs to the session, unless they are already stored.
   * @param seen - the stored record, or null to have it read first
   * @returns false if the record is not on the session's lease, or has changed meanwhile
   */
  async write(
    { lease, token }: { readonly lease: string; readonly token: string },
    machine: PresenceContent,
    seen: StoredPresence | null,
  ): Promise<boolean> {
    const { store, keys, machineId, clock } = this.#options;
    const key = keys.machine(machineId);
    const present = seen ?? (await this.read());
    // Without this wait, the write could undo a `goesDown` whose response is still in flight.
    await this.#goingDown;
    const at = present?.record?.machine.at;
    const withOldTime = this.encode({ ...machine, ...(at === undefined ? {} : { at }) }, token);
    if (present?.stored.value === withOldTime) return true;
    const value = this.encode({ ...machine, at: clock.now() }, token);
    const { succeeded, gets } = await store.txn({
      compare: [
        { target: 'lease', key, equals: lease },
        // A timed-out write may arrive after a later one. This compare then refuses it.
        unchanged(key, present?.stored.modRevision),
      ],
      success: [put(key, value, lease)],
      failure: [getKey(key)],
    });
    // An attempt whose response was lost may have been applied.
    return succeeded || (gets[0]?.keys[0]?.value === value && gets[0].keys[0].lease === lease);
  }

  /** Publishes that this machine is about to reboot. See `OsStatusPublisher.goDown`. */
  goDown(
    session: () => PresenceSession | null,
    system: MachineOsStatus,
    permission: Revision,
  ): Promise<boolean> {
    const written = this.#writeIfPermitted(session, { ...system, goesDown: true }, permission);
    this.#goingDown = written.catch(() => undefined);
    return written;
  }

  async #writeIfPermitted(
    session: () => PresenceSession | null,
    system: MachineOsStatus,
    permission: Revision,
  ): Promise<boolean> {
    const { store, identity, keys, machineId, clock } = this.#options;
    const present = await this.read();
    const own = session();
    if (own === null || present?.record?.token !== own.token) return false;
    const key = keys.machine(machineId);
    const value = encodePresence({ ...present.record.machine, system, at: clock.now() }, own.token);
    const { succeeded, gets } = await store.txn({
      compare: [
        identity.fence(),
        unchanged(keys.maintenance(machineId), permission),
        { target: 'lease', key, equals: own.lease },
        unchanged(key, present.stored.modRevision),
      ],
      // The assignments are read in the same transaction, because their watch may lag behind.
      success: [put(key, value, own.lease), get(keys.range('assignment', machineId))],
    });
    const hasNewUnit = gets[0]?.keys.some(({ createRevision }) => createRevision > permission);
    if (!succeeded || hasNewUnit === true || session() !== own) return false;
    this.system = system;
    return true;
  }

  /** Ends the lease of a record from an earlier boot, whose states are out of date. */
  async endFormerBoot(present: StoredPresence | null, bootId: string): Promise<void> {
    const former = present?.stored.lease ?? null;
    if (former === null || present?.record?.machine.bootId === bootId) return;
    await this.#options.store.revokeLease(former).catch((err: unknown) => {
      this.#options.log.debug({ err }, 'could not end the lease of the previous boot');
    });
  }
}

/** What a machine reports about itself. */
export type MachineSelfReport = Omit<
  Machine,
  'modRevision' | 'awaySince' | 'isShuttingDown' | 'at'
>;

/** `MachineSelfReport` and whether the machine is shutting down. */
export type PresenceContent = MachineSelfReport & Pick<Machine, 'awaySince' | 'isShuttingDown'>;

/** Publishes `Machine.system`. It stays in the presence when other facts or the lease change. */
export interface OsStatusPublisher {
  /** Publishes in the background, with retries. It may be called before the registration. */
  report(system: MachineOsStatus): void;
  /**
   * Announces a reboot by publishing `system` with `goesDown`. The transaction requires that the
   * machine's maintenance record is unchanged and that the presence belongs to this process.
   * @param permission - the mod revision of that maintenance record
   * @returns false if the machine must not reboot, as when a unit was assigned after the permission
   * @throws {StoreUnavailableError} The machine must not reboot then either.
   */
  goDown(system: MachineOsStatus, permission: Revision): Promise<boolean>;
}
