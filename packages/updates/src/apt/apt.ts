import { existsSync } from 'node:fs';
import { mkdir, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type {
  InstallScope,
  PackageChange,
  PackageReport,
  PackageUpdates,
} from '@muster/core/model/package-updates';
import type { Environment } from '@muster/host/config/config-sources';
import { readFileIfPresent } from '@muster/host/state-files/atomic-file';
import { runProgram } from '@muster/systemd/programs/run-program';
import {
  describeDownloadErrors,
  describeFreezeFailure,
  describeInstallFailure,
} from './apt-errors.ts';
import aptScript from './apt.sh' with { type: 'text' };
import freezeFunctions from './freeze.sh' with { type: 'text' };
import releaseFunctions from './release.sh' with { type: 'text' };
import spaceFunctions from './space.sh' with { type: 'text' };

interface Choices extends Pick<PackageUpdates, 'skipped' | 'release' | 'upgrade'> {
  /** Why this machine could not take an upgrade back. */
  readonly undoRefusal?: string | undefined;
}

/** A machine's package manager. Its work goes on while musterd restarts. */
export interface PackageManager {
  /**
   * Returns the progress with a freeze, or null if the machine has not tried it.
   * @param watched - the packages whose installed versions the report has to list
   * @throws if the progress cannot be read
   */
  report(frozenAt: number, watched: readonly string[]): Promise<PackageReport | null>;
  /** Starts to download the updates. */
  freeze(frozenAt: number, scope: InstallScope, choices: Choices): Promise<void>;
  /**
   * Starts to install the downloaded updates.
   * @param wrapper - a command that gets the installation's command as further arguments
   */
  install(frozenAt: number, wrapper?: readonly string[]): Promise<void>;
  isInstalling(): Promise<boolean>;
}

type Verb = 'freeze' | 'install';

interface AptOptions {
  readonly bootId: string;
  readonly env: Environment;
  /** Not below /var/lib/muster, which apt's unprivileged downloader cannot enter. */
  readonly directory?: string;
  /** In /run, so that a full disk cannot hide the reason of a failure. */
  readonly logs?: string;
  /** Returns UNIT=PATH for each program of a sticky unit, which a release upgrade must not remove. */
  readonly stickyPrograms?: () => Promise<readonly string[]>;
}

export function hasApt(): boolean {
  return existsSync('/usr/bin/apt-get');
}

/** Runs apt.sh in transient units, and reads its results. */
export class Apt implements PackageManager {
  readonly #options: Required<AptOptions>;

  constructor(options: AptOptions) {
    const places = { directory: '/var/lib/muster-updates', logs: '/run/muster-updates' };
    this.#options = { ...places, stickyPrograms: async () => [], ...options };
  }

  async freeze(frozenAt: number, scope: InstallScope, choices: Choices): Promise<void> {
    const { release = '-', skipped = [], upgrade, undoRefusal = '' } = choices;
    const skips = skipped.map(({ source, version }) => `${source}=${version}`);
    const wrapper =
      upgrade === undefined || release === '-'
        ? []
        : [
            '/usr/bin/env',
            `UPGRADE=${upgrade.isForced ? 'forced' : 'yes'}`,
            `UNDO_REFUSAL=${undoRefusal}`,
            `STICKY_PROGRAMS=${(await this.#options.stickyPrograms()).join(' ')}`,
          ];
    await this.#start('freeze', frozenAt, scope, { wrapper, more: [release, ...skips] });
  }

  install(frozenAt: number, wrapper: readonly string[] = []): Promise<void> {
    return this.#start('install', frozenAt, this.#options.bootId, { wrapper });
  }

  async isInstalling(): Promise<boolean> {
    return existsSync(this.#options.logs) && (await this.#running()).install;
  }

  async report(frozenAt: number, watched: readonly string[]): Promise<PackageReport | null> {
    // Ask systemd first. If a unit has ended by then, its files are complete.
    const running = await this.#running();
    const isFrozen = (await this.#read('frozen'))?.trim() === String(frozenAt);
    const common = { frozenAt, ...(await this.#longTermFacts()), ...(await this.#lackOfRoom()) };
    if (!isFrozen || running.freeze) {
      const empty = { ...common, plan: [], keptBack: [] };
      if (running.freeze || running.install) return { ...empty, state: 'downloading' };
      const error = await this.#errorOf('freeze', frozenAt);
      if (error === null) return null;
      return {
        ...empty,
        state: 'unavailable',
        error,
        ...(await this.#upgrade(frozenAt, error.replace(/^E: /, ''))),
      };
    }
    const sources = new Map(
      (await this.#rows('source-packages')).map(([name, source]) => [name, source]),
    );
    const errors = await this.#read('download-errors');
    return {
      ...common,
      ...(running.install ? { state: 'installing' } : await this.#installation(frozenAt)),
      plan: (await this.#rows('plan')).map((row) => toChange(row, sources)),
      keptBack: (await this.#rows('kept-back')).map(([name = '']) => name),
      ...(errors !== null && { sourceError: describeDownloadErrors(errors) }),
      ...((await this.#read('grub-needs-disk')) !== null && { grubNeedsDisk: true }),
      ...(watched.length > 0 && !running.install && (await this.#installedVersions(watched))),
      ...(await this.#upgrade(frozenAt)),
    };
  }

  async #upgrade(frozenAt: number, refusal?: string): Promise<Pick<PackageReport, 'upgrade'>> {
    if ((await this.#read(`release/${frozenAt}`)) === null) return {};
    const [[from, to] = []] = await this.#rows('release/codenames');
    if (from === undefined || to === undefined) return {};
    const planned = new Set((await this.#rows('plan')).map(([name]) => name));
    const sticky = (await this.#rows('release/sticky')).filter(([name]) => planned.has(name));
    const stickyUnits = [...new Set(sticky.map(([, unit = '']) => unit))];
    const upgrade = {
      from,
      to,
      removals: (await this.#rows('release/removals')).flat(),
      vendorSources: (await this.#rows('release/vendors')).map((row) => row.join(' ')),
      neededBytes: Number(await this.#read('release/needed-bytes')),
      ...(stickyUnits.length > 0 && { stickyUnits }),
      ...(refusal !== undefined && { refusal }),
    };
    return { upgrade };
  }

  /** Asks dpkg, because somebody may have changed the packages since the installation. */
  async #installedVersions(
    watched: readonly string[],
  ): Promise<Pick<PackageReport, 'versions' | 'reverted'>> {
    const format = '${db:Status-Status} ${Package} ${Architecture} ${Version}\\n';
    const rows = toRows(await this.#run(['dpkg-query', '-W', '-f', format]));
    const versions = new Map<string, string>();
    for (const [status, name = '', architecture, version = ''] of rows) {
      if (status === 'config-files' || status === 'not-installed') continue;
      for (const key of [name, `${name}:${architecture}`])
        if (watched.includes(key)) versions.set(key, version);
    }
    const recorded = new Map(
      (await this.#rows('versions')).map(([name, version]) => [name, version]),
    );
    const reverted: string[] = [];
    for (const name of watched)
      if (await this.#isOlder(versions.get(name) ?? '', recorded.get(name) ?? ''))
        reverted.push(name);
    return {
      ...(versions.size > 0 && { versions: Object.fromEntries(versions) }),
      ...(reverted.length > 0 && { reverted }),
    };
  }

  /** The empty version is older than all others. */
  async #isOlder(version: string, other: string): Promise<boolean> {
    if (version === other) return false;
    const command = ['dpkg', '--compare-versions', version, 'ge', other];
    const { status } = await runProgram(command, { env: this.#options.env, timeoutMs: 30_000 });
    return status !== 0;
  }

  async #installation(frozenAt: number): Promise<Pick<PackageReport, 'state' | 'error'>> {
    const boot = (await this.#read('installed'))?.trim();
    if (boot !== undefined)
      return { state: boot === this.#options.bootId ? 'installed' : 'booted' };
    const interruption =
      (await this.#read('begun')) === null ? null : 'a reboot has interrupted it';
    const error = (await this.#errorOf('install', frozenAt)) ?? interruption;
    return error === null ? { state: 'ready' } : { state: 'failed', error };
  }

  async #longTermFacts(): Promise<
    Pick<PackageReport, 'failingSince' | 'securitySince' | 'isUnattended'>
  > {
    const timeOf = async (name: string): Promise<number | undefined> => {
      const path = join(this.#options.directory, name);
      return existsSync(path) ? Math.floor((await stat(path)).mtimeMs) : undefined;
    };
    const [failingSince, securitySince] = [await timeOf('failing'), await timeOf('security')];
    const setting = ['apt-config', 'shell', 'days', 'APT::Periodic::Unattended-Upgrade'];
    const isUnattended =
      existsSync('/usr/bin/unattended-upgrade') &&
      /'(?!0')[^']/.test((await this.#run(setting)).trim());
    return {
      ...(failingSince !== undefined && { failingSince }),
      ...(securitySince !== undefined && { securitySince }),
      ...(isUnattended && { isUnattended }),
    };
  }

  /** These facts last while the next freeze runs, so that their problem does not come and go. */
  async #lackOfRoom(): Promise<Pick<PackageReport, 'bootShortage' | 'isDiskFull'>> {
    const bootShortage = (await this.#read('boot-shortage'))?.trim();
    return {
      ...(bootShortage && { bootShortage }),
      ...(existsSync(join(this.#options.logs, 'disk-full')) && { isDiskFull: true }),
    };
  }

  /** Summarises the log of a step that has not succeeded. Null if it has not run in this boot. */
  async #errorOf(verb: Verb, frozenAt: number): Promise<string | null> {
    const log = await readFileIfPresent(join(this.#options.logs, `${verb}-${frozenAt}.log`));
    if (log === null) return null;
    return verb === 'freeze' ? describeFreezeFailure(log) : describeInstallFailure(log);
  }

  async #rows(name: string): Promise<string[][]> {
    return toRows((await this.#read(name)) ?? '');
  }

  #read(name: string): Promise<string | null> {
    return readFileIfPresent(join(this.#options.directory, name));
  }

  async #running(): Promise<Record<Verb, boolean>> {
    const units = ['muster-freeze.service', 'muster-install.service'];
    const states = await this.#run(['systemctl', 'show', '-P', 'ActiveState', ...units]);
    const [freeze = true, install = true] = (states.match(/\w+/g) ?? []).map(
      (state) => state !== 'inactive' && state !== 'failed',
    );
    return { freeze, install };
  }

  async #start(
    verb: Verb,
    frozenAt: number,
    argument: string,
    { wrapper = [], more = [] }: Partial<Record<'wrapper' | 'more', readonly string[]>>,
  ): Promise<void> {
    const { directory, logs } = this.#options;
    const script = join(logs, `${verb}.sh`);
    // The logs can have the addresses of private sources.
    await mkdir(logs, { recursive: true, mode: 0o700 });
    await writeFile(
      script,
      [freezeFunctions, releaseFunctions, spaceFunctions, aptScript].join('\n'),
    );
    const unit = [`--unit=muster-${verb}`, `--description=muster: ${verb} package updates`];
    const command = [
      ...wrapper,
      '/bin/sh',
      script,
      verb,
      String(frozenAt),
      argument,
      directory,
      logs,
    ];
    await this.#run(['systemd-run', '--quiet', '--collect', ...unit, '--', ...command, ...more]);
  }

  async #run(command: readonly string[]): Promise<string> {
    const options = { env: this.#options.env, timeoutMs: 30_000 };
    const { status, stdout, errorText } = await runProgram(command, options);
    if (status !== 0) throw new Error(`${command[0]} has failed: ${errorText.trim()}`);
    return stdout;
  }
}

function toRows(text: string): string[][] {
  return text.split('\n').flatMap((line) => (line ? [line.split(' ')] : []));
}

function toChange(
  [name = '', from = '-', to = '', origin]: readonly string[],
  sources: ReadonlyMap<string | undefined, string | undefined>,
): PackageChange {
  // The name of a package for another architecture ends in that architecture.
  const plainName = name.replace(/:.*/, '');
  const source = sources.get(plainName) ?? plainName;
  return {
    name,
    ...(source !== name && { source }),
    ...(from !== '-' && { from }),
    to,
    ...(origin === 'security' && { isSecurity: true }),
  };
}
