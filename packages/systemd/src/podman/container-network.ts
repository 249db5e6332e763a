import { existsSync, mkdirSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { dirname, join } from 'node:path';
import { unquote } from '@muster/core/quadlet/stored-text';
import { messageOf } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { lastOption } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { escapeSpecifiers } from '../files/lease-binding.ts';
import { replaceFile } from '../files/replace-file.ts';
import { runProgram } from '../programs/run-program.ts';
import type { ProgramOptions } from '../programs/run-program.ts';
import script from './container-network.sh' with { type: 'text' };
import { PodmanError } from './podman-error.ts';

const repairEveryMs = 15_000;
/** A repair may reconnect every container of the machine. */
const repairTimeoutMs = 600_000;

/** Installs and runs container-network.sh. Services call it themselves, so they need no musterd. */
export class ContainerNetworks {
  readonly #path: string;
  readonly #command: ProgramOptions;
  #isInstalled = false;

  /** @param directory - musterd's runtime directory */
  constructor(directory: string, command: ProgramOptions) {
    this.#path = join(directory, 'networks', 'container-network.sh');
    this.#command = command;
  }

  /**
   * Lets a Compose service keep its addresses, and gives it Docker's resolver address. The added
   * lines are not in the stored file, whose change would restart the service.
   */
  async adapt(unit: string, file: UnitFile): Promise<UnitFile> {
    const isService =
      lastOption(file, 'X-Compose', 'Service') !== null &&
      lastOption(file, 'Service', 'Type') !== 'oneshot';
    const joined = file.options.filter(
      ({ section, name, value }) =>
        section === 'Container' && name === 'Network' && /^[\w.-]+\.network:/.test(value),
    );
    if (!isService || joined.length === 0) return file;
    // A container that an earlier version has started has not recorded its addresses.
    await this.#run(['remember', unit], this.#command);
    const dynamic = joined.filter(({ value }) => !/[:,]ip6?=/.test(value));
    const networks = dynamic.map(({ value }) => networkName(file, value.replace(/:.*/, '')));
    const path = escapeSpecifiers(this.#path);
    const added = Object.entries({
      ExecStartPre: ['-bash', JSON.stringify(path), 'reuse', '%n', ...networks].join(' '),
      EnvironmentFile: `-${dirname(path)}/%n.env`,
      ExecStartPost: `-bash ${JSON.stringify(path)} attach %n`,
    }).map(([name, value]) => ({ section: 'Service', name, value }));
    const options = file.options.map((option) => {
      const index = dynamic.indexOf(option);
      if (index < 0) return option;
      return { ...option, value: `${option.value}\${MUSTER_ADDRESSES_${index}}` };
    });
    return { options: [...options, ...added] };
  }

  /** Repairs the machine's rules for containers until the signal aborts. Never rejects. */
  async watch({ clock, log }: ClockAndLog, signal: AbortSignal): Promise<void> {
    let failure = '';
    await runPeriodically({ clock, everyMs: repairEveryMs, signal }, async () => {
      try {
        const repairs = await this.#repair(signal);
        if (repairs !== '') log.info({ repairs }, 'repaired the network of the containers');
        failure = '';
      } catch (err) {
        if (messageOf(err) !== failure && !signal.aborted)
          log.warn({ err }, 'cannot repair the network of the containers');
        failure = messageOf(err);
      }
    });
  }

  async #repair(signal: AbortSignal): Promise<string> {
    // A bridge is up only while a container is attached to it.
    if (!Object.keys(networkInterfaces()).some((name) => name.startsWith('podman'))) return '';
    const ran = await this.#run(['repair'], {
      ...this.#command,
      timeoutMs: repairTimeoutMs,
      signal,
    });
    if (ran.status !== 0) throw new PodmanError(ran.stdout + ran.errorText);
    return ran.stdout.trim();
  }

  #run(args: readonly string[], options: ProgramOptions) {
    if (!this.#isInstalled || !existsSync(this.#path)) {
      mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 });
      replaceFile(this.#path, script, { temporary: `${this.#path}.new`, mode: 0o600 });
      this.#isInstalled = true;
    }
    return runProgram(['bash', this.#path, ...args], options);
  }
}

function networkName(file: UnitFile, fileName: string): string {
  const given = lastOption(file, `X-File ${fileName} Network`, 'NetworkName');
  return unquote(given ?? `systemd-${parseUnitName(fileName).stem}`);
}
