import { join } from 'node:path';
import type { AgentRegistry, AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import { snapshotOrNull } from '@muster/core/interfaces/cluster-view';
import type { Machine, OperatorMetadata } from '@muster/core/model/machine';
import { Mutex } from '@muster/core/runtime/concurrency';
import type { Log } from '@muster/core/runtime/log';
import { readFileIfPresent, writeFileAtomically } from '@muster/host/state-files/atomic-file';
import type { MachineSelfReport } from '@muster/registry/presence/presence-record';

/**
 * Returns the content of `machine.env`, which units load with `EnvironmentFile=`. It defines
 * `MUSTER_MACHINE_ID`, `MUSTER_MACHINE_NAME`, `MUSTER_MACHINE_ADDRESS` (if known) and
 * `MUSTER_METADATA_<KEY>`. Keys are converted to upper case, and invalid characters to `_`. If two
 * keys give the same name, the first in the alphabet counts.
 * @param settings - metadata set with musterctl, which has precedence; null if there is none
 */
export function formatMachineEnvFile(
  machine: Pick<Machine, 'id' | 'hostname' | 'address' | 'metadata'>,
  settings: Pick<OperatorMetadata, 'metadata'> | null,
): string {
  const variables = new Map([
    ['MUSTER_MACHINE_ID', machine.id],
    ['MUSTER_MACHINE_NAME', machine.hostname],
  ]);
  if (machine.address !== null) variables.set('MUSTER_MACHINE_ADDRESS', machine.address);
  const metadata = { ...machine.metadata, ...settings?.metadata };
  for (const key of Object.keys(metadata).toSorted()) {
    const value = metadata[key] ?? null;
    const name = `MUSTER_METADATA_${key.toUpperCase().replaceAll(/[^A-Z0-9_]/g, '_')}`;
    if (value !== null && !variables.has(name)) variables.set(name, value);
  }
  return [...variables].map(([name, value]) => `${name}=${quote(value)}\n`).join('');
}

function formatRestoreVariables({ restore }: AgentSnapshot): string {
  if (restore === undefined) return '';
  return `MUSTER_RESTORE_ID=${quote(restore.id)}\n${restore.isTrial ? 'MUSTER_TRIAL="yes"\n' : ''}`;
}

/** systemd.exec(5) gives only these four characters a meaning inside double quotes. */
function quote(value: string): string {
  return `"${value.replaceAll(/["\\`$]/g, '\\$&')}"`;
}

/** Writes the file, which all users may read. @returns whether the content has changed */
export async function writeMachineEnvFile(path: string, content: string): Promise<boolean> {
  if ((await readFileIfPresent(path)) === content) return false;
  await writeFileAtomically(path, content, 0o644);
  return true;
}

/**
 * Keeps `machine.env` up to date. Its metadata comes from the configuration and from `musterctl
 * metadata`.
 */
export class MachineEnvUpdater {
  readonly #path: string;
  readonly #restorePath: string;
  #restoreVariables: string | null = null;
  readonly #registry: Pick<AgentRegistry, 'snapshot'>;
  readonly #log: Log;
  #machine: MachineSelfReport;
  /** The inputs of the last successful write. */
  #written: {
    machine: MachineSelfReport;
    settings: OperatorMetadata | null;
    restore: string;
  } | null = null;
  readonly #mutex = new Mutex();

  constructor(
    { runtime, state }: { readonly runtime: string; readonly state: string },
    parts: { registry: Pick<AgentRegistry, 'snapshot'>; machine: MachineSelfReport; log: Log },
  ) {
    this.#path = join(runtime, 'machine.env');
    this.#restorePath = join(state, 'last-restore.env');
    this.#machine = parts.machine;
    this.#registry = parts.registry;
    this.#log = parts.log;
  }

  /** Updates the file with a new record of this machine. Never rejects. */
  setMachine(machine: MachineSelfReport): Promise<void> {
    this.#machine = machine;
    return this.update();
  }

  /**
   * Updates the file if necessary. While etcd does not answer, the last known settings are used.
   * Never rejects.
   */
  update(): Promise<void> {
    return this.#mutex.run(() => this.#update());
  }

  async #update(): Promise<void> {
    try {
      const machine = this.#machine;
      const settings = this.#settings();
      const restore = await this.#rememberRestore();
      const last = this.#written;
      if (last?.machine === machine && last.settings === settings && last.restore === restore)
        return;
      await writeMachineEnvFile(this.#path, formatMachineEnvFile(machine, settings) + restore);
      this.#written = { machine, settings, restore };
    } catch (err) {
      this.#log.warn({ err }, 'machine.env cannot be written');
    }
  }

  /** The variables are kept on disk, because a trial stays one when its units boot without etcd. */
  async #rememberRestore(): Promise<string> {
    this.#restoreVariables ??= (await readFileIfPresent(this.#restorePath)) ?? '';
    const snapshot = snapshotOrNull(this.#registry);
    const current = snapshot === null ? this.#restoreVariables : formatRestoreVariables(snapshot);
    if (current === this.#restoreVariables) return current;
    this.#restoreVariables = current;
    await writeFileAtomically(this.#restorePath, current, 0o600).catch((err: unknown) =>
      this.#log.warn({ err }, 'last-restore.env cannot be written'),
    );
    return current;
  }

  #settings(): OperatorMetadata | null {
    try {
      return this.#registry.snapshot().settings;
    } catch (err) {
      this.#log.debug({ err }, 'the metadata that was set for this machine is not known yet');
      return this.#written?.settings ?? null;
    }
  }
}
