import { randomBytes } from 'node:crypto';
import {
  parseUnitFile,
  podmanFlagsVariable,
  serializeUnitFile,
  variablesSecretOf,
} from '@muster/core';
import type { UnitOption } from '@muster/core';
import { defaultDenyAddresses, sandboxOptions } from '@muster/core/confinement';

/** The settings of a builder: a unit that is loaded only so that one build can run in its sandbox. */
export interface BuilderSpec {
  readonly project: string;
  readonly machine: { readonly id: string; readonly hostname: string };
  readonly memoryBytes: number;
  readonly timeoutMs: number;
  /** The `Files=` lines, with their `[X-Files]`. */
  readonly files: readonly UnitOption[];
  /** The project's variables that the build must not get. Null if it gets none at all. */
  readonly hiddenVariables: readonly string[] | null;
}

/** Where the builder sees the sources. */
export const sourcesMountPoint = '/srv/muster-sources';

/** No project's name has a `_`, so no project with limits can own these names. */
export function newBuilderName(project: string): string {
  return `build_${project}_${randomBytes(4).toString('hex')}.service`;
}

export function isBuilderOf(project: string, unit: string): boolean {
  return /^build_(.+)_[0-9a-f]{8}\.service$/.exec(unit)?.[1] === project;
}

export function cacheDirectoryOf(project: string): string {
  return `/var/cache/private/muster-build/${project}`;
}

/**
 * Returns the builder's unit file. It has the sandbox of a project with limits and a user of its
 * own. It stays in system.slice, because its weights count only beside the services there.
 */
export function builderUnitText(spec: BuilderSpec): string {
  const { project, machine, memoryBytes, files, hiddenVariables } = spec;
  const limits = { project: `build_${project}`, ports: [], denyAddresses: defaultDenyAddresses };
  const sandbox = sandboxOptions('service', { options: [] }, limits);
  const variables = hiddenVariables && [
    `EnvironmentFile=/run/credstore/${variablesSecretOf(project)}`,
    `UnsetEnvironment=${[podmanFlagsVariable, ...hiddenVariables].join(' ')}`,
  ];

  const lines = [
    '[Unit]',
    `Description=Build of ${project}`,
    '[Service]',
    'ExecStart=/bin/true',
    'Environment=CI=true LANG=C.UTF-8',
    ...(variables ?? []),
    `CacheDirectory=muster-build/${project}`,
    'CacheDirectoryMode=0700',
    // systemd 257 mounts the directories of a dynamic user `noexec`.
    `ExecPaths=${cacheDirectoryOf(project)}`,
    `MemoryMax=${memoryBytes}`,
    'OOMScoreAdjust=1000',
    'OOMPolicy=continue',
    'CPUWeight=1',
    'IOWeight=1',
    'IOSchedulingPriority=7',
    'TasksMax=4096',
    '[X-Fleet]',
    `MachineID=${machine.id}`,
    // musterctl has checked that there is room. A builder that is left behind must not hold any.
    'MemoryReservation=0',
  ];
  const options = [
    ...parseUnitFile(lines.join('\n')).options,
    ...sandbox.filter(({ name }) => name !== 'Slice'),
    ...files,
  ];
  return serializeUnitFile({ options });
}
