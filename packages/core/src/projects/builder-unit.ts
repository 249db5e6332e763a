import { defaultDenyAddresses, projectSliceName, sandboxOptions } from '../confinement/sandbox.ts';
import type { StoredLimits } from '../model/limits.ts';
import { parseUnitFile, serializeUnitFile } from '../unit-file/parser.ts';
import type { UnitOption } from '../unit-file/parser.ts';
import { podmanFlagsVariable, variablesSecretOf } from './project-variables.ts';

/** The settings of a builder: a unit that is loaded only so that one build can run in its sandbox. */
interface BuilderSettings {
  readonly project: string;
  readonly machine: { readonly id: string };
  readonly memoryBytes: number;
  /** The `Files=` lines, with their `[X-Files]`. */
  readonly files: readonly UnitOption[];
  /** The project's variables that the build must not get. Null if it gets none at all. */
  readonly hiddenVariables: readonly string[] | null;
  readonly image?: ImageBuilder | undefined;
}

/** Marks a builder that runs podman as root, with the path of a login for base images. */
export interface ImageBuilder {
  readonly authFile: string | null;
}

/** The lines of the sandbox that do not keep podman from working. */
const keptForImages = new Set(['IPAddressDeny', 'MemorySwapMax', 'LimitCORE']);

/** The longest time in which a machine may fetch the files of a builder. */
export const maxBuilderLoadMs = 10 * 60_000;

/**
 * No project's name has a `_`, so no project with limits can apply a unit with such a name.
 * @param id - 8 random hex digits
 */
export function builderName(project: string, id: string): string {
  return `build_${project}_${id}.service`;
}

/** Returns the project that a builder belongs to, or null for any other unit. */
export function builderProjectOf(unit: string): string | null {
  return /^build_([^_@]+)_[0-9a-f]{8}\.service$/.exec(unit)?.[1] ?? null;
}

/** Like `builderProjectOf`, but null for an admin's builder, to which no limits apply. */
export function confinedBuilderProjectOf(unit: string, text: string): string | null {
  const project = builderProjectOf(unit);
  if (project === null) return null;
  return text.includes(`\nSlice=${projectSliceName(project)}\n`) ? project : null;
}

/**
 * Names the cache of a project's deployers, while that of admins has the project's name. New limits
 * get a new cache, because they may be another team's. A preview's cache is removed with it.
 */
export function deployerCacheName({ project, pool, createdAt = 0 }: StoredLimits): string {
  return `${project}_${pool === undefined ? createdAt : 0}`;
}

/**
 * Root builds images, so it does that where no other build can write. Nor can a unit of a project
 * with limits, because no project's name has a `_`.
 */
export function buildCacheDirectoryOf(cache: string, isOfImages = false): string {
  return `/var/cache/${isOfImages ? 'muster_images' : 'private/muster-build'}/${cache}`;
}

/**
 * Returns the builder's unit file. It has the sandbox of a project with limits and a user of its
 * own. Without limits it stays in system.slice, because its weights count only beside the services
 * there. With them it is in the project's slice, to which the rules of `--connect` apply.
 * The builder of an image has the same weights and memory limit, but runs as root.
 */
export function builderUnitText(settings: BuilderSettings, limits?: StoredLimits): string {
  const { project, machine, memoryBytes, files, hiddenVariables, image } = settings;
  if (image && limits) throw new Error('the builder of an image cannot keep to limits');
  const denyAddresses = limits?.denyAddresses ?? defaultDenyAddresses;
  const cache = limits ? deployerCacheName(limits) : project;
  // Each cache has its own user, because a process can enter the sandboxes of its user through /proc.
  const ownLimits = { project: `build_${cache}`, ports: [], denyAddresses };
  const sandbox = sandboxOptions('service', { options: [] }, ownLimits).filter(({ name }) =>
    image ? keptForImages.has(name) : name !== 'Slice',
  );
  const confinement = limits && [
    `Slice=${projectSliceName(project)}`,
    `CPUQuota=${Math.max(1, Math.floor(limits.milliCpus / 10))}%`,
  ];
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
    ...(image ? imageLines(project, image) : sandboxCacheLines(cache)),
    'CacheDirectoryMode=0700',
    `MemoryMax=${memoryBytes}`,
    'OOMScoreAdjust=1000',
    'OOMPolicy=continue',
    'CPUWeight=1',
    'IOWeight=1',
    'IOSchedulingPriority=7',
    'TasksMax=4096',
    ...(confinement ?? []),
    '[X-Fleet]',
    `MachineID=${machine.id}`,
    // The machine was chosen for its room. A builder that is left behind must not hold any.
    'MemoryReservation=0',
    ...(limits ? ['CPUReservation=0'] : []),
  ];
  const options = [...parseUnitFile(lines.join('\n')).options, ...sandbox, ...files];
  return serializeUnitFile({ options });
}

function sandboxCacheLines(cache: string): string[] {
  return [
    `CacheDirectory=muster-build/${cache}`,
    // systemd 257 mounts the directories of a dynamic user `noexec`.
    `ExecPaths=${buildCacheDirectoryOf(cache)}`,
  ];
}

function imageLines(project: string, { authFile }: ImageBuilder): string[] {
  return [
    `CacheDirectory=muster_images/${project}`,
    // podman keeps its locks in /dev/shm, and must not take those of the machine's containers.
    'TemporaryFileSystem=/dev/shm /srv:ro',
    ...(authFile === null ? [] : [`Environment=REGISTRY_AUTH_FILE=${authFile}`]),
  ];
}
