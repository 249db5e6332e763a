import type { ClusterView, DisplayView } from '@muster/core/interfaces/cluster-view';
import type { RemovalAuditEntry, RecordHistory } from '@muster/core/interfaces/history';
import type { ProjectRegistry } from '@muster/core/interfaces/projects';
import type {
  StickyPinWrite,
  MachineLossWrite,
  StoredUnitDetail,
  UnitRegistry,
  UnitWrite,
  UnitWriteResult,
} from '@muster/core/interfaces/unit-registry';
import type { Machine, OperatorMetadata } from '@muster/core/model/machine';
import type { Maintenance } from '@muster/core/model/maintenance';
import type { RequestedMove } from '@muster/core/model/move';
import type { PackageUpdates } from '@muster/core/model/package-updates';
import type { RollingUpdate, ChangeWrite } from '@muster/core/model/rolling-update';
import type { RouteClaimWrite, RouteHost } from '@muster/core/model/route';
import type { Unit } from '@muster/core/model/unit';
import type { UpdateGroup } from '@muster/core/model/update';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import type { ParseResult } from '@muster/core/text/json-fields';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { writeWithDomainClaim } from './records/claim-writes.ts';
import { encodeRollingUpdate, parseRollingUpdate } from './records/rolling-update-codec.ts';
import {
  recordWrite,
  unconditionalWrite,
  commitWritesInBatches,
} from './records/conditional-writes.ts';
import type { ConditionalWrite, WriteOutcome } from './records/conditional-writes.ts';
import type { SharedClusterView } from './view/cluster-view.ts';
import {
  encodeSettings,
  parseAssignment,
  parseMachine,
  parsePlacement,
  parseUnit,
  encodePolicy,
  encodeFirewall,
} from './records/codec.ts';
import { encodeEncryption } from './records/encryption-codec.ts';
import { encodeAudit } from './records/audit-codec.ts';
import { createRestoreRegistry } from './features/restore-registry.ts';
import { createUpgradeRegistry } from './features/upgrade-registry.ts';
import { EtcdCredentialRegistry } from './features/credential-registry.ts';
import { createBackupStorageRegistry } from './features/backup-storage-registry.ts';
import { createAlertRegistry } from './features/notify-registry.ts';
import { EtcdBundleRegistry } from './features/bundle-registry.ts';
import { encodeRouteHost, parseRouteCa } from './records/route-codec.ts';
import { parseUnitState } from './records/state-codec.ts';
import { encodeMaintenance, encodeUpdateGroup } from './records/maintenance-codec.ts';
import { encodeRequestedMoves, encodeRebalance } from './records/move-codec.ts';
import { projectRegistry } from './project-registry.ts';
import { pinsWrite, machineLossWrite, unitRecordWrite } from './records/unit-writes.ts';
import { encodeDataOperation } from './records/data-operation-codec.ts';
import { encodeMachineData } from './records/machine-data-codec.ts';
import { encodePackageUpdates } from './records/package-codec.ts';
import { CompactedError, get, inChunks, singleKeyRange, put, getKey } from './store/store.ts';
import type { StoredKey } from './store/store.ts';
import { RestoreHoldGuard } from './view/hold-guard.ts';
import type { StoreContext } from './view/store-context.ts';
import { recordOrWarn } from './records/kind.ts';

interface UnitRegistryOptions extends StoreContext {
  readonly view: SharedClusterView;
  readonly history: RecordHistory;
  /** A key and its mod revision, which every write compares too. */
  readonly alsoExpect?: readonly [key: string, modRevision: number];
}

const getsPerTxn = 100;
/** Each sticky unit's pin takes up to two of a transaction's 128 compares. */
const pinsPerTxn = 60;
/** A read at a fixed revision is retried if a compaction removes that revision meanwhile. */
const maxDetailAttempts = 3;

/** The API's access to the store. */
export class EtcdUnitRegistry implements UnitRegistry {
  readonly history: RecordHistory;
  readonly credentials: UnitRegistry['credentials'];
  readonly notify: UnitRegistry['notify'];
  readonly backupStorage: UnitRegistry['backupStorage'];
  readonly policy: UnitRegistry['policy'];
  readonly restores: UnitRegistry['restores'];
  readonly upgrade: UnitRegistry['upgrade'];
  readonly bundles: UnitRegistry['bundles'];
  readonly dataOperations: UnitRegistry['dataOperations'];
  readonly #options: UnitRegistryOptions;
  readonly #hold: RestoreHoldGuard;
  readonly projects: ProjectRegistry;

  constructor(options: UnitRegistryOptions) {
    const { keys } = options;
    this.#options = options;
    this.#hold = new RestoreHoldGuard(options);
    const one = this.#one.bind(this);
    this.credentials = new EtcdCredentialRegistry({ ...options, write: one });
    this.notify = createAlertRegistry(options, one);
    this.backupStorage = createBackupStorageRegistry(options, one);
    this.policy = {
      write: (policy, expect) => this.#one(recordWrite(keys.policy, expect, policy, encodePolicy)),
      writeEncryption: (settings, expect) =>
        this.#one(recordWrite(keys.encryption, expect, settings, encodeEncryption)),
      writeFirewall: (settings, expect) =>
        this.#one(recordWrite(keys.firewall, expect, settings, encodeFirewall)),
      writeRebalance: (rebalance, expect) =>
        this.#one(recordWrite(keys.rebalance, expect, rebalance, encodeRebalance), expect === 0),
    };
    const plain = async (changes: readonly ConditionalWrite[]) =>
      (await this.#write(changes)).map(toResult);
    this.restores = createRestoreRegistry(options, this.#hold, { one, plain });
    this.upgrade = createUpgradeRegistry(options, one);
    this.projects = projectRegistry(options, { plain, ofUnits: this.#changeUnits.bind(this) });
    this.bundles = new EtcdBundleRegistry({
      ...options,
      read: this.#readTrusted.bind(this),
      write: one,
    });
    this.history = options.history;
    this.dataOperations = {
      hasMachineData: async (machine) =>
        (await this.#readTrusted([keys.machineData(machine)])).size > 0,
      writeMachineData: (machine, data, expect) =>
        one(recordWrite(keys.machineData(machine), expect, data, encodeMachineData)),
      write: (unit, operation, expect) =>
        one(recordWrite(keys.dataOperation(unit), expect, operation, encodeDataOperation)),
      whileUnchanged: ({ unit, modRevision }) =>
        new EtcdUnitRegistry({ ...options, alsoExpect: [keys.dataOperation(unit), modRevision] }),
      isFromBackup: ({ requestedAt }, { restore }) => {
        // A machine that has joined since cannot tell, and takes the safe side.
        const { acceptedAt = 0 } = options.identity.acceptance();
        return requestedAt < Math.max(restore?.firstRevision ?? 0, acceptedAt);
      },
    };
  }

  async units(
    names: readonly string[],
  ): Promise<ReadonlyMap<string, { readonly unit: Unit; readonly file: string | null }>> {
    const { keys } = this.#options;
    const unique = [...new Set(names)];
    const found = await this.#readTrusted(unique.map((name) => keys.unit(name)));
    const units = unique.flatMap(
      (name) => this.#parse(parseUnit, name, found.get(keys.unit(name))) ?? [],
    );
    const hashes = [...new Set(units.map((unit) => unit.hash))];
    const files = await this.#read(hashes.map((hash) => keys.file(hash)));
    const fileOf = ({ hash }: Unit) => files.get(keys.file(hash))?.value ?? null;
    return new Map(units.map((unit) => [unit.name, { unit, file: fileOf(unit) }]));
  }

  async routeCaCertificate(): Promise<string | null> {
    const { identity, keys } = this.#options;
    const stored = (await identity.read([getKey(keys.routeAuthority)])).gets[0]?.keys[0];
    return stored === undefined ? null : parseRouteCa(stored).cert;
  }

  async writeRoute(route: RouteHost): Promise<UnitWriteResult> {
    const key = this.#options.keys.route(route.host);
    return this.#one(recordWrite(key, route.modRevision, route, encodeRouteHost));
  }

  async changes(units: readonly string[]): Promise<ReadonlyMap<string, RollingUpdate>> {
    const { keys } = this.#options;
    const names = [...new Set(units.map((unit) => templateOf(unit) ?? unit))];
    const found = await this.#readTrusted(names.map((name) => keys.change(name)));
    const changes = names.flatMap(
      (name) => this.#parse(parseRollingUpdate, name, found.get(keys.change(name))) ?? [],
    );
    return new Map(changes.map((change) => [change.name, change]));
  }

  seemsAbsent(name: string): boolean {
    return this.#options.view.lacksUnit(name);
  }

  async detail(name: string): Promise<StoredUnitDetail | null> {
    await this.#options.identity.ensure();
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.#detail(name);
      } catch (error) {
        if (!(error instanceof CompactedError) || attempt === maxDetailAttempts) throw error;
      }
    }
  }

  async write(
    writes: readonly UnitWrite[],
    claim?: RouteClaimWrite,
  ): Promise<readonly UnitWriteResult[]> {
    const { keys } = this.#options;
    const texts = writes.map(
      ({ set, needsStoredText }) => needsStoredText && set && keys.file(set.hash),
    );
    const needed = new Set(texts.filter((key) => typeof key === 'string'));
    const found = needed.size === 0 ? null : await this.#read([...needed]);
    const changes = writes.map((write, i) => {
      const [change, key] = [unitRecordWrite(keys, write), texts[i]];
      // No key has the create revision 1, so a missing unit file causes a conflict.
      return key
        ? { ...change, whileExists: [found?.get(key) ?? { key, createRevision: 1 }] }
        : change;
    });
    const onlyStops = writes.every((w) => w.expect > 0 && w.set?.desiredState !== 'launched');
    return this.#changeUnits(changes, claim, onlyStops);
  }

  async lastClaim(): Promise<number> {
    const { keys } = this.#options;
    return (await this.#readTrusted([keys.lastClaim])).get(keys.lastClaim)?.modRevision ?? 0;
  }

  async machine(id: string): Promise<Machine | null> {
    const key = this.#options.keys.machine(id);
    const found = await this.#readTrusted([key]);
    return this.#parse(parseMachine, id, found.get(key));
  }

  async writeSettings(
    settings: Omit<OperatorMetadata, 'modRevision'>,
    expect: number,
  ): Promise<UnitWriteResult> {
    const key = this.#options.keys.settings(settings.machine);
    return this.#one(recordWrite(key, expect, settings, encodeSettings));
  }

  async writeMaintenance(
    machine: string,
    maintenance: Omit<Maintenance, 'machine' | 'modRevision'> | null,
    expect: number,
  ): Promise<UnitWriteResult> {
    const { keys } = this.#options;
    const write = recordWrite(keys.maintenance(machine), expect, maintenance, encodeMaintenance);
    const { ops, nonce } = write;
    if (nonce === null) return this.#one(write);
    const lastCordon = put(keys.lastCordon, JSON.stringify({ nonce }));
    return this.#one({ ...write, ops: [...ops, lastCordon] }, maintenance?.task != null);
  }

  async writeLosses(losses: readonly MachineLossWrite[]): Promise<readonly UnitWriteResult[]> {
    const { keys } = this.#options;
    const outcomes = await this.#write(losses.map((write) => machineLossWrite(keys, write)));
    return outcomes.map(toResult);
  }

  async writeUpdateGroup(
    name: string,
    group: Omit<UpdateGroup, 'name' | 'modRevision'> | null,
    expect: number,
  ): Promise<UnitWriteResult> {
    const key = this.#options.keys.updates(name);
    return this.#one(recordWrite(key, expect, group, encodeUpdateGroup));
  }

  async writePackageUpdates(
    group: string,
    updates: PackageUpdates | null,
    expect: number,
  ): Promise<UnitWriteResult> {
    const key = this.#options.keys.packages(group);
    return this.#one(recordWrite(key, expect, updates, encodePackageUpdates));
  }

  async writePins(pins: readonly StickyPinWrite[]): Promise<UnitWriteResult> {
    const result = await this.#one(pinsWrite(this.#options.keys, pins.slice(0, pinsPerTxn)));
    const rest = pins.slice(pinsPerTxn);
    return result.type === 'written' && rest.length > 0 ? this.writePins(rest) : result;
  }

  async noteRun(entry: RemovalAuditEntry): Promise<void> {
    await this.#one(unconditionalWrite([put(this.#options.keys.audit, encodeAudit([entry]))]));
  }

  async writeMoves(moves: readonly RequestedMove[], expect: number): Promise<UnitWriteResult> {
    const record = moves.length === 0 ? null : moves;
    const write = recordWrite(this.#options.keys.moves, expect, record, encodeRequestedMoves);
    return this.#one(write, true);
  }

  async writeChange({ name, expect, record }: ChangeWrite): Promise<UnitWriteResult> {
    const key = this.#options.keys.change(name);
    return this.#one(recordWrite(key, expect, record, encodeRollingUpdate), true);
  }

  cluster(): Promise<ClusterView> {
    return this.#options.view.open();
  }

  clusterForDisplay(): Promise<DisplayView> {
    return this.#options.view.openForDisplay();
  }

  async #changeUnits(changes: ConditionalWrite[], claim?: RouteClaimWrite, onlyStops = false) {
    const write = (some: readonly ConditionalWrite[]) => this.#write(some, true, onlyStops);
    const access = { keys: this.#options.keys, read: this.#read.bind(this), write };
    const outcomes = await (claim ? writeWithDomainClaim(access, changes, claim) : write(changes));
    return outcomes.map(toResult);
  }

  async #one(change: ConditionalWrite, changesUnits = false): Promise<UnitWriteResult> {
    const [outcome] = await this.#write([change], changesUnits);
    if (outcome === undefined) throw storeReplaced();
    return toResult(outcome);
  }

  async #write(
    wanted: readonly ConditionalWrite[],
    changesUnits = false,
    onlyStops = false,
  ): Promise<readonly WriteOutcome[]> {
    const { store, identity, keys, alsoExpect } = this.#options;
    const changes =
      alsoExpect === undefined
        ? wanted
        : wanted.map((each) => ({ ...each, expect: new Map([...each.expect, alsoExpect]) }));
    await identity.ensure();
    const fence = identity.fence();
    const guard = changesUnits ? await this.#hold.compare(onlyStops) : undefined;
    const auditKey = keys.audit;
    const outcomes = await commitWritesInBatches({ store, fence, guard, auditKey, changes });
    if (outcomes.every(({ type }) => type !== 'fenced')) return outcomes;
    // `verify` and `read` throw an error that says what is wrong with the store.
    if (guard === undefined) await identity.verify();
    else if ((await this.#hold.read(onlyStops)) !== guard.equals)
      return outcomes.map((each) => (each.type === 'fenced' ? { type: 'conflict' } : each));
    return outcomes;
  }

  async #detail(name: string): Promise<StoredUnitDetail | null> {
    const { store, keys } = this.#options;
    const head = await store.txn({ success: [keys.unit(name), keys.placement(name)].map(getKey) });
    const unit = this.#parse(parseUnit, name, head.gets[0]?.keys[0]);
    if (unit === null) return null;
    const placement = this.#parse(parsePlacement, name, head.gets[1]?.keys[0]);
    const machines = placement?.machines.map(({ machine }) => machine) ?? [];
    const { revision } = head;
    const group = templateOf(name) ?? name;
    const found = await this.#read(
      [
        keys.file(unit.hash),
        keys.change(group),
        ...machines.map((machine) => keys.assignment(machine, name)),
        ...machines.map((machine) => keys.state(machine, name)),
      ],
      revision,
    );
    const copies = machines.map((machine) => ({ machine, unit: name }));
    return {
      revision,
      unit,
      file: found.get(keys.file(unit.hash))?.value ?? null,
      failures: placement?.failures ?? null,
      change: this.#parse(parseRollingUpdate, group, found.get(keys.change(group))),
      assignments: copies.flatMap(
        (at) =>
          this.#parse(parseAssignment, at, found.get(keys.assignment(at.machine, name))) ?? [],
      ),
      states: copies.flatMap(
        (at) => this.#parse(parseUnitState, at, found.get(keys.state(at.machine, name))) ?? [],
      ),
    };
  }

  async #readTrusted(keys: readonly string[]): Promise<Map<string, StoredKey>> {
    await this.#options.identity.ensure();
    return this.#read(keys);
  }

  /**
   * Reads single keys in batches. Without `revision`, later batches may be newer than the first.
   */
  async #read(keys: readonly string[], revision?: number): Promise<Map<string, StoredKey>> {
    const { store } = this.#options;
    const at = revision === undefined ? {} : { revision };
    const found = new Map<string, StoredKey>();
    for (const chunk of inChunks(keys, getsPerTxn)) {
      const { gets } = await store.txn({
        success: chunk.map((key) => get(singleKeyRange(key), at)),
      });
      for (const stored of gets.flatMap((page) => page.keys)) found.set(stored.key, stored);
    }
    return found;
  }

  #parse<Id, T>(
    parse: (id: Id, stored: StoredKey) => ParseResult<T>,
    id: Id,
    stored: StoredKey | undefined,
  ): T | null {
    return (stored && recordOrWarn(parse(id, stored), stored.key, this.#options.log)) ?? null;
  }
}

function toResult(outcome: WriteOutcome): UnitWriteResult {
  if (outcome.type === 'fenced') throw storeReplaced();
  return outcome;
}

function storeReplaced(): StoreUnavailableError {
  return new StoreUnavailableError('etcd: the cluster record changed while units were written');
}
