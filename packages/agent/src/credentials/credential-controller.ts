import { isDeepStrictEqual } from 'node:util';
import type { AgentRegistry } from '@muster/core/interfaces/agent-registry';
import type { CredentialRegistry, WatchedRecords } from '@muster/core/interfaces/discovery';
import { credentialRestartRevision, proxyCredentialPrefixes } from '@muster/core/model/credential';
import type { Credential } from '@muster/core/model/credential';
import type { Revision } from '@muster/core/model/unit';
import { isUndoneByRestore } from '@muster/core/recovery/machine-notes';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { CredentialNotSetError } from '@muster/core/runtime/errors';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { untilAborted } from '@muster/core/runtime/signals';
import { mayRequestCredentials, namedCredentials } from '@muster/core/unit-file/named-credentials';
import type { RequestedCredential } from '@muster/core/unit-file/named-credentials';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import { lastRequestedState } from '../decide/kept.ts';
import type { UnitFileReader, UnitInput } from '../decide/unit-task.ts';
import { InstalledCredentials } from './local-credentials.ts';
import type { LocalCredentialsOptions } from './local-credentials.ts';

interface CredentialControllerOptions extends LocalCredentialsOptions {
  readonly registry: Pick<AgentRegistry, 'unitFiles' | 'snapshot'>;
  readonly watched: WatchedRecords<Credential>;
  readonly store: Pick<CredentialRegistry, 'record'>;
  /** Provides the files of units that are kept after a restore, by hash. */
  readonly kept?: { textOf(hash: string): string | undefined };
  /** The running commands of `musterctl run`, whose credentials stay even if their unit leaves. */
  readonly runs?: { credentials(): readonly string[]; onEnd(listener: () => void): Unsubscribe };
}

const idleMs = 24 * 3_600_000;

/**
 * Installs the credentials that this machine's units name. `provide` runs before each start that
 * the agent requests. The loop keeps the files current for systemd's own starts, and removes unused
 * ones. No file changes if a read fails or during the hold after a restore, nor those of kept
 * units, nor those that are newer than the restored backup.
 */
export class CredentialInstaller {
  readonly #options: CredentialControllerOptions;
  readonly #values: InstalledCredentials;
  readonly #use = new CredentialUsage();
  readonly #loop: ReconcileLoop;
  /** Null until the agent has read its assignments from etcd. */
  #units: readonly UnitInput[] | null = null;
  /** `AgentSnapshot.acceptedAt` of the store that `#units` were compared with. */
  #acceptedAt: Revision | undefined;
  /** The `acceptedAt` under which each name last had a record. If that is gone, it was removed. */
  readonly #recordSeenAt = new Map<string, Revision | undefined>();
  /** Neither the cluster nor this machine has a credential. */
  #isIdle = false;

  constructor(options: CredentialControllerOptions) {
    this.#options = options;
    this.#values = new InstalledCredentials(options);
    this.#loop = new ReconcileLoop({
      clock: options.clock,
      pass: () => this.#pass(),
      resyncMs: idleMs,
      restMs: () => 100,
      maxBackoffMs: 10_000,
      onFailure: (err, failures) => {
        if (failures === 5) options.log.warn({ err }, 'cannot update secrets, will try again');
      },
    });
  }

  /** Runs until the signal aborts. It does not wait for a pass, which is safe to abandon. */
  async run(signal: AbortSignal): Promise<void> {
    const unsubscribe = this.onChange(() => this.#loop.kick());
    const forgetRuns = this.#options.runs?.onEnd(() => this.#loop.kick());
    await Promise.race([this.#loop.run(signal), untilAborted(signal)]);
    unsubscribe();
    forgetRuns?.();
  }

  /** Calls back when a credential of the cluster may have changed. */
  onChange(listener: () => void): Unsubscribe {
    return this.#options.watched.onChange(listener);
  }

  /** Has to be called with all units of this machine, before `provide` is called for one. */
  setUnits(units: readonly UnitInput[], acceptedAt?: Revision): void {
    this.#units = units;
    this.#acceptedAt = acceptedAt;
    if (!this.#isIdle) this.#loop.kick();
  }

  /**
   * Installs the current values for a start or, after a boot without etcd, the saved ones.
   * @param required - the assignment's `credentialRevision`
   * @param mayBeMade - credentials that the start itself may create, which may therefore be missing
   * @returns the `credentialRevision` that these values satisfy, or 0 if it is not known
   * @throws if the unit must not start now; the message is for the user
   */
  async provide(
    named: CredentialNeeds,
    required: Revision,
    mayBeMade: ReadonlySet<string>,
  ): Promise<Revision> {
    const isOffline = this.#units === null;
    const needs = await this.#withoutSecretsOfPodman(named);
    const revision = isOffline ? 0 : await this.#fetch(needs, required);
    for (const need of needs) {
      const { name } = need;
      if ((await this.#isAvailable(need)) || mayBeMade.has(name)) continue;
      if (isOffline) throw new Error(`this machine has no copy of the secret ${name}`);
      throw new CredentialNotSetError(name);
    }
    return revision;
  }

  /** Omits secrets that podman has from elsewhere, because they take precedence over muster's. */
  async #withoutSecretsOfPodman(named: CredentialNeeds): Promise<CredentialNeeds> {
    const needs: RequestedCredential[] = [];
    for (const need of named) {
      const { isSecret, ...asFile } = need;
      if (!isSecret || !(await this.#options.files.podmanHas(need.name))) needs.push(need);
      else if (!need.isImported) needs.push(asFile);
    }
    return needs;
  }

  /** Puts the local value where the unit looks for it. Returns whether the unit can start. */
  async #isAvailable(need: RequestedCredential): Promise<boolean> {
    const { name, isOptional, isPath, isSecret } = need;
    if (isSecret) return this.#values.linkSecret(name);
    if ((await this.#values.installed(name)) !== null || isOptional) return true;
    return !isPath && this.#options.files.hostHas(name);
  }

  async #fetch(needs: CredentialNeeds, required: Revision): Promise<Revision> {
    // The watch may lag behind the assignment, so etcd itself is asked.
    const read = (): Promise<(Credential | null)[]> =>
      Promise.all(needs.map(({ name }) => this.#options.store.record(name)));
    const records = await read();
    let isCurrent = true;
    for (const [index, need] of needs.entries()) {
      const { name } = need;
      const record = records[index] ?? null;
      const isGone = (): boolean => !this.#records().has(name) && !this.#ofKeptUnits().has(name);
      if (await this.#isKept(record ?? { name, modRevision: 0 }, this.#ofKeptUnits())) continue;
      if (record === null) await this.#values.remove(name, isGone);
      else if (!(await this.#update(record, required))) isCurrent = false;
    }
    // Separate reads form a consistent snapshot only if a second round gives the same records.
    if (!isCurrent || (needs.length > 1 && !isDeepStrictEqual(records, await read()))) return 0;
    const revisions = records.map((record, index) =>
      credentialRestartRevision(record ?? undefined, needs[index]?.isImported),
    );
    return Math.max(0, ...revisions);
  }

  /** Updates the local value. Returns false if that fails but the old one is good enough. */
  async #update(record: Credential, required: Revision): Promise<boolean> {
    try {
      await this.#values.update(record);
      return true;
    } catch (err) {
      const installed = await this.#values.installed(record.name);
      const isNewEnough =
        installed !== null && installed >= Math.min(record.restartRevision, required);
      if (!isNewEnough) throw err;
      const details = { err, credential: record.name };
      this.#options.log.warn(details, 'a unit starts with the value that this machine has');
      return false;
    }
  }

  #records(): ReadonlyMap<string, Credential> {
    return this.#options.watched.snapshot().records;
  }

  #ofKeptUnits(): ReadonlySet<string> {
    const needs = (this.#units ?? []).flatMap(({ unit, kept, checkpoint }) => {
      if (kept === undefined || checkpoint === null) return [];
      const text = this.#options.kept?.textOf(lastRequestedState(checkpoint).hash);
      return credentialsNeededBy(unit, text ?? '');
    });
    return new Set(needs.map(({ name }) => name));
  }

  /**
   * Whether the record is from the backup, and must not replace a newer value or a kept unit's.
   * A `modRevision` of 0 stands for a missing record, of which this may be the only value.
   */
  async #isKept(
    { name, modRevision }: Pick<Credential, 'name' | 'modRevision'>,
    ofKept: ReadonlySet<string>,
  ): Promise<boolean> {
    const acceptedAt = this.#acceptedAt ?? 0;
    if (modRevision > acceptedAt) return false;
    const installed = await this.#values.installed(name);
    if (installed === null || ofKept.has(name)) return installed !== null;
    const wasRemoved = this.#recordSeenAt.get(name) === acceptedAt;
    // muster issues the certificate of a route again when it is needed.
    if (modRevision === 0 && (wasRemoved || name.startsWith(proxyCredentialPrefixes.issued)))
      return false;
    const { keepsUnits = false } = this.#options.registry.snapshot();
    return keepsUnits && isUndoneByRestore(installed, modRevision, acceptedAt);
  }

  async #pass(): Promise<void> {
    const { registry } = this.#options;
    const held = await this.#values.names();
    const units = this.#units;
    if (units === null) return;
    const records = this.#records();
    this.#isIdle = held.length + records.size === 0;
    if (this.#isIdle) return;
    const { assigned, used } = await this.#use.read(units, registry);
    const { unreadable, isOnHold, keepsUnits, acceptedAt } = registry.snapshot();
    if (isOnHold === true || acceptedAt !== this.#acceptedAt) return;
    // Right after a restore, the watch may still have the records of the previous etcd.
    if (keepsUnits === true && (await this.#options.watched.isCompleteTo(acceptedAt ?? 0)))
      for (const name of this.#records().keys()) this.#recordSeenAt.set(name, acceptedAt);
    const untouched = this.#ofKeptUnits();
    const isComplete = used !== null && unreadable.length === 0;
    const staying = new Set([...untouched, ...(this.#options.runs?.credentials() ?? [])]);
    const unused = isComplete ? held.filter((name) => !used.has(name) && !staying.has(name)) : [];
    const wanted = new Set(assigned.flatMap(({ name }) => records.get(name) ?? []));
    const secrets = new Set(assigned.filter(({ isSecret }) => isSecret).map(({ name }) => name));
    await Promise.all([
      ...unused.map(async (name) => {
        if (await this.#isKept(records.get(name) ?? { name, modRevision: 0 }, untouched)) return;
        await this.#values.remove(name, () => units === this.#units);
      }),
      ...[...wanted].map(async (record) => {
        const { name } = record;
        if (!(await this.#isKept(record, untouched))) await this.#values.update(record);
        if (secrets.has(name) && !this.#values.isLinked(name)) await this.#values.linkSecret(name);
      }),
    ]);
  }
}

export type CredentialNeeds = readonly RequestedCredential[];

export function credentialsNeededBy(unit: string, text: string): CredentialNeeds {
  return mayRequestCredentials(text) ? namedCredentials(parseUnitFile(text), unit) : [];
}

/** Finds the credentials that the units of this machine name. It reads each unit file once. */
class CredentialUsage {
  /** The credentials of each file, keyed by `unit/hash`. Null if etcd no longer has the file. */
  #known = new Map<string, CredentialNeeds | null>();

  /**
   * Returns the credentials in the assigned files as `assigned`. `used` has their names and those
   * in older files that units still run with, or is null if one of these files is unknown.
   */
  async read(
    inputs: readonly UnitInput[],
    reader: UnitFileReader,
  ): Promise<{ assigned: CredentialNeeds; used: ReadonlySet<string> | null }> {
    const files = inputs.flatMap(({ unit, assignment, checkpoint, kept }) =>
      [kept === undefined ? assignment?.hash : '', checkpoint?.hash, checkpoint?.runsWith].flatMap(
        (hash, index) =>
          hash ? { unit, hash, key: `${unit}/${hash}`, isAssigned: index === 0 } : [],
      ),
    );
    const missing = files.filter(({ key }) => !this.#known.has(key));
    if (missing.length > 0) {
      const texts = await reader.unitFiles([...new Set(missing.map(({ hash }) => hash))]);
      for (const { unit, hash, key } of missing) {
        const text = texts.get(hash);
        this.#known.set(key, text === undefined ? null : credentialsNeededBy(unit, text));
      }
    }
    this.#known = new Map(files.map(({ key }) => [key, this.#known.get(key) ?? null]));
    const namedIn = (some: typeof files): CredentialNeeds =>
      some.flatMap(({ key }) => this.#known.get(key) ?? []);
    const hasUnknown = [...this.#known.values()].includes(null);
    return {
      assigned: namedIn(files.filter(({ isAssigned }) => isAssigned)),
      used: hasUnknown ? null : new Set(namedIn(files).map(({ name }) => name)),
    };
  }
}
