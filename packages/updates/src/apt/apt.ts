import { existsSync } from 'node:fs';
import { mkdir, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { InstallScope, PackageChange, PackageReport } from '@muster/core';
import { readFileIfPresent } from '@muster/host';
import type { Environment } from '@muster/host';
import { runProgram } from '@muster/systemd';
import { toShortLine } from '../short-line.ts';
import aptScript from './apt.sh';

/** A machine's package manager. Its work goes on while musterd restarts. */
export interface PackageManager {
  /**
   * Returns the progress with a freeze, or null if the machine has not tried it.
   * @param watched - the packages whose installed versions the report has to list
   * @throws if the progress cannot be read
   */
  report(frozenAt: number, watched: readonly string[]): Promise<PackageReport | null>;
  /** Starts to download the updates. */
  freeze(frozenAt: number, scope: InstallScope): Promise<void>;
  /** Starts to install the downloaded updates. */
  install(frozenAt: number): Promise<void>;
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
}

export function hasApt(): boolean {
  return existsSync('/usr/bin/apt-get');
}

/** Runs apt.sh in transient units, and reads its results. */
export class Apt implements PackageManager {
  readonly #options: Required<AptOptions>;

  constructor(options: AptOptions) {
    const places = { directory: '/var/lib/muster-updates', logs: '/run/muster-updates' };
    this.#options = { ...places, ...options };
  }

  freeze(frozenAt: number, scope: InstallScope): Promise<void> {
    return this.#start('freeze', frozenAt, scope);
  }

  install(frozenAt: number): Promise<void> {
    return this.#start('install', frozenAt, this.#options.bootId);
  }

  async isInstalling(): Promise<boolean> {
    return existsSync(this.#options.logs) && (await this.#running()).install;
  }

  async report(frozenAt: number, watched: readonly string[]): Promise<PackageReport | null> {
    // Ask systemd first. If a unit has ended by then, its files are complete.
    const running = await this.#running();
    const isFrozen = (await this.#read('frozen'))?.trim() === String(frozenAt);
    const common = { frozenAt, ...(await this.#longTermFacts()) };
    if (!isFrozen || running.freeze) {
      const empty = { ...common, plan: [], keptBack: [] };
      if (running.freeze || running.install) return { ...empty, state: 'downloading' };
      const error = await this.#errorOf('freeze', frozenAt);
      return error === null ? null : { ...empty, state: 'unavailable', error };
    }
    const rows = async (name: string): Promise<string[][]> =>
      ((await this.#read(name)) ?? '')
        .split('\n')
        .flatMap((line) => (line ? [line.split(' ')] : []));
    const versions = watched.length === 0 ? [] : await rows('versions');
    const known = versions.filter(([name = '', version]) => version && watched.includes(name));
    return {
      ...common,
      ...(running.install ? { state: 'installing' } : await this.#installation(frozenAt)),
      plan: (await rows('plan')).map(toChange),
      keptBack: (await rows('kept-back')).map(([name = '']) => name),
      ...(known.length > 0 && { versions: Object.fromEntries(known) }),
    };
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

  /** Summarises the log of a step that has not succeeded. Null if it has not run in this boot. */
  async #errorOf(verb: Verb, frozenAt: number): Promise<string | null> {
    const log = await readFileIfPresent(join(this.#options.logs, `${verb}-${frozenAt}.log`));
    if (log === null) return null;
    // dpkg gives the reason in the line after the name of the package.
    const errors = log.match(/^dpkg: (?:unrecoverable fatal )?error.*\n .*|^E: .*/gm);
    const last = log.trim().split('\n').at(-1);
    return toShortLine(errors?.[0] ?? `it was interrupted after: ${last}`, 500);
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

  async #start(verb: Verb, frozenAt: number, argument: string): Promise<void> {
    const { directory, logs } = this.#options;
    const script = join(logs, `${verb}.sh`);
    // The logs can have the addresses of private sources.
    await mkdir(logs, { recursive: true, mode: 0o700 });
    await writeFile(script, aptScript);
    const unit = [`--unit=muster-${verb}`, `--description=muster: ${verb} package updates`];
    const command = ['/bin/sh', script, verb, String(frozenAt), argument, directory, logs];
    await this.#run(['systemd-run', '--quiet', '--collect', ...unit, '--', ...command]);
  }

  async #run(command: readonly string[]): Promise<string> {
    const options = { env: this.#options.env, timeoutMs: 30_000 };
    const { status, stdout, errorText } = await runProgram(command, options);
    if (status !== 0) throw new Error(`${command[0]} has failed: ${errorText.trim()}`);
    return stdout;
  }
}

function toChange([name = '', from = '-', to = '', origin]: readonly string[]): PackageChange {
  return {
    name,
    ...(from !== '-' && { from }),
    to,
    ...(origin === 'security' && { isSecurity: true }),
  };
}
