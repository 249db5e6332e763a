import { realpath } from 'node:fs/promises';
import { join } from 'node:path';
import type { LocalDisk } from '@muster/control/common/context';
import { allDataCopies, unitUsingPath } from '@muster/core/data/copies';
import { adviceAboutCopy } from '@muster/core/data/copy-advice';
import { directoryContains, outermostPaths, publicStatePath } from '@muster/core/data/directories';
import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isPlainDataPath } from '@muster/core/options/disk-max';
import { podmanVolumePath } from '@muster/core/quadlet/mounts';
import { isRestorePending } from '@muster/core/recovery/restore';
import { messageOf } from '@muster/core/runtime/errors';
import type { MachineCaches } from '@muster/provision/caches/machine-caches';
import { bundleStoreDirectory } from '@muster/provision/files/store-files';
import { diskUsageOf, locateUnitData, statsOrNull } from './disk-usage.ts';

export type DiskUsage = Awaited<ReturnType<LocalDisk['measure']>>;
export type DiskPart = DiskUsage['parts'][number];
type UnmeasuredPart = Omit<DiskPart, 'bytes'>;

export interface DiskPartSources {
  readonly machine: string;
  readonly state: string;
  /** False for a user's musterd, to which the system's journal, images and updates do not belong. */
  readonly isSystem: boolean;
  /** Null while etcd is unavailable. */
  readonly snapshot: ClusterSnapshot | null;
  readonly caches: Pick<MachineCaches, 'list'>;
  /** The directories and volumes of each unit on this machine. */
  readonly unitData: ReadonlyMap<string, readonly string[]>;
}

const imageStorage = '/var/lib/containers/storage';

const backupsAdvice = 'They rotate by themselves, and a restore needs them.';
const systemParts = [
  { kind: 'images', path: imageStorage },
  {
    kind: 'undo',
    path: '/.muster-undo',
    advice: 'It is the only way back from the last update, and goes when that is no longer needed.',
  },
  {
    kind: 'journal',
    path: '/var/log/journal',
    advice: 'To delete old logs, run there: journalctl --vacuum-size=100M',
  },
] as const;

/** Measures one part after the other, so that the disk stays usable. It writes nothing. */
export async function measureDiskParts(sources: DiskPartSources): Promise<DiskPart[]> {
  const { state, isSystem } = sources;
  const store = { kind: 'revisions', owner: null, path: bundleStoreDirectory(state) } as const;
  const parts = [
    ...(await orFailure(store, () => measureRevisions(store, sources.snapshot))),
    ...(await orFailure({ kind: 'cache', owner: null, path: '/var/cache' }, () => caches(sources))),
    ...recordedCopies(sources),
  ];

  for (const part of dataDirectories(sources)) {
    const found = await orFailure(part, () => measure(part, locateUnitData));
    const advise = (each: DiskPart) => ({ ...each, ...adviceAboutData(sources, part.path, each) });
    parts.push(...found.map(advise));
  }

  const backups = { kind: 'backups', path: join(state, 'backups'), advice: backupsAdvice } as const;
  for (const fixed of [backups, ...(isSystem ? systemParts : [])]) {
    const part = { ...fixed, owner: null };
    parts.push(...(await orFailure(part, () => measure(part, resolveOwnDirectory))));
  }
  return parts;
}

function orFailure(part: UnmeasuredPart, work: () => Promise<DiskPart[]>): Promise<DiskPart[]> {
  return work().catch((error: unknown) => [{ ...part, bytes: null, error: messageOf(error) }]);
}

/** Only root can have made one of these directories a link. */
async function resolveOwnDirectory(path: string): Promise<string | null> {
  return (await statsOrNull(path)) === null ? null : realpath(path);
}

async function measure(
  part: UnmeasuredPart,
  locate: (path: string) => Promise<string | null>,
): Promise<DiskPart[]> {
  const path = await locate(part.path);
  if (path === null) return [];
  // While a container runs, podman has mounted the folder of the layers on itself.
  const sizes = await (part.kind === 'images'
    ? diskUsageOf([`${path}/overlay`, path], [`${path}/volumes`])
    : diskUsageOf([path]));
  const bytes = sizes.values().reduce((sum, size) => sum + size, 0);
  return sizes.has(path) ? [{ ...part, path, bytes }] : [];
}

/** Files that several projects share count for the first. What no revision names has no owner. */
async function measureRevisions(
  store: UnmeasuredPart,
  snapshot: ClusterSnapshot | null,
): Promise<DiskPart[]> {
  const path = await resolveOwnDirectory(store.path);
  if (path === null) return [];

  const owners = new Map<string, string | null>();
  for (const [project, revisions] of snapshot?.projectRevisions ?? []) {
    const units = [...revisions.values()].flatMap((revision) => [...revision.units.values()]);
    for (const hash of new Set(units.map((unit) => unit.hash))) {
      const trees = bundlesNamedIn(snapshot?.files.get(hash) ?? '').map(
        (id) => `${path}/trees/${id}`,
      );
      for (const tree of trees) owners.set(tree, owners.get(tree) ?? project);
    }
  }
  owners.set(path, null);

  const sizes = new Map<string | null, number>();
  for (const [each, bytes] of await diskUsageOf([...owners.keys()])) {
    const owner = owners.get(each) ?? null;
    sizes.set(owner, (sizes.get(owner) ?? 0) + bytes);
  }
  return [...sizes].map(([owner, bytes]) => ({ ...store, owner, path, bytes }));
}

async function caches(sources: DiskPartSources): Promise<DiskPart[]> {
  return (await sources.caches.list()).map(({ project, path, bytes, isInUse }) => ({
    kind: 'cache',
    owner: project,
    path,
    bytes,
    ...(bytes === null && { error: "musterd's journal has the reason" }),
    ...(isInUse && { advice: 'It is in use, so it stays for now.' }),
  }));
}

/** The machine has measured each copy when it was set aside. */
function recordedCopies({ snapshot, machine }: DiskPartSources): DiskPart[] {
  if (snapshot === null) {
    const error = 'their records are in etcd, which is unavailable';
    return [{ kind: 'copy', owner: null, path: '/var/lib', bytes: null, error }];
  }
  return allDataCopies(snapshot)
    .filter((copy) => copy.machine === machine)
    .map((copy) => ({
      kind: 'copy',
      owner: copy.unit,
      path: copy.paths[0] ?? '',
      bytes: copy.bytes,
      ...(copy.bytes === null && { error: 'the machine has not reported its size' }),
      advice: adviceAboutCopy(snapshot, copy),
    }));
}

/** Lists each directory once, also those that stopped or destroyed sticky units have left here. */
function dataDirectories({
  snapshot,
  machine,
  state,
  unitData,
}: DiskPartSources): UnmeasuredPart[] {
  const pins = [...(snapshot?.pins ?? [])].filter(([, pin]) => pin.machine === machine);
  const pinned = pins.map(([unit, pin]) => [unit, pin.data ?? []] as const);

  const owners = new Map<string, string>();
  for (const [unit, sources] of [...unitData, ...pinned]) {
    for (const source of sources) {
      const path = source.startsWith('/') ? publicStatePath(source) : podmanVolumePath(source);
      // A mount of a parent such as /var/lib is not about the unit's own data.
      if (!directoryContains(path, state) && !owners.has(path)) owners.set(path, unit);
    }
  }
  return outermostPaths([...owners.keys()]).map((path) => ({
    kind: 'data',
    owner: owners.get(path) ?? null,
    path,
  }));
}

/** Names a command only for data under /var/lib that no existing unit has in or around that path. */
function adviceAboutData(
  { snapshot, machine, unitData }: DiskPartSources,
  directory: string,
  { owner, path, bytes }: DiskPart,
): Pick<DiskPart, 'advice'> {
  if (snapshot === null || owner === null || bytes === null) return {};
  const isPlain = isPlainDataPath(directory) && /^[\w./@-]+$/.test(path);
  const mayBeUnknown = snapshot.corrupt.length > 0 || isRestorePending(snapshot.restore);
  if (!isPlain || mayBeUnknown || snapshot.units.has(owner) || unitData.has(owner)) return {};
  const pins = new Map([...snapshot.pins].filter(([unit]) => snapshot.units.has(unit)));
  if (unitUsingPath({ ...snapshot, pins }, machine, directory) !== undefined) return {};

  const volume = /\/volumes\/([^/]+)\/_data$/.exec(directory)?.[1];
  const mountPoint = path.replace('/.muster-disk-', '/');
  const removal = mountPoint === path ? `rm -r ${path}` : `umount ${mountPoint} && rm ${path}`;
  const command = volume === undefined ? removal : `podman volume rm ${volume}`;
  return {
    advice: `${owner} is destroyed, and would return to these data. If nothing else needs them, this deletes them for good there: ${command}`,
  };
}
