import { join } from 'node:path';
import type { Machine, MachineSettings, Metadata } from '@muster/core';
import { readFileIfPresent, writeFileAtomically } from '../state-files/atomic-file.ts';

/**
 * Returns the content of `machine.env`, which units load with `EnvironmentFile=`. It defines
 * `MUSTER_MACHINE_ID`, `MUSTER_MACHINE_NAME`, `MUSTER_MACHINE_ADDRESS` (if known) and
 * `MUSTER_METADATA_<KEY>`. Keys are converted to upper case, and invalid characters to `_`. If two
 * keys give the same name, the first in the alphabet counts.
 * @param settings - metadata set with musterctl, which has precedence; null if there is none
 */
export function machineEnvironment(
  machine: Pick<Machine, 'id' | 'hostname' | 'address' | 'metadata'>,
  settings: Pick<MachineSettings, 'metadata'> | null,
): string {
  const variables = new Map([
    ['MUSTER_MACHINE_ID', machine.id],
    ['MUSTER_MACHINE_NAME', machine.hostname],
  ]);
  if (machine.address !== null) variables.set('MUSTER_MACHINE_ADDRESS', machine.address);
  const metadata: Metadata | MachineSettings['metadata'] = {
    ...machine.metadata,
    ...settings?.metadata,
  };
  for (const key of Object.keys(metadata).toSorted()) {
    const value = metadata[key] ?? null;
    const name = `MUSTER_METADATA_${key.toUpperCase().replaceAll(/[^A-Z0-9_]/g, '_')}`;
    if (value !== null && !variables.has(name)) variables.set(name, value);
  }
  return [...variables].map(([name, value]) => `${name}=${quote(value)}\n`).join('');
}

/** systemd.exec(5) gives only these four characters a meaning inside double quotes. */
function quote(value: string): string {
  return `"${value.replaceAll(/["\\`$]/g, '\\$&')}"`;
}

/** The file `machine.env` in the runtime directory, which all users may read. */
export class MachineEnvFile {
  readonly path: string;

  constructor(runtimeDirectory: string) {
    this.path = join(runtimeDirectory, 'machine.env');
  }

  /** @returns whether the content has changed */
  async update(content: string): Promise<boolean> {
    if ((await readFileIfPresent(this.path)) === content) return false;
    await writeFileAtomically(this.path, content, 0o644);
    return true;
  }
}
