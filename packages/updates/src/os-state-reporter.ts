import { isDeepStrictEqual } from 'node:util';
import { join } from 'node:path';
import type { PackageReport } from '@muster/core/model/package-updates';
import type { Revision } from '@muster/core/model/unit';
import { rebootNeedValues } from '@muster/core/model/update';
import type { MachineOsStatus, OutdatedReport } from '@muster/core/model/update';
import { Listeners } from '@muster/core/runtime/listeners';
import type { Log } from '@muster/core/runtime/log';
import { isJsonObject } from '@muster/core/text/json-fields';
import { readFileIfPresent } from '@muster/host/state-files/atomic-file';
import { StateFile } from '@muster/host/state-files/state-file';
import type { OsStatusPublisher } from '@muster/registry/presence/presence-record';
import type { HostFindings } from './host-checks.ts';
import type { RebootNeedReport } from './reboot-need.ts';

/** The facts that are not saved across restarts. Each is null if unknown or not applicable. */
interface Findings {
  readonly bootedAt: number | null;
  readonly staysUp: string | null;
  readonly etcdMembers: readonly string[] | null;
  readonly failedUnits: readonly string[] | null;
  readonly packages?: PackageReport | null;
  readonly host?: HostFindings;
  readonly builds?: readonly string[];
}

interface OsStateReporterOptions {
  readonly bootId: string;
  /** The release of the running kernel, as `uname -r` prints it. */
  readonly kernel: string;
  readonly hasApt?: boolean;
  readonly file: Pick<StateFile<PerBootOsState>, 'load' | 'save'>;
  readonly readVersion: () => Promise<string | null>;
  readonly reporter: OsStatusPublisher;
  readonly log: Log;
}

/** Holds the state of the operating system, and publishes each change in the machine's record. */
export class OsStateReporter {
  /** Is called when the report on packages has changed. */
  readonly packageChanges = new Listeners();
  readonly #options: OsStateReporterOptions;
  #notes: PerBootOsState;
  #outdated: OutdatedReport | null = null;
  #findings: Findings = { bootedAt: null, staysUp: null, etcdMembers: null, failedUnits: null };

  constructor(options: OsStateReporterOptions) {
    this.#options = options;
    const { bootId } = options;
    this.#notes = { bootId, version: null, need: null, neededSince: null, goesDown: false };
  }

  get notes(): PerBootOsState {
    return this.#notes;
  }

  get findings(): Findings {
    return this.#findings;
  }

  /**
   * Loads the saved state. Await it before the machine registers, or its record would lack
   * `goesDown`. Never rejects.
   */
  async restore(): Promise<void> {
    const { file, bootId, readVersion, reporter, log } = this.#options;
    const warn = (err: unknown): null => {
      log.warn({ err }, 'cannot read which version of the operating system was booted');
      return null;
    };
    const saved = await file.load().catch(warn);
    if (saved?.bootId === bootId) this.#notes = saved;
    else await this.note({ version: await readVersion().catch(warn) });
    reporter.report(this.#system());
  }

  /**
   * Saves and publishes a change. Never rejects: a full /run must not prevent the reboot that
   * empties it.
   */
  async note(change: Partial<PerBootOsState>): Promise<void> {
    const { file, reporter, log } = this.#options;
    const notes = { ...this.#notes, ...change };
    if (isDeepStrictEqual(notes, this.#notes)) return;
    this.#notes = notes;
    reporter.report(this.#system());
    await file.save(notes).catch((err: unknown) => {
      log.warn({ err }, 'cannot save the state of the system for the next musterd');
    });
  }

  found(change: Partial<Findings>): void {
    const findings = { ...this.#findings, ...change };
    if (isDeepStrictEqual(findings, this.#findings)) return;
    this.#findings = findings;
    this.#options.reporter.report(this.#system());
    if ('packages' in change) this.packageChanges.call();
  }

  foundOutdated(outdated: OutdatedReport | null): void {
    if (isDeepStrictEqual(outdated, this.#outdated)) return;
    this.#outdated = outdated;
    this.#options.reporter.report(this.#system());
  }

  /** Sets `goesDown` in etcd if the permission still has this revision. Returns whether it did. */
  async goDown(permission: Revision): Promise<boolean> {
    const { staysUp: _staysUp, ...system } = this.#system();
    if (!(await this.#options.reporter.goDown(system, permission))) return false;
    this.#findings = { ...this.#findings, staysUp: null };
    await this.note({ goesDown: true });
    return true;
  }

  #system(): MachineOsStatus {
    const { version, need, neededSince, goesDown } = this.#notes;
    const { bootedAt, staysUp, etcdMembers, failedUnits, packages = null } = this.#findings;
    const { builds = [] } = this.#findings;
    const since = neededSince ?? bootedAt;
    return {
      ...(version === null ? {} : { version }),
      kernel: this.#options.kernel,
      ...(need ?? { rebootNeed: 'unknown' }),
      ...(since === null ? {} : { since }),
      ...(etcdMembers === null ? {} : { etcdMembers }),
      ...(failedUnits === null ? {} : { failedUnits }),
      ...(this.#outdated === null ? {} : { outdated: this.#outdated }),
      ...this.#findings.host,
      ...(staysUp === null ? {} : { staysUp }),
      ...(builds.length === 0 ? {} : { builds }),
      ...(goesDown ? { goesDown } : {}),
      ...(this.#options.hasApt === true ? { hasApt: true } : {}),
      ...(packages === null ? {} : { packages }),
    };
  }
}

/** The state of the operating system that survives a restart of musterd, but not a reboot. */
export interface PerBootOsState {
  readonly bootId: string;
  /** The OS version that was booted. It is saved because an update may change os-release. */
  readonly version: string | null;
  readonly need: RebootNeedReport | null;
  /** Since when a reboot has been needed, in ms since the epoch. Null if none is needed. */
  readonly neededSince: number | null;
  readonly goesDown: boolean;
}

export function openBootStateFile(runtimeDirectory: string): StateFile<PerBootOsState> {
  return new StateFile(join(runtimeDirectory, 'system.json'), (value) => {
    if (!isJsonObject(value)) return null;
    const { bootId, version, need, neededSince, goesDown } = value;
    if (typeof bootId !== 'string') return null;
    return {
      bootId,
      version: typeof version === 'string' ? version : null,
      need: parseNeed(need),
      neededSince: typeof neededSince === 'number' ? neededSince : null,
      goesDown: goesDown === true,
    };
  });
}

function parseNeed(value: unknown): RebootNeedReport | null {
  if (!isJsonObject(value)) return null;
  const { source, nextVersion } = value;
  const rebootNeed = rebootNeedValues.find((word) => word === value['rebootNeed']);
  if (rebootNeed === undefined) return null;
  return {
    rebootNeed,
    ...(typeof source === 'string' ? { source } : {}),
    ...(typeof nextVersion === 'string' ? { nextVersion } : {}),
  };
}

/** Returns the version of the installed operating system, or null if os-release has none. */
export async function readOsVersion(): Promise<string | null> {
  const text =
    (await readFileIfPresent('/etc/os-release')) ??
    (await readFileIfPresent('/usr/lib/os-release'));
  return parseOsVersion(text ?? '');
}

/** @param text - as described in os-release(5) */
export function parseOsVersion(text: string): string | null {
  const lines = [...text.matchAll(/^(\w+)=["']?([^"'\s]+)["']?\s*$/gm)];
  const values = new Map(lines.map(([, name, value]) => [name, value]));
  // On Flatcar use VERSION_ID, because that is the version that update_engine reports.
  const image = values.get('ID') === 'flatcar' ? undefined : values.get('IMAGE_VERSION');
  return image ?? values.get('VERSION_ID') ?? values.get('BUILD_ID') ?? null;
}
