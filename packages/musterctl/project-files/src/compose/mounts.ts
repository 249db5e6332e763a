import { posix } from 'node:path';
import { optionValues } from '@muster/core/unit-file/parser';
import type { ComposeProject } from './load-project.ts';
import { replicaCount } from './replicas.ts';
import { quoteWord } from './unit-builder.ts';
import type { UnitBuilder } from './unit-builder.ts';
import {
  entriesOf,
  isTrue,
  itemsOf,
  nameOf,
  refuse,
  textLike,
  textOf,
  composeValueAtPath,
} from './values.ts';
import type { ComposeValue } from './values.ts';

export interface Mount {
  readonly item: ComposeValue;
  /** A name, a path that begins with "/" or ".", or '' for an anonymous volume. */
  readonly source: string;
  readonly target: string;
  readonly flags: readonly string[];
}

/** Parses `volumes`. A later mount replaces an earlier one with the same target. */
export function readMounts(unit: UnitBuilder): Mount[] {
  const { findings } = unit.project;
  const mounts = new Map<string, Mount>();
  findings.each(itemsOf(unit.get('volumes')), (item) => {
    const parts = item.entries ? longSyntaxParts(unit.project, item) : textOf(item).split(':');
    const [from = '', to = '', list = ''] = parts.length === 1 ? ['', ...parts] : parts;
    const flags = list
      .split(',')
      .filter((flag) => !/^(?:|cached|delegated|consistent)$/.test(flag));
    const known = /^(?:r[ow]|[zZ]|nocopy|r?(?:shared|slave|private))$/;
    if (parts.length > 3 || !to.startsWith('/') || !flags.every((flag) => known.test(flag)))
      refuse(item, 'write a mount as SOURCE:/TARGET or SOURCE:/TARGET:ro');
    if (/[:"'\\$%]/.test(from + to)) refuse(item, 'use paths without quotes and : \\ $ %');
    if (from.startsWith('~'))
      refuse(item, 'the machines lack your home folder: use a named volume or an absolute path');
    if (from.endsWith('/docker.sock'))
      refuse(
        item,
        "there is no Docker to control: remove this mount; x-muster's Route replaces a proxy",
      );
    const clean = (path: string): string => posix.normalize(path).replace(/(?<=.)\/$/, '');
    const source = from.startsWith('.') ? clean(from).replace(/^(?!\.\.?(?:\/|$))/, './') : from;
    mounts.set(clean(to), { item, source, target: clean(to), flags });
  });
  return [...mounts.values()];
}

function longSyntaxParts({ findings }: ComposeProject, item: ComposeValue): string[] {
  const keys = ['type', 'source', 'target', 'read_only', 'consistency', 'bind', 'volume'] as const;
  const { type, source, target, read_only, bind, volume } = findings.fields(item, keys);
  if (!type || !target) refuse(item, 'this mount needs "type" and "target"');
  const isBind = textLike(type, /^(?:bind|volume)$/, 'bind or volume, or use "tmpfs:"') === 'bind';
  const options = findings.fields(bind, ['selinux', 'propagation', 'create_host_path']);
  const flags = [options.selinux ?? [], options.propagation ?? []].flat().map(textOf);
  if (isTrue(read_only)) flags.push('ro');
  if (isTrue(findings.fields(volume, ['nocopy']).nocopy)) flags.push('nocopy');
  const from = source ? textOf(source) : '';
  return [isBind ? from.replace(/^(?=[^./~])/, './') : from, textOf(target), flags.join()];
}

export function volumeKeyOf(path: string): string {
  return `dir-${path
    .replace(/^\.\//, '')
    .replaceAll('../', 'up/')
    .replace(/[^\w-]/g, '-')}`;
}

/** @param isVolume - whether the mount's relative path is a volume */
export function addMount(unit: UnitBuilder, mount: Mount, isVolume = false): void {
  const { project } = unit;
  const { item, target } = mount;
  let { source, flags } = mount;
  // Debian 13 lacks this file, and podman does not start without the source of a mount.
  if (source === '/etc/timezone' && unit.hasNewDefaults)
    return project.findings.warn(item, '/etc/timezone is not mounted: set the variable TZ instead');
  const replica = replicaCount(unit.definition) > 1 ? '.%i' : '';
  if (source === '')
    source = `${project.name}_${unit.name}${replica}${target.replace(/[^a-z0-9]/gi, escapeSign)}`;
  else if (isVolume) {
    source = `${project.name}_${volumeKeyOf(source)}`;
    project.findings.warn(
      item,
      `${mount.source} is the volume ${volumeKeyOf(mount.source)} on the project's machine, not a folder here`,
    );
  } else if (source.startsWith('.')) {
    if (flags.includes('rw'))
      refuse(item, `a shipped file is read-only: write :ro, or mount a volume at the folder above`);
    if (!flags.includes('ro')) project.findings.warn(item, `${source} is shipped read-only`);
    flags = [...new Set(['ro', ...flags])];
  } else if (!source.startsWith('/')) source = namedVolume(project, mount);
  // Docker creates a missing folder, and podman does not. For an existing file, mkdir fails.
  else if (!flags.includes('ro'))
    unit.add(item, 'Service', { ExecStartPre: `-mkdir -p ${quoteWord(source)}` });
  unit.add(item, 'Container', { Volume: [source, target, flags.join() || []].flat().join(':') });
}

/**
 * Gives each `VOLUME` of the image that the service does not mount an anonymous volume, as Docker
 * does. The unit records these paths, so that they stay when no machine can inspect the image.
 */
export function addImageVolumes(unit: UnitBuilder, mounts: readonly Mount[]): void {
  const { project, deployed, definition: item } = unit;
  const kept = deployed ? optionValues(deployed, 'X-Compose', 'ImageVolume') : [];
  const declared = project.cluster.imageVolumes?.get(unit.name) ?? [];
  const temporary = itemsOf(unit.get('tmpfs')).map((each) =>
    textOf(each).replace(/\/?(?::.*)?$/, ''),
  );
  const listed = [...mounts.map(({ target }) => target), ...temporary];
  for (const target of [...new Set([...kept, ...declared])].sort()) {
    if (listed.includes(target) || !/^\/[\w./@+-]+$/.test(target)) continue;
    if (target === postgresHome && [...listed, ...kept].includes(`${postgresHome}/data`))
      refuse(
        item,
        `this version of PostgreSQL would ignore the data in ${postgresHome}/data: use version 17, or mount a volume at ${postgresHome}`,
      );
    addMount(unit, { item, source: '', target, flags: [] });
    unit.add(item, 'X-Compose', { ImageVolume: target });
  }
}

/** PostgreSQL's image has its `VOLUME` here since version 18. */
const postgresHome = '/var/lib/postgresql';

/** Different targets must give different names to anonymous volumes. */
function escapeSign(sign: string): string {
  return sign === '/' ? '--' : `_${sign.charCodeAt(0).toString(16)}`;
}

function namedVolume(project: ComposeProject, { item, source }: Mount): string {
  const definition = composeValueAtPath(project.top, 'volumes')?.entries?.get(nameOf(item, source));
  if (!definition) refuse(item, `${source} is not defined: add it to the top-level "volumes"`);
  const keys = ['name', 'driver', 'driver_opts', 'external', 'labels'] as const;
  const { name, driver, driver_opts, external } = project.findings.fields(definition, keys);
  if (driver_opts && [...entriesOf(driver_opts).values()].some((each) => textOf(each) !== ''))
    refuse(
      driver_opts,
      '"driver_opts" is not supported: remove it, or mount the storage on the machines and name its absolute path',
    );
  if (driver) textLike(driver, /^local$/, 'local');
  if (external && (external.entries || isTrue(external)))
    refuse(external, 'volumes belong to their project: remove "external", and copy the data in');
  return name ? nameOf(name) : `${project.name}_${source}`;
}
